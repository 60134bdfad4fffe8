"""tests/mutate/run on a small project whose `make test` runs one program, and the project's own lists of equivalent mutants."""

import contextlib
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable

TESTS = pathlib.Path(__file__).resolve().parents[1]
RUN = [sys.executable, "-B", str(TESTS / "mutate/run")]

OLD = """#include <assert.h>
#include <stdlib.h>
#include <string.h>
#define SIGN(x) ((x) < 0 ? -1 : 1)
#define SAME(x) x
int old_limit(int x) { return x > 9 ? 9 : x; }
"""
CONDITIONS = """int score(const int *x, int bonus) {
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
KINDS = """void add(int *sum, int x, int y) {
    if (x < 0) {
        *sum = 0;
        return;
    }
    *sum += x - 1;
    *sum *= y >= 5 && x != 7;
    y++;
    y++;
}
"""
KINDS_TEST = "int a = 9, b = 2; add(&a, -1, 5); add(&b, 3, 5); return a != 0 || b != 4;"
# Only the comparison of the bit-field can have a switch.
CONSTANTS = """struct bits { unsigned low : 2; };
typedef char bytes __attribute__((vector_size(16)));
bytes shift(bytes x) { return (x > 3) + 2; }
int pick(struct bits bits, int x) {
    enum { COUNT = 1 + 2 }; constexpr int LAST = COUNT - 1;
    _Static_assert(COUNT > 1, "");
    const int table[COUNT + 1] = {[LAST + 0] = 4};
    switch (x) {
    case COUNT - 2:
        return bits.low < 2;
    }
    return table[2] < SAME(x);
}
"""
# With the mutant, a grandchild in a session of its own waits forever.
ESCAPE = """if (old_limit(10) == 9) { return 0; }
    if (fork() == 0) { setsid(); if (fork() == 0) { fclose(fopen("build/escaped", "w")); } for (;;) { pause(); } }
    while (access("build/escaped", F_OK) != 0) { usleep(1000); }"""


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 50  # Less than the tool's own limit for a program.
    while not condition():
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.02)


class MutateTest(unittest.TestCase):
    def setUp(self) -> None:
        self.tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.environment = {**os.environ, "TMPDIR": self.enterContext(tempfile.TemporaryDirectory())}
        for name in "run-test", "tools.txt", "support/count-results.awk":
            (self.tree / "tests" / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(TESTS / name, self.tree / "tests" / name)
        self.write_project("", "return 0;")
        self.write("Makefile", "test quick: build/score\n\ttests/run-test raft/score $<\n"
                               "other:\n\ttests/run-test other true\n"
                               "ALL_CFLAGS := $(SANITIZE:%=-fsanitize=%)\n"
                               "build/score: build/score.o\n\tcc $(ALL_CFLAGS) -o $@ $<\n"
                               "build/score.o: test.c server/score.c\n\tmkdir -p build && cc $(ALL_CFLAGS) -c -o $@ $<\n")
        subprocess.run("git init -q && git add . && git -c user.name=a -c user.email=a@b commit -qm old", shell=True, cwd=self.tree, check=True)
        self.addCleanup(lambda: [os.kill(process, signal.SIGKILL) for process in self.list_processes()])

    def write(self, path: str, text: str) -> None:
        (self.tree / path).parent.mkdir(parents=True, exist_ok=True)
        (self.tree / path).write_text(text, encoding="utf-8")

    def write_project(self, source: str, test: str) -> None:
        self.write("server/score.c", OLD + source)
        self.write("test.c", f'#include "server/score.c"\n#include <stdio.h>\n#include <unistd.h>\nint main(void) {{ {test} }}\n')

    def list_processes(self) -> list[int]:
        """Returns the processes that run in the copy of this test's project."""
        processes = []
        for name in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):  # It has ended, or belongs to another user.
                if os.readlink(f"/proc/{name}/cwd") == str(self.tree / "build/mutate/tree"):
                    processes.append(int(name))
        return processes

    def mutate(self, *arguments: str, status: int) -> str:
        result = subprocess.run([*RUN, *arguments], cwd=self.tree, env=self.environment, capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, status, result.stdout + result.stderr)
        return result.stdout + result.stderr

    def judge(self, *arguments: str, status: int = 1) -> dict[str, str]:
        """Returns the fate of each mutant, by its line and name."""
        output = self.mutate(*arguments, status=status)
        return {name: fate for fate, name in re.findall(r"(?m)^(\w+) +server/score.c:(.*?)(?:  \(.*)?$", output)}

    def test_crashes_spins_and_wrong_results_kill_in_the_changed_lines(self) -> None:
        self.write_project(CONDITIONS, "return score(NULL, 0) != 0 || score(&(int){6}, 0) != 0 || score(&(int){3}, 0) != 10;")
        self.assertEqual(self.judge("--match", "condition:"), {
            "10: score: condition: x == NULL is always false": "killed",
            "10: score: condition: *x > 5 is always true": "killed",
            "10: score: condition: *x != 99 is always true": "SURVIVED",
            "13: score: condition: bonus > 50 is always true": "killed",
            "13: score: condition: *x == 3 is always true": "SURVIVED",
            "15: score: condition: bonus > 70 is always false": "SURVIVED",
            "15: score: condition: bonus > 70 ? *x : 0 is always false": "SURVIVED",
        })
        self.assertEqual((self.tree / "server/score.c").read_text(encoding="utf-8"), OLD + CONDITIONS)

    def test_each_kind_is_planted_and_a_better_test_kills_its_survivors(self) -> None:
        self.write_project(KINDS, KINDS_TEST)
        self.assertEqual(self.judge("server", "--match", ": add: "), {
            "8: add: condition: x < 0 is always false": "killed",
            "8: add: bound: x < 0 has <= for <": "SURVIVED",
            "9: add: statement: *sum = 0 is dropped": "killed",
            "10: add: statement: return is dropped": "killed",
            "12: add: statement: *sum += x - 1 is dropped": "killed",
            "12: add: operand: *sum += x - 1 adds one more": "killed",
            "12: add: operand: x - 1 subtracts one less": "killed",
            "13: add: statement: *sum *= y >= 5 && x != 7 is dropped": "SURVIVED",
            "13: add: logic: y >= 5 && x != 7 has || for &&": "SURVIVED",
            "13: add: condition: y >= 5 is always true": "SURVIVED",
            "13: add: bound: y >= 5 has > for >=": "killed",
            "13: add: condition: x != 7 is always true": "SURVIVED",
            "14: add: statement: y++ is dropped": "SURVIVED",
            "15: add: statement: y++ is dropped #2": "SURVIVED",
        })
        self.write("earlier.txt", self.mutate("server", "--match", r":(8|13|15): ", status=1))
        self.write_project("\n" + KINDS, "int a = 9, b = 9; add(&a, 0, 5); add(&b, 7, 5); return a != 8 || b != 0;")
        self.assertEqual(self.judge("--survivors", "earlier.txt"), {
            "9: add: bound: x < 0 has <= for <": "killed",
            "14: add: statement: *sum *= y >= 5 && x != 7 is dropped": "killed",
            "14: add: logic: y >= 5 && x != 7 has || for &&": "killed",
            "14: add: condition: y >= 5 is always true": "SURVIVED",
            "14: add: condition: x != 7 is always true": "killed",
            "16: add: statement: y++ is dropped #2": "SURVIVED",
        })

    def test_constants_vectors_and_arguments_of_macros_get_no_switch(self) -> None:
        self.write_project(CONSTANTS, "return pick((struct bits){2}, 1);")
        self.assertEqual(self.judge(status=0), {"16: pick: bound: bits.low < 2 has <= for <": "killed"})

    def test_a_program_that_fails_only_once_kills_nothing(self) -> None:
        self.write_project("", """old_limit(9);
            if (getenv("MUTANT") == NULL || atoi(getenv("MUTANT")) < 0 || access("build/failed", F_OK) == 0) { return 0; }
            fclose(fopen("build/failed", "w"));
            return 1;""")
        self.assertEqual(list(self.judge("server", "--match", "bound").values()), ["SURVIVED"])
        self.assertTrue((self.tree / "build/mutate/tree/build/failed").exists())

    def test_a_seed_repeats_its_sample(self) -> None:
        self.write_project(KINDS, KINDS_TEST)
        options = "server", "--count", "3", "--targets", "other"
        output = self.mutate(*options, status=1)
        self.assertEqual(output.count("programs that reach it: 0"), 3)
        self.assertEqual(self.mutate(*options, "--seed", re.findall(r"3 of 16 mutants, with seed (\d+)", output)[0], status=1), output)
        self.assertNotEqual(self.judge(*options, "--seed", "1"), self.judge(*options, "--seed", "2"))

    def test_the_list_holds_when_lines_move_and_fails_when_code_goes(self) -> None:
        self.write("tests/mutate/equivalent/server/score.txt",
                   "add: statement: y++ is dropped\nadd: statement: y++ is dropped #2\n    Nothing reads y\n    afterwards.\n")
        for padding in "", "\n\nint other(int y) { return y; }\n":
            self.write_project(padding + KINDS, KINDS_TEST)
            self.assertEqual(list(self.judge("server", "--match", r"y\+\+", status=0).values()), ["listed", "listed"])
        self.write_project(KINDS.replace("y++;", "", 1), KINDS_TEST)
        self.assertIn("STALE     tests/mutate/equivalent/server/score.txt: add: statement: y++ is dropped #2\n",
                      self.mutate("server", "--count", "0", status=1))
        (self.tree / "server/score.c").rename(self.tree / "server/points.c")
        self.assertEqual(self.mutate("server", "--count", "0", status=1).count("STALE"), 2)

    def test_the_list_holds_when_a_line_is_wrapped(self) -> None:
        statement = "*to = (struct pair){.a = (char)from[0].a, .b = abs(to->b)}"
        self.write("tests/mutate/equivalent/server/score.txt", f"copy: statement: {statement} is dropped\n    Nothing calls it.\n")
        for code in statement, "*to =\n (struct pair){\n .a = (char)\n from[\n 0]\n .a,\n .b = abs( /* why */\n to\n ->b)\n}":
            self.write_project(f"struct pair {{ int a, b; }};\nvoid copy(struct pair *to, struct pair *from) {{ {code}; }}\n", "return 0;")
            self.assertEqual(list(self.judge(status=0).values()), ["listed"])

    def test_a_listed_mutant_needs_a_reason(self) -> None:
        self.write("tests/mutate/equivalent/server/score.txt", "old_limit: bound: x > 9 has >= for >\n\n")
        self.assertIn("no reason follows old_limit: bound", self.mutate("server", status=2))

    def test_sanitizers_kill_what_only_leaks(self) -> None:
        self.write_project("void waste(void) {\n    char *text = strdup(\"a\");\n    free(text);\n}\n",
                           "for (int i = 0; i < 9; i++) { waste(); } return 0;")
        options = "--targets", "quick", "--match", "text"
        self.assertEqual(list(self.judge(*options).values()), ["SURVIVED"])
        shutil.rmtree(self.tree / "build")
        self.assertEqual(list(self.judge(*options, "--sanitize", "address", status=0).values()), ["killed"])

    def test_a_variable_without_its_assignment_has_a_wrong_value(self) -> None:
        self.write_project("int get(void) { int x; x = 7; return x; }\nint seven(void) { int y = 7; return y; }\n", "return seven() != get();")
        self.assertEqual(self.judge(status=0), {"7: get: statement: x = 7 is dropped": "killed"})

    def test_memory_is_limited(self) -> None:
        self.write_project("", "return old_limit(10) != 9 && malloc(1500 << 20) == NULL;")
        self.assertEqual(list(self.judge("server", "--match", "condition", status=0).values()), ["killed"])

    def test_a_failing_program_leaves_no_process(self) -> None:
        self.write_project("", ESCAPE + "return 1;")
        self.assertEqual(list(self.judge("server", "--match", "condition", status=0).values()), ["killed"])
        self.assertEqual(self.list_processes(), [])

    def test_a_stopped_run_leaves_no_process(self) -> None:
        self.write_project("", ESCAPE + "pause();")
        escaped = self.tree / "build/mutate/tree/build/escaped"
        for number in signal.SIGINT, signal.SIGTERM, signal.SIGKILL:
            with self.subTest(number), subprocess.Popen([*RUN, "server", "--match", "condition"], cwd=self.tree, env=self.environment,
                                                        stdout=subprocess.DEVNULL, start_new_session=True,
                                                        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as tool:
                wait_until(escaped.exists)
                self.assertIn("another run is using", self.mutate("server", status=2))
                self.assertEqual(len(self.list_processes()), 4)  # With contain.
                os.killpg(tool.pid, number)
                wait_until(lambda: not self.list_processes())
                self.assertEqual(tool.wait(), -number if number == signal.SIGKILL else 2)
                escaped.unlink()

    def test_the_run_ends_if_only_its_make_is_killed(self) -> None:
        self.write_project("", ESCAPE + "pause();")
        self.write("caller.mk", f"mutate:\n\texec {shlex.join(RUN)} server --match condition\n")
        with subprocess.Popen(["make", "-f", "caller.mk"], cwd=self.tree, env=self.environment, stdout=subprocess.PIPE) as make:
            wait_until((self.tree / "build/mutate/tree/build/escaped").exists)
            make.kill()
            make.communicate(timeout=50)  # The output ends when the tool has.
        self.assertEqual(self.list_processes(), [])

    def test_a_stopped_build_leaves_no_process_and_no_truncated_file(self) -> None:
        makefile = (self.tree / "Makefile").read_text()
        self.write("Makefile", "test:\n\tmkdir -p build && touch build/score.o build/score && setsid sleep 600\n")
        with subprocess.Popen([*RUN, "server"], cwd=self.tree, env=self.environment, stdout=subprocess.DEVNULL) as tool:
            wait_until((self.tree / "build/mutate/tree/build/score").exists)
            tool.kill()
        wait_until(lambda: not self.list_processes())
        self.write("Makefile", makefile)
        self.assertEqual(len(self.judge("server")), 2)

    def test_errors_name_their_cause(self) -> None:
        self.assertIn("server/missing.c is no C file", self.mutate("server/missing.c", status=2))
        self.assertIn("no mutant matches typo", self.mutate("server", "--match", "typo", status=2))
        self.assertIn("add( is no regular expression: missing )", self.mutate("server", "--match", "add(", status=2))
        self.assertIn("make test uses no sanitizers", self.mutate("server", "--sanitize", "address", status=2))
        self.assertIn("runs no program", self.mutate("server", "--targets", "build/score", status=2))
        self.write_project("", "return 1;")
        self.assertIn("make test fails without a mutant", self.mutate("server", status=2))
        self.write_project("int broken(", "")
        self.assertRegex(self.mutate("server", status=2), r"mutate: server/score.c:7:\d+: error")

    def test_without_its_package_it_says_what_to_install(self) -> None:
        result = subprocess.run([sys.executable, "-S", *RUN[1:]], cwd=self.tree, capture_output=True, text=True, check=False)
        self.assertIn("apt-get install python3-clang-22", result.stderr)
        self.assertEqual(result.returncode, 2)


class ListsTest(unittest.TestCase):
    def test_each_entry_names_a_mutant_and_has_a_reason(self) -> None:
        lists = TESTS / "mutate/equivalent"
        sources = [str(path.relative_to(lists).with_suffix(".c")) for path in lists.rglob("*.txt")]
        result = subprocess.run([*RUN, "server/raft", *sources, "--count", "0"], cwd=TESTS.parent, capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)


if __name__ == "__main__":
    unittest.main()
