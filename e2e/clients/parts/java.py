"""Apache's Java client and Curator: stores, certificates, identities and DIGEST-MD5."""

import functools
import socket
import struct

from certificates import CA, PASSWORD, SERVER, Certificates
from probe import REFUSED, Probe, digest_login, refusal, stores, tls
from servers import BOTH_VERSIONS, OURS, Server, digest, digest_users

NEEDS_LOGIN = "SESSIONCLOSEDREQUIRESASLAUTH"
EXISTS, SASL = 3, 102
NO_START = "the server does not start"

# The subject as openssl takes it, its types of strings, and the identity that a server makes of it.
SUBJECTS = {
    "comma": ("/C=US/O=Shop, Inc./CN=Doe, Jane", "utf8only", r"CN=Doe\, Jane,O=Shop\, Inc.,C=US"),
    "signs": (r'/CN=a\+b=c<d>;"e"\\f#g', "utf8only", r"CN=a\+b\=c\<d\>\;\"e\"\\f\#g"),
    "blanks": ("/O=#1/CN= a  b ", "utf8only", r"CN=\ a  b\ ,O=\#1"),
    "e-mail": ("/CN=jane/emailAddress=j@x.org", "utf8only", "1.2.840.113549.1.9.1=#16076a40782e6f7267,CN=jane"),
    "UTF8String": ("/O=Müller/CN=東京", "utf8only", "CN=東京,O=Müller"),
    "T61String": ("/CN=Müller", "MASK:0x4", "CN=Müller"),
    "BMPString": ("/CN=東京", "MASK:0x800", "CN=東京"),
    "multi-valued": ("/DC=org/OU=ops+CN=jane+UID=7", "utf8only", "OU=ops+CN=jane+UID=7,DC=org"),
    "rare": ("/ST=S/L=L/street=R/serialNumber=7/CN=x", "utf8only", "CN=x,2.5.4.5=#130137,STREET=R,L=L,ST=S"),
}
SERVER_STORES = {
    "JKS, RSA": ("server.jks", "trust.jks"),
    "JKS, EC, self-signed by keytool": ("own.jks", "trust.jks"),
    "PKCS12, EC, self-signed by keytool": ("own.p12", "trust.p12"),
    "PKCS12 by keytool, RSA": ("keytool.p12", "trust.p12"),
    "PKCS12 by openssl, EC, intermediate CA": ("chained-server.p12", "trust.p12"),
    "PKCS12 as Java 8 wrote it": ("legacy.p12", "trust.pem"),
    "PEM, RSA": ("server.pem", "trust.pem"),
    "PEM, EC, intermediate CA": ("chained-server.pem", "trust.pem"),
    "PEM, key encrypted with 3DES": ("server-encrypted-3des.pem", "trust.pem"),
    "PEM, key encrypted with AES": ("server-encrypted-aes.pem", "trust.pem"),
}
HASHES = {"SHA1": "sha1", "SHA-256": "sha256", "SHA-384": "sha384", "SHA-512": "sha512",
          "SHA3-256": "sha3_256", "SHA3-384": "sha3_384", "SHA3-512": "sha3_512"}


def cases(kind, folder):
    files = make_files(folder.parent / "certificates")
    users = digest_users(folder)
    with Probe(folder) as probe:
        def server(name, settings):
            return Server(kind, folder / name, settings)

        settings = {**stores(files, "server.jks", "trust.pem"), **users, **BOTH_VERSIONS, "client.portUnification": "true",
                    "superUser": "root", "X509AuthenticationProvider.superUser": "CN=admin",
                    "DigestAuthenticationProvider.superDigest": digest("super:secret")}
        with server("usual", settings) as usual:
            for group in (client_stores, client_certificates, subjects, rights, logins):
                yield from group(probe, usual, files)
        yield from server_stores(probe, server, files)
        yield from tls_settings(probe, server, files)
        yield from enforcement(probe, server, files, users)
        yield from hashes(probe, server)


