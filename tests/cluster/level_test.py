"""A new cluster has the newest feature level, and a node rejects peers and libraries of releases that it cannot work with."""

import json
import os
import pathlib
import unittest

import canned_node
from harness import LIBRARIES, Answer, ClusterTest, Node, wait_for
from raftctl import FAILED, ctl, url
from sample_machines import Sqlite

STEP = "stop all nodes, and start them with"


def has_newest_level(node: Node) -> bool:
    level = node.status()["level"]
    return level["reached"] == level["known"]


class NewClusterTest(ClusterTest):
    def test_the_first_command_can_use_all_features(self) -> None:
        for count in 1, 3:
            with self.subTest(count):
                cluster = self.cluster(count).start()
                first = cluster.nodes[-1].propose({"op": "put", "key": "a", "value": 1}).json()
                read = cluster.nodes[0].query({"op": "get", "key": "a", "meta": True}).json()["result"]
                self.assertEqual(read["modified"], first["index"])
                self.assertTrue(has_newest_level(cluster.nodes[0]))
                self.assertNotIn("level", "".join(node.log() for node in cluster.nodes))

    def test_a_frozen_founder_and_a_killed_leader_only_delay_the_level(self) -> None:
        cluster = self.cluster()
        cluster.nodes[2].start().freeze()
        for node in cluster.nodes[:2]:
            node.start()
        wait_for(lambda: cluster.nodes[0].status()["waiting_for"], "node 1 waits")
        cluster.nodes[2].thaw()
        first_leader = cluster.leader()
        first_leader.kill()
        cluster.leader()
        first_leader.start()
        wait_for(lambda: all(map(has_newest_level, cluster.nodes)), "all nodes have the newest level")

    def test_upgrade_changes_nothing(self) -> None:
        cluster = self.cluster().start()
        cluster.wait_equal()
        for node in cluster.nodes:
            response = node.ask("POST", "/v1/upgrade")
            self.assertEqual((response.status, response.json()["level"]), (200, node.status()["level"]["known"]))
            self.assertIn("newest feature level", ctl("upgrade", endpoints=url(node))[0])
            self.assertEqual([entry["index"] for entry in node.committed() if "level" in (entry.get("command") or {})], [2])


class OlderPeerTest(ClusterTest):
    def request_vote(self, node: Node, term: int, version: str | None, sender: int = 2) -> Answer:
        status = node.status()
        request = {"cluster_id": status["cluster_id"], "from": sender, "from_incarnation": f"{sender:032}", "to": 1,
                   "to_incarnation": status["incarnation"], "round": 1, "term": term, "candidate_id": sender, "last_log_index": 1000,
                   "last_log_term": term - 1, "pre_vote": False}
        return node.ask("POST", "/raft/v1/request_vote", json.dumps(request), {"User-Agent": f"raftd/{version}"} if version else {})

    def test_a_release_before_the_previous_one_is_rejected_with_the_step(self) -> None:
        [node] = self.cluster(1).start().nodes
        term = node.status()["term"]
        for version in "0.1.0", "0.10.0", "1.0.0", "1.1.0", "1.1.10":
            with self.subTest(version):
                response = self.request_vote(node, term + 5, version)
                self.assertEqual((response.status, response.json()["code"]), (403, "forbidden"))
                self.assertRegex(response.json()["detail"], f"node 2 .*{STEP}")
        self.assertRegex(node.log(), f"warning .*node 2 .*{STEP}")
        self.assertEqual(node.status()["term"], term)

    def test_the_node_stays_rejected_until_it_names_a_later_release(self) -> None:
        """The connections for AppendEntries name no release."""
        [node] = self.cluster(1).start().nodes
        for sender, version, status in (2, None, 200), (2, "1.1.0", 403), (2, None, 403), (3, None, 200), (2, "1.2.0", 200), (2, None, 200):
            self.assertEqual(self.request_vote(node, 5, version, sender).status, status, (sender, version))

    def test_later_releases_are_accepted(self) -> None:
        [node] = self.cluster(1).start().nodes
        for version in "1.2.0", "1.2.1", "1.10.0", "2.0.0", "10.0.0":
            with self.subTest(version):
                self.assertEqual(self.request_vote(node, 5, version).status, 200)
        self.assertNotIn(STEP, node.log())

    def test_raftctl_upgrade_fails_if_the_node_reports_a_lower_level(self) -> None:
        """An older node reports success for the newest level that it supports itself."""
        with canned_node.serve(*[(200, b'{"level":6}')] * 2) as address:  # raftctl may first look for the leader.
            output, error = ctl("upgrade", endpoints=f"http://{address}", code=FAILED)
        self.assertEqual(output, "")
        self.assertRegex(error, f"level_too_low: .*{address} runs an older raftd")


class OtherSqliteTest(ClusterTest):
    def setUp(self) -> None:
        super().setUp()
        [self.node] = self.cluster(1, extra=["--machine", Sqlite.argument]).start().nodes
        self.assertEqual(self.node.propose({"sql": "CREATE TABLE t AS SELECT 7"}).status, 200)
        self.level = self.node.status()["level"]["known"]
        self.assertEqual(self.node.stop(), 0)

    def start_with(self, library: str, level: int) -> Node:
        os.remove(self.node.log_path)
        self.node.arguments[self.node.arguments.index("--machine") + 1] = library
        self.node.environment = {"TEST_SQLITE": Sqlite.argument, "TEST_SQLITE_LEVEL": str(level)}
        return self.node.start()

    def assert_rejected(self, node: Node) -> None:
        self.assertEqual(node.wait_exit(), 2)
        self.assertIn("install the sqlite.so of this version", node.log())

    def test_only_the_level_of_raftd_is_accepted(self) -> None:
        library = os.path.join(LIBRARIES, "other_sqlite.so")
        for level in self.level - 1, self.level + 1:
            self.assert_rejected(self.start_with(library, level))
        self.start_with(library, self.level).wait_ready()
        self.assertEqual(self.node.query({"sql": "SELECT * FROM t"}).json()["result"]["rows"], [[7]])

    def test_a_library_without_a_level_is_rejected(self) -> None:
        library = pathlib.Path(self.node.directory + ".so")
        library.write_bytes(pathlib.Path(Sqlite.argument).read_bytes().replace(b"raftd_sqlite_level", b"raftd_sqlite_other"))
        self.assert_rejected(self.start_with(str(library), self.level))


if __name__ == "__main__":
    unittest.main()
