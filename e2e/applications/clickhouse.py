"""ClickHouse's engine with a KeeperMap table. A round writes a row, and creates and drops another table."""

from pathlib import Path

import application
from chdb.session import Session  # type: ignore[import-not-found]

Path("config.xml").write_text(f"""<clickhouse>
{Path("settings").read_text()}
<keeper_map_path_prefix>/maps</keeper_map_path_prefix>
<send_crash_reports><enabled>false</enabled></send_crash_reports>
</clickhouse>""")
session = Session("data?config-file=config.xml")


def create(table: str) -> None:
    session.query(f"CREATE TABLE {table} (n UInt32) ENGINE = KeeperMap('/{table}') PRIMARY KEY n")


def work(number: int) -> None:
    session.query(f"INSERT INTO rounds VALUES ({number})")
    create(f"scratch{number}")
    session.query(f"INSERT INTO scratch{number} SELECT n FROM rounds")
    session.query(f"DROP TABLE scratch{number} SYNC")


create("rounds")
application.run(work, lambda: str(session.query("SELECT n FROM rounds")), RuntimeError)
