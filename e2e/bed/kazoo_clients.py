"""The bed's clients of kazoo. README.md describes arguments, steps and events."""

import itertools
import os
import sys
import threading
import time
import traceback

from kazoo.client import KazooClient  # type: ignore[import-not-found]
from kazoo.exceptions import (  # type: ignore[import-not-found]
    ConnectionLoss,
    NodeExistsError,
    NoNodeError,
    SessionExpiredError,
)

HOSTS, COUNT, PATH = sys.argv[1], int(sys.argv[2]), sys.argv[3]
STEP, RETRY = 0.25, 0.05


def tls() -> dict[str, object]:
    if len(sys.argv) < 5:
        return {}
    files = {"ca": "ca.crt", "certfile": "tls.crt", "keyfile": "tls.key"}
    return {"use_ssl": True, "check_hostname": True} | {key: f"{sys.argv[4]}/{name}" for key, name in files.items()}


class Client:
    def __init__(self, number: int) -> None:
        self.number = number
        self.fired, self.holds = True, False
        self.watched = self.latest = 0
        self.zk = KazooClient(HOSTS, timeout=10, **tls())
        self.zk.add_listener(self.on_state)

    def say(self, event: str) -> None:
        os.write(1, f"bed {time.time_ns() // 1_000_000} {self.number} {event}\n".encode())

    def on_state(self, state: str) -> None:
        if state == "CONNECTED":
            self.say("connected")
        elif state == "LOST":
            self.fired = True
            self.say("expired")

    def on_watch(self, _event: object) -> None:
        """kazoo does not carry watches over to a new connection. It fires them when it loses the old one."""
        self.fired = True

    def write(self) -> None:
        node = f"{PATH}-{self.number}"
        try:
            self.zk.set(node, b"")
        except NoNodeError:
            if self.holds:
                self.say("gone")
            self.holds = False
            self.zk.create(node, ephemeral=True)
        self.holds = True

    def read(self) -> None:
        if not self.fired:
            self.latest = self.zk.get(PATH)[1].version
            return
        self.fired = False
        try:
            self.watched = self.latest = self.zk.get(PATH, watch=self.on_watch)[1].version
        except Exception:
            self.fired = True
            raise

    def attempt(self, step: int) -> bool:
        try:
            if step == 0:
                self.zk.ensure_path(PATH)
            if step % 2 == 1:
                self.read()
            elif step % (4 * COUNT) == 4 * self.number + 2:
                self.zk.set(PATH, b"")
            else:
                self.write()
        except (ConnectionLoss, SessionExpiredError, NodeExistsError):
            return False
        return True

    def run(self) -> None:
        self.zk.start(timeout=120)
        for step in itertools.count():
            began = time.monotonic()
            while not self.attempt(step):
                time.sleep(RETRY)
            if (waited := time.monotonic() - began) >= RETRY:
                self.say(f"waited {waited * 1000:.0f}")
            if step % 4 == 3:
                self.say(f"versions {self.watched} {self.latest}")
            time.sleep(STEP)


def die(failure: threading.ExceptHookArgs) -> None:
    traceback.print_exception(failure.exc_value)
    os._exit(1)


threading.excepthook = die
threads = [threading.Thread(target=Client(number).run) for number in range(COUNT)]
for thread in threads:
    thread.start()
    time.sleep(STEP / COUNT)
for thread in threads:
    thread.join()
