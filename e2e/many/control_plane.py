"""A real API server with its etcd, and a small client. There is no scheduler, kubelet or controller manager."""

import http.client
import json
import secrets
import ssl
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

Json = dict[str, Any]
PORT = 6443
ETCD = "http://127.0.0.1:2379"


class Api:
    """A client with one connection for each thread."""

    def __init__(self, certificate: Path, token: str) -> None:
        self.tls = ssl.create_default_context(cafile=certificate)
        self.login = {"Authorization": f"Bearer {token}"}
        self.local = threading.local()

    def connect(self) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection("127.0.0.1", PORT, context=self.tls)

    def call(self, method: str, path: str, body: Json | str | None = None, kind: str = "json") -> Json:
        # The server closes idle connections.
        if time.monotonic() > getattr(self.local, "until", 0):
            self.local.connection, self.local.until = self.connect(), time.monotonic() + 30
        text = json.dumps(body) if isinstance(body, dict) else body
        headers = {**self.login, "Content-Type": f"application/{kind}"}
        self.local.connection.request(method, path, text and text.encode(), headers)
        response = self.local.connection.getresponse()
        answer = response.read()
        if response.status >= 300:
            raise RuntimeError(f"{method} {path}: {answer.decode()}")
        return dict(json.loads(answer))

    def patch(self, path: str, body: Json) -> None:
        self.call("PATCH", path, body, "merge-patch+json")

    def watch(self, path: str) -> Iterator[tuple[str, Json]]:
        """Yields all objects as ADDED, and then each change."""
        connection = self.connect()
        connection.request("GET", f"{path}?watch=true&resourceVersion=0", headers=self.login)
        for line in connection.getresponse():
            event = json.loads(line)
            if event["type"] == "ERROR":
                raise RuntimeError(f"the watch of {path} has failed: {event}")
            yield event["type"], event["object"]
        raise RuntimeError(f"the watch of {path} has ended")

    def serves(self, path: str) -> bool:
        connection = self.connect()
        try:
            connection.request("GET", path, headers=self.login)
            return connection.getresponse().status == 200
        except ConnectionError:
            return False


@contextmanager
def control_plane(programs: Path, data: Path, work: Path) -> Iterator[Api]:
    """Runs both servers on the etcd folder `data`. Logs, keys and the file `kubeconfig` go to `work`."""
    key, certificate, token = work / "key.pem", work / "certificate.pem", secrets.token_hex()
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=api", "-keyout", key, "-out", certificate,
         "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"],
        check=True, capture_output=True,
    )
    (work / "tokens").write_text(f"{token},admin,admin,system:masters\n")
    (work / "kubeconfig").write_text(json.dumps({
        "clusters": [{"name": "c", "cluster": {"server": f"https://127.0.0.1:{PORT}", "certificate-authority": str(certificate)}}],
        "users": [{"name": "u", "user": {"token": token}}],
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "current-context": "c",
    }))
    etcd = [f"--data-dir={data}", f"--listen-client-urls={ETCD}", f"--advertise-client-urls={ETCD}", "--unsafe-no-fsync"]
    server = [
        f"--etcd-servers={ETCD}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", f"--secure-port={PORT}",
        "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/16", f"--token-auth-file={work}/tokens",
        f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}", "--service-account-issuer=many",
        f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
        "--disable-admission-plugins=ServiceAccount,TaintNodesByCondition",
    ]
    with running(programs / "etcd", etcd, work), running(programs / "kube-apiserver", server, work) as process:
        api = Api(certificate, token)
        wait("the API server", lambda: api.serves("/readyz"), 60)
        try:
            yield api
        finally:
            # It would wait for the watches.
            process.kill()


@contextmanager
def running(program: Path, args: list[str], work: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a program without the caller's environment, which may name a proxy or another cluster."""
    environment = {"KUBECONFIG": str(work / "kubeconfig"), "GOGC": "300"}
    with (work / f"{program.name}.log").open("a") as log:
        process = subprocess.Popen([program, *args], stdout=log, stderr=log, env=environment)
    try:
        yield process
    finally:
        process.terminate()
        process.wait()


def wait(what: str, is_done: Callable[[], bool], limit_s: float, every_s: float = 0.1) -> None:
    end = time.monotonic() + limit_s
    while not is_done():
        if time.monotonic() > end:
            raise TimeoutError(f"waited {limit_s:.0f} s for {what}")
        time.sleep(every_s)
