"""Finds the modules of a test program that some of its tests are made of.

It reads names, not types, so that it needs no compiler. In doubt, a module counts: a result that is voided in vain costs
only time, but one that is kept in error hides a failure.
"""

import re
from collections.abc import Iterator
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

DECLARATION = re.compile(r"^(?:pub(?:\([a-z]+\))? )?mod (\w+);\n", re.MULTILINE)
COMMENT = re.compile(r"^ *//.*\n", re.MULTILINE)
TEST = re.compile(r"#\[(?:\w+::)?test\b")
# A test with its comment and attributes, and its name. rustfmt indents all of its lines but the first and the last.
WHOLE_TEST = re.compile(r"^(?:(?:///|#\[).*\n)*#\[(?:\w+::)?test\b.*\n(?:#\[.*\n)*(?:async )?fn (\w+).*\n(?:(?:[ {)-].*)?\n)*\}\n\n?", re.MULTILINE)
USE = re.compile(r"^ *(?:pub\S* )?use (\w[^;]*);", re.MULTILINE)
PATH = re.compile(r"(?<![\w:])\w+(?:::\w+)+")
DEFINITION = re.compile(r"\b(?:struct|enum|trait|type) (\w+)")
# The type that gets methods, and the lines of its block.
METHODS = re.compile(r"^impl(?:<[^>]*>)? (?:(.*) for )?&?(?:\w+::)*(\w+)[^{]*\{(?:\}|\n((?:(?: .*)?\n)*))", re.MULTILINE)


class Selection(NamedTuple):
    """The filters of a call of Rust's test harness, and the values of its `--skip`."""

    filters: list[str]
    skipped: list[str]

    def has(self, test: str) -> bool:
        return any(it in test for it in self.filters or [""]) and not any(it in test for it in self.skipped)


class References(NamedTuple):
    """Where the paths in a file lead, apart from other crates."""

    modules: set[Module]
    # The names in paths whose beginning is not known. They may stand for a child of any module.
    names: set[str]


class Module:
    """One file of a test program. `crates` are the names of the program's dependencies."""

    def __init__(self, file: Path, crates: set[str], parent: Module | None = None, name: str = "") -> None:
        self.file, self.crates, self.parent, self.name = file, crates, parent, name
        self.path: str = f"{parent.path}{name}::" if parent else ""
        self.folder = file.with_suffix("") if parent and file.name != "mod.rs" else file.parent
        self.text = file.read_text()
        self.code = COMMENT.sub("", DECLARATION.sub("", self.text))
        self.children = [self.child(it) for it in DECLARATION.findall(self.text)]

    def child(self, name: str) -> Module:
        file = self.folder / f"{name}.rs"
        return Module(file if file.exists() else self.folder / name / "mod.rs", self.crates, self, name)

    def all(self) -> Iterator[Module]:
        yield self
        for child in self.children:
            yield from child.all()

    def content(self, selection: Selection) -> str:
        """Its text without the tests that do not run, and without its list of modules. So a new test voids only the parts that run it."""

        def if_it_counts(test: re.Match[str]) -> str:
            is_called = self.code.count(f"{test[1]}(") > 1
            return test[0].rstrip() if is_called or selection.has(self.path + test[1]) else ""

        return WHOLE_TEST.sub(if_it_counts, DECLARATION.sub("", self.text)).rstrip()

    def below(self, names: set[str]) -> Iterator[Module]:
        """The modules to which these names lead from here."""
        for child in self.children:
            if child.name in names:
                yield child
                yield from child.below(names)

    @cached_property
    def tests(self) -> list[str]:
        """The names that its tests may have."""
        if not TEST.search(self.code):
            return []
        inline = ["", *(f"{it}::" for it in re.findall(r"\bmod (\w+) \{", self.code))]
        # A macro can make tests whose names stand in no `fn`.
        functions = self.words if "macro_rules!" in self.code else re.findall(r"\bfn (\w+)\(", self.code)
        return [self.path + module + function for module in inline for function in functions]

    @cached_property
    def references(self) -> References:
        foreign = self.crates - {it.name for it in self.children}
        uses = [re.findall(r"\w+", it) for it in USE.findall(self.code)]
        imported = {name for names in uses for name in names[1:]}
        imported_foreign = {name for names in uses if names[0] in foreign for name in names[1:]}
        imported_own = {name for names in uses if names[0] not in foreign for name in names[1:]}
        found = References(set(), set())
        for first, *rest in uses + [it.split("::") for it in PATH.findall(USE.sub("", self.code))]:
            if first in ("crate", "self", "super"):
                found.modules.update(it for start in self.starts(first, rest) for it in start.below(set(rest)))
            elif first not in foreign and first not in imported_foreign - imported_own:
                found.modules.update(self.below({first, *rest}))
                # Without an import, the first name is a child, or comes from a `*`.
                is_known = first in imported or any(it.name == first for it in self.children)
                found.names.update(rest if is_known else [first, *rest])
        return found

    def starts(self, first: str, rest: list[str]) -> list[Module]:
        """The modules at which a path may begin. Inside `mod name { … }`, `super` is this file, so no step up is certain."""
        line = [self]
        while line[-1].parent:
            line.append(line[-1].parent)
        return line[-1:] if first == "crate" else line[: 1 + [first, *rest].count("super")]

    @cached_property
    def words(self) -> set[str]:
        return set(re.findall(r"\w+", self.code))

    @cached_property
    def extensions(self) -> set[str]:
        """The names by which other modules can reach this one without its path.

        Those are its macros, the methods that it adds to types of other modules, and the types for which it implements a trait.
        """
        defined = set(DEFINITION.findall(self.code))
        names = set(re.findall(r"macro_rules! (\w+)", self.code))
        for trait, type_, body in METHODS.findall(self.code):
            if type_ not in defined:
                names.update([type_] if trait else re.findall(r"\bpub\S* (?:(?:async )?fn|const) (\w+)", body))
        return names


def needed(root: Module, selection: Selection) -> set[Module]:
    """The modules with the selected tests, and all that these lead to."""
    modules = list(root.all())
    found = {root, *(it for it in modules if any(map(selection.has, it.tests)))}
    while True:
        names = set().union(*(it.references.names for it in found))
        words = set().union(*(it.words for it in found))
        more = {it.parent for it in found if it.parent}
        more = more.union(*(it.references.modules for it in found), *(it.below(names) for it in found))
        more |= {it for it in modules if it.extensions & words}
        if more <= found:
            return found
        found |= more
