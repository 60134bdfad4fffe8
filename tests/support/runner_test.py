"""The runners count tests truly, and never report a skip as a pass."""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
LISTED_SKIP = next(line for line in (ROOT / "tests/skips.txt").read_text().splitlines() if line and not line.startswith("#"))

PROGRAM = '''
import unittest

@unittest.skip("it takes root")
class Skipped(unittest.TestCase):
    def test_one(self): pass
    def test_two(self):
        """A docstring makes two lines of the verbose output."""

class Mixed(unittest.TestCase):
    def test_passes(self): print("output without a line end", end="")
    def test_skips(self): self.skipTest("there's no node")

class Failing(unittest.TestCase):
    def test_fails(self): self.fail("the planted failure")
    def test_raises(self): raise OSError

unittest.main()
'''


class RunnerTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith(("TEST_", "EXPECTED_SKIPS"))}

    def run_command(self, *command):
        done = subprocess.run(command, cwd=ROOT, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        return done.returncode, done.stdout.splitlines()

    def run_program(self, *command, name="program"):
        return self.run_command("tests/summarize", "tests/run-test", name, *command)

    def run_unittest(self, *arguments):
        return self.run_program(sys.executable, "-c", PROGRAM, *arguments)

    def test_skips_are_counted_with_their_reasons(self):
        status, lines = self.run_unittest("-v", "Skipped", "Mixed")
        self.assertEqual((status, lines[-1]), (0, "1 passed, 0 failed, 3 skipped"))
        self.assertCountEqual(lines[-3:-1], ["    1 in program: there's no node", "    2 in program: it takes root"])

    def test_skips_without_a_reason_are_counted(self):
        self.assertEqual(self.run_unittest("Skipped")[1][-2:], ["    2 in program: no reason is given", "0 passed, 0 failed, 2 skipped"])

    def test_failure_prints_the_output(self):
        status, lines = self.run_unittest("-v")
        self.assertEqual((status, lines[-2:]), (1, ["    2 in program", "1 passed, 2 failed, 3 skipped"]))
        self.assertIn("AssertionError: the planted failure", lines)

    def test_output_of_each_framework(self):
        for output, code, totals in (
            ("skipped: no IPv6\n100%: Checks: 5, Failures: 0, Errors: 0", 0, "4 passed, 0 failed, 1 skipped"),
            ("40%: Checks: 5, Failures: 2, Errors: 1", 1, "2 passed, 3 failed, 0 skipped"),
            ("100%: Checks: 5, Failures: 0, Errors: 0\nERROR: LeakSanitizer", 23, "5 passed, 1 failed, 0 skipped"),
            ("100%: Checks: 0, Failures: 0, Errors: 0", 0, "0 passed, 1 failed, 0 skipped"),
            ("Ran 0 tests in 0.000s\n\nOK", 0, "0 passed, 1 failed, 0 skipped"),
            ("ℹ tests 9\nℹ pass 7\nℹ fail 0\nℹ cancelled 0\nℹ skipped 2", 0, "7 passed, 0 failed, 2 skipped"),
            ("ok 1: it starts\nok 2: it stops\nskipped: no systemd", 0, "2 passed, 0 failed, 1 skipped"),
            ("ok 1: A#a()\nFAIL: A#b()\n[   1 containers failed  ]\n[   2 tests failed  ]", 1, "1 passed, 3 failed, 0 skipped"),
            ("[   0 tests failed  ]", 0, "0 passed, 1 failed, 0 skipped"),
            ("skipped: no engine", 0, "0 passed, 0 failed, 1 skipped"),
            ("test_a (Case.test_a) ... skipped: no IPv6\nok\nRan 1 test in 0.1s\nOK", 0, "0 passed, 0 failed, 1 skipped"),
            ("Ran 1 test in 0.1s\nOK (expected failures=1)", 0, "1 passed, 0 failed, 0 skipped"),
            ("all is well", 0, "1 passed, 0 failed, 0 skipped"),
            ("", 139, "0 passed, 1 failed, 0 skipped"),
        ):
            with self.subTest(output):
                status, lines = self.run_program("sh", "-c", f'echo "$0"; exit {code}', output)
                self.assertEqual((status, lines[-1]), (0 if ", 0 failed" in totals else 1, totals))

    def test_nested_runs_have_one_line_of_totals(self):
        inner = "tests/summarize tests/run-test inner true"
        _, lines = self.run_command("tests/summarize", "sh", "-c", f"{inner}; {inner}; exit 2")
        self.assertEqual([line for line in lines if line.endswith("skipped")], ["2 passed, 1 failed, 0 skipped"])

    def test_test_program_without_a_report_fails(self):
        self.assertEqual(self.run_program("true", name="silent_test")[0], 1)

    def test_program_is_skipped_without_its_tool(self):
        for tool in ("awk", "date", "dirname", "grep", "mktemp", "rm"):
            (self.folder / tool).symlink_to(shutil.which(tool))
        self.environment["PATH"] = str(self.folder)
        status, lines = self.run_command("tests/run-test", "cluster/any_test", "/bin/false")
        self.assertEqual((status, lines[1:]), (0, ["skipped: cluster/any_test: there is no python3"]))

    def test_tools_are_listed_for_programs_that_exist(self):
        for line in (ROOT / "tests/tools.txt").read_text().splitlines():
            if not line.startswith("#"):
                self.assertTrue(list((ROOT / "tests").glob(line.split()[0] + "*")), line)

    def run_ci_step(self, output):
        """Runs the step `workflow` with an actionlint that only prints this."""
        actionlint = self.folder / "actionlint"
        actionlint.write_text(f"#!/bin/sh\ncat <<'END'\n{output}\nEND\n")
        actionlint.chmod(0o755)
        self.environment.update(PATH=f"{self.folder}:{os.environ['PATH']}", INSTALL_PACKAGES="no", TMPDIR=str(self.folder))
        status, self.ci_lines = self.run_command(".ci/run", "workflow")
        return status, self.ci_lines[-1]

    def test_ci_fails_on_an_unexpected_skip(self):
        self.assertEqual(self.run_ci_step("nothing found"), (0, "1 passed, 0 failed, 0 skipped"))
        self.assertEqual(self.run_ci_step("skipped: planted"), (1, "0 passed, 1 failed, 0 skipped"))

    def test_ci_allows_a_listed_skip(self):
        output = f"program: 2 passed, 0 failed, 1 skipped (0 s)\nskipped: {LISTED_SKIP}"
        self.assertEqual(self.run_ci_step(output), (0, "2 passed, 0 failed, 1 skipped"))
        self.assertEqual(list(self.folder.glob("raftd-ci.*")), [])

    def test_ci_ends_with_the_cause_of_a_failure(self):
        passes, report = "✔ passes\n" * 100, f"program: 200 passed, 1 failed, 1 skipped (0 s)\nskipped: {LISTED_SKIP}"
        for sign in ("✖ failing tests:", "FAIL: test_one", "not ok: it starts", "a_test.c:1:F:case", "other (exit 5):"):
            with self.subTest(sign):
                output = f"program (exit 1):\n{passes}{sign}\nthe planted cause\n{passes}{report}"
                self.assertEqual(self.run_ci_step(output), (1, "200 passed, 1 failed, 1 skipped"))
                self.assertIn("the planted cause", self.ci_lines[self.ci_lines.index("Skipped:"):])
                kept = re.search(r"The whole output is in (\S+)\. ", self.ci_lines[-2])[1]
                self.assertIn(output, pathlib.Path(kept, "workflow").read_text())


if __name__ == "__main__":
    unittest.main()
