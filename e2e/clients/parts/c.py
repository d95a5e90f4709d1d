"""Apache's C client. Debian builds it without TLS and SASL, so it is built here from Debian's source package."""

import re
from pathlib import Path

import tools
from certificates import PASSWORD, Certificates
from kdc import Kdc
from probe import stores
from servers import JAAS, SASL_PROVIDER, Server, digest_users


def cases(kind, folder):
    program, made = build(folder), Certificates(folder / "certificates")
    made.issue("ec")
    made.issue("foreign", issuer=None)
    made.encrypt("client", "encrypted.pem")

    def probe(*arguments, **options):
        result = tools.run(program, *arguments, cwd=made.folder, timeout=20, **options).splitlines()[0]
        # Which of these a waiting request gets depends on the client's threads.
        return "refused" if result in ("connection loss", "authentication failed", "invalid zhandle state") else result

    with Server(kind, folder / "digest", {**stores(made.folder, "server.pem", "trust.pem"), **digest_users(folder)}) as server:
        for name, certificate, key, expected in (
                ("RSA", "client", "client.key", "x509:CN=client"), ("EC", "ec", "ec.key", "x509:CN=ec"),
                ("an encrypted key", "client", "encrypted.pem", "x509:CN=client"), ("not trusted", "foreign", "foreign.key", "refused")):
            files = f"ca.crt,{certificate}.crt,{key},{PASSWORD}"
            yield f"TLS: {name}", probe(f"127.0.0.1:{server.port + 1}", f"/{key}", "tls", files), expected
        for name, password, expected in (("right", "alice-secret", "sasl:alice"), ("wrong", "wrong", "refused")):
            (made.folder / "password").write_text(password)
            yield f"DIGEST-MD5: {name}", probe(f"127.0.0.1:{server.port}", f"/{name}", "DIGEST-MD5", "zk-sasl-md5", "alice", "password"), expected
    with Kdc(folder / "kdc", "TEST.ORG", {"server": "zookeeper/localhost", "alice": "alice"}) as kdc:
        tools.run("kinit", "-kt", kdc.folder / "alice.keytab", "alice", env=kdc.environment)
        with Server(kind, folder / "kerberos", {JAAS: kdc.jaas("server", Server="server"), **SASL_PROVIDER}, kdc) as server:
            yield "Kerberos", probe(f"127.0.0.1:{server.port}", "/k", "GSSAPI", "localhost", env=kdc.environment), "sasl:alice@TEST.ORG"


def build(folder):
    tools.need("make", "libssl-dev", "libsasl2-dev", "libsasl2-modules", "libsasl2-modules-gssapi-mit")
    library = tools.provide("c-client", build_library)
    headers = [f"-I{library / path}" for path in (f"{CLIENT}/include", f"{CLIENT}/generated", "build/include")]
    tools.run("gcc", "-std=gnu23", "-DTHREADED", "-DHAVE_OPENSSL_H", "-DHAVE_CYRUS_SASL_H", *headers, tools.PROGRAMS / "probe.c", "-o", folder / "probe",
              f"-L{library}/build", "-lzookeeper", "-lhashtable", "-lssl", "-lcrypto", "-lsasl2", "-lpthread", "-lm")
    return folder / "probe"


def build_library(folder):
    for name in ("source", "build", f"{CLIENT}/generated"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    tools.run("tar", "xf", download(folder), "--strip-components=1", "-C", folder / "source")
    tools.run("java", "-cp", tools.apache(), "org.apache.jute.compiler.generated.Rcc", "-l", "c",
              folder / "source/zookeeper-jute/src/main/resources/zookeeper.jute", cwd=folder / CLIENT / "generated")
    # It calls FIPS_mode, which OpenSSL 3 does not declare. probe.c defines it.
    tools.run("cmake", "-DWANT_CPPUNIT=OFF", "-DCMAKE_C_FLAGS=-Wno-implicit-function-declaration", folder / CLIENT, cwd=folder / "build")
    tools.run("make", "zookeeper", cwd=folder / "build")


def download(folder):
    """Downloads the source package from the machine's Debian mirrors. The machine's own lists stay as they are."""
    for name in ("sources", "lists/partial"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    for file in [*Path("/etc/apt").glob("sources.list"), *Path("/etc/apt/sources.list.d").glob("debian.*")]:
        (folder / "sources" / file.name).write_text(re.sub(r"^(Types: )?deb(?=\s)", r"\1deb-src", file.read_text(), flags=re.M))
    apt = ["apt-get", "-o", "Dir::Etc::SourceList=/dev/null", "-o", f"Dir::Etc::SourceParts={folder}/sources",
           "-o", f"Dir::State::Lists={folder}/lists", "-o", f"Dir::Cache={folder}"]
    tools.run(*apt, "update")
    tools.run(*apt, "source", "--download-only", "zookeeper", cwd=folder)
    return next(folder.glob("zookeeper_*.orig.tar.?z"))


CLIENT = "source/zookeeper-client/zookeeper-client-c"
