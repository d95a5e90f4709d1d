"""Talks to programs/Probe.java, so that all sessions of a part share one JVM."""

import select
import subprocess

import tools
from certificates import PASSWORD

CURATOR = "5.9.0"
REFUSED = "CONNECTIONLOSS"


class Probe:
    """Runs for the length of a `with` block."""

    def __init__(self, folder, *options):
        curator = tools.jars(f"curator-{CURATOR.replace('.', '-')}", f"org.apache.curator:curator-recipes:{CURATOR}")
        self.jaas = folder / "client.jaas"
        self.jaas.write_text("")
        command = [*tools.JAVA, *options, "-Djava.net.preferIPv4Stack=true", f"-Djava.security.auth.login.config={self.jaas}",
                   "-cp", tools.compiled("Probe.java", f"{tools.apache()}:{curator}"), "Probe"]
        with open(folder / "client.log", "w") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, encoding="utf-8")

    def __call__(self, address, *steps, login=None, settings=None):
        """Runs steps in a new session. `login` is the text of the JAAS section `Client`."""
        self.jaas.write_text(f"Client {{ {login} }};" if login else "")
        settings = {"sasl.client": str(bool(login)).lower(), **(settings or {})}
        if login and "DigestLoginModule" in login:
            settings["fips-mode"] = "false"
        fields = [address, *(f"zookeeper.{key}={value}" for key, value in settings.items()), *steps]
        print("\t".join(fields), file=self.process.stdin, flush=True)
        if not select.select([self.process.stdout], [], [], 60)[0]:
            raise RuntimeError(f"the Java client hangs in {fields}")
        return self.process.stdout.readline().rstrip("\n")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


def refusal(result):
    """The client's threads race after a failed login, so a waiting request may get either error."""
    return "refused" if result in ("AUTHFAILED", REFUSED) else result


def digest_login(name, password=None):
    return f'org.apache.zookeeper.server.auth.DigestLoginModule required username="{name}" password="{password or name + "-secret"}";'


def stores(folder, keys, trust):
    """The settings for a key store and a trust store. They are the same for servers and Java clients."""
    settings = {}
    for store, name in (("keyStore", keys), ("trustStore", trust)):
        if name:
            settings[f"ssl.{store}.location"] = folder / name
            if not name.endswith(".pem") or "encrypted" in name:
                settings[f"ssl.{store}.password"] = PASSWORD
    return settings


def tls(folder, keys="client.pem", trust="trust.pem", version=None):
    """The settings of a Java client with TLS."""
    versions = {"ssl.protocol": version, "ssl.enabledProtocols": version} if version else {}
    return {"client.secure": "true", "clientCnxnSocket": "org.apache.zookeeper.ClientCnxnSocketNetty",
            **stores(folder, keys, trust), **versions}
