#!/usr/bin/env python3
"""A long start reports its progress to the log, to systemd and to `raftd health`."""

import os
import re
import socket
import subprocess
import sys
import unittest

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness import DEADLINE, RAFTD, ClusterTest, Node, wait_for  # noqa: E402

# A state machine that is slow while a file with the name of the command exists. "reading" lasts until its file is deleted.
PROGRAM = '''#!/usr/bin/env python3
import json, os, sys, time
while line := sys.stdin.buffer.readline():
    request = json.loads(sys.stdin.buffer.read(int(line) + 1))
    while os.path.exists(os.path.join(os.path.dirname(__file__), request.get("command", "none"))):
        time.sleep(0.5)
        if request["command"] != "reading":
            break
    response = json.dumps({"name": "slow", "version": 1, "deadline_ms": 60000} if request["do"] == "hello" else {"result": 0})
    print(len(response), response, sep="\\n", flush=True)
'''
PROGRESS_VALID_S = 30


class SlowStartTest(ClusterTest):
    def start_slowly(self) -> Node:
        """Returns a node that is in its first command, and does not listen yet. It applies the rest while it serves."""
        cluster = self.cluster(1)
        node = cluster.nodes[0]
        self.directory = cluster.directory
        program = os.path.join(self.directory, "slow.py")
        with open(os.open(program, os.O_WRONLY | os.O_CREAT, 0o700), "w", encoding="ascii") as file:
            file.write(PROGRAM)
        node.arguments += ["--machine", f"exec:{program}"]
        cluster.start()
        commands = '"reading"\n' + '"applying"\n' * 200
        self.assertEqual(node.ask("POST", "/v1/propose", commands, {"Content-Type": "application/x-ndjson"}).status, 200)
        self.assertEqual(node.stop(), 0)
        self.assertNotIn(" info start ", node.log())
        for name in ("reading", "applying"):
            os.mknod(os.path.join(self.directory, name))
        self.manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.manager.bind(os.path.join(self.directory, "notify"))
        self.manager.settimeout(DEADLINE)
        node.environment["NOTIFY_SOCKET"] = self.manager.getsockname()
        node.start()
        self.expect_report()
        self.expect_report()  # The first one has reached the lock file by now.
        return node

    def expect_report(self) -> None:
        self.assertEqual(self.manager.recv(200), b"EXTEND_TIMEOUT_USEC=300000000")
        self.assertRegex(self.manager.recv(200), rb"^STATUS=applying the log: one entry has taken \d+ s so far$")

    def check_health(self, node: Node, *options: str) -> subprocess.Popen:
        check = self.enterContext(subprocess.Popen([RAFTD, "health", *options], env={"RAFTD_DATA_DIR": node.directory},
                                                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.addCleanup(check.kill)
        return check

    def test_health_check_waits_for_a_start_that_makes_progress(self) -> None:
        node = self.start_slowly()
        check = self.check_health(node)
        self.expect_report()
        self.assertIsNone(check.poll())

        os.unlink(os.path.join(self.directory, "reading"))
        self.assertEqual(check.wait(DEADLINE), 0)
        self.assertRegex(node.log(), r" info start reading the log: \d+ of \d+ bytes\n")
        wait_for(lambda: len(re.findall(r" info start applying the log: \d+ of", node.log())) > 1, "the node reports the rest of its replay")
        check = self.check_health(node, "--ready")
        reports = node.log().count("applying the log")
        wait_for(lambda: node.log().count("applying the log") > reports, "the next report")
        self.assertIsNone(check.poll())
        os.unlink(os.path.join(self.directory, "applying"))
        self.assertEqual(check.wait(DEADLINE), 0)

    def test_health_check_fails_if_the_start_hangs(self) -> None:
        node = self.start_slowly()
        node.freeze()
        self.assertEqual(self.check_health(node).wait(PROGRESS_VALID_S + DEADLINE), 1)

    def test_health_check_fails_if_the_data_directory_hangs(self) -> None:
        node = self.cluster(1).nodes[0]
        os.makedirs(node.directory, exist_ok=True)
        os.mkfifo(os.path.join(node.directory, "lock"))  # Opening it blocks, as on a dead network file system.
        self.assertEqual(self.check_health(node).wait(DEADLINE), 1)

    def test_large_store_is_announced_before_it_is_read(self) -> None:
        node = self.cluster(1).start().nodes[0]
        for key in range(40):
            self.assertEqual(node.propose({"op": "put", "key": str(key), "value": os.urandom(500000).hex()}).status, 200)
        self.assertEqual(node.ask("POST", "/v1/snapshot").status, 200)
        self.assertEqual(node.stop(), 0)
        os.unlink(node.log_path)
        wait_for(node.start().ready, "the node is ready")
        self.assertRegex(node.log(), r"(?s) info start reading \d+ bytes of snapshot and log\n.* listening on ")


if __name__ == "__main__":
    unittest.main()
