"""An application in a shared ensemble, with its Secret in /zookeeper. It uses no chroot, and all its nodes have open ACLs.

work             writes until it is locked out
apart PATH...    checks that these nodes are out of reach
fill             prints how much its quota takes
"""

import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

from kazoo import client, exceptions, security  # type: ignore[import-not-found]

SECRET = Path("/zookeeper")
ROOT = (SECRET / "chroot").read_text()
SERVERS = (SECRET / "servers").read_text()

if (SECRET / "digest").exists():
    zk = client.KazooClient(SERVERS, auth_data=[("digest", (SECRET / "digest").read_text())])
else:
    zk = client.KazooClient(SERVERS, use_ssl=True, ca=f"{SECRET}/ca.crt", certfile=f"{SECRET}/tls.crt", keyfile=f"{SECRET}/tls.key")


def is_refused(request: Callable[[], object], *errors: type[Exception]) -> bool:
    try:
        request()
    except errors:
        return True
    return False


def work() -> None:
    zk.create(f"{ROOT}/open")
    print("working")
    # With `whenDeleted: Delete`, subtree and grant can both be gone between two writes.
    while not is_refused(lambda: zk.set(f"{ROOT}/open", b""), exceptions.NoAuthError, exceptions.NoNodeError):
        time.sleep(0.1)
    print("locked out")
    threading.Event().wait()


def apart(path: str) -> None:
    requests: dict[str, Callable[[], object]] = {
        "get": lambda: zk.get(path, watch=print),
        "exists": lambda: zk.exists(path, watch=print),
        "list": lambda: zk.get_children(path, watch=print),
        "getACL": lambda: zk.get_acls(path),
        "set": lambda: zk.set(path, b"x"),
        "setACL": lambda: zk.set_acls(path, security.OPEN_ACL_UNSAFE),
        "create": lambda: zk.create(f"{path}/child"),
        "delete": lambda: zk.delete(path),
    }
    for name, request in requests.items():
        assert is_refused(request, exceptions.NoAuthError), f"{name} {path} was allowed"
    print(f"{len(requests)} kinds of requests for {path} are refused")


def fill() -> None:
    for unit, size in [("nodes", 0), ("pieces of 64 KiB", 65536)]:
        made: list[str] = []
        try:
            while len(made) < 2000:
                made.append(zk.create(f"{ROOT}/n", bytes(size), sequence=True))
        except exceptions.QuotaExceededError:
            print(f"full after {len(made)} {unit}")
        for deletion in [zk.delete_async(path) for path in made]:
            deletion.get()


zk.start(60)
if sys.argv[1] == "apart":
    for other in sys.argv[2:]:
        apart(other)
else:
    {"work": work, "fill": fill}[sys.argv[1]]()
zk.stop()
