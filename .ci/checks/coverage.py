"""Finds the tests that no part runs. It asks cargo with the parts' own commands, so there is no second list to keep."""

import re
import shlex
import subprocess
from itertools import pairwise

from .parts import Part
from .repository import ROOT, UsageError
from .sources import CargoTest, packages

# The file of a program of tests without its hash, or the crate of doc tests.
PROGRAM = re.compile(r"\s*(?:Running (.*)-[0-9a-f]+\)|(Doc-tests .*))$")


def problems(parts: list[Part]) -> list[str]:
    found = []
    homeless = listed(["cargo", "test", "--workspace"])
    with_features = targets_with_features()
    # A part that may ignore tests vouches for none of them.
    for part in (part for part in parts if not part.may_ignore):
        for call in CargoTest.all_in(part.run):
            words, filters = call.words, call.filters()
            # Listing these would need a second build, so a part must run such a program whole.
            if "--features" in words or "--profile" in words:
                with_features -= set() if filters else set(words)
                continue
            tests = listed(without_configs(words))
            homeless -= tests
            found += [f"the part {part.name} has no test for {it}" for it in filters if not any(it in name for _, name in tests)]
    found += [f"no part runs {name} of {program}" for program, name in sorted(homeless)]
    return found + [f"no part runs --test {name}" for name in sorted(with_features)]


def without_configs(words: list[str]) -> list[str]:
    """A `--config` only optimizes more. The list is the same without that build."""
    return [word for before, word in pairwise(["", *words]) if "--config" not in (before, word)]


def listed(words: list[str]) -> set[tuple[str, str]]:
    """The tests of a command of cargo, each with its program."""
    command = [*words, *([] if "--" in words else ["--"]), "--list"]
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise UsageError(f"{shlex.join(command)} has failed:\n{done.stdout}")
    program = ""
    tests = set()
    for line in done.stdout.splitlines():
        if match := PROGRAM.match(line):
            program = match[2] or re.sub(r"\(.*/", "in ", match[1])
        elif line.endswith(": test"):
            tests.add((program, line.removesuffix(": test")))
    return tests


def targets_with_features() -> set[str]:
    targets = (target for package in packages().values() for target in package["targets"])
    return {target["name"] for target in targets if target["test"] and target.get("required-features")}
