"""Runs the project's checks in named parts. A failed part stops no other.

A part that has passed is not run again until its inputs change: the programs and tests that it runs, the files that they read,
its commands, or a variable of the tests. With --at, the parts run in a checkout of their own, so you can go on editing.
Results and logs are kept in $ZK_E2E_CACHE/checks (default: ~/.cache/zk-e2e-cluster/checks).
A part is stopped after three times its minutes, plus time to compile, unless a variable asks for more seeds, seconds or tests.
ZK_E2E_KUBERNETES=no leaves out the parts that need a cluster.

exit code: 0 if all parts have passed, 1 if not, 2 for a wrong call, 130 after an interruption
"""

import argparse
import fcntl
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from . import coverage, schedule
from .parts import Part, Table, callers_settings
from .repository import CACHE, ROOT, UsageError, check_out, commit_of
from .results import FOLDER, LAST_RUN, Record, Result

# Where --at runs the parts. It stays, with its target folder.
CHECKOUT = FOLDER / "checkout"


def main() -> bool:
    options = command_line()
    if options.resume and not options.parts:
        options.parts, commit = restore_last_run()
        if commit and not options.at and commit != commit_of("HEAD"):
            print(f"The last run checked {commit[:8]}, and so does this one. To check your later commits, use --resume --at HEAD.", flush=True)
        options.at = options.at or commit
    if options.at:
        sys.exit(call_at(commit_of(options.at), options))
    table = Table.read()
    parts = table.select(options.parts or ["all"])
    if options.list:
        show_list(table, parts)
        return True
    if options.fingerprint:
        print(*(part.fingerprint() for part in parts))
        return True
    if options.voids:
        show_voided(parts, Path(os.environ.get("CALLERS_FOLDER", ROOT), options.voids).resolve())
        return True
    if options.status:
        return summarize(parts, {part.name: Record(part).read() for part in parts})
    if options.coverage:
        print("listing the tests of all parts", flush=True)
        problems = coverage.problems(parts)
        print("\n".join([*problems, "correct that in .ci/parts.toml" if problems else "every test belongs to a part"]))
        return not problems
    if not options.parts:
        raise UsageError("name the parts to run; .ci/check --list shows them")
    return run_all(parts, again=options.again)


