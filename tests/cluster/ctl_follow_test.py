"""raftctl exec --watch and get --watch --to through failures of the cluster."""

import shutil
import signal
import unittest

from credentials import put_tokens, token_id
from harness import wait_for
from key_consumers import ConsumerTest
from raftctl import UNAVAILABLE, url


class FollowTest(ConsumerTest):
    def follow(self, *options):
        """Starts both commands, which share the log. Each appends the values that it gets to a file."""
        self.launch("exec", "--prefix", "app/", "--watch", *options, "--", "sh", "-c", "printf %s $A >>starts; exec sleep 1000")
        self.launch("get", "app/A", "--watch", "--to", "file", *options, "--then", "cat file >>seen")
        self.wait_values("1")

    def wait_values(self, values):
        self.wait_file("seen", values)
        self.wait_file("starts", values)

    def test_a_killed_and_a_frozen_leader(self):
        cluster = self.begin(3)
        self.put("app/A", "1")
        leader = cluster.leader()
        endpoints = self.environment["RAFTCTL_ENDPOINTS"]
        self.environment["RAFTCTL_ENDPOINTS"] = url(leader)
        self.follow()
        self.environment["RAFTCTL_ENDPOINTS"] = endpoints
        leader.kill()
        self.put("app/A", "2")
        self.wait_values("12")
        leader.start().wait_ready()
        cluster.leader().freeze()
        self.put("app/A", "3")
        self.wait_values("123")

    def test_a_stale_start_and_an_outage_beyond_the_timeout(self):
        cluster = self.begin(3, "etcd")
        self.put("app/A", "1")
        cluster.wait_equal()
        first, *others = cluster.followers()[0], cluster.followers()[1], cluster.leader()
        for node in others:
            node.kill()
        self.ctl("exec", "--prefix", "app/", "--timeout", "300ms", "--", "true", code=UNAVAILABLE)
        self.follow("--consistency", "stale", "--timeout", "2s")
        self.wait_log("may be out of date", 2)
        self.wait_log("an outage has begun", 2)
        first.kill()
        for node in others:
            node.start()
        self.wait_log("the outage is over", 2)
        self.put("app/A", "2")
        self.wait_values("12")
        self.assertEqual(self.read("log").count("an outage has begun"), 2)
        self.assertNotIn("deleted", self.read("log"))

    def test_a_stale_start_keeps_a_file_until_a_majority_confirms_the_value(self):
        cluster = self.begin(3)
        self.put("app/A", "1")
        cluster.wait_equal()
        for node in cluster.nodes[1:]:
            node.kill()
        (self.folder / "file").write_text("newer")
        self.launch("get", "app/A", "--watch", "--to", "file", "--consistency", "stale")
        self.wait_log("an outage has begun")
        self.assertEqual(self.read("file"), "newer")
        cluster.nodes[1].start()
        wait_for(lambda: self.read("file") == "1", "the file has the confirmed value")

    def test_a_rejected_token(self):
        token = "a-1-0123456789ab"
        cluster = self.begin(tokens=f"admin {token}\n", token=token)
        node = cluster.nodes[0]
        self.environment["RAFTCTL_TOKEN"] = token
        self.put("app/A", "1")
        self.follow()
        node.stop()
        put_tokens(cluster.token_file, "admin b-1-0123456789ab\n")
        node.start()
        self.wait_log("unauthorized", 2)
        put_tokens(cluster.token_file, f"admin {token}\n")
        node.process.send_signal(signal.SIGHUP)
        wait_for(lambda: node.ask("PUT", "/v1/kv/app/A", "2").status == 200, "the token")
        self.wait_values("12")

    def test_a_rotated_token_is_read_from_its_file(self):
        admin, old, new = "a-1-0123456789ab", "r-1-0123456789ab", "r-2-0123456789ab"
        cluster = self.begin(tokens=f"admin {admin}\nread {old}\nread {new}\n", token=admin)
        self.environment["RAFTCTL_TOKEN"] = admin
        self.put("app/A", "1")
        put_tokens(str(self.folder / "token"), old)
        self.follow("--token-file", "token")
        put_tokens(str(self.folder / "token"), new)
        self.assertEqual(cluster.nodes[0].ask("DELETE", f"/v1/tokens/{token_id(old)}").status, 200)
        self.put("app/A", "2")
        self.wait_values("12")

    def test_a_cluster_that_has_lost_its_data(self):
        node = self.begin().nodes[0]
        self.put("app/A", "1")
        self.follow()
        self.put("app/A", "2")
        self.wait_values("12")
        node.kill()
        shutil.rmtree(node.directory)
        node.start().wait_ready()
        self.wait_log("was deleted", 2)
        self.put("app/A", "3")
        self.wait_values("123")


if __name__ == "__main__":
    unittest.main()
