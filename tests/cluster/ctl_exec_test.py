"""raftctl exec."""

import json
import os
import signal
import sys
import unittest

from harness import DEADLINE, wait_for
from key_consumers import ConsumerTest
from raftctl import FAILED, UNAVAILABLE, WRONG
from terminal import CTRL_C, PROMPT, Terminal

# Has a descendant, and appends its variables to `starts` once it is ready.
SERVER = 'sleep 1000 & echo $! >descendant; echo $$ >pid; echo "$A$B" >>starts; wait'
# After SIGTERM, ends with the code 7 once the file `release` exists.
SLOW = "trap 'echo >>ending; until [ -e release ]; do sleep 0.05; done; exit 7' TERM; " + SERVER
EXEC = ("exec", "--prefix", "app/")


def exists(pid):
    return os.path.exists(f"/proc/{int(pid)}")


class StartTest(ConsumerTest):
    def variables(self, *options):
        return dict(line.split(b"=", 1) for line in self.ctl(*EXEC, *options, "--", "env", "-0").stdout.split(b"\0")[:-1])

    def test_values_stay_text_and_override_inherited_variables(self):
        values = {"SHELLISH": "$(touch ran) `touch ran` '\"\\", "LINES": "a\n\nb\n", "EMPTY": "", "db/host": "é", "PATH": "/nowhere", "OLD": "new"}
        for machine in ("hashmap", "etcd"):
            self.begin(machine=machine)
            self.environment.update(OLD="old", KEPT="kept")
            for name, value in values.items():
                self.put("app/" + name, value)
            self.ctl("put", "app/JSON", "--json", '{"a":[1]}')
            self.put("apple", "outside")
            self.put("app/", "")
            expected = {**self.environment, **values, "JSON": '{"a":[1]}'}
            self.environment["RAFTCTL_TOKEN"] = "not-for-the-program"
            self.assertEqual(self.variables(), {name.encode(): value.encode() for name, value in expected.items()})
            self.assertEqual(os.listdir(self.folder), [])

    def test_nothing_runs_without_usable_keys(self):
        node = self.begin().nodes[0]
        touch = ("--", "touch", "ran")
        self.assertIn(b"no key begins with 'app/'", self.ctl(*EXEC, "--watch", *touch, code=FAILED).stderr)
        self.put("app/A", "1")
        for arguments in (("exec", *touch), EXEC, (*EXEC, "touch", "ran"), ("exec", "--prefix", "app", *touch)):
            self.ctl(*arguments, code=WRONG)
        longest = "x" * (32 * os.sysconf("SC_PAGESIZE") - len("B=") - 1)
        for key, value in (("app/B=C", "secret"), ("app/", "secret"), ("app/B", "secret\0"), ("app/B", longest + "x")):
            self.put(key, value)
            error = self.ctl(*EXEC, *touch, code=FAILED).stderr
            self.assertIn(f"'{key}' cannot be a variable".encode(), error)
            self.assertNotIn(b"secret", error)
            self.ctl("del", key)
        self.put("app/B", longest)
        self.assertEqual(self.variables()[b"B"], longest.encode())
        self.assertIn(b"'app/B' cannot be a variable: all", self.ctl(*EXEC, *touch, code=FAILED, within=["prlimit", "--stack=524288"]).stderr)
        node.stop()
        self.ctl(*EXEC, "--timeout", "200ms", *touch, code=UNAVAILABLE)
        self.assertEqual(os.listdir(self.folder), [])

    def test_exit_code_and_signal_pass_through(self):
        self.begin()
        self.put("app/A", "1")
        (self.folder / "no-shebang").write_text("touch ran\n")
        for options in ((), ("--watch",)):
            self.assertEqual(self.ctl(*EXEC, *options, "--", "sh", "-c", "cat; exit 9", code=9, given=b"input").stdout, b"input")
            self.ctl(*EXEC, *options, "--", "sh", "-c", "kill -PIPE $$", code=-signal.SIGPIPE)
        self.ctl(*EXEC, "--", "no-such-program", code=127)
        self.environment["PATH"] += ":" + str(self.folder)
        self.assertIn(b"Permission denied", self.ctl(*EXEC, "--", "no-shebang", code=126).stderr)
        (self.folder / "no-shebang").chmod(0o755)
        self.assertIn(b"format", self.ctl(*EXEC, "--", "no-shebang", code=126).stderr)
        self.assertEqual(os.listdir(self.folder), ["no-shebang"])

    def test_no_process_outlives_raftctl(self):
        self.begin()
        for number in (signal.SIGTERM, signal.SIGKILL):
            (self.folder / "starts").write_text("")
            self.put("app/A", "1")
            process = self.launch(*EXEC, "--", "sh", "-c", SERVER)
            self.wait_file("starts", "1\n")
            process.send_signal(number)
            self.assertEqual(process.wait(DEADLINE), -number)
            wait_for(lambda: not exists(self.read("pid")) and not exists(self.read("descendant")), "the end of all processes")


