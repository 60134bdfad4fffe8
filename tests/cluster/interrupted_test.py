"""Commands that are interrupted, killed or no longer read: what they leave behind, and what they print."""

import json
import os
import re
import signal
import subprocess
import unittest

from ctl_test import RAFTCTL, ctl, get, put, url
from harness import RAFTD, ClusterTest, wait_for
from lock_test import child_of, handles_signal

HOLD = os.path.join(os.environ.get("RAFTD_TEST_LIBRARIES", ""), "hold_sync.so")


def blocks(process, number):
    """Returns whether the process blocks that signal."""
    with open(f"/proc/{process.pid}/status", encoding="ascii") as file:
        blocked = next(line.split()[1] for line in file if line.startswith("SigBlk:"))
    return int(blocked, 16) >> (number - 1) & 1


class InterruptedTest(ClusterTest):
    def begin(self):
        """Starts a node whose disk can be stalled."""
        cluster = self.cluster(1)
        self.node = cluster.nodes[0]
        self.folder = cluster.directory
        self.held = os.path.join(self.folder, "held")
        self.node.environment = self.holding = {"LD_PRELOAD": HOLD, "RAFTD_HOLD_FILE": self.held}
        cluster.start()
        self.addCleanup(self.release)
        return self.node

    def hold(self):
        with open(self.held, "w", encoding="ascii"):
            pass

    def release(self):
        if os.path.exists(self.held):
            os.unlink(self.held)

    def run_aside(self, *command, **environment):
        """Starts a program with signals as in a terminal, also when the tests run in the background."""
        process = subprocess.Popen(command, cwd=self.folder, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                   env={**os.environ, "RAFTCTL_ENDPOINTS": url(self.node), **environment},
                                   preexec_fn=lambda: [signal.signal(number, signal.SIG_DFL) for number in (signal.SIGINT, signal.SIGHUP)])
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def interrupted(self, process, number=signal.SIGINT):
        """Checks that the process ends by the signal, as a shell expects. Returns its output."""
        process.send_signal(number)
        said = process.communicate(timeout=60)
        self.assertEqual(process.returncode, -number, said)
        return said

    def wait_appended(self, before):
        wait_for(lambda: self.node.status()["last_index"] > before, "the command is in the log")

    def test_interrupted_propose_prints_retry_key(self):
        node = self.begin()
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            before = node.status()["last_index"]
            self.hold()
            process = self.run_aside(RAFTCTL, "propose", put("a", number))
            self.wait_appended(before)
            error = self.interrupted(process, number)[1]
            self.release()
            self.assertIn("the outcome is unknown: interrupted\n", error)
            key = re.search(r"propose it again with --key '([0-9a-f]{32})'", error)[1]
            again = ctl("propose", put("a", number), "--key", key, "--output", "json", endpoints=url(node))[0]
            self.assertTrue(json.loads(again)["duplicate"])

    def test_interrupted_file_of_commands_prints_its_position(self):
        node = self.begin()
        with open(os.path.join(self.folder, "commands"), "w", encoding="ascii") as file:
            file.write(put("a", 1) + "\n" + put("a", 2) + "\n")
        process = self.run_aside(RAFTCTL, "propose", "--file", "commands")
        self.assertEqual(process.communicate(timeout=60)[0], '{}\n{"previous":1}\n')
        before = node.status()["last_index"]
        process = self.run_aside(RAFTCTL, "propose", "--file", "commands", "--key", "k")
        self.assertEqual(process.stdout.readline(), '{"previous":2}\n')
        process.communicate(timeout=60)
        before = node.status()["last_index"]
        self.hold()
        process = self.run_aside(RAFTCTL, "propose", "--file", "commands", "--key", "other")
        self.wait_appended(before)
        self.assertIn("that was line 1 of commands; commands applied before it: 0, after it: none", self.interrupted(process)[1])

    def test_interrupted_acquisition_releases_the_lock(self):
        node = self.begin()
        node.propose({"op": "set", "key": "first", "value": 1})  # Before it, the cluster raises its level.
        before = node.status()["last_index"]
        self.hold()
        process = self.run_aside(RAFTCTL, "lock", "job", "--ttl", "60s", "--", "true")
        self.wait_appended(before)
        self.interrupted(process)
        self.release()
        node.propose({"op": "put", "key": "later", "value": 1})
        self.assertEqual(node.query({"op": "get", "key": "job"}).json()["result"], {"found": False})

    def test_interrupted_bench_prints_results_and_leaves_no_keys(self):
        node = self.begin()
        process = self.run_aside(RAFTCTL, "bench", "--seconds", "60", "--connections", "2")
        wait_for(lambda: node.query({"op": "count"}).json()["result"]["count"] == 2, "it writes")
        self.assertRegex(self.interrupted(process)[0], r"^writes: \d+ in ")
        self.assertEqual(node.query({"op": "count"}).json()["result"]["count"], 0)

    def test_a_watch_ends_when_its_output_is_closed(self):
        node = self.begin()
        node.propose({"op": "put", "key": "a", "value": 1})
        for arguments in (["watch", "--from", "1"], ["query", "--watch", get("a")]):
            process = self.run_aside(RAFTCTL, *arguments)
            self.assertIn('"value":1' if "query" in arguments else put("a", 1), process.stdout.readline())
            process.stdout.close()  # As `head -1` does. Nothing more is written.
            self.assertEqual((process.wait(timeout=60), process.stderr.read()), (-signal.SIGPIPE, ""))

    def test_a_watched_query_reports_a_different_cluster(self):
        node = self.begin()
        process = self.run_aside(RAFTCTL, "query", "--watch", get("a"))
        self.assertEqual(process.stdout.readline(), '{"found":false}\n')
        node.kill()
        os.rename(node.directory, node.directory + ".old")
        node.start()
        error = process.communicate(timeout=60)[1]
        self.assertEqual(error, "raftctl: the cluster was restored from a backup or recovered in the meantime; run the command again\n")

    @unittest.skipUnless(os.geteuid() == 0, "a process namespace wants root")
    def test_the_doctor_ends_as_the_first_process_of_a_container(self):
        node = self.begin()
        node.freeze()
        outer = self.run_aside("unshare", "--pid", "--fork", "--mount-proc", RAFTD, "doctor", url(node))
        first = wait_for(lambda: child_of(outer, "raftd"), "it runs")
        wait_for(lambda: handles_signal(first, signal.SIGTERM), "it handles signals")
        os.kill(first, signal.SIGTERM)
        self.assertEqual(outer.wait(timeout=60), 128 + signal.SIGTERM)

    def test_an_inspection_leaves_nothing_behind_however_it_ends(self):
        node = self.begin()
        node.stop()
        for number in (signal.SIGINT, signal.SIGKILL):
            place = os.path.join(self.folder, f"temporary{number}")
            os.mkdir(place)
            self.hold()
            process = self.run_aside(RAFTD, "inspect", "--data-dir", node.directory, TMPDIR=place, **self.holding)
            wait_for(lambda place=place: os.listdir(place) and os.listdir(os.path.join(place, *os.listdir(place))), "it has copied something")
            self.interrupted(process, number)
            self.release()
            wait_for(lambda place=place: not os.listdir(place), "nothing is left")

    def test_a_confirmed_recovery_completes_and_is_reported(self):
        cluster = self.cluster(2).start()
        self.node = cluster.nodes[0]
        self.folder = cluster.directory
        self.held = os.path.join(self.folder, "held")
        for node in cluster.nodes:
            node.stop()
        self.hold()
        process = self.run_aside(RAFTD, "recover", "--yes", "--data-dir", self.node.directory, LD_PRELOAD=HOLD, RAFTD_HOLD_FILE=self.held,
                                 RAFTD_HOLD_IN=os.path.join(self.node.directory, "log.db"))
        wait_for(lambda: blocks(process, signal.SIGINT), "it has begun")
        process.send_signal(signal.SIGINT)
        self.release()
        said = process.communicate(timeout=60)[0]
        self.assertEqual(process.returncode, -signal.SIGINT)
        self.assertIn("Node 1 is the only voter of cluster", said)


if __name__ == "__main__":
    unittest.main()
