"""Runs one part, shows its output, and judges it."""

import os
import re
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

from . import times
from .parts import Part, callers_settings
from .repository import ROOT
from .results import Result

# The time that a cold build may add to a part. A release is built for two processors.
BUILD_MINUTES, RELEASE_MINUTES = 30, 240
# The time that a part gets to remove its cluster.
CLEAN_UP_SECONDS = 60
# Linux can divide the processor among sessions first, whatever the priorities inside them. So the session's own is lowered, too.
LOWEST_PRIORITY = ["nice", "-n", "19", "sh", "-c", '{ echo 19 > /proc/self/autogroup; } 2> /dev/null; exec "$@"', "sh"]
MORE = re.compile(r"_(SECONDS|SEEDS|CASES|DUELS|RESTARTS|TIMES)=|=(all|long)$")
TOTALS = re.compile(r"^test result: \w+\. (\d+) passed; \d+ failed; (\d+) ignored", re.MULTILINE)


class Run:
    """A part that has been started. One that runs `behind` others gets only their idle time, and shows its output at its end."""

    def __init__(self, part: Part, log: Path, *, behind: bool) -> None:
        self.part, self.log, self.behind = part, log, behind
        self.begin = time.monotonic()
        self.shown = 0
        # All commands run, so that one run tells all.
        script = "".join(f"({command}) || failed=$?\n" for command in part.run)
        command = [".ci/provide", *part.needs, "--", "bash", "-uo", "pipefail", "-c", f"failed=0\n{script}exit $failed"]
        # The output goes through the file. A pipe would stay open for as long as any server that a failed test has left behind.
        with log.open("wb") as output:
            self.process = subprocess.Popen(
                [*LOWEST_PRIORITY, *command] if behind else command,
                cwd=ROOT, env=environment(part), stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True,
            )

    def poll(self) -> Result | None:
        """Shows the new output. Returns the result once the part has ended, or has reached its time limit."""
        status = self.process.poll()
        seconds = time.monotonic() - self.begin
        is_over = status is not None or seconds > 60 * minutes_allowed(self.part)
        if is_over or not self.behind:
            self.show()
        if not is_over:
            return None
        self.end()
        return judge(self.part, self.log, status, round(seconds))

    def show(self) -> None:
        with self.log.open("rb") as log:
            log.seek(self.shown)
            self.shown += sys.stdout.buffer.write(log.read())
        sys.stdout.flush()

    def end(self) -> None:
        """Ends the part's process group, so that nothing of it takes the cores from the next part."""
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGTERM)
            with suppress(subprocess.TimeoutExpired):
                self.process.wait(CLEAN_UP_SECONDS)
            os.killpg(self.process.pid, signal.SIGKILL)


def judge(part: Part, log: Path, status: int | None, seconds: int) -> Result:
    """`status` is the exit code, or None at the time limit."""
    output = log.read_text(errors="replace")
    totals = TOTALS.findall(output)
    passed = sum(int(count) for count, _ in totals)
    ignored = sum(int(count) for _, count in totals)
    # Tests that run side by side can wait for the same build, and each reports it.
    compiling = min(times.compiling(output), seconds)
    if slowest := times.slowest(output):
        print("\nthe slowest tests:", *(f"{took:8.1f} s  {name}" for took, name in slowest), sep="\n")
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
        return Result(True, seconds, compiling, f"{passed} tests, {ignored} ignored" if totals else "")
    return Result(False, seconds, compiling, f"{problem}; see {log}")


def environment(part: Part) -> dict[str, str]:
    withheld = callers_settings().keys() - part.settings().keys()
    variables = {name: value for name, value in os.environ.items() if name not in withheld}
    variables["PART_PACKAGES"] = " ".join(part.packages)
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
