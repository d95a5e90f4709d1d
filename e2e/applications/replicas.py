"""Two ClickHouse servers with a replicated table.

A round inserts blocks and repeats them on the other replica, lets a stopped replica catch up, and merges the round's partition.
A thread inserts into the replica `one` all the time. That replica is never restarted, so it must recover by itself.
"""

import itertools
import socket
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import ProxyHandler, build_opener

import application

HTTP = build_opener(ProxyHandler({}))
PATIENCE = 60
BACKGROUND = 0  # the partition of the thread

numbers = itertools.count()
acknowledged: list[int] = []


class Replica:
    def __init__(self, name: str) -> None:
        self.name = name
        self.folder = Path(name).absolute()
        with ExitStack() as held:
            sockets = [held.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
            self.port, native, parts = (it.getsockname()[1] for it in sockets)
        self.folder.mkdir()
        (self.folder / "config.xml").write_text(f"""<yandex>
{Path("settings").read_text()}
<listen_host>127.0.0.1</listen_host><http_port>{self.port}</http_port><tcp_port>{native}</tcp_port>
<interserver_http_host>127.0.0.1</interserver_http_host><interserver_http_port>{parts}</interserver_http_port>
<path>{self.folder}/</path><mark_cache_size>100000000</mark_cache_size><timezone>UTC</timezone>
<logger><console>1</console><level>warning</level></logger>
<users_config>config.xml</users_config><profiles><default/></profiles><quotas><default/></quotas>
<users><default>
  <password/><networks><ip>127.0.0.1</ip></networks><profile>default</profile><quota>default</quota>
</default></users>
</yandex>""")
        self.start()
        engine = f"ReplicatedMergeTree('/rounds', '{name}')"
        self.query(f"CREATE TABLE rounds (round UInt32, n UInt32) ENGINE = {engine} PARTITION BY round ORDER BY n")

    def start(self) -> None:
        self.process = subprocess.Popen([sys.argv[1], "--config-file=config.xml"], cwd=self.folder)
        wait(f"{self.name} to start", self.has_started)

    def has_started(self) -> bool:
        if self.process.poll() is not None:
            raise ChildProcessError(f"{self.name} has ended with {self.process.returncode}")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()

    def query(self, sql: str) -> str:
        try:
            with HTTP.open(f"http://127.0.0.1:{self.port}/?wait_end_of_query=1", sql.encode(), PATIENCE) as answer:
                return str(answer.read().decode())
        except HTTPError as error:
            raise OSError(f"{self.name}: {sql}: {error.read().decode()}") from None

    def insert(self, partition: int, number: int) -> int:
        self.query(f"INSERT INTO rounds VALUES ({partition}, {number})")
        acknowledged.append(number)
        return number

    def expect(self, wanted: set[int]) -> None:
        """Waits for these rows. Ends the program if one is there twice."""
        def has_all() -> bool:
            rows = Counter(map(int, self.query("SELECT n FROM rounds").split()))
            if twice := [number for number in wanted if rows[number] > 1]:
                raise SystemExit(f"{self.name} has these rows twice: {twice}")
            return wanted <= rows.keys()

        wait(f"the rows on {self.name}", has_all)

    def expect_merged(self, partition: int, rows: int) -> None:
        parts = f"SELECT rows FROM system.parts WHERE active AND table = 'rounds' AND partition = '{partition}'"
        wait(f"the merge on {self.name}", lambda: self.query(parts).split() == [str(rows)])


def wait(what: str, holds: Callable[[], bool]) -> None:
    end = time.monotonic() + PATIENCE
    while not holds():
        if time.monotonic() > end:
            raise TimeoutError(f"waited {PATIENCE} s for {what}")
        time.sleep(0.1)


def keep_inserting(replica: Replica) -> int:
    """Returns the number of inserts that failed."""
    failed = 0
    while not finished.wait(0.1):
        try:
            replica.insert(BACKGROUND, next(numbers))
        except OSError:
            failed += 1
    return failed


def work(number: int) -> None:
    rows = set()
    try:
        for first, second in ((one, two), (two, one)):
            rows.add(second.insert(number, first.insert(number, next(numbers))))
        one.expect(rows)
    finally:
        # Also after a failure, because the replica exits if it starts without ZooKeeper.
        two.stop()
        try:
            rows.add(one.insert(number, next(numbers)))
        finally:
            two.start()
    for replica in (one, two):
        replica.expect(rows)
    one.query(f"OPTIMIZE TABLE rounds PARTITION {number} FINAL")
    for replica in (one, two):
        replica.expect_merged(number, len(rows))


def stored() -> str:
    finished.set()
    failed = writer.result()
    for replica in (one, two):
        replica.expect(set(acknowledged))
    print(f"both replicas have each of {len(set(acknowledged))} acknowledged rows once; {failed} inserts of the thread failed")
    return two.query("SELECT DISTINCT round FROM rounds")


one, two = Replica("one"), Replica("two")
finished = threading.Event()
with ThreadPoolExecutor() as threads:
    writer = threads.submit(keep_inserting, one)
    try:
        application.run(work, stored, OSError)
    finally:
        finished.set()
