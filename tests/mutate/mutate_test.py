"""`make mutate` on a project of one source file, whose `make test` runs one program."""

import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]

OLD = """#include <assert.h>
#include <stddef.h>
#define SIGN(x) ((x) < 0 ? -1 : 1)
int old_limit(int x) { return x > 9 ? 9 : x; }
"""
NEW = """int score(const int *x, int bonus) {
    static const int base = 1 > 0 ? 10 : 20;
    assert(bonus >= 0 && bonus < 100);
    if (x == NULL || /* é */ (*x > 5 && *x != 99)) {
        return 0;
    }
    while (bonus > 50 && *x == 3) {
    }
    if (bonus > 70 ? *x : 0) {
        return -1;
    }
    return base * SIGN(*x);
}
/* -- Invariants -- */
void score_check_invariants(int x) { if (x > 0) { assert(x < 9); } }
"""
TEST = """#include "server/score.c"
int main(void) { return score(NULL, 0) != 0 || score(&(int){6}, 0) != 0 || score(&(int){3}, 0) != 10; }
"""


class MutateTest(unittest.TestCase):
    def setUp(self):
        self.tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in "run-test", "tools.txt", "support/count-results.awk":
            (self.tree / "tests" / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(TESTS / name, self.tree / "tests" / name)
        (self.tree / "server").mkdir()
        (self.tree / "server/score.c").write_text(OLD)
        (self.tree / "test.c").write_text(TEST)
        (self.tree / "Makefile").write_text("test:\n\tcc -o score_test test.c && tests/run-test score ./score_test\n")
        subprocess.run("git init -q && git add . && git -c user.name=a -c user.email=a@b commit -qm old", shell=True, cwd=self.tree, check=True)
        (self.tree / "server/score.c").write_text(OLD + NEW, encoding="utf-8")

    def mutate(self, *arguments):
        return subprocess.run([sys.executable, "-B", TESTS / "mutate/run", *arguments], cwd=self.tree, capture_output=True, text=True, check=False)

    def test_crashes_hangs_and_wrong_results_kill_and_the_rest_survives(self):
        result = self.mutate("HEAD")
        self.assertEqual(dict((condition, fate) for fate, condition in re.findall(r"(?m)^(\w+) +server/score.c:(.*) \(", result.stdout)), {
            "8: x == NULL is always false": "killed",
            "8: *x > 5 is always true": "killed",
            "8: *x != 99 is always true": "SURVIVED",
            "11: bonus > 50 is always true": "killed",
            "11: *x == 3 is always true": "SURVIVED",
            "13: bonus > 70 is always false": "SURVIVED",
            "13: bonus > 70 ? *x : 0 is always false": "SURVIVED",
        }, result.stderr)
        self.assertEqual(result.returncode, 1)
        self.assertEqual((self.tree / "server/score.c").read_text(encoding="utf-8"), OLD + NEW)

    def test_a_failure_without_a_mutant_is_an_error(self):
        (self.tree / "test.c").write_text("int main(void) { return 1; }")
        result = self.mutate("HEAD")
        self.assertIn("fails without a mutant", result.stderr)
        self.assertEqual(result.returncode, 2)


if __name__ == "__main__":
    unittest.main()