@functools.cache
def make_files(folder):
    made = Certificates(folder)
    made.issue("intermediate", extensions=CA)
    made.issue("other-ca", issuer=None, extensions=CA)
    made.issue("chained-server", issuer="intermediate", extensions=SERVER)
    made.issue("chained", issuer="intermediate")
    made.issue("version-1", key="rsa", extensions=None)
    made.issue("foreign", issuer="other-ca")
    made.issue("expired", days=-1)
    made.issue("for-servers", extensions=SERVER)
    made.issue("admin")
    made.issue("listed", issuer=None)
    made.issue("listed-ca", issuer=None, extensions="basicConstraints=critical,CA:TRUE")
    made.issue("listed-version-1", issuer=None, extensions=None)
    made.issue("unlisted", subject="/CN=listed", issuer=None)
    for key in ("ec", "p384", "p521", "ed25519", "rsa1024"):
        made.issue(key, key=key)
    for name, (subject, strings, _) in SUBJECTS.items():
        made.issue(name, subject, strings=strings)
    for name in ("server", "client", "chained-server", "ed25519"):
        made.pkcs12(name, f"{name}.p12")
    made.pkcs12("server", "legacy.p12", "-legacy")
    made.encrypt("client", "client-encrypted.pem", "-v1", "PBE-SHA1-3DES")
    made.encrypt("server", "server-encrypted-3des.pem", "-v1", "PBE-SHA1-3DES")
    made.encrypt("server", "server-encrypted-aes.pem", "-v2", "aes-256-cbc")
    store = ["-storetype", "JKS", "-storepass", PASSWORD, "-keystore"]
    made.keytool("-importcert", "-file", "ca.crt", *store, "trust.jks")
    made.keytool("-genkeypair", "-keyalg", "EC", "-dname", "CN=own", "-ext", "san=dns:localhost", "-keypass", PASSWORD, *store, "own.jks")
    made.keytool("-exportcert", "-rfc", "-file", "own.crt", *store, "own.jks")
    for source, target in (("server.p12", "server.jks"), ("client.p12", "client.jks"), ("server.p12", "keytool.p12"),
                           ("trust.jks", "trust.p12"), ("own.jks", "own.p12")):
        made.convert(source, target)
    made.join("trust.pem", "ca.crt", "own.crt", "listed.crt", "listed-ca.crt", "listed-version-1.crt")
    return folder


def client_stores(probe, server, files):
    for keys, trust in (("client.jks", "trust.jks"), ("client.p12", "trust.p12"), ("client.pem", "trust.pem"), ("client-encrypted.pem", "trust.pem")):
        yield f"the client has {keys}", probe(server.secure, "who", settings=tls(files, keys, trust)), "x509:CN=client"
    yield "TLS on the unified port", probe(server.plain, "who", settings=tls(files)), "x509:CN=client"
    yield "plain on the unified port", probe(server.plain, "get /"), "ok"
    yield "plain on the secure port", probe(server.secure, "get /"), REFUSED
    yield "a large node over TLS", probe(server.secure, "create /large auth:", "large /large", settings=tls(files)), "1000000 bytes"


def client_certificates(probe, server, files):
    accepted = ["ec", "p384", "ed25519", "chained", "version-1", "listed", "listed-ca", "listed-version-1"]
    expectations = {name: f"x509:CN={name}" for name in accepted}
    expectations |= dict.fromkeys(["foreign", "expired", "for-servers", "unlisted", None], REFUSED)
    expectations |= {name: REFUSED if server.kind == OURS else f"x509:CN={name}" for name in ("rsa1024", "p521")}
    for name, expected in expectations.items():
        # Apache's client cannot read an Ed25519 key from PEM.
        keys = name and f"{name}.{'p12' if name == 'ed25519' else 'pem'}"
        yield f"client certificate: {name or 'none'}", with_both_versions(probe, server, files, keys), expected


def with_both_versions(probe, server, files, keys):
    old, new = (probe(server.secure, "who", settings=tls(files, keys, version=version)) for version in ("TLSv1.2", "TLSv1.3"))
    return old if old == new else f"TLS 1.2: {old}, TLS 1.3: {new}"


