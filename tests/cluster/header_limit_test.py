"""A cluster with the smallest --max-header-bytes serves its peers, raftctl and the page, and rejects a longer header."""

import os
import subprocess
import unittest

from harness import DEADLINE, RAFTD, ClusterTest, wait_for

LIMIT = ["--max-header-bytes", "4096"]
RAFTCTL = os.path.join(os.path.dirname(RAFTD), "raftctl")


class HeaderLimit(ClusterTest):
    def test_peers_forward_replicate_and_send_snapshots(self) -> None:
        cluster = self.cluster(extra=[*LIMIT, "--snapshot-entries", "5"]).start()
        follower, absent = cluster.followers()
        last_index = absent.status()["last_index"]
        absent.stop()
        value = b"v" * 200_000

        def write_until_compacted() -> bool:
            self.assertEqual(follower.ask("PUT", "/v1/kv/large", value).status, 200)
            return bool(cluster.leader().status()["first_index"] > last_index + 10)
        wait_for(write_until_compacted, "the absent node needs a snapshot")
        absent.start()
        cluster.wait_ready()

        raftctl = [RAFTCTL, "--endpoints", f"http://{absent.host}:{absent.port}"]
        self.assertEqual(subprocess.check_output([*raftctl, "get", "large"], timeout=DEADLINE).strip(), value)
        self.assertNotIn("header_bytes", [limit["name"] for node in cluster.nodes for limit in node.status()["limits"]])

    def test_longer_header_is_rejected_with_the_name_of_the_option(self) -> None:
        node = self.cluster(1, extra=LIMIT).start().leader()
        cookies = "; ".join(f"cookie{number}={'c' * 120}" for number in range(30))
        self.assertEqual(node.ask("GET", "/", headers={"Cookie": cookies}).status, 200)

        response = node.ask("PUT", "/v1/kv/key", b"v" * 200_000, {"X-Long": "x" * 8192})
        self.assertEqual((response.status, response.json()["outcome"]), (431, "rejected"))
        self.assertIn("--max-header-bytes allows 4096", response.json()["detail"])
        self.assertEqual(node.ask("GET", "/v1/kv/key").status, 404)
        wait_for(lambda: "raise --max-header-bytes" in node.log(), "the log names the option")

    def test_raftctl_names_the_option_for_a_key_that_is_far_too_long(self) -> None:
        node = self.cluster(1, extra=LIMIT).start().leader()
        key = " " * 4096  # The URL has three bytes for each space.
        result = subprocess.run([RAFTCTL, "--endpoints", f"http://{node.host}:{node.port}", "get", key],
                                capture_output=True, text=True, timeout=DEADLINE, check=False)
        self.assertEqual(result.returncode, 1)
        self.assertIn("raise --max-header-bytes", result.stderr)


if __name__ == "__main__":
    unittest.main()
