"""Runs the project's checks in named parts. A failed part stops no other.

A part that has passed is not run again until its inputs change: its files, its commands, or a variable of the tests.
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
import sys

from . import coverage, running
from .parts import Part, Table, UsageError, callers_settings
from .results import FOLDER, LAST_RUN, Record, Result


def main() -> bool:
    options = command_line()
    table = Table.read()
    if options.resume and not options.parts:
        options.parts = restore_last_run()
    parts = table.select(options.parts or ["all"])
    if options.list:
        show_list(table, parts)
        return True
    if options.fingerprint:
        print(*(part.fingerprint() for part in parts))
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
    modes = parser.add_mutually_exclusive_group()
    for flag, text in {
        "--list": "show what the parts do and need, and how long they take",
        "--status": "show the results that hold for today's files",
        "--resume": "go on with the parts and the variables of the last run",
        "--again": "forget the results of these parts, and run them",
        "--coverage": "find the tests that belong to no part",
        "--fingerprint": "print the hash of a part's inputs",
    }.items():
        modes.add_argument(flag, action="store_true", help=text)
    return parser.parse_args()


def restore_last_run() -> list[str]:
    """Returns its parts, and sets its variables, without which a failed part could pass with nothing fixed. The caller's own ones win."""
    try:
        names, settings = json.loads(LAST_RUN.read_text())
    except (FileNotFoundError, json.JSONDecodeError) as error:
        raise UsageError("there is no run to resume; name the parts") from error
    for name, value in settings.items():
        print(f"resuming with {name}={os.environ.setdefault(name, value)}")
    return list(names)


def show_list(table: Table, parts: list[Part]) -> None:
    print(f"{'PART':25} {'MINUTES':>7}  {'NEEDS':30} WHAT IT RUNS")
    for part in parts:
        print(f"{part.name:25} {part.minutes:7}  {' '.join(part.needs):30} {part.about}")
    print(f"\nAbout {sum(part.minutes for part in parts)} minutes on two cores, once all is fetched and compiled. Every part needs Rust.")
    for need, text in table.needs.items():
        if any(need in part.needs for part in parts):
            print(f"  {need:9} {text}")


def run_all(parts: list[Part], *, again: bool) -> bool:
    FOLDER.mkdir(parents=True, exist_ok=True)
    with (FOLDER / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise UsageError("another .ci/check is running, and both would use the same programs and cluster; wait for it") from error
        LAST_RUN.write_text(json.dumps([[part.name for part in parts], callers_settings()]))
        wanted = [part for part in parts if not is_left_out(part)]
        # All at once, so that --resume trusts no result from before this run.
        for part in wanted if again else []:
            Record(part).forget()
        results: dict[str, Result | None] = {}
        for number, part in enumerate(wanted, 1):
            print(f"=== {part.name} ({number} of {len(wanted)}, about {part.minutes} min): {part.about}", flush=True)
            results[part.name] = result_of(part)
            print(f"=== {part.name} {results[part.name]}\n", flush=True)
    return summarize(parts, results)


def result_of(part: Part) -> Result:
    record = Record(part)
    if (kept := record.read()) and kept.passed:
        return Result(True, kept.seconds, "kept from an earlier run with the same inputs")
    result = running.run(part, record.log)
    if Record(part).path == record.path:
        record.write(result)
    else:
        print("Its inputs have changed while it ran, so its result is not kept.")
    return result


def is_left_out(part: Part) -> bool:
    return "cluster" in part.needs and os.environ.get("ZK_E2E_KUBERNETES") == "no"


def summarize(parts: list[Part], results: dict[str, Result | None]) -> bool:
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