def command_line() -> argparse.Namespace:
    parser = argparse.ArgumentParser(".ci/check", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", help="a part, a beginning like 'cluster-*', quick (those of .ci/run), or all")
    parser.add_argument("--at", metavar="COMMIT", help="take this commit, such as HEAD, in place of the work tree")
    modes = parser.add_mutually_exclusive_group()
    modes.add_argument("--voids", metavar="FILE", help="show the parts whose results an edit of this file can void")
    for flag, text in {
        "--list": "show what the parts do and need, and how long they take",
        "--status": "show the results that hold for today's files",
        "--resume": "go on with the parts, the variables and the commit of the last run",
        "--again": "forget the results of these parts, and run them",
        "--coverage": "find the tests that belong to no part",
        "--fingerprint": "print the hash of a part's inputs",
    }.items():
        modes.add_argument(flag, action="store_true", help=text)
    return parser.parse_args()


def call_at(commit: str, options: argparse.Namespace) -> int:
    """Passes the call on to the commit's own .ci/check, since the table and the scripts belong to what is checked."""
    if options.voids:
        raise UsageError("--voids is about the work tree; leave out --at")
    flags = [f"--{it}" for it in ("list", "status", "again", "coverage", "fingerprint") if getattr(options, it)]
    if options.list or options.status or options.fingerprint:
        # These compile nothing, and must also answer while a run has the checkout.
        with tempfile.TemporaryDirectory() as folder:
            return call_in(Path(folder), commit, [*flags, *options.parts])
    with locked("checkout.lock"):
        print(f"checking {commit[:8]} in {CHECKOUT}", flush=True)
        return call_in(CHECKOUT, commit, [*flags, *options.parts])


def call_in(folder: Path, commit: str, arguments: list[str]) -> int:
    check_out(commit, folder)
    if not (folder / ".ci/check").is_file():
        raise UsageError(f"the commit {commit[:8]} has no .ci/check; name a later one")
    # The caller's target folder would put programs of the work tree under the running parts.
    variables = os.environ | {"ZK_E2E_CACHE": str(CACHE), "CARGO_TARGET_DIR": str(folder / "target")}
    # These paths begin at the work tree, and not at the checkout.
    for name in ("ZK_PROGRAMS", "ZK_RELEASE", "ZK_E2E_TOOLS", "KUBECONFIG"):
        if variables.get(name):
            variables[name] = ":".join(str(ROOT / path) for path in variables[name].split(":") if path)
    # In a session of its own, it gets each interruption once, from here, and so has the time to remove its cluster.
    with subprocess.Popen([folder / ".ci/check", *arguments], env=variables, start_new_session=True) as process:
        try:
            return process.wait()
        except KeyboardInterrupt:
            process.terminate()
            return process.wait()


@contextmanager
def locked(name: str) -> Iterator[None]:
    FOLDER.mkdir(parents=True, exist_ok=True)
    with (FOLDER / name).open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise UsageError("another .ci/check is running, and both would use the same programs and cluster; wait for it") from error
        yield


def restore_last_run() -> tuple[list[str], str | None]:
    """Returns its parts and its commit, and sets its variables, without which a failed part could pass with nothing fixed.

    The caller's own variables win.
    """
    try:
        names, settings, commit = json.loads(LAST_RUN.read_text())
    except (FileNotFoundError, ValueError) as error:
        raise UsageError("there is no run to resume; name the parts") from error
    for name, value in settings.items():
        print(f"resuming with {name}={os.environ.setdefault(name, value)}")
    return list(names), commit


def show_list(table: Table, parts: list[Part]) -> None:
    print(f"{'PART':25} {'MINUTES':>7}  {'NEEDS':30} WHAT IT RUNS")
    for part in parts:
        print(f"{part.name:25} {part.minutes:7}  {' '.join(part.needs):30} {part.about}")
    print(f"\nAbout {sum(part.minutes for part in parts)} minutes on two cores, once all is fetched and compiled. Every part needs Rust.")
    for need, text in table.needs.items():
        if any(need in part.needs for part in parts):
            print(f"  {need:9} {text}")


def show_voided(parts: list[Part], file: Path) -> None:
    if not file.is_file():
        raise UsageError(f"there is no file {file}")
    voided = [part for part in parts if file in part.contents()]
    for part in voided:
        print(f"{part.name:25} {part.minutes:7}")
    print(f"{len(voided)} parts, about {sum(part.minutes for part in voided)} minutes")


def run_all(parts: list[Part], *, again: bool) -> bool:
    with locked("lock"):
        commit = commit_of("HEAD") if CHECKOUT.resolve() == ROOT else None
        LAST_RUN.write_text(json.dumps([[part.name for part in parts], callers_settings(), commit]))
        wanted = [part for part in parts if not is_left_out(part)]
        # All at once, so that --resume trusts no result from before this run.
        for part in wanted if again else []:
            Record(part).forget()
        begin = time.monotonic()
        results = schedule.run(wanted)
    print(f"The run has taken {(time.monotonic() - begin) / 60:.1f} minutes.")
    return summarize(parts, results)


def is_left_out(part: Part) -> bool:
    return "cluster" in part.needs and os.environ.get("ZK_E2E_KUBERNETES") == "no"


def summarize(parts: list[Part], results: Mapping[str, Result | None]) -> bool:
    """Prints a line for each part. True if there are parts that are not left out, and all of those have passed."""
    for part in parts:
        absent = "left out: ZK_E2E_KUBERNETES=no" if is_left_out(part) else "not run with these inputs"
        print(f"{part.name:25} {results.get(part.name) or absent}")
    verdicts = [result.passed for result in results.values() if result]
    passed = verdicts.count(True)
    print(f"parts: {passed} passed, {verdicts.count(False)} failed, {len(parts) - len(verdicts)} skipped")
    return 0 < passed == sum(not is_left_out(part) for part in parts)


if __name__ == "__main__":
    # A part has a session of its own, so each of these must be passed on to it. Under nohup, a hang-up stays ignored.
    for ending in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(ending) != signal.SIG_IGN:
            signal.signal(ending, signal.default_int_handler)
    try:
        sys.exit(0 if main() else 1)
    except UsageError as mistake:
        print(f"check: {mistake}", file=sys.stderr)
        sys.exit(2)
    except KeyboardInterrupt:
        print("\ncheck: interrupted; .ci/check --resume goes on", file=sys.stderr)
        sys.exit(130)
