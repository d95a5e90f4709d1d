"""protected_watchers.py USER:PASSWORD SERVER...: a client for each server prints what it sees below /p, until the input ends."""

import os
import sys

from kazoo.client import KazooClient  # type: ignore[import-not-found]


def watch(credential: str, server: str) -> None:
    def say(kind: str, value: object) -> None:
        # One write, so that the lines of several threads stay apart.
        os.write(1, f"kazoo {server} {kind} {value}\n".encode())

    def await_birth(number: int) -> None:
        client.DataWatch(f"/p/born-{number}", lambda _data, stat: say("born", number if stat else 0))

    retry = {"max_tries": -1, "max_delay": 0.5}
    client = KazooClient(server, timeout=40, auth_data=[("digest", credential)], connection_retry=retry)
    client.start()
    client.DataWatch("/p/data", lambda data, _stat: say("data", data.decode()))
    client.ChildrenWatch("/p/list", lambda children: say("list", len(children)))
    for number in range(1, 10):
        await_birth(number)


for address in sys.argv[2:]:
    watch(sys.argv[1], address)
sys.stdin.read()