def subjects(probe, server, files):
    for name, (_, _, identity) in SUBJECTS.items():
        steps = ["who", f"create /{name} x509:{identity}", f"get /{name}"]
        yield f"subject: {name}", probe(server.secure, *steps, settings=tls(files, f"{name}.pem")), f"x509:{identity}"


def rights(probe, server, files):
    def as_holder(name, *steps):
        return probe(server.secure, *steps, settings=tls(files, f"{name}.pem"))

    yield "x509: the creator's ACL", as_holder("client", "create /x auth:", "get /x", "acl /x"), "x509:CN=client"
    yield "x509: another subject", as_holder("ec", "get /x"), "NOAUTH"
    yield "x509: no certificate", probe(server.plain, "get /x"), "NOAUTH"
    yield "x509: an ACL that is no name", as_holder("client", "create /bad x509:nonsense"), "INVALIDACL"
    yield "x509: an ACL with blanks", as_holder("client", "create /blanks-2 x509:CN = client", "get /blanks-2"), "NOAUTH"
    yield "super user by x509", as_holder("admin", "get /x", "who"), "super: x509:CN=admin"
    yield "super user by x509: its ACL", as_holder("admin", "create /admin auth:", "acl /admin"), "x509:CN=admin"
    yield "super user by sasl", probe(server.plain, "get /x", "who", login=digest_login("root")), "sasl:root super:"
    yield "super user by digest", probe(server.plain, "digest super:secret", "get /x", "who"), "digest:super super:"
    yield "super user by digest, wrong password", probe(server.plain, "digest super:wrong", "get /x"), "NOAUTH"


def logins(probe, server, files):
    alice, both = digest_login("alice"), "sasl:alice x509:CN=client"
    yield "DIGEST-MD5", probe(server.plain, "who", "create /s auth:", "get /s", "acl /s", login=alice), "sasl:alice; sasl:alice"
    yield "DIGEST-MD5: another user", probe(server.plain, "get /s", login=digest_login("bob")), "NOAUTH"
    yield "DIGEST-MD5: `super` and a sasl ACL", probe(server.plain, "get /s", login=digest_login("super")), "ok"
    yield "DIGEST-MD5: `super` and an x509 ACL", probe(server.plain, "get /x", login=digest_login("super")), "NOAUTH"
    yield "DIGEST-MD5: wrong password", refusal(probe(server.plain, "get /", login=digest_login("alice", "wrong"))), "refused"
    yield "DIGEST-MD5: unknown user", refusal(probe(server.plain, "get /", login=digest_login("eve"))), "refused"
    yield "DIGEST-MD5: a bad token on the wire", after_bad_token(server), "-115 closed"
    yield "DIGEST-MD5 over TLS, reconnected", probe(server.secure, "get /s", "reconnect", "who", login=alice, settings=tls(files)), both
    yield "Curator: a lock over TLS and SASL", probe(server.secure, "lock /lock", login=alice, settings=tls(files)), f"in turn, {both}"


def server_stores(probe, server, files):
    for number, (name, (keys, trust)) in enumerate(SERVER_STORES.items()):
        subject = server(f"store-{number}", {**stores(files, keys, trust), **BOTH_VERSIONS})
        try:
            with subject:
                result = with_both_versions(probe, subject, files, "client.pem")
        except RuntimeError:
            result = NO_START
        yield f"the server has {name}", result, "x509:CN=client"


def tls_settings(probe, server, files):
    usual = stores(files, "server.pem", "trust.pem")
    with server("want", {**usual, **BOTH_VERSIONS, "ssl.clientAuth": "want"}) as want:
        yield "clientAuth=want: a certificate", with_both_versions(probe, want, files, "client.pem"), "x509:CN=client"
        yield "clientAuth=want: none", with_both_versions(probe, want, files, None), "ok"
        yield "a SASL client, a server without SASL", refusal(probe(want.plain, "who", login=digest_login("alice"))), "refused"
    with server("default", usual) as default:
        old_client = probe(default.secure, "get /", settings=tls(files, version="TLSv1.2"))
        yield "no version is set: TLS 1.2", old_client, "ok" if default.kind == OURS else REFUSED
    with server("new", {**usual, "ssl.protocol": "TLSv1.3"}) as new:
        yield "ssl.protocol=TLSv1.3", with_both_versions(probe, new, files, "client.pem"), f"TLS 1.2: {REFUSED}, TLS 1.3: x509:CN=client"
    old = {"ssl.enabledProtocols": "TLSv1.2", "ssl.ciphersuites": "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"}
    with server("none", {**usual, **old, "ssl.clientAuth": "none"}) as none:
        yield "clientAuth=none, only TLS 1.2", with_both_versions(probe, none, files, "client.pem"), f"TLS 1.2: ok, TLS 1.3: {REFUSED}"


