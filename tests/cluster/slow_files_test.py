"""Disks that take three seconds for every call: certificates, tokens, the audit log, snapshots and backups lie on them. Whatever a leader has to
do there, it stays the leader, and keeps responding."""

import os
import signal
import threading
import unittest

from harness import DEADLINE, LIBRARIES, ClusterTest, wait_for

WORDS = "snapshots:tokens:audit:backups"


class SlowFilesTest(ClusterTest):
    def test_a_leader_waits_for_no_file_but_its_log(self):
        cluster = self.cluster(3, heartbeat="100ms", election="1s")
        slow = os.path.join(cluster.directory, "slow")
        for node in cluster.nodes:
            base = os.path.join(cluster.directory, f"node{node.number}")
            os.mkdir(base)
            with open(base + "/tokens", "w", encoding="ascii") as file:
                file.write("admin a\npeer p\n")
            node.arguments += ["--token-file", base + "/tokens", "--audit-log", base + "/audit", "--backup-dir", base + "/backups",
                               "--backup-every", "1s"]
            node.headers = {"Authorization": "Bearer a"}
            node.environment = {"LD_PRELOAD": os.path.join(LIBRARIES, "slow_files.so"), "RAFTD_SLOW_WHEN": slow, "RAFTD_SLOW_WORDS": WORDS}
        cluster.start()
        leader = cluster.leader()
        term = leader.status()["term"]
        self.assertEqual(200, leader.propose({"op": "put", "key": "a", "value": 1}).status)
        self.assertEqual(200, leader.ask("POST", "/v1/snapshot", "").status)
        with open(slow, "w", encoding="ascii"):
            pass
        got = []
        download = threading.Thread(daemon=True, target=lambda: got.append(leader.ask("GET", "/v1/snapshot", timeout=240)))
        download.start()
        with open(os.path.join(cluster.directory, f"node{leader.number}", "tokens"), "a", encoding="ascii") as file:
            file.write("read r\n")
        os.rename(os.path.join(cluster.directory, f"node{leader.number}", "audit"), os.path.join(cluster.directory, "moved"))
        leader.process.send_signal(signal.SIGHUP)
        reader = {"Authorization": "Bearer r"}
        wait_for(lambda: leader.ask("GET", "/v1/status", headers=reader).status == 200, "the new token counts")
        # A leader that waited for one such call would miss its election timeout, and the term would change.
        number = 0
        while download.is_alive():
            number += 1
            self.assertEqual(200, leader.propose({"op": "put", "key": "b", "value": number}, timeout=DEADLINE).status)
        self.assertEqual([200], [answer.status for answer in got])
        self.assertEqual({term}, {node.status()["term"] for node in cluster.nodes}, "nobody was elected")
        self.assertEqual(leader, cluster.leader())
        os.unlink(slow)


if __name__ == "__main__":
    unittest.main()
