"""Reads from a part's output where its time went."""

import re

# Cargo's last line, as in "in 1m 02s" or "in 7.25s".
BUILD = re.compile(r"^ *Finished .* target\(s\) in (?:(\d+)m )?([\d.]+)s$", re.MULTILINE)
# As libtest prints it under .ci/timed, and the harness of e2e always.
TEST = re.compile(r"\btest (\S+) \.\.\. \w+ <([\d.]+)s>")
SLOWEST = 10


def compiling(output: str) -> int:
    """The seconds of all of Cargo's builds."""
    return round(sum(60 * int(minutes or 0) + float(seconds) for minutes, seconds in BUILD.findall(output)))


def slowest(output: str) -> list[tuple[float, str]]:
    """The slowest tests, each with its seconds."""
    return sorted(((float(seconds), name) for name, seconds in TEST.findall(output)), reverse=True)[:SLOWEST]