def enforcement(probe, server, files, users):
    alice, wrong = digest_login("alice"), digest_login("alice", "wrong")
    lenient = {**users, "allowSaslFailedClients": "true"}
    with server("lenient", lenient) as subject:
        # The server keeps the connection, but the Java client gives up by itself.
        yield "allowSaslFailedClients: wrong password", probe(subject.plain, "get /", login=wrong), "AUTHFAILED"
        yield "allowSaslFailedClients: the same on the wire", after_bad_token(subject), "0 0"
    with server("required", {**lenient, "sessionRequireClientSASLAuth": "true"}) as subject:
        yield "sessionRequireClientSASLAuth: right", probe(subject.plain, "who", login=alice), "sasl:alice"
        yield "sessionRequireClientSASLAuth: wrong", refusal(probe(subject.plain, "get /", login=wrong)), "refused"
        yield "sessionRequireClientSASLAuth: on the wire", after_bad_token(subject), "-124 closed"
        yield "sessionRequireClientSASLAuth: none", probe(subject.plain, "get /"), NEEDS_LOGIN
    enforced = {**users, **stores(files, "server.pem", "trust.pem"), "enforce.auth.enabled": "true", "enforce.auth.schemes": "x509,digest",
                "authProvider.2": "org.apache.zookeeper.server.auth.X509AuthenticationProvider"}
    with server("enforced", enforced) as subject:
        yield "enforce.auth x509,digest: x509", probe(subject.secure, "get /", settings=tls(files)), "ok"
        yield "enforce.auth x509,digest: digest", probe(subject.plain, "digest a:b", "get /"), "ok"
        yield "enforce.auth x509,digest: sasl", probe(subject.plain, "get /", login=alice), NEEDS_LOGIN
        yield "enforce.auth x509,digest: none", probe(subject.plain, "get /"), NEEDS_LOGIN


def after_bad_token(server):
    """The error codes for a bad SASL token and for a read after it. The Java client does not show them."""
    with socket.create_connection(("127.0.0.1", server.port), timeout=10) as connection, connection.makefile("rb") as answers:
        def ask(frame):
            try:
                connection.sendall(struct.pack(">i", len(frame)) + frame)
                answer = answers.read(int.from_bytes(answers.read(4), "big"))
            except ConnectionError:
                return "closed"
            return str(struct.unpack_from(">iqi", answer)[2]) if answer else "closed"

        ask(struct.pack(">iqiqi16s", 0, 0, 10_000, 0, 16, b""))
        ask(struct.pack(">iii", 1, SASL, 0))
        return ask(struct.pack(">iii3s", 2, SASL, 3, b"bad")) + " " + ask(struct.pack(">iii1s?", 3, EXISTS, 1, b"/", False))


def hashes(probe, server):
    for name, algorithm in HASHES.items():
        settings = {"DigestAuthenticationProvider.digestAlg": name, "DigestAuthenticationProvider.superDigest": digest("super:secret", algorithm)}
        with server(name, settings) as subject:
            stored = probe(subject.plain, "digest jane:secret", "create /d auth:", "acl /d")
            results = ["right hash" if stored == f"digest:{digest('jane:secret', algorithm)}" else stored]
            results += [probe(subject.plain, f"digest {user}", "get /d") for user in ("jane:wrong", "super:secret")]
        yield f"digestAlg={name}: ACL, stranger, super user", ", ".join(results), "right hash, NOAUTH, ok"
