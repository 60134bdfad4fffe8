"""raftctl in an interactive terminal: pagers, Ctrl-C, Ctrl-Z, and closing the window."""

import os
import signal
import unittest

from harness import ClusterTest, wait_for
from raftctl import url
from terminal import CTRL_C, CTRL_Z, PROMPT, Terminal


def is_stopped(pid):
    with open(f"/proc/{pid}/stat", encoding="ascii") as file:
        return file.read().rpartition(")")[2].split()[0] == "T"


class TerminalTest(ClusterTest):
    def start_node_and_terminal(self):
        self.node = self.cluster(1).start().nodes[0]
        self.work_dir = os.path.dirname(self.node.directory)
        return self.open_terminal()

    def open_terminal(self):
        terminal = Terminal(self.work_dir, {"RAFTCTL_ENDPOINTS": url(self.node)})
        self.addCleanup(terminal.close)
        return terminal

    def write_file(self, name, *lines):
        with open(os.path.join(self.work_dir, name), "w", encoding="ascii") as file:
            file.write("\n".join(lines) + "\n")

    def file_exists(self, name):
        return os.path.exists(os.path.join(self.work_dir, name))

    def lock_entry(self, key="job"):
        """Returns the lock's key with its metadata."""
        return self.node.query({"op": "get", "key": key, "meta": True}).json()["result"]

    def wait_renewed(self, times=3):
        """Waits for enough renewals that the lock would have expired without them."""
        for _ in range(times):
            until = self.lock_entry()["expires_ms"]
            wait_for(lambda until=until: self.lock_entry()["expires_ms"] > until, "the lock is renewed")

    def wait_free(self):
        wait_for(lambda: not self.lock_entry()["found"], "the lock is free")


class ProgressTest(TerminalTest):
    def test_background_job_prints_no_progress(self):
        terminal = self.start_node_and_terminal()
        terminal.run("raftctl bench --seconds 1 &")
        shown = wait_for(lambda: (lambda text: "writes:" in text and text)(terminal.read()), "the figures are there")
        self.assertNotIn("%", shown)


class LockTest(TerminalTest):
    def test_a_pager_shows_what_the_command_writes(self):
        terminal = self.start_node_and_terminal()
        terminal.run("raftctl lock job --ttl 1s -- sh -c 'seq 300; : >started; until [ -e enough ]; do sleep 0.05; done' | less")
        self.assertEqual(terminal.wait("\n23", "Stopped"), "\n23")
        wait_for(lambda: self.file_exists("started"), "the command runs")
        self.wait_renewed()
        terminal.type("q")
        self.write_file("enough")
        terminal.wait(PROMPT)
        self.wait_free()

    def test_the_wait_is_announced_unless_the_timeout_is_zero(self):
        terminal = self.start_node_and_terminal()
        self.node.propose({"op": "set", "key": "job", "value": "worker-1", "ttl_ms": 3600000})
        terminal.run("raftctl lock job --timeout 0s -- true; echo code $?.")
        self.assertEqual(terminal.wait("waiting", "code 4."), "code 4.")
        terminal.run("raftctl lock job -- true; echo code $?.")
        terminal.wait('waiting for the lock "job", held by "worker-1"')
        self.node.propose({"op": "delete", "key": "job"})
        terminal.wait("code 0.")

    def test_ctrl_c_aborts_the_calling_script(self):
        terminal = self.start_node_and_terminal()
        self.write_file("script", "raftctl lock job -- tee started", "touch went-on")  # A shell may miss Ctrl-C between two commands.
        for shell in ("bash", "sh"):
            terminal.run(f"{shell} script")
            wait_for(lambda: self.file_exists("started"), "the command runs")
            os.unlink(os.path.join(self.work_dir, "started"))
            terminal.type(CTRL_C)
            terminal.wait(PROMPT)
            self.assertFalse(self.file_exists("went-on"), shell)
            self.wait_free()

    def test_ctrl_c_is_delivered_once_and_the_exit_code_is_kept(self):
        terminal = self.start_node_and_terminal()
        terminal.run("raftctl lock job -- bash -c 'trap \"echo heard >>times; exit 7\" INT; : >started; read'; echo code $?.")
        wait_for(lambda: self.file_exists("started"), "the command runs")
        terminal.type(CTRL_C)
        terminal.wait("code 7.")
        with open(os.path.join(self.work_dir, "times"), encoding="ascii") as file:
            self.assertEqual(file.read(), "heard\n")

    def test_a_command_that_is_stopped_keeps_its_lock(self):
        terminal = self.start_node_and_terminal()
        terminal.run("raftctl lock job --ttl 1s -- sh -c ': >started; read line; echo got $line.'")
        wait_for(lambda: self.file_exists("started"), "the command runs")
        terminal.type(CTRL_Z)
        terminal.wait("Stopped")
        self.wait_renewed()
        terminal.run("fg")
        terminal.run("it")
        terminal.wait("got it.")
        # A command that stops itself, like a shell after `suspend`.
        terminal.run("raftctl lock job --ttl 1s -- sh -c 'kill -STOP $$; echo goes on.'")
        terminal.wait("Stopped")
        terminal.run("fg")
        terminal.wait("\ngoes on.")
        self.wait_free()

    def test_a_command_without_job_control_is_not_stopped(self):
        terminal = self.start_node_and_terminal()
        self.write_file("program", "raftctl lock job -- sh -c ': >started; read line; echo got $line.'")
        terminal.run("script -qc 'exec sh program' /dev/null")  # As with `ssh -t HOST`, there is a terminal and no shell with job control.
        wait_for(lambda: self.file_exists("started"), "the command runs")
        terminal.type(CTRL_Z)
        terminal.run("it")
        terminal.wait("got it.")

    def test_a_stopped_command_ends_with_its_shell(self):
        terminal = self.start_node_and_terminal()
        terminal.run("raftctl lock job --ttl 60s -- tee started")
        wait_for(lambda: self.file_exists("started"), "the command runs")
        terminal.type(CTRL_Z)
        terminal.wait("Stopped")
        terminal.shell.kill()
        self.wait_free()

    def test_a_stopped_command_ends_with_a_shell_that_ended_before_the_supervision_began(self):
        self.start_node_and_terminal()
        for _ in range(10):  # The signal does not always stop the supervisor that early.
            terminal = self.open_terminal()
            terminal.run("raftctl lock job --ttl 60s -- sh -c 'kill -STOP $PPID; echo $PPID $$ >pids; exec tee started'")
            wait_for(lambda: self.file_exists("started"), "the command runs")
            with open(os.path.join(self.work_dir, "pids"), encoding="ascii") as file:
                supervisor, command = map(int, file.read().split())
            terminal.type(CTRL_Z)
            terminal.wait("Stopped")
            wait_for(lambda command=command: is_stopped(command), "the command is stopped")
            terminal.shell.kill()
            terminal.shell.wait()
            os.kill(supervisor, signal.SIGCONT)
            self.wait_free()
            os.unlink(os.path.join(self.work_dir, "started"))

    def test_closing_the_terminal_ends_the_command(self):
        terminal = self.start_node_and_terminal()
        terminal.run("raftctl lock job --ttl 60s -- sh -c ': >started; sleep 1000 & wait'")
        wait_for(lambda: self.file_exists("started"), "the command runs")
        terminal.close()
        self.wait_free()


if __name__ == "__main__":
    unittest.main()
