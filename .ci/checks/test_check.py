"""Runs .ci/check in a small repository with parts of its own."""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from .parts import Table
from .repository import ROOT


class Repository(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / ".ci", self.root / ".ci")
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("ZK_")}
        self.env |= {"ZK_E2E_CACHE": f"{self.root}/cache", "CARGO_TARGET_DIR": f"{self.root}/target"}
        self.write("Cargo.toml", 'package = {name = "small", edition = "2024"}\nlib = {path = "lib.rs", doctest = false}\n[workspace]')
        self.write("lib.rs", '#[test] fn one() {} #[test] #[ignore = "slow"] fn two() {}')
        self.write("ran", "")
        subprocess.run("git init -q && cargo generate-lockfile -q --offline", shell=True, cwd=self.root, check=True)

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def parts(self, more="", **commands):
        table = 'needs = {cluster = ""}\ninputs = {always = [], code = ["*.rs"]}\n'
        for name, command in commands.items():
            run = json.dumps([f"echo {name} >> ran", command])
            table += f'[parts.{name}]\nabout = ""\nminutes = 1\ninputs = ["code"]\nrun = {run}\n{more}\n'
        self.write(".ci/parts.toml", table)

    def start(self, line):
        command = [self.root / ".ci/check", *line.split()]
        return subprocess.Popen(command, env=self.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def check(self, line, status, ran=""):
        self.write("ran", "")
        with self.start(line) as process:
            output = process.stdout.read()
        self.assertEqual((process.returncode, (self.root / "ran").read_text().split()), (status, ran.split()), output)
        return output


class Check(Repository):
    def test_shards_divide_the_seeds_and_each_has_its_result(self):
        self.parts("shards = {count = 3, seeds = 100}", a="echo {seeds} >> ran; test {seeds} != 33..66 -o -e fixed")
        self.check("a", 1, "a 0..33 a 33..66 a 66..100")
        self.write("fixed", "")
        self.check("a-1", 0)
        self.check("a", 0, "a 33..66")

    def test_a_part_in_the_background_overlaps_quick_parts_but_no_long_one(self):
        self.parts("quick = true\nbackground = true", a="until grep -q b ran; do sleep 0.1; done; sleep 1; echo ends >> ran; false")
        table = (self.root / ".ci/parts.toml").read_text()
        for name, more in [("b", "quick = true"), ("c", "")]:
            table += f'[parts.{name}]\nabout = ""\nminutes = 1\nrun = ["until grep -q a ran; do sleep 0.1; done; echo {name} >> ran"]\n{more}\n'
        self.write(".ci/parts.toml", table)
        self.assertIn("2 passed, 1 failed", self.check("all", 1, "a b ends c"))

    def test_it_tells_the_time_to_compile_and_the_slowest_tests(self):
        self.write("lib.rs", "#[test] fn slow() { std::thread::sleep(std::time::Duration::from_secs(1)) } #[test] fn fast() {}")
        self.parts(a="cargo test && sleep 3 && echo '  Finished dev target(s) in 0m 03s'")
        output = self.check("a", 0, "a")
        self.assertRegex(output, r"the slowest tests:\n.* s  slow\n.* s  fast\n")
        self.assertGreaterEqual(int(re.search(r"(\d+) s to compile", output)[1]), 3)

    def test_a_failed_part_stops_no_other_and_only_it_is_repeated(self):
        self.parts(a="true", b="test -e fixed", c="true")
        self.assertIn("2 passed, 1 failed", self.check("all", 1, "a b c"))
        self.check("--status", 1)
        self.write("fixed", "")
        self.check("--resume", 0, "b")
        self.check("--status", 0)

    def test_after_an_interruption_only_what_this_run_has_passed_counts(self):
        self.parts(a="true", b="test ! -e hangs || { echo waiting; sleep 600; }", c="true", d="true")
        self.check("a b c", 0, "a b c")
        self.write("hangs", "")
        with self.start("--again a b c") as process:
            self.assertIn("waiting\n", process.stdout)
            self.assertIn("another .ci/check", self.check("d", 2))
            process.send_signal(signal.SIGTERM)
            self.assertIn("--resume", process.stdout.read())
        self.assertEqual(process.returncode, 130)
        (self.root / "hangs").unlink()
        self.check("--resume", 0, "b c")

    def test_a_resumed_run_has_the_same_variables(self):
        self.parts(a="true", b='test -z "${SIM_SEEDS:-}"')
        self.env["SIM_SEEDS"] = "17..18"
        self.check("all", 1, "a b")
        del self.env["SIM_SEEDS"]
        self.check("--resume", 1, "b")

    def test_a_result_holds_for_one_cluster(self):
        self.parts('needs = ["cluster"]', a="true")
        self.env["KUBECONFIG"] = f"{self.root}/kubeconfig"
        for context in ["one", "another"]:
            self.write("kubeconfig", context)
            self.check("a", 0, "a")

    def test_a_result_holds_until_an_input_changes(self):
        self.parts(a="true")
        self.check("a", 0, "a")
        self.write("page.md", "edited")
        self.env["SIM_SECONDS"] = "600"
        self.check("a", 0)
        self.write("new.rs", "")
        self.check("--status", 1)
        self.check("a", 0, "a")
        self.env["SIM_SEEDS"] = "1..2"
        self.check("a", 0, "a")

    def test_a_result_is_not_kept_if_an_input_changes_meanwhile(self):
        self.parts(a="touch new.rs")
        self.check("a", 0, "a")
        (self.root / "new.rs").unlink()
        self.check("--status", 1)

    def test_a_part_fails_if_a_test_does_not_run_unless_it_declares_that(self):
        self.parts(a="cargo test", b="cargo test -- none", c="echo LEFT OUT: faults")
        self.assertIn("left out some", self.check("c", 1, "c"))
        self.assertIn("1 of its tests did not run", self.check("a", 1, "a"))
        self.assertIn("it ran no test", self.check("b", 1, "b"))
        self.parts("may_ignore = true", a="cargo test")
        self.check("a", 0, "a")

    def test_a_part_that_is_left_out_has_not_passed(self):
        self.parts('needs = ["cluster"]', a="true")
        self.env["ZK_E2E_KUBERNETES"] = "no"
        self.assertIn("left out", self.check("a", 1))

    def test_a_test_without_a_part_is_found_and_so_is_a_filter_without_a_test(self):
        self.parts(a="cargo test -- one gone")
        output = self.check("--coverage", 1)
        self.assertIn("no part runs two", output)
        self.assertIn("no test for gone", output)
        self.parts("may_ignore = true", a="cargo test")
        self.check("--coverage", 1)
        self.parts(a="cargo test -- one", b="cargo test -- --skip one")
        self.check("--coverage", 0)

    def test_a_wrong_name_runs_nothing(self):
        self.parts(unit="true")
        self.assertIn("did you mean unit?", self.check("unit units", 2))


class Commits(Repository):
    def commit(self):
        self.write(".gitignore", "cache\ntarget\nran\n")
        subprocess.run("git add . && git -c user.name=Test -c user.email=test@localhost commit -qm more", shell=True, cwd=self.root, check=True)

    def test_a_part_runs_on_its_commit_whatever_the_work_tree_does_meanwhile(self):
        self.parts(a=f"echo wrong > {self.root}/lib.rs; grep -q one lib.rs && test ! -e new.rs")
        self.commit()
        self.write("new.rs", "")
        self.assertIn("1 passed", self.check("--at HEAD a", 0))
        self.assertIn("kept from an earlier run", self.check("--at HEAD a", 0))
        self.check("--status", 1)
        self.check("--at HEAD --status", 0)
        subprocess.run("rm new.rs && git checkout -q lib.rs", shell=True, cwd=self.root, check=True)
        self.check("--status", 0)

    def test_a_resumed_run_stays_on_its_commit(self):
        self.parts(a=f"test -e {self.root}/cache/fixed")
        self.commit()
        self.check("--at HEAD a", 1)
        self.parts(a="false")
        self.commit()
        self.write("cache/fixed", "")
        self.assertIn("--resume --at HEAD", self.check("--resume", 0))
        self.check("--resume --at HEAD", 1)

    def test_a_path_in_a_variable_begins_at_the_work_tree(self):
        self.parts(a='test -e "$ZK_PROGRAMS/zke"')
        self.commit()
        self.write("programs/zke", "")
        self.env["ZK_PROGRAMS"] = "programs"
        self.check("--at HEAD a", 0)

    def test_a_wrong_commit_runs_nothing(self):
        self.parts(a="true")
        self.assertIn("there is no commit", self.check("--at nowhere a", 2))
        (self.root / ".ci/check").rename(self.root / "check")
        self.commit()
        (self.root / "check").rename(self.root / ".ci/check")
        self.assertIn("has no .ci/check", self.check("--at HEAD a", 2))


class Sources(Repository):
    """A part that starts the program `server`, and runs the tests `cases::near`."""

    FILES = (
        ("Cargo.toml", '[workspace]\nmembers = ["server", "wire", "other", "suite"]\n'),
        ("server/Cargo.toml", 'package = {name = "server"}\ndependencies = {wire = {path = "../wire"}}\n'),
        ("server/src/lib.rs", "fn serve() {}\n\n#[cfg(test)]\nmod tests {\n    fn unit() {}\n}\n"),
        ("server/tests/own.rs", "fn own() {}\n"),
        ("wire/Cargo.toml", 'package = {name = "wire"}\n'),
        ("wire/src/lib.rs", 'fn encode() { include_str!(concat!("../../pages/Run", "book.md")); }\n'),
        ("pages/Runbook.md", "page\n"),
        ("pages/Guide.md", "page\n"),
        ("other/Cargo.toml", 'package = {name = "other"}\n'),
        ("other/src/lib.rs", "fn other() {}\n"),
        ("suite/Cargo.toml", 'package = {name = "suite"}\n'),
        ("suite/src/lib.rs", "fn harness() {}\n"),
        ("suite/tests/suite/main.rs", "mod cases;\nmod helpers;\nmod methods;\nmod far;\nstruct Stage;\n"),
        ("suite/tests/suite/cases/mod.rs", "mod near;\n"),
        ("suite/tests/suite/cases/near.rs", 'use crate::helpers::deep;\n#[test]\nfn selected() {\n    stage.wait("golden");\n}\n'),
        ("suite/tests/suite/cases/near/input.txt", "data\n"),
        ("suite/tests/suite/helpers.rs", "mod deep;\nmod unused;\n\n#[test]\nfn skipped() {\n    body();\n}\n\nfn help() {}\n"),
        ("suite/tests/suite/helpers/deep.rs", "fn deep() {}\n"),
        ("suite/tests/suite/helpers/unused.rs", "fn unused() {}\n"),
        ("suite/tests/suite/methods.rs", "impl Stage {\n    pub(crate) fn wait() {}\n}\n"),
        ("suite/tests/suite/far.rs", "#[test]\nfn far() {\n}\n"),
        ("suite/tests/suite/far/input.txt", "data\n"),
        ("suite/tests/golden/read.txt", "data\n"),
        ("suite/tests/recordings/unread.txt", "data\n"),
    )

    def test_an_edit_voids_the_result_if_it_can_affect_it_and_only_then(self):
        for name, text in self.FILES:
            self.write(name, text)
        table = '[parts.a]\nabout = ""\nminutes = 1\npackages = ["server"]\nrun = ["cargo test --test suite -- cases::near"]\n'
        self.write(".ci/parts.toml", "needs = {}\ninputs = {always = []}\n" + table)
        before = self.check("--fingerprint a", 0)
        for name, word, voids in [
            ("server/src/lib.rs", "serve", True),
            ("server/src/lib.rs", "unit", False),
            ("server/tests/own.rs", "own", False),
            ("wire/src/lib.rs", "encode", True),
            ("pages/Runbook.md", "page", True),
            ("pages/Guide.md", "page", False),
            ("other/src/lib.rs", "other", False),
            ("suite/src/lib.rs", "harness", True),
            ("suite/tests/suite/main.rs", "Stage", True),
            ("suite/tests/suite/cases/near.rs", "selected", True),
            ("suite/tests/suite/cases/near/input.txt", "data", True),
            ("suite/tests/suite/helpers.rs", "help", True),
            ("suite/tests/suite/helpers.rs", "body", False),
            ("suite/tests/suite/helpers/deep.rs", "deep", True),
            ("suite/tests/suite/helpers/unused.rs", "unused", False),
            ("suite/tests/suite/methods.rs", "Stage", True),
            ("suite/tests/suite/far.rs", "far", False),
            ("suite/tests/suite/far/input.txt", "data", False),
            ("suite/tests/golden/read.txt", "data", True),
            ("suite/tests/recordings/unread.txt", "data", False),
        ]:
            with self.subTest(name=name, word=word):
                self.write(name, dict(self.FILES)[name].replace(word, f"{word}_edited"))
                self.assertEqual(self.check("--fingerprint a", 0) != before, voids)
            self.write(name, dict(self.FILES)[name])


class Project(unittest.TestCase):
    """The project's own table."""

    @classmethod
    def setUpClass(cls):
        cls.inputs = [(part, set(part.contents())) for part in Table.read().parts]

    def voided_by(self, file):
        return [part for part, inputs in self.inputs if file in inputs]

    def test_no_file_of_the_operators_tests_voids_an_hour(self):
        for file in (ROOT / "operator/tests").rglob("*.*"):
            self.assertLess(sum(part.minutes for part in self.voided_by(file)), 60, file)

    def test_the_operator_voids_no_simulation_of_the_server_but_the_protocol_voids_all(self):
        simulations = set(map(str, Table.read().select(["sim", "mutants", "recovery", "memory-room"])))
        for file in (ROOT / "operator").rglob("*.rs"):
            self.assertFalse(simulations & set(map(str, self.voided_by(file))), file)
        self.assertLessEqual(simulations, set(map(str, self.voided_by(ROOT / "node/core/src/lib.rs"))))


class Docs(unittest.TestCase):
    def test_they_name_only_parts_that_exist(self):
        text = "".join(page.read_text() for page in [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")])
        names = [name for call in re.findall(r"`\.ci/check ([a-z'][^`]*)`", text) for name in shlex.split(call)]
        self.assertTrue(Table.read().select(names))

    def test_the_commands_that_users_are_to_trust_ignore_no_test(self):
        commands = re.findall(r"`([^`]*cargo test --workspace[^`]*)`", (ROOT / "docs/trust.md").read_text())
        self.assertTrue(commands)
        for command in commands:
            self.assertIn("ZK_E2E_KUBERNETES=all" if "--test kubernetes" in command else "ZK_TEST_DEPTH=long", command)
