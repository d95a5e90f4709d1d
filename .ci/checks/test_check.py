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

from .parts import ROOT, Table


class Check(unittest.TestCase):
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
        (self.root / name).write_text(text)

    def parts(self, more="", **commands):
        table = 'needs = {cluster = ""}\ninputs = {code = ["*.rs"]}\n'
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
