"""Runs one part, shows its output, and judges it."""

import os
import re
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

from .parts import ROOT, Part, callers_settings
from .results import Result

# The time that a cold build may add to a part. A release is built for two processors.
BUILD_MINUTES, RELEASE_MINUTES = 30, 240
# The time that a part gets to remove its cluster.
CLEAN_UP_SECONDS = 60
MORE = re.compile(r"_(SECONDS|SEEDS|CASES|DUELS|RESTARTS|TIMES)=|=(all|long)$")
TOTALS = re.compile(r"^test result: \w+\. (\d+) passed; \d+ failed; (\d+) ignored", re.MULTILINE)


def run(part: Part, log: Path) -> Result:
    begin = time.monotonic()
    status = execute(part, log)
    output = log.read_text(errors="replace")
    totals = TOTALS.findall(output)
    passed = sum(int(count) for count, _ in totals)
    ignored = sum(int(count) for _, count in totals)
    seconds = round(time.monotonic() - begin)
    if status is None:
        problem = "it was stopped at its time limit"
    elif status != 0:
        problem = f"exit code {status}"
    elif ignored and not part.may_ignore:
        problem = f"{ignored} of its tests did not run"
    elif "LEFT OUT:" in output and not part.may_ignore:
        problem = "a test has left out some of its steps"
    elif totals and not passed:
        problem = "it ran no test"
    else:
        return Result(True, seconds, f"{passed} tests, {ignored} ignored" if totals else "")
    return Result(False, seconds, f"{problem}; see {log}")


def execute(part: Part, log: Path) -> int | None:
    """Returns the exit code, or None at the time limit."""
    # All commands run, so that one run tells all.
    script = "".join(f"({command}) || failed=$?\n" for command in part.run)
    command = [".ci/provide", *part.needs, "--", "bash", "-uo", "pipefail", "-c", f"failed=0\n{script}exit $failed"]
    deadline = time.monotonic() + 60 * minutes_allowed(part)
    # The output goes through the file. A pipe would stay open for as long as any server that a failed test has left behind.
    with log.open("wb") as output, log.open("rb") as shown:
        process = subprocess.Popen(
            command, cwd=ROOT, env=environment(part), stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True
        )
        try:
            while True:
                status = process.poll()
                sys.stdout.buffer.write(shown.read())
                sys.stdout.flush()
                if status is not None or time.monotonic() > deadline:
                    return status
                time.sleep(0.2)
        finally:
            end(process)


def environment(part: Part) -> dict[str, str]:
    withheld = callers_settings().keys() - part.settings().keys()
    variables = {name: value for name, value in os.environ.items() if name not in withheld}
    if not part.quick:
        variables["ZK_TEST_DEPTH"] = "long"
    if "cluster" not in part.needs:
        variables["ZK_E2E_KUBERNETES"] = "no"
    return variables


def minutes_allowed(part: Part) -> float:
    """A part that hangs must not stop the others. But it has no limit if the caller has asked for more of something."""
    if any(MORE.search(f"{name}={value}") for name, value in part.settings().items()):
        return float("inf")
    return 3 * part.minutes + (RELEASE_MINUTES if part.builds_release or "release" in part.needs else BUILD_MINUTES)


def end(process: subprocess.Popen[bytes]) -> None:
    """Ends the part's process group, so that nothing of it takes the cores from the next part."""
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGTERM)
        with suppress(subprocess.TimeoutExpired):
            process.wait(CLEAN_UP_SECONDS)
        os.killpg(process.pid, signal.SIGKILL)
