"""A running node loses the access to its data directory. The disk has space, so nothing may call it full."""

import os
import shutil
import unittest

from harness import Cluster, ClusterTest, Node, wait_for
from processes import AS_USER
from shop import read_findings

CAUSE = "cannot write to its data directory (Permission denied)"


class UnwritableTest(ClusterTest):
    def start_cluster(self, count: int) -> Cluster:
        cluster = self.cluster(count, election="2s")
        for node in cluster.nodes:
            node.within = AS_USER
        return cluster.start()

    def deny_access(self, node: Node) -> None:
        os.chmod(node.directory, 0)
        self.addCleanup(os.chmod, node.directory, 0o700)
        wait_for(lambda: not node.ready(), f"node {node.number} notices")

    def assert_rejected(self, node: Node) -> None:
        response = node.ask("PUT", "/v1/kv/color", "red")
        self.assertEqual((response.status, response.json()["code"], response.json()["outcome"]), (507, "storage_full", "rejected"))
        self.assertIn(CAUSE, response.json()["detail"])

    def test_node_names_the_error_and_resumes(self) -> None:
        node = self.start_cluster(1).nodes[0]
        self.assertEqual(node.ask("PUT", "/v1/kv/color", "blue").status, 200)
        self.deny_access(node)
        self.assertIn(CAUSE, node.ask("GET", "/readyz").body.decode())

        def are_clients_failing() -> bool:
            self.assert_rejected(node)
            return bool(node.status()["clients"]["failing_ms"])

        wait_for(are_clients_failing, "the node reports failing clients")
        self.assertEqual(node.ask("GET", "/v1/kv/color").body, b"blue")
        disk = node.status()["disk"]
        self.assertEqual((disk["full"], disk["error"]), (False, "Permission denied"))
        self.assertIn(b"\nraftd_storage_unwritable 1\n", node.ask("GET", "/metrics").body)
        findings = read_findings(node)
        self.assertIn("Permission denied", findings["disk_unwritable"]["problem"])
        self.assertNotRegex(str(findings), "disk_full|delete data|add space")
        self.assertIn("cannot write to the data directory (Permission denied)", node.log())
        self.assertNotIn("disk is full", node.log())
        os.chmod(node.directory, 0o700)
        wait_for(node.ready, "the node resumes")
        self.assertEqual(node.ask("PUT", "/v1/kv/color", "green").status, 200)

    def test_peers_name_the_error(self) -> None:
        cluster = self.start_cluster(3)
        leader, followers = cluster.leader(), cluster.followers()
        for node in followers:
            self.deny_access(node)
        wait_for(lambda: CAUSE in leader.ask("GET", "/readyz").body.decode(), "the leader names the cause")
        for node in cluster.nodes:
            self.assert_rejected(node)

    def test_deleted_directory_is_not_a_full_disk(self) -> None:
        node = self.start_cluster(1).nodes[0]
        node.freeze()
        shutil.rmtree(node.directory)
        node.thaw()
        wait_for(lambda: not node.ready(), "the node notices")
        self.assertIn(b"has lost files", node.ask("GET", "/readyz").body)
        self.assertNotIn("disk is full", node.log())


if __name__ == "__main__":
    unittest.main()
