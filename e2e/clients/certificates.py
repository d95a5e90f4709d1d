"""Makes certificates and stores with openssl and keytool, as users do."""

import tools

PASSWORD = "store-secret"
KEYS = {
    "rsa": ["RSA", "-pkeyopt", "rsa_keygen_bits:2048"],
    "rsa1024": ["RSA", "-pkeyopt", "rsa_keygen_bits:1024"],
    "ec": ["EC", "-pkeyopt", "ec_paramgen_curve:P-256"],
    "p384": ["EC", "-pkeyopt", "ec_paramgen_curve:P-384"],
    "p521": ["EC", "-pkeyopt", "ec_paramgen_curve:P-521"],
    "ed25519": ["ED25519"],
}
CA = "basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign"
SERVER = "subjectAltName=DNS:localhost,IP:127.0.0.1\nextendedKeyUsage=serverAuth"
CLIENT = "extendedKeyUsage=clientAuth"


class Certificates:
    """A folder that begins with `ca`, `server`, `client` and `trust.pem`."""

    def __init__(self, folder):
        tools.need_program("openssl", "openssl")
        self.folder = folder
        folder.mkdir()
        self.issue("ca", key="rsa", issuer=None, extensions=CA)
        self.issue("server", key="rsa", extensions=SERVER)
        self.issue("client", key="rsa")
        self.join("trust.pem", "ca.crt")

    def issue(self, name, subject=None, key="ec", issuer="ca", extensions=CLIENT, days=2, strings="utf8only"):
        """Makes NAME.key, NAME.crt, and NAME.pem with both. Without extensions, the certificate has version 1."""
        (self.folder / "request.cnf").write_text(f"[req]\ndistinguished_name=dn\nstring_mask={strings}\n[dn]\n")
        (self.folder / "extensions.cnf").write_text(extensions or "")
        self.openssl("genpkey", "-algorithm", *KEYS[key], "-out", f"{name}.key")
        self.openssl("req", "-new", "-config", "request.cnf", "-utf8", "-key", f"{name}.key", "-subj", subject or f"/CN={name}",
                     "-out", "request.csr")
        signer = ["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key"] if issuer else ["-signkey", f"{name}.key"]
        self.openssl("x509", "-req", "-in", "request.csr", *signer, *(["-extfile", "extensions.cnf"] if extensions else []),
                     "-days", days, "-out", f"{name}.crt")
        if issuer == "intermediate":
            self.join(f"{name}.crt", f"{name}.crt", "intermediate.crt")
        self.join(f"{name}.pem", f"{name}.key", f"{name}.crt")

    def join(self, target, *files):
        (self.folder / target).write_text("".join((self.folder / file).read_text() for file in files))

    def encrypt(self, name, target, *options):
        """Makes a PEM store whose key is encrypted."""
        self.openssl("pkcs8", "-topk8", *options, "-in", f"{name}.key", "-passout", f"pass:{PASSWORD}", "-out", target)
        self.join(target, target, f"{name}.crt")

    def pkcs12(self, name, target, *options):
        self.openssl("pkcs12", "-export", *options, "-in", f"{name}.pem", "-name", name, "-passout", f"pass:{PASSWORD}", "-out", target)

    def convert(self, source, target):
        """Lets keytool write a store in the format that the target's name tells."""
        self.keytool("-importkeystore", "-srckeystore", source, "-srcstorepass", PASSWORD, "-destkeystore", target,
                     "-deststoretype", "JKS" if target.endswith(".jks") else "PKCS12", "-deststorepass", PASSWORD)

    def openssl(self, *arguments):
        return tools.run("openssl", *arguments, cwd=self.folder)

    def keytool(self, *arguments):
        return tools.run("keytool", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", *arguments, "-noprompt", cwd=self.folder)
