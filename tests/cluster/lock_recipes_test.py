"""Runs the printed code for locks from docs/recipes.md, while nodes fail."""

import subprocess
import unittest

import manual
from harness import DEADLINE, ClusterTest, Node, wait_for

RECIPE = manual.page("docs/recipes.md", "A distributed lock (mutex)")
NAME = "locks/report"


class RenewalTest(ClusterTest):
    def check_renewal(self, nodes: list[Node], frozen: Node) -> None:
        """Runs the renewal with these nodes in place of ports 8001 to 8003."""
        fence = frozen.ask("PUT", f"/v1/kv/{NAME}?ttl=1h", "worker-1").json()["index"]
        loop = manual.replace_ports(manual.find_block(RECIPE, "touch"), nodes).replace('"modified":4', f'"modified":{fence}')
        frozen.freeze()
        output = wait_for(lambda: subprocess.run(["sh", "-c", loop], capture_output=True, text=True, timeout=DEADLINE, check=False).stdout,
                          "a node responds to the renewal")
        self.assertRegex(output, "^" + manual.pattern(manual.list_shown_lines(loop)[0]))

    def test_renewal_passes_a_frozen_first_node(self) -> None:
        cluster = self.cluster().start()
        nodes = [cluster.leader(), *cluster.followers()]
        self.check_renewal(nodes, frozen=nodes[0])

    def test_renewal_passes_a_node_that_forwards_to_a_frozen_leader(self) -> None:
        cluster = self.cluster().start()
        first, last = cluster.followers()
        leader = cluster.leader()
        self.check_renewal([first, leader, last], frozen=leader)


if __name__ == "__main__":
    unittest.main()
