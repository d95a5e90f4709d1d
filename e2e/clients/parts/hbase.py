"""HBase's ZKWatcher with the ZooKeeper client that it brings along, by Kerberos over TLS. No HBase server runs."""

import tools
from certificates import Certificates
from kdc import Kdc
from probe import stores, tls
from servers import BOTH_VERSIONS, JAAS, SASL_PROVIDER, Server


def cases(kind, folder):
    # The Hadoop that HBase brings along does not run on Java 25.
    hadoop = [f"org.apache.hadoop:hadoop-{name}:3.5.0" for name in ("auth", "common")]
    class_path = tools.compiled("HBase.java", tools.jars("hbase-2-6-7", "org.apache.hbase:hbase-zookeeper:2.6.7", *hadoop))
    files = Certificates(folder / "certificates").folder
    with Kdc(folder / "kdc", "TEST.ORG", {"server": "zookeeper/localhost", "master": "hbase/one"}) as kdc:
        settings = {JAAS: kdc.jaas("server", Server="server"), **SASL_PROVIDER, **stores(files, "server.pem", "trust.pem"), **BOTH_VERSIONS,
                    "ssl.clientAuth": "none", "kerberos.removeHostFromPrincipal": "true", "kerberos.removeRealmFromPrincipal": "true"}
        options = [f"-Dzookeeper.{key}={value}" for key, value in tls(files, keys=None).items()]
        options += [kdc.java_option, f"-D{JAAS}={kdc.jaas('client', Client='master')}", "-Dzookeeper.sasl.client.canonicalize.hostname=false"]
        with Server(kind, folder / "server", settings, kdc) as server:
            public, private = tools.run(*tools.JAVA, *options, "-cp", class_path, "HBase", server.secure, timeout=120).splitlines()
    yield "the ACL of /hbase", public, "sasl:admin:31 sasl:hbase:31 world:anyone:1"
    yield "the ACL of /hbase/splitWAL", private, "sasl:admin:31 sasl:hbase:31"
