"""The history of keys begins when the last member leaves the previous release."""

import unittest

from harness import RAFTD, ClusterTest, wait_for
from key_history import ADMIN, SHOP, TOKENS, list_authors, put
from versions import PREVIOUS, has_newest_level, transfer_leadership


class KeyHistoryTest(ClusterTest):
    def test_history_begins_with_the_level(self) -> None:
        cluster = self.cluster(tokens=TOKENS, token=ADMIN, program=PREVIOUS).start()
        first = put(cluster.nodes[0], SHOP, "k", "old")
        for upgraded in cluster.nodes:
            upgraded.stop()
            upgraded.program = RAFTD
            upgraded.start().wait_ready()
            if upgraded is cluster.nodes[-1]:
                break
            for leader in (cluster.nodes[-1], upgraded):  # Both releases forward to both.
                transfer_leadership(leader)
                for node in cluster.nodes:
                    put(node, SHOP, "k", node.number)
                response = upgraded.ask("GET", "/v1/kv/k?history")
                self.assertEqual(response.status, 422, response)
                self.assertIn("raftctl upgrade", response.json()["detail"])
                self.assertEqual(upgraded.query({"op": "revertible", "key": "k"}).json()["result"], {"revertible": False})
                for command in ({"op": "revert", "key": "k", "before": first}, {"op": "purge", "key": "k"},
                                {"op": "delete", "prefix": "k", "count": 2}, {"op": "set", "key": "k", "value": 0, "unless_ttl": True}):
                    self.assertEqual(upgraded.propose(command).json().get("code"), "level_too_low", command)

        wait_for(lambda: all(has_newest_level(node) for node in cluster.nodes), "the level is raised")
        follower = cluster.followers()[0]
        mistake = put(follower, SHOP, "k", "wrong")
        self.assertEqual(follower.propose({"op": "revert", "key": "k", "before": first}).status, 422)
        self.assertEqual(follower.propose({"op": "revert", "key": "k", "before": mistake}).status, 200)
        for node in cluster.nodes:
            self.assertEqual(list_authors(node), [("wrong", "shop"), (3, "ops")])


if __name__ == "__main__":
    unittest.main()
