"""Solr's SolrZkClient with the ZooKeeper client that it brings along. No Solr server runs."""

import tools
from certificates import Certificates
from probe import digest_login, stores, tls
from servers import JAAS, Server, digest_users

CLOUD = "org.apache.solr.common.cloud"


def cases(kind, folder):
    class_path = tools.compiled("Solr.java", tools.jars("solr-10-0-0", "org.apache.solr:solr-solrj-zookeeper:10.0.0"))
    made = Certificates(folder / "certificates")
    made.pkcs12("client", "client.p12")
    (folder / "client.jaas").write_text(f"Client {{ {digest_login('alice')} }};")
    secure = [f"-Dzookeeper.{key}={value}" for key, value in tls(made.folder, "client.p12").items()]
    digest = [f"-DzkACLProvider={CLOUD}.DigestZkACLProvider", f"-DzkCredentialsProvider={CLOUD}.DigestZkCredentialsProvider",
              f"-DzkCredentialsInjector={CLOUD}.VMParamsZkCredentialsInjector", "-DzkDigestUsername=solr", "-DzkDigestPassword=one",
              "-DzkDigestReadonlyUsername=reader", "-DzkDigestReadonlyPassword=two"]
    sasl = [f"-DzkACLProvider={CLOUD}.SaslZkACLProvider", "-Dsolr.auth.superuser=alice", f"-D{JAAS}={folder}/client.jaas",
            "-Dzookeeper.fips-mode=false"]
    with Server(kind, folder / "server", {**stores(made.folder, "server.pem", "trust.pem"), **digest_users(folder)}) as server:
        def solr(options, path):
            return tools.run(*tools.JAVA, *secure, *options, "-cp", class_path, "Solr", server.secure, path, timeout=120).strip()

        yield "TLS and DigestZkACLProvider", solr(digest, "/digest/a"), "data, digest:reader:1 digest:solr:31"
        yield "TLS and SaslZkACLProvider", solr(sasl, "/sasl/a"), "data, sasl:alice:31 world:anyone:1"
