"""Makes ClickHouse's own client use its extensions. Arguments: the port on 127.0.0.1, then the parts to run.

It leaves its files in the current folder.
"""

import os
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
PORT = sys.argv[1]
Path("config.xml").write_text(f"""<clickhouse>
<zookeeper><node><host>127.0.0.1</host><port>{PORT}</port></node></zookeeper>
<keeper_map_path_prefix>/maps</keeper_map_path_prefix>
<allow_experimental_transactions>1</allow_experimental_transactions>
<s3><use_environment_credentials>0</use_environment_credentials></s3>
<send_crash_reports><enabled>false</enabled></send_crash_reports>
</clickhouse>""")
# Importing the package would start an engine and shut it down, and no queue can be created after that.
package = find_spec("chdb")
assert package and package.origin
sys.path.append(str(Path(package.origin).parent))
session = import_module("_chdb").connect("data?config-file=config.xml")


def sql(query: str, expected: str = "") -> None:
    found = str(session.query(query, "CSV")).strip()
    assert found == expected, f"{query} gives {found!r}"


def maps() -> None:
    """A table in the tree. Its reads also ask for rows that are missing."""
    sql(f"CREATE TABLE m (n UInt32) ENGINE = KeeperMap('/{os.getpid()}') PRIMARY KEY n")
    sql("INSERT INTO m SELECT number FROM numbers(100)")
    sql("ALTER TABLE m DELETE WHERE n = 50")
    sql("SELECT sum(n) FROM m", "4900")
    sql("SELECT sum(n) FROM m WHERE n IN (49, 50, 51)", "100")


def transactions() -> None:
    """Transactions, and the cleanup of their log."""
    sql("CREATE TABLE t (n UInt32) ENGINE = MergeTree ORDER BY n")
    for end in ["COMMIT", "ROLLBACK", "COMMIT"]:
        sql("BEGIN TRANSACTION")
        sql("INSERT INTO t SELECT 1")
        sql(end)
    sql("SELECT sum(n) FROM t", "2")
    tree = import_module("kazoo.client").KazooClient(f"127.0.0.1:{PORT}")
    tree.start()
    before = tree.get_children("/clickhouse/txn/log")
    # A ClickHouse server moves this pointer by itself, but the library does not.
    for name in tree.get_children("/clickhouse/txn/replicas"):
        if name.endswith("_tail_ptr"):
            tree.set(f"/clickhouse/txn/replicas/{name}", max(before).encode())
    deadline = time.monotonic() + 30
    while len(tree.get_children("/clickhouse/txn/log")) >= len(before):
        assert time.monotonic() < deadline, "the log is not cleaned up"
        time.sleep(0.1)
    tree.stop()


class Bucket(BaseHTTPRequestHandler):
    """An S3 bucket with one file."""

    def do_GET(self) -> None:
        listing = b"<ListBucketResult><Contents><Key>a.csv</Key><Size>2</Size></Contents></ListBucketResult>"
        body = listing if "list-type" in self.path else b"7\n"
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    do_HEAD = do_GET


def queues() -> None:
    """Queues that give each file once, and are then dropped."""
    bucket = ThreadingHTTPServer(("127.0.0.1", 0), Bucket)
    threading.Thread(target=bucket.serve_forever, daemon=True).start()
    sql("SET stream_like_engine_allow_direct_select = 1")
    for mode in ["ordered", "unordered"]:
        sql(f"""CREATE TABLE q (n UInt32) ENGINE = S3Queue('http://127.0.0.1:{bucket.server_port}/files/*', NOSIGN, CSV)
            SETTINGS mode = '{mode}', keeper_path = '/queue', commit_on_select = 1""")
        sql("SELECT n FROM q", "7")
        sql("SELECT n FROM q")
        sql("DROP TABLE q SYNC")


for part in sys.argv[2:]:
    {"maps": maps, "transactions": transactions, "queues": queues}[part]()
session.close()
