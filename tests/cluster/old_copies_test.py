"""Two nodes start from older copies of their data directories, and elect a leader before the third node returns."""

import json
import os
import shutil
import subprocess
import unittest

from harness import RAFTD, ClusterTest, wait_for
from shop import read_findings

RAFTCTL = os.path.join(os.path.dirname(RAFTD), "raftctl")


def save_backup(*nodes):
    endpoints = ",".join(f"http://{node.host}:{node.port}" for node in nodes)
    return subprocess.run([RAFTCTL, "--endpoints", endpoints, "snapshot", "save", "--consistency", "stale", "-"], check=True, capture_output=True)


def inspect(directory: str, *options: str) -> str:
    return subprocess.check_output([RAFTD, "inspect", "--data-dir", directory, *options], text=True)


class OldCopies(ClusterTest):
    def put(self, node, value):
        wait_for(lambda: node.ask("PUT", "/v1/kv/color", value).status == 200, f"{value} is written")

    def assert_serves_only_backups(self, node):
        for method, path in (("GET", "/readyz"), ("GET", "/v1/kv/color"), ("GET", "/v1/kv/color?consistency=stale"),
                             ("GET", "/v1/watch?from=1"), ("DELETE", "/v1/kv/color")):
            response = node.ask(method, path)
            self.assertEqual(response.status, 503, path)
            self.assertIn(b"older copies", response.body)
        self.assertEqual(node.ask("GET", "/v1/snapshot").status, 503)
        self.assertIn(b"newer", node.ask("GET", "/v1/snapshot?consistency=stale").body)
        backup = save_backup(node)
        self.assertIn(b"newer", backup.stdout)
        self.assertIn(b"contradicts", backup.stderr)

    def assert_saves_older_state(self, *nodes):
        backup = save_backup(*nodes).stdout
        self.assertIn(b"older", backup)  # The newer state has this value, too, in its history of keys.
        self.assertNotIn(b"newer", backup)

    def put_copies_back(self, are_stopped):
        """Returns the cluster once its last node has noticed that. Stopped nodes elect their next leader twice in one term."""
        cluster = self.cluster(3, extra=("--snapshot-entries", "100")).start()
        *copied, newest = cluster.nodes
        self.put(newest, "older")
        cluster.wait_equal()
        for node in cluster.nodes:
            node.freeze()
        for node in copied:
            shutil.copytree(node.directory, node.directory + ".copy")
        for node in cluster.nodes:
            node.kill() if are_stopped else node.thaw()
        if are_stopped:
            cluster.start()
        for _ in range(10):
            self.put(newest, "newer")
        cluster.wait_equal()
        for node in copied:
            node.kill()
            shutil.rmtree(node.directory)
            shutil.move(node.directory + ".copy", node.directory)
        term = newest.status()["term"]
        self.assertEqual(newest.stop(), 0)
        cluster.wait_ready([node.start() for node in copied])
        # After a split vote, the newest node has a later term, and would depose their leader.
        wait_for(lambda: copied[0].status()["term"] >= term or not copied[0].ask("POST", "/v1/leader/transfer", {}), "the term is reached")

        newest.start()
        wait_for(lambda: "contradicted_at" in newest.status(), "the node notices the contradiction")
        return cluster

    def test_copies_of_stopped_nodes_are_noticed(self):
        *copied, newest = self.put_copies_back(are_stopped=True).nodes
        self.assert_serves_only_backups(newest)
        follower, leader = sorted(copied, key=lambda node: node.status()["role"] == "leader")
        wait_for(lambda: any(peer["last_contact_ms"] > 10_000 for peer in leader.status()["peers"]), "the leader counts the node as silent")
        for node in leader, newest:
            self.assertEqual([code for code, found in read_findings(node).items() if found["severity"] == "problem"], ["contradicted"])
        follower.kill()
        wait_for(lambda: not leader.ready(), "the leader has no majority")

    def test_the_newer_data_is_kept_until_the_operator_chooses(self):
        cluster = self.put_copies_back(are_stopped=False)
        *copied, newest = cluster.nodes
        self.assertEqual([code for code, found in read_findings(copied[0]).items() if found["severity"] == "problem"], ["contradicted"])
        self.assertIn("save that of the other nodes", read_findings(copied[0])["contradicted"]["command"])
        self.assert_serves_only_backups(newest)
        self.assert_saves_older_state(newest, *copied)
        leader, follower = sorted(copied, key=lambda node: node.status()["role"] != "leader")
        leader.kill()
        self.assert_saves_older_state(follower)  # The other state has the higher index.

        newest.kill()
        leader.start()
        for _ in range(150):
            self.put(copied[0], "other")
        wait_for(lambda: any("has to send a snapshot" in node.log() for node in copied), "the leader has compacted its log")
        newest.start()
        wait_for(lambda: any("contradicts" in node.log() for node in copied), "the node rejects the snapshot")
        self.assert_serves_only_backups(newest)
        self.assertEqual(newest.log().count("which this node has committed"), 1)

        index = newest.status()["contradicted_at"]
        for node in cluster.nodes:
            self.assertEqual(node.stop(), 0)
        self.assertRegex(inspect(newest.directory), rf"is sound, but contradicted: .* entry {index}\b")
        self.assertEqual(json.loads(inspect(newest.directory, "--json"))["contradicted_at"], index)
        self.assertNotIn("contradicted", inspect(leader.directory) + inspect(leader.directory, "--json"))
        subprocess.run([RAFTD, "recover", "--data-dir", newest.directory, "--yes"], check=True, capture_output=True)
        wait_for(newest.start().ready, "the node serves alone")
        self.assertEqual(newest.ask("GET", "/v1/kv/color").body, b"newer")


if __name__ == "__main__":
    unittest.main()
