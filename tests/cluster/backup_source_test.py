"""raftctl snapshot save prefers a node that is up to date, and warns if there is none."""

import json
import os
import subprocess
import unittest

from ctl_test import RAFTCTL, ctl, url
from harness import ClusterTest, wait_for
from tokens_test import bearer, put_tokens


class BackupSourceTest(ClusterTest):
    def save(self, target, node, *options):
        """Returns the index of the backup, and standard error."""
        path = os.path.join(self.directory, "backup")
        ran = subprocess.run([RAFTCTL, "snapshot", "save", path if target == "file" else "-", "--endpoints", url(node), *options],
                             env={"RAFTCTL_TOKEN": "admin-token-00001"}, capture_output=True, timeout=120, check=False)
        self.assertEqual(0, ran.returncode, ran.stderr)
        if target != "file":
            with open(path, "wb") as file:
                file.write(ran.stdout)
        return json.loads(ctl("snapshot", "verify", path, "--output", "json")[0])["index"], ran.stderr.decode()

    def test_a_node_that_is_cut_off_is_the_last_choice(self):
        cluster = self.cluster()
        self.directory = cluster.directory
        behind, newer, third = cluster.nodes
        tokens = {node: os.path.join(cluster.directory, f"tokens{node.number}") for node in cluster.nodes}
        for node, path in tokens.items():
            put_tokens(path, "admin admin-token-00001\npeer peer-token-000001\n")
            node.arguments = [*node.arguments, "--token-file", path]
            node.headers = bearer("admin-token-00001")
        cluster.start()
        self.assertEqual("linearizable", behind.ask("GET", "/v1/snapshot").headers["Raft-Consistency"])
        behind.stop()
        put_tokens(tokens[behind], "admin admin-token-00001\npeer peer-token-000002\n")
        behind.start()
        wait_for(lambda: behind.ask("GET", "/v1/snapshot").status == 200, "the node that is cut off serves its state")
        self.assertEqual("stale", behind.ask("GET", "/v1/snapshot").headers["Raft-Consistency"])
        wait_for(lambda: "no leader confirmed" in behind.log(), "the warning in the log")
        written = wait_for(lambda: newer.propose({"op": "put", "key": "k", "value": 1}).json().get("index"), "a write")
        for target in ("file", "output"):
            index, error = self.save(target, behind)
            self.assertGreaterEqual(index, written)
            self.assertEqual("", error)

        wait_for(lambda: newer.status()["applied_index"] >= written, "the write is applied")
        third.kill()
        for target in ("file", "output"):
            index, error = self.save(target, behind)
            self.assertGreaterEqual(index, written)
            self.assertRegex(error, f"warning: no leader .* node {newer.number} at index {index},")
        self.assertIn("warning: no leader", self.save("file", newer, "--timeout", "1s")[1])


if __name__ == "__main__":
    unittest.main()
