"""The table of parts in .ci/parts.toml, and the fingerprint of all that a part's result depends on."""

import hashlib
import os
import tomllib
from dataclasses import dataclass, field, replace
from difflib import get_close_matches
from itertools import pairwise
from pathlib import Path

from . import sources
from .repository import ROOT, UsageError, files

MINUTES_MAX = 30
# Variables that change what the tests do, by their beginnings. A run with fewer seeds must not pass for a whole one.
SETTINGS = ("ZK_", "SIM_", "CAMPAIGN_", "MUTANT", "PIPELINE_", "PROPTEST_", "KAZOO_", "UPDATE_EXPECT", "KUBECONFIG", "NODES")
BUILD_SETTINGS = ("RUSTFLAGS", "CARGO_PROFILE_", "ZK_RELEASE", "ZK_PROGRAMS")
CLUSTER_SETTINGS = {"ZK_E2E_KUBERNETES", "KUBECONFIG", "NODES"}
# These only say where files are kept.
FOLDERS = {"ZK_E2E_CACHE", "ZK_E2E_TOOLS", "ZK_E2E_KEEP"}


def callers_settings() -> dict[str, str]:
    return {name: value for name, value in sorted(os.environ.items()) if name.startswith(SETTINGS + BUILD_SETTINGS) and name not in FOLDERS}


@dataclass(frozen=True)
class Part:
    """One entry of the table, which explains the fields. Here, `inputs` holds lists of git's pathspecs."""

    name: str
    about: str
    minutes: int
    inputs: list[list[str]]
    run: list[str]
    needs: list[str] = field(default_factory=list)
    packages: list[str] = field(default_factory=list)
    quick: bool = False
    background: bool = False
    may_ignore: bool = False
    builds_release: bool = False
    unbroken: bool = False
    shard_of: str = ""

    def settings(self) -> dict[str, str]:
        """The caller's variables that this part gets. It runs without the others, so they cannot change its result."""
        return {name: value for name, value in callers_settings().items() if self.takes(name)}

    def takes(self, variable: str) -> bool:
        if variable in CLUSTER_SETTINGS:
            return "cluster" in self.needs
        # It is meant for new seeds. In any other part, it would replace the fixed ones.
        if variable == "SIM_SECONDS":
            return any(variable in command for command in self.run)
        # That part runs no tests, and takes over an hour.
        return self.name != "release" or variable.startswith(BUILD_SETTINGS)

    def fingerprint(self) -> str:
        """Covers the work tree as it is, committed or not. The description and the minutes do not count."""
        digest = hashlib.sha256(repr((self.run, self.needs, self.packages, self.quick, self.may_ignore, self.settings())).encode())
        for path, content in sorted(self.contents().items()):
            # Relative, so that another checkout of the same files finds the result.
            name = path.relative_to(ROOT) if path.is_relative_to(ROOT) else path
            digest.update(repr((str(name), os.access(path, os.X_OK), hashlib.sha256(content).digest())).encode())
        return digest.hexdigest()[:16]

    def contents(self) -> dict[Path, bytes]:
        """The files that its result depends on, each with as much of its content as counts."""
        settings = self.settings()
        # One list at a time, because git applies an exclusion to all pathspecs of a call.
        paths = [path for pathspecs in self.inputs for path in files(pathspecs)]
        # These name finished programs, which are tested in place of the sources.
        for variable in settings.keys() & {"ZK_PROGRAMS", "ZK_RELEASE"}:
            paths += (ROOT / settings[variable]).glob("*")
        # The same file can lead to another cluster tomorrow.
        paths += (ROOT / name for name in settings.get("KUBECONFIG", "").split(":"))
        return sources.contents(self.packages, self.run) | {path: path.read_bytes() for path in paths if path.is_file()}

    def shards(self, count: int, seeds: int) -> list[Part]:
        """Divides the seeds among numbered parts, each with its own result."""
        ends = [seeds * number // count for number in range(count + 1)]
        return [
            replace(
                self,
                name=f"{self.name}-{number}",
                about=f"{self.about}, seeds {first:,} to {end:,}",
                run=[command.replace("{seeds}", f"{first}..{end}") for command in self.run],
                shard_of=self.name,
            )
            for number, (first, end) in enumerate(pairwise(ends), 1)
        ]


@dataclass(frozen=True)
class Table:
    parts: list[Part]
    needs: dict[str, str]

    @staticmethod
    def read() -> Table:
        try:
            table = tomllib.loads((ROOT / ".ci/parts.toml").read_text(encoding="utf-8-sig"))
        except tomllib.TOMLDecodeError as error:
            raise UsageError(f".ci/parts.toml: {error}") from error
        parts = []
        for name, fields in table["parts"].items():
            try:
                inputs = [table["inputs"][group] for group in ["always", *fields.get("inputs", [])]]
                sharding = fields.pop("shards", None)
                part = Part(name, **(fields | {"inputs": inputs}))
                parts += part.shards(**sharding) if sharding else [part]
            except (KeyError, TypeError) as error:
                raise UsageError(f".ci/parts.toml: in the part {name}, this is missing or unknown: {error}") from error
            if unknown := set(part.needs) - set(table["needs"]):
                raise UsageError(f".ci/parts.toml: the part {name} has unknown needs: {', '.join(unknown)}")
            if part.minutes > MINUTES_MAX and not (part.builds_release or part.unbroken):
                raise UsageError(f".ci/parts.toml: the part {name} takes over {MINUTES_MAX} minutes; split it")
        return Table(parts, table["needs"])

    def select(self, names: list[str]) -> list[Part]:
        """The parts that these names stand for, each once."""
        return list({part.name: part for name in names for part in self.named(name)}.values())

    def named(self, name: str) -> list[Part]:
        if name in ("all", "quick"):
            return [part for part in self.parts if part.quick or name == "all"]
        if found := [part for part in self.parts if name in (part.name, part.shard_of or part.name) or (name.endswith("*") and part.name.startswith(name[:-1]))]:
            return found
        similar = get_close_matches(name, [part.name for part in self.parts], n=1)
        hint = f"did you mean {similar[0]}? " if similar else ""
        raise UsageError(f"there is no part {name}; {hint}.ci/check --list shows all")
