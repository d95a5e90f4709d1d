"""Starts our server or Apache's from the same settings."""

import base64
import hashlib
import os
import random
import socket
import subprocess
import time

import tools

OURS, APACHE = "ours", "Apache"
JAAS = "java.security.auth.login.config"
SASL_PROVIDER = {"authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"}
# Without this, Apache's server accepts only the version in `ssl.protocol`.
BOTH_VERSIONS = {"ssl.enabledProtocols": "TLSv1.2,TLSv1.3"}


class Server:
    """One server. It runs from `start`, or from the beginning of a `with` block, until `stop`."""

    def __init__(self, kind, folder, settings, kdc=None, myid=None):
        self.kind, self.folder, self.kdc, self.process = kind, folder, kdc, None
        self.port = free_ports(2)
        self.plain, self.secure = f"localhost:{self.port}", f"localhost:{self.port + 1}"
        self.settings = {"dataDir": folder / "data", "tickTime": 2000, "maxClientCnxns": 0, "clientPort": self.port,
                         "clientPortAddress": "127.0.0.1", "admin.enableServer": "false", **settings}
        if threads := os.environ.get("ZK_E2E_CLIENT_THREADS"):
            self.settings["clientThreads"] = threads
        if "ssl.keyStore.location" in settings:
            self.settings |= {"secureClientPort": self.port + 1, "secureClientPortAddress": "127.0.0.1"}
        (folder / "data").mkdir(parents=True)
        if myid:
            (folder / "data/myid").write_text(str(myid))

    def start(self):
        settings, config = dict(self.settings), self.folder / "zoo.cfg"
        if self.kind == OURS:
            command = [tools.node("ZOOKEEPER_NODE_KERBEROS" if self.kdc else "ZOOKEEPER_NODE"), "serve", config]
        else:
            settings |= {"serverCnxnFactory": "org.apache.zookeeper.server.NettyServerCnxnFactory", "fips-mode": "false"}
            options = [f"-D{JAAS}={settings.pop(JAAS)}"] if JAAS in settings else []
            options += [self.kdc.java_option] if self.kdc else []
            command = [*tools.JAVA, *options, "-cp", tools.apache(), "org.apache.zookeeper.server.quorum.QuorumPeerMain", config]
        config.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        with open(self.folder / "log", "a") as log:
            environment = self.kdc.environment if self.kdc else os.environ
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env=environment)

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def mode(self):
        """`standalone`, `leader` or `follower`; None if the server does not serve."""
        try:
            with socket.create_connection(("127.0.0.1", self.port), timeout=2) as connection:
                connection.sendall(b"srvr")
                lines = connection.makefile().read().splitlines()
        except OSError:
            return None
        return next((line.removeprefix("Mode: ") for line in lines if line.startswith("Mode: ")), None)

    def lacks_secure_port(self) -> bool:
        """Apache's server opens it only when it serves on the plain port already."""
        port = self.settings.get("secureClientPort")
        with socket.socket() as probe:
            return port is not None and probe.connect_ex(("127.0.0.1", port)) != 0

    def wait(self, seconds=60):
        """Waits until the server serves, and returns its mode."""
        deadline = time.monotonic() + seconds
        while not (mode := self.mode()) or self.lacks_secure_port():
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"the server in {self.folder} does not serve:\n{(self.folder / 'log').read_text()[-1500:]}")
            time.sleep(0.05)
        return mode

    def __enter__(self):
        self.start()
        try:
            self.wait()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_):
        self.stop()


def digest_users(folder):
    """The settings for DIGEST-MD5. The password of each user is NAME-secret."""
    users = " ".join(f'user_{name}="{name}-secret"' for name in ("alice", "bob", "root", "super"))
    path = folder / "server.jaas"
    path.write_text(f"Server {{\n  org.apache.zookeeper.server.auth.DigestLoginModule required\n  {users};\n}};\n")
    return {JAAS: path, **SASL_PROVIDER}


def digest(credential, algorithm="sha1"):
    """The id of the scheme `digest` for NAME:PASSWORD."""
    return f"{credential.split(':')[0]}:{base64.b64encode(hashlib.new(algorithm, credential.encode()).digest()).decode()}"


_taken = set()


def free_ports(count):
    """The first of some free ports in a row. They are below the range that the system gives to outgoing connections."""
    while True:
        first = random.randrange(10000, 30000)
        ports = range(first, first + count)
        if _taken.isdisjoint(ports) and all(map(_is_free, ports)):
            _taken.update(ports)
            return first


def _is_free(port):
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True
