"""Two PostgreSQL servers under Patroni, with its default timeouts. A round writes a row. The primary must never change."""

import subprocess
import time

import application
import postgres

# Patroni restarts a primary that it demotes, and a promotion begins a new timeline.
REIGN = "SELECT pg_is_in_recovery(), pg_postmaster_start_time(), timeline_id FROM pg_control_checkpoint()"


def work(number: int) -> None:
    postgres.query(first, f"INSERT INTO rounds VALUES ({number})")
    time.sleep(1)


def stored() -> str:
    last = postgres.primary()
    before, after = (first["Member"], first["TL"], reign), (last["Member"], last["TL"], postgres.query(last, REIGN))
    if before != after:
        raise SystemExit(f"the primary has changed from {before} to {after}")
    return postgres.query(last, "SELECT n FROM rounds")


# The defaults are written out, because Patroni stores an empty configuration again and again.
with postgres.servers({"ttl": 30, "loop_wait": 10, "retry_timeout": 10}):
    first = postgres.primary()
    reign = postgres.query(first, REIGN)
    postgres.query(first, "CREATE TABLE rounds (n int)")
    application.run(work, stored, subprocess.SubprocessError)
