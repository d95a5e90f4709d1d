"""Two PostgreSQL servers under Patroni. A round writes a row, and switches the primary over."""

import json
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import application

POSTGRES = Path(sys.argv[1]).resolve().parent
PATRONI = Path(sys.executable).parent


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as free:
        return f"127.0.0.1:{free.getsockname()[1]}"


def start(name: str, timeouts: dict[str, int]) -> subprocess.Popen[bytes]:
    api, database = free_address(), free_address()
    config = {
        "scope": "shop",
        "name": name,
        "restapi": {"listen": api, "connect_address": api},
        "bootstrap": {"dcs": timeouts, "initdb": ["no-sync"]},
        "watchdog": {"mode": "off"},
        "postgresql": {
            "listen": database,
            "connect_address": database,
            "bin_dir": str(POSTGRES),
            "data_dir": str(Path(name).absolute()),
            "pgpass": str(Path(f"{name}.pgpass").absolute()),
            "basebackup": {"checkpoint": "fast"},
            "parameters": {"unix_socket_directories": ""},
            "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
        },
    }
    own = "".join(f"{key}: {json.dumps(value)}\n" for key, value in config.items())
    Path(f"{name}.yaml").write_text(own + Path("settings").read_text())
    return subprocess.Popen([PATRONI / "patroni", f"{name}.yaml"])


@contextmanager
def servers(timeouts: dict[str, int]) -> Iterator[None]:
    with ExitStack() as running:
        for name in ("one", "two"):
            running.callback(running.enter_context(start(name, timeouts)).terminate)
        yield


def patronictl(*arguments: str) -> str:
    return subprocess.check_output([PATRONI / "patronictl", "-c", "one.yaml", *arguments], text=True)


def primary() -> dict[str, str]:
    """Waits for a primary with a replica that streams from it."""
    while True:
        listed = json.loads(patronictl("list", "-f", "json") or "[]")
        members = {(member["Role"], member["State"]): member for member in listed}
        if members.keys() == {("Leader", "running"), ("Replica", "streaming")}:
            return dict(members["Leader", "running"])
        time.sleep(1)


def query(member: dict[str, str], sql: str) -> str:
    return subprocess.check_output([POSTGRES / "psql", f"postgresql://postgres@{member['Host']}", "-XAtc", sql], text=True)


def work(number: int) -> None:
    old = primary()
    query(old, f"CREATE TABLE IF NOT EXISTS rounds (n int); INSERT INTO rounds VALUES ({number})")
    answer = patronictl("switchover", "--force")
    if primary()["Member"] == old["Member"]:
        raise subprocess.SubprocessError(answer)


if __name__ == "__main__":
    with servers({"loop_wait": 1}):
        application.run(work, lambda: query(primary(), "SELECT n FROM rounds"), subprocess.SubprocessError)
