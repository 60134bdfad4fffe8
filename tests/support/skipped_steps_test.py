"""The default .ci/run skips a slow step only if that has passed with the same files. The tests give it steps of their own."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
STEPS = """
table='
prepare    default,all  -  test  60  prints the steps that will run
slow_short default      -  test  60  a part of slow
slow       all          -  test  60  runs the commands in SLOW
'
paths_of() { [ "$1" != slow ] || echo checked guide.md; }
step_prepare() { echo "prepared: ${names[*]}"; }
step_slow() { echo "slow runs" && eval "$SLOW"; }
step_slow_short() { step_slow; }
"""


class SkippedStepsTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.tree = self.folder / "tree"
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "TMPDIR": str(self.folder)}
        for name in ".ci", "tests/support", "checked":
            (self.tree / name).mkdir(parents=True)
        for name in ".ci/run", ".ci/passed", *(f"tests/support/{file}" for file in ("debian-python.sh", "count-results.awk", "sum-results.awk")):
            shutil.copy(ROOT / name, self.tree / name)
        (self.tree / ".ci/steps").write_text(STEPS)
        self.shell("""echo '#!/bin/sh' | tee .ci/setup >.ci/toolchain; chmod +x .ci/setup .ci/toolchain
            echo 'slow_short: no engine' >tests/skips.txt; echo '*.o' >.gitignore; echo one | tee checked/one checked/two guide.md >other
            git init -q; git add .; git -c user.name=test -c user.email=test@localhost commit -qm first""")

    def shell(self, commands):
        subprocess.run(["sh", "-ec", commands], cwd=self.tree, env=self.environment, check=True)

    def run_ci(self, *arguments, slow="true"):
        return subprocess.run([self.tree / ".ci/run", *arguments], env={**self.environment, "SLOW": slow}, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def runs_slow_step(self, *arguments):
        result = self.run_ci(*arguments)
        self.assertEqual(result.returncode, 0, result.stdout)
        return "slow runs" in result.stdout

    def test_an_unchanged_step_is_reported_and_not_prepared(self):
        self.assertIn("prepared: prepare slow_short\n", self.run_ci().stdout)
        self.shell("echo two >other; touch checked/one checked/ignored.o")
        output = self.run_ci().stdout
        self.assertNotIn("slow runs", output)
        self.assertIn("slow_short is skipped: its folders are unchanged", output)
        self.assertIn("prepared: prepare\n", output)
        self.assertRegex(output, re.compile(r"^ +\d+ s  prepare ", re.MULTILINE))
        self.assertEqual(output.splitlines()[-1], "1 passed, 0 failed, 0 skipped")

    def test_each_kind_of_change_runs_it_once(self):
        self.assertTrue(self.runs_slow_step())
        for change in "echo two >checked/one", "touch 'checked/a new one'", "chmod +x checked/one", "mv checked/two checked/2", ": >guide.md":
            with self.subTest(change):
                self.shell(change)
                self.assertTrue(self.runs_slow_step())
                self.shell("git add --all")
                self.assertFalse(self.runs_slow_step())

    def test_the_record_serves_another_clone(self):
        self.assertTrue(self.runs_slow_step())
        self.shell("git clone -q . ../clone")
        self.tree = self.folder / "clone"
        self.assertFalse(self.runs_slow_step())

    def test_all_and_a_name_always_run_it_and_record_it(self):
        for argument in "all", "slow", "slow_short":
            with self.subTest(argument):
                self.shell(f"echo {argument} >checked/one")
                self.assertTrue(self.runs_slow_step(argument))
                self.assertFalse(self.runs_slow_step())
                self.assertTrue(self.runs_slow_step(argument))

    def test_only_a_pass_is_recorded(self):
        interrupt = "kill $(ps -o ppid= -p $PPID)"  # The step's parent is `timeout`, and that one's is .ci/run.
        for number, slow in enumerate(["false", "echo skipped: no engine", "echo ok 1: first; echo skipped: the rest", interrupt]):
            with self.subTest(slow):
                self.shell(f"echo {number} >checked/one")
                self.assertIn("slow runs", self.run_ci(slow=slow).stdout)
                self.assertTrue(self.runs_slow_step())

    def test_a_change_during_the_step_is_not_recorded(self):
        self.assertEqual(self.run_ci(slow="echo two >checked/one").returncode, 0)
        self.assertTrue(self.runs_slow_step())

    def test_a_missing_path_is_an_error(self):
        self.shell("rm -r checked")
        result = self.run_ci()
        self.assertEqual((result.returncode, result.stdout), (2, ".ci/steps: the step slow_short declares checked, which does not exist\n"))


if __name__ == "__main__":
    unittest.main()
