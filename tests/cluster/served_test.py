"""A node's local reads never go back in time, neither after a forwarded write nor after a clean restart."""

import json
import pathlib
import unittest

from harness import ClusterTest, wait_for

STALE = "?consistency=stale"


class ServedTest(ClusterTest):
    def start(self, *extra):
        cluster = self.cluster(extra=extra)
        cluster.start()
        cluster.wait_ready()
        return cluster

    def test_follower_reads_its_own_writes(self):
        node = self.start("--machine", "etcd").followers()[0]
        for _ in range(30):
            put = node.ask("POST", "/v3/kv/put", '{"key":"YQ=="}')
            read = node.ask("POST", "/v3/kv/range", '{"key":"YQ==","serializable":true}')
            if put.status == read.status == 200:  # A loaded host may cause an election.
                self.assertGreaterEqual(int(read.json()["header"]["revision"]), int(put.json()["header"]["revision"]))

    def test_clean_restart_keeps_the_state_without_a_leader(self):
        cluster = self.start()
        lines = "\n".join(json.dumps({"op": "put", "key": f"k{i}", "value": i}) for i in range(20))
        cluster.leader().ask("POST", "/v1/propose", lines, {"Content-Type": "application/x-ndjson"})
        stopped = cluster.followers() + [cluster.leader()]
        for node in stopped:
            wait_for(lambda: node.query({"op": "count"}, STALE).json()["result"]["count"] == 20, "all keys")
        for node in stopped:
            self.assertEqual(node.stop(), 0)
        for node in stopped:
            node.start()
            wait_for(node.status, "the restart")
            self.assertEqual(node.query({"op": "count"}, STALE).json()["result"], {"count": 20})
            node.kill()

    def test_crash_after_a_pause_keeps_the_last_write_without_a_leader(self):
        cluster = self.start()
        index = cluster.leader().propose({"op": "set", "key": "k", "value": 1}).json()["index"]
        node = cluster.followers()[0]
        floor = pathlib.Path(node.directory, "floor")
        wait_for(lambda: int.from_bytes(floor.read_bytes()[-12:-4], "big") >= index, "the node stores its commit index")
        for member in cluster.nodes:
            member.kill()
        node.start()
        wait_for(node.status, "the restart")
        self.assertEqual(node.query({"op": "count"}, STALE).json()["result"], {"count": 1})


if __name__ == "__main__":
    unittest.main()
