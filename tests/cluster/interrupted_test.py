"""Tests the output and cleanup of commands that are interrupted or killed, or whose output is closed."""

import json
import os
import re
import signal
import subprocess
import unittest

from harness import RAFTD, ClusterTest, wait_for
from processes import child_of, handles_signal
from raftctl import RAFTCTL, ctl, get, put, url

HOLD_SYNC = os.path.join(os.environ.get("TEST_LIBRARIES", ""), "hold_sync.so")


def blocks_signal(process, number):
    """Returns whether the process blocks that signal."""
    with open(f"/proc/{process.pid}/status", encoding="ascii") as file:
        blocked = next(line.split()[1] for line in file if line.startswith("SigBlk:"))
    return int(blocked, 16) >> (number - 1) & 1


class InterruptedTest(ClusterTest):
    def start_node(self):
        """Starts a node whose disk can be stalled."""
        cluster = self.cluster(1)
        self.node = cluster.nodes[0]
        self.work_dir = cluster.directory
        self.stall_file = os.path.join(self.work_dir, "held")
        self.node.environment = self.stall_environment = {"LD_PRELOAD": HOLD_SYNC, "TEST_HOLD_FILE": self.stall_file}
        cluster.start()
        self.addCleanup(self.resume_disk)
        return self.node

    def stall_disk(self):
        with open(self.stall_file, "w", encoding="ascii"):
            pass

    def resume_disk(self):
        if os.path.exists(self.stall_file):
            os.unlink(self.stall_file)

    def spawn(self, *command, **environment):
        """Starts a program with default handling of SIGINT and SIGHUP, even if the tests run in the background and ignore them."""
        process = subprocess.Popen(command, cwd=self.work_dir, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                   env={**os.environ, "RAFTCTL_ENDPOINTS": url(self.node), **environment},
                                   preexec_fn=lambda: [signal.signal(number, signal.SIG_DFL) for number in (signal.SIGINT, signal.SIGHUP)])
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def interrupt(self, process, number=signal.SIGINT):
        """Sends the signal and checks that it terminates the process, as a shell expects. Returns (stdout, stderr)."""
        process.send_signal(number)
        output = process.communicate(timeout=60)
        self.assertEqual(process.returncode, -number, output)
        return output

    def wait_appended(self, before):
        wait_for(lambda: self.node.status()["last_index"] > before, "the command is in the log")

    def test_interrupted_propose_prints_retry_key(self):
        node = self.start_node()
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            before = node.status()["last_index"]
            self.stall_disk()
            process = self.spawn(RAFTCTL, "propose", put("a", number))
            self.wait_appended(before)
            error = self.interrupt(process, number)[1]
            self.resume_disk()
            self.assertIn("the outcome is unknown: interrupted\n", error)
            key = re.search(r"propose it again with --key '([0-9a-f]{32})'", error)[1]
            retried = ctl("propose", put("a", number), "--key", key, "--output", "json", endpoints=url(node))[0]
            self.assertTrue(json.loads(retried)["duplicate"])

    def test_interrupted_file_of_commands_prints_its_position(self):
        node = self.start_node()
        with open(os.path.join(self.work_dir, "commands"), "w", encoding="ascii") as file:
            file.write(put("a", 1) + "\n" + put("a", 2) + "\n")
        process = self.spawn(RAFTCTL, "propose", "--file", "commands")
        self.assertEqual(process.communicate(timeout=60)[0], '{}\n{"previous":1}\n')
        before = node.status()["last_index"]
        process = self.spawn(RAFTCTL, "propose", "--file", "commands", "--key", "k")
        self.assertEqual(process.stdout.readline(), '{"previous":2}\n')
        process.communicate(timeout=60)
        before = node.status()["last_index"]
        self.stall_disk()
        process = self.spawn(RAFTCTL, "propose", "--file", "commands", "--key", "other")
        self.wait_appended(before)
        self.assertIn("that was line 1 of commands; commands applied before it: 0, after it: none", self.interrupt(process)[1])

    def test_interrupted_acquisition_releases_the_lock(self):
        node = self.start_node()
        node.propose({"op": "set", "key": "first", "value": 1})  # The entries of the node's start precede this write.
        before = node.status()["last_index"]
        self.stall_disk()
        process = self.spawn(RAFTCTL, "lock", "job", "--ttl", "60s", "--", "true")
        self.wait_appended(before)
        self.interrupt(process)
        self.resume_disk()
        node.propose({"op": "put", "key": "later", "value": 1})
        self.assertEqual(node.query({"op": "get", "key": "job"}).json()["result"], {"found": False})

    def test_interrupted_bench_prints_results_and_leaves_no_keys(self):
        node = self.start_node()
        process = self.spawn(RAFTCTL, "bench", "--seconds", "60", "--connections", "2")
        wait_for(lambda: node.query({"op": "count"}).json()["result"]["count"] == 2, "it writes")
        self.assertRegex(self.interrupt(process)[0], r"^writes: \d+ in ")
        self.assertEqual(node.query({"op": "count"}).json()["result"]["count"], 0)

    def test_a_watch_ends_when_its_output_is_closed(self):
        node = self.start_node()
        node.propose({"op": "put", "key": "a", "value": 1})
        for arguments in (["watch", "--from", "1"], ["query", "--watch", get("a")]):
            process = self.spawn(RAFTCTL, *arguments)
            self.assertIn('"value":1' if "query" in arguments else put("a", 1), process.stdout.readline())
            process.stdout.close()  # Like `head -1`. The command has no further output.
            self.assertEqual((process.wait(timeout=60), process.stderr.read()), (-signal.SIGPIPE, ""))

    def test_a_watched_query_reports_a_different_cluster(self):
        node = self.start_node()
        process = self.spawn(RAFTCTL, "query", "--watch", get("a"))
        self.assertEqual(process.stdout.readline(), '{"found":false}\n')
        node.kill()
        os.rename(node.directory, node.directory + ".old")
        node.start()
        error = process.communicate(timeout=60)[1]
        self.assertEqual(error, "raftctl: the cluster was restored from a backup or recovered in the meantime; run the command again\n")

    @unittest.skipUnless(os.geteuid() == 0, "a process namespace wants root")
    def test_doctor_exits_on_sigterm_as_pid_1(self):
        node = self.start_node()
        node.freeze()
        outer = self.spawn("unshare", "--pid", "--fork", "--mount-proc", RAFTD, "doctor", url(node))
        init_pid = wait_for(lambda: child_of(outer, "raftd"), "it runs")
        wait_for(lambda: handles_signal(init_pid, signal.SIGTERM), "it handles signals")
        os.kill(init_pid, signal.SIGTERM)
        self.assertEqual(outer.wait(timeout=60), 128 + signal.SIGTERM)

    def test_interrupted_or_killed_inspect_leaves_no_temporary_files(self):
        node = self.start_node()
        node.stop()
        for number in (signal.SIGINT, signal.SIGKILL):
            temp_dir = os.path.join(self.work_dir, f"temporary{number}")
            os.mkdir(temp_dir)
            self.stall_disk()
            process = self.spawn(RAFTD, "inspect", "--data-dir", node.directory, TMPDIR=temp_dir, **self.stall_environment)
            wait_for(lambda temp_dir=temp_dir: os.listdir(temp_dir) and os.listdir(os.path.join(temp_dir, *os.listdir(temp_dir))),
                     "it has copied something")
            self.interrupt(process, number)
            self.resume_disk()
            wait_for(lambda temp_dir=temp_dir: not os.listdir(temp_dir), "nothing is left")

    def test_confirmed_recovery_completes_despite_sigint(self):
        cluster = self.cluster(2).start()
        self.node = cluster.nodes[0]
        self.work_dir = cluster.directory
        self.stall_file = os.path.join(self.work_dir, "held")
        for node in cluster.nodes:
            node.stop()
        self.stall_disk()
        process = self.spawn(RAFTD, "recover", "--yes", "--data-dir", self.node.directory, LD_PRELOAD=HOLD_SYNC, TEST_HOLD_FILE=self.stall_file,
                             TEST_HOLD_IN=os.path.join(self.node.directory, "log.db"))
        wait_for(lambda: blocks_signal(process, signal.SIGINT), "it has begun")
        process.send_signal(signal.SIGINT)
        self.resume_disk()
        output = process.communicate(timeout=60)[0]
        self.assertEqual(process.returncode, -signal.SIGINT)
        self.assertIn("Node 1 is the only voter of cluster", output)


if __name__ == "__main__":
    unittest.main()
