"""The Rust sources behind a part: the packages that its programs are made of, and the modules of the tests that it runs.

They follow from Cargo's manifests and the part's own commands, so there is no list that could lack one.
"""

import json
import os
import re
import shlex
import subprocess
from collections.abc import Iterable
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

from .modules import Module, Selection, needed
from .repository import ROOT, UsageError, files

# Unit tests stand at the end of their file. If a line in them is not indented, they count like the rest of it.
UNIT_TESTS = re.compile(rb"\n#\[cfg\(test\)\]\nmod tests \{\n(?:(?: .*)?\n)*\}\n\Z")
# The beginning of the path of a file that the compiler reads. `concat!` may add the rest.
INCLUDE = re.compile(rb'include_(?:str|bytes)!\(\s*(?:concat!\(\s*)?"([^"]+)"')
Package = dict[str, Any]


class CargoTest(NamedTuple):
    """A call of `cargo test`, from these two words on."""

    words: list[str]

    @staticmethod
    def all_in(commands: list[str]) -> list[CargoTest]:
        return [CargoTest(shlex.split(it[it.index("cargo test") :])) for it in commands if "cargo test" in it]

    def values(self, flag: str) -> list[str]:
        return [word for before, word in zip(self.words, self.words[1:], strict=False) if before == flag]

    def filters(self) -> list[str]:
        own = self.words[self.words.index("--") :] if "--" in self.words else []
        return [word for index, word in enumerate(own) if not word.startswith("-") and own[index - 1] != "--skip"]


def contents(names: list[str], commands: list[str]) -> dict[Path, bytes]:
    """The files, each with that part of its content which can affect these packages' programs, and these commands."""
    libraries = with_dependencies(names)
    tests: dict[Path, bytes] = {}
    calls = CargoTest.all_in(commands)
    for name in {name for call in calls for name in call.values("--test")}:
        package = owner_of(name)
        libraries |= with_dependencies([package["name"], *(it["name"] for it in package["dependencies"] if "path" in it)])
        selections = [Selection(call.filters(), call.values("--skip")) for call in calls if name in call.values("--test")]
        tests |= test_contents(package, name, selections)
    return {file: content for name in libraries for file, content in own_contents(name).items()} | tests


def forget() -> None:
    """Makes the next call read the work tree again."""
    for function in (own_contents, test_programs, packages):
        function.cache_clear()


def test_contents(package: Package, name: str, selections: list[Selection]) -> dict[Path, bytes]:
    roots = test_programs(package["name"])
    modules = set().union(*(needed(roots[name], it) for it in selections))
    top = folder_of(package) / "tests"
    everything = [module for root in roots.values() for module in root.all()]
    # Data belongs to the module in whose folder it lies, and to those that name its folder, as in "golden/zoo.cfg".
    folders = {it.folder for it in everything}
    unused = folders - {it.folder for it in modules} - {top}
    words = set().union(*(it.words for it in modules))
    unused |= {it for it in top.iterdir() if it not in folders and it.name.isidentifier() and it.name not in words}
    data = {file for file in files([str(top)]) if unused.isdisjoint(file.parents)} - {it.file for it in everything}
    code = {it.file: "".join(it.content(selection) for selection in selections).encode() for it in modules}
    return {file: file.read_bytes() for file in data} | with_included(code)


def with_included(contents: dict[Path, bytes]) -> dict[Path, bytes]:
    """Adds the files that these compile in, wherever they lie. The operator has the runbooks, for example."""
    starts = {file.parent / os.fsdecode(it) for file, code in contents.items() if file.suffix == ".rs" for it in INCLUDE.findall(code)}
    included = (file.resolve() for start in starts for file in start.parent.glob(f"{start.name}*") if file.is_file())
    return {file: file.read_bytes() for file in included} | contents


def with_dependencies(names: Iterable[str]) -> set[str]:
    """These packages, and those of the workspace that they are built from."""
    found = set(names)
    for name in list(found):
        if name not in packages():
            raise UsageError(f".ci/parts.toml: the workspace has no package {name}")
        dependencies = packages()[name]["dependencies"]
        found |= with_dependencies(it["name"] for it in dependencies if "path" in it and it["kind"] != "dev")
    return found


def owner_of(test: str) -> Package:
    for package in packages().values():
        if any(target["name"] == test and target["kind"] == ["test"] for target in package["targets"]):
            return package
    raise UsageError(f".ci/parts.toml: no package has a program of tests that is named {test}")


def folder_of(package: Package) -> Path:
    return Path(package["manifest_path"]).parent


@cache
def own_contents(name: str) -> dict[Path, bytes]:
    """All in a package's folder but its tests, its pages, and the packages inside it."""
    folder = folder_of(packages()[name])
    others = {folder_of(it) for it in packages().values() if folder in folder_of(it).parents} | {folder / "tests"}
    own = (file for file in files([str(folder)]) if others.isdisjoint(file.parents) and file.suffix != ".md")
    return with_included({file: UNIT_TESTS.sub(b"", file.read_bytes()) for file in own})


@cache
def test_programs(name: str) -> dict[str, Module]:
    package = packages()[name]
    crates = {"std", *(it.replace("-", "_") for it in [name, *(it["rename"] or it["name"] for it in package["dependencies"])])}
    try:
        return {it["name"]: Module(Path(it["src_path"]), crates) for it in package["targets"] if it["kind"] == ["test"]}
    except FileNotFoundError as error:
        raise UsageError(f"the tests of {name} declare a module that has no file: {error.filename}") from error


@cache
def packages() -> dict[str, Package]:
    try:
        metadata = subprocess.check_output(["cargo", "metadata", "--format-version=1", "--no-deps"], cwd=ROOT)
    except FileNotFoundError as error:
        raise UsageError("this needs cargo: install Rust (rust-version in Cargo.toml)") from error
    except subprocess.CalledProcessError as error:
        raise UsageError("cargo cannot read the workspace; see above") from error
    return {package["name"]: package for package in json.loads(metadata)["packages"]}