class WatchTest(ConsumerTest):
    def watch(self, script, *options, **launch):
        self.put("app/A", "1")
        process = self.launch(*EXEC, "--watch", *options, "--", "sh", "-c", script, **launch)
        self.wait_file("starts", "1\n")
        return process

    def test_only_written_keys_restart_the_program(self):
        for machine in ("hashmap", "etcd"):
            self.begin(machine=machine)
            self.watch(SERVER)
            first = self.read("pid"), self.read("descendant")
            self.ctl("import", "--prefix", "app/", "-", given=b"A=2\nB=secret\n")
            self.wait_file("starts", "1\n2secret\n")
            self.assertFalse(any(map(exists, first)))
            self.put("app/A", "2")
            self.ctl("del", "--prefix", "app/")
            self.wait_log("'app/A' and 1 more were deleted")
            self.put("app/C=", "x")
            self.wait_log("'app/C=' cannot be a variable")
            self.ctl("del", "app/C=")
            self.assertTrue(exists(self.read("pid")))
            self.put("app/A", "3")
            self.wait_file("starts", "1\n2secret\n3\n")
            self.assertNotIn("secret", self.read("log"))

    def test_deletions_and_equal_values_restart_nothing(self):
        self.begin()
        self.put("app/C", "1")
        self.watch(SERVER)
        self.put("app/A", "1")
        self.ctl("del", "app/C")
        self.wait_log("'app/C' was deleted")
        self.ctl("put", "clock", "tick", "--ttl", "2s")  # Its expiry shows that the deletion has settled.
        wait_for(lambda: not self.ctl("ls", "clock").stdout, "the expiry")
        self.put("app/A", "2")
        self.wait_file("starts", "1\n2\n")

    def test_a_program_that_ignores_sigterm_is_killed_while_changes_never_stop(self):
        node = self.begin().nodes[0]
        self.watch("trap '' TERM; " + SERVER)
        first, writes = (self.read("pid"), self.read("descendant")), []

        def write_until_restart():
            writes.append(node.ask("PUT", "/v1/kv/app/B", str(len(writes))))
            return self.read("starts").count("\n") > 1
        wait_for(write_until_restart, "a restart", 2 * DEADLINE)
        self.assertFalse(any(map(exists, first)))

    def test_sigterm_during_a_restart_starts_no_program(self):
        self.begin()
        process = self.watch(SLOW)
        self.put("app/A", "2")
        self.wait_file("ending", "\n")
        process.terminate()
        self.wait_file("ending", "\n\n")
        (self.folder / "release").touch()
        self.assertEqual(process.wait(DEADLINE), 7)
        self.assertEqual(self.read("starts"), "1\n")

    def test_a_change_after_sigterm_starts_no_program(self):
        self.begin()
        process = self.watch(SLOW)
        process.terminate()
        self.wait_file("ending", "\n")
        self.put("app/A", "2")
        self.wait_log("no restart follows")
        (self.folder / "release").touch()
        self.assertEqual(process.wait(DEADLINE), 7)

    def test_ctrl_c_before_or_during_a_restart_starts_no_program(self):
        for is_during in (True, False):
            self.begin()
            self.put("app/A", "1")
            (self.folder / "program").write_text(SLOW if is_during else SLOW.replace("TERM", "INT"))
            terminal = Terminal(self.folder, {"RAFTCTL_ENDPOINTS": self.environment["RAFTCTL_ENDPOINTS"]})
            self.addCleanup(terminal.close)
            terminal.run("raftctl exec --prefix app/ --watch -- sh program")
            self.wait_file("starts", "1\n")
            if is_during:
                self.put("app/A", "2")
                self.wait_file("ending", "\n")
            terminal.type(CTRL_C)
            if not is_during:
                self.wait_file("ending", "\n")
                self.put("app/A", "2")
                terminal.wait("no restart follows")
                os.kill(int(self.read("descendant")), signal.SIGKILL)
                (self.folder / "release").touch()
            terminal.wait(PROMPT)
            self.assertEqual(self.read("starts"), "1\n")

    def test_sighup_and_a_closed_log_do_not_stop_restarts(self):
        self.begin()
        reader, writer = os.pipe()
        os.close(reader)
        self.addCleanup(os.close, writer)
        process = self.watch("trap 'echo >reloaded' HUP; echo $A >>starts; while :; do sleep 0.1 & wait; done 2>&-", stderr=writer, stdout=writer)
        process.send_signal(signal.SIGHUP)
        self.wait_file("reloaded", "\n")
        self.put("app/A", "2")
        self.wait_file("starts", "1\n2\n")

    def test_the_program_inherits_only_the_descriptors_of_raftctl(self):
        self.begin()
        self.put("app/A", "1")
        script = "import os, time; print([d for d in range(99) if os.path.exists(f'/dev/fd/{d}')], file=open('starts', 'a')); time.sleep(1000)"
        with open(os.devnull, "rb") as passed:
            self.launch(*EXEC, "--watch", "--", sys.executable, "-c", script, pass_fds=[passed.fileno()])
            line = json.dumps([0, 1, 2, passed.fileno()]) + "\n"
        self.wait_file("starts", line)
        self.put("app/A", "2")
        self.wait_file("starts", 2 * line)


if __name__ == "__main__":
    unittest.main()
