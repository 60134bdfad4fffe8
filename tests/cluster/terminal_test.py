"""raftctl in an interactive terminal: pagers, Ctrl-C, Ctrl-Z, a window that closes."""

import os
import unittest

from ctl_test import url
from harness import ClusterTest, wait_for
from terminal import CTRL_C, CTRL_Z, PROMPT, Terminal


class TerminalTest(ClusterTest):
    def begin(self):
        self.node = self.cluster(1).start().nodes[0]
        self.folder = os.path.dirname(self.node.directory)
        return self.open()

    def open(self):
        terminal = Terminal(self.folder, {"RAFTCTL_ENDPOINTS": url(self.node)})
        self.addCleanup(terminal.close)
        return terminal

    def write(self, name, *lines):
        with open(os.path.join(self.folder, name), "w", encoding="ascii") as file:
            file.write("\n".join(lines) + "\n")

    def there(self, name):
        return os.path.exists(os.path.join(self.folder, name))

    def lock(self, key="job"):
        """Returns the lock's key with its metadata."""
        return self.node.query({"op": "get", "key": key, "meta": True}).json()["result"]

    def wait_renewed(self, times=3):
        """Waits for so many renewals that the lock would have expired without them."""
        for _ in range(times):
            until = self.lock()["expires_ms"]
            wait_for(lambda until=until: self.lock()["expires_ms"] > until, "the lock is renewed")

    def wait_free(self):
        wait_for(lambda: not self.lock()["found"], "the lock is free")


class ProgressTest(TerminalTest):
    def test_work_in_the_background_leaves_the_terminal_to_the_others(self):
        terminal = self.begin()
        terminal.run("raftctl bench --seconds 1 &")
        shown = wait_for(lambda: (lambda text: "writes:" in text and text)(terminal.read()), "the figures are there")
        self.assertNotIn("%", shown)


class LockTest(TerminalTest):
    def test_a_pager_shows_what_the_command_writes(self):
        terminal = self.begin()
        terminal.run("raftctl lock job --ttl 1s -- sh -c 'seq 300; : >started; until [ -e enough ]; do sleep 0.05; done' | less")
        self.assertEqual(terminal.wait("\n23", "Stopped"), "\n23")
        wait_for(lambda: self.there("started"), "the command runs")
        self.wait_renewed()
        terminal.type("q")
        self.write("enough")
        terminal.wait(PROMPT)
        self.wait_free()

    def test_after_ctrl_c_a_script_does_not_go_on(self):
        terminal = self.begin()
        self.write("script", "raftctl lock job -- tee started", "touch went-on")  # A shell may miss Ctrl-C between two commands.
        for shell in ("bash", "sh"):
            terminal.run(f"{shell} script")
            wait_for(lambda: self.there("started"), "the command runs")
            os.unlink(os.path.join(self.folder, "started"))
            terminal.type(CTRL_C)
            terminal.wait(PROMPT)
            self.assertFalse(self.there("went-on"), shell)
            self.wait_free()

    def test_ctrl_c_is_delivered_once_and_the_exit_code_is_kept(self):
        terminal = self.begin()
        terminal.run("raftctl lock job -- bash -c 'trap \"echo heard >>times; exit 7\" INT; : >started; read'; echo code $?.")
        wait_for(lambda: self.there("started"), "the command runs")
        terminal.type(CTRL_C)
        terminal.wait("code 7.")
        with open(os.path.join(self.folder, "times"), encoding="ascii") as file:
            self.assertEqual(file.read(), "heard\n")

    def test_a_command_that_is_stopped_keeps_its_lock(self):
        terminal = self.begin()
        terminal.run("raftctl lock job --ttl 1s -- sh -c ': >started; read line; echo got $line.'")
        wait_for(lambda: self.there("started"), "the command runs")
        terminal.type(CTRL_Z)
        terminal.wait("Stopped")
        self.wait_renewed()
        terminal.run("fg")
        terminal.run("it")
        terminal.wait("got it.")
        # One that stops by itself, as a shell does after `suspend`.
        terminal.run("raftctl lock job --ttl 1s -- sh -c 'kill -STOP $$; echo goes on.'")
        terminal.wait("Stopped")
        terminal.run("fg")
        terminal.wait("\ngoes on.")
        self.wait_free()

    def test_a_command_without_job_control_is_not_stopped(self):
        terminal = self.begin()
        self.write("program", "raftctl lock job -- sh -c ': >started; read line; echo got $line.'")
        terminal.run("script -qc 'exec sh program' /dev/null")  # As with `ssh -t HOST`, there is a terminal and no shell with job control.
        wait_for(lambda: self.there("started"), "the command runs")
        terminal.type(CTRL_Z)
        terminal.run("it")
        terminal.wait("got it.")

    def test_a_stopped_command_ends_with_its_shell(self):
        terminal = self.begin()
        terminal.run("raftctl lock job --ttl 60s -- tee started")
        wait_for(lambda: self.there("started"), "the command runs")
        terminal.type(CTRL_Z)
        terminal.wait("Stopped")
        terminal.shell.kill()
        self.wait_free()

    def test_a_window_that_closes_ends_the_command(self):
        terminal = self.begin()
        terminal.run("raftctl lock job --ttl 60s -- sh -c ': >started; sleep 1000 & wait'")
        wait_for(lambda: self.there("started"), "the command runs")
        terminal.close()
        self.wait_free()


if __name__ == "__main__":
    unittest.main()
