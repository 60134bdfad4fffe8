"""A node whose data is damaged or lost advises the cure that fits the way in which it runs."""

import pathlib
import shutil
import unittest

from harness import ClusterTest, wait_for


class LostDataTest(ClusterTest):
    def start_with_damaged_file(self, name):
        """Returns the node's last line."""
        node = self.cluster(1).start().nodes[0]
        node.stop()
        pathlib.Path(node.directory, name).write_text("damaged")
        node.start()
        self.assertEqual(node.wait_exit(), 1)
        return node.log().splitlines()[-1]

    def test_damaged_store_without_a_bundle_advises_the_option(self):
        self.assertIn("start this node with --replace", self.start_with_damaged_file("identity"))

    def test_damaged_marker_stops_the_start(self):
        self.assertIn("raftd-contradicted is damaged", self.start_with_damaged_file("raftd-contradicted"))

    def test_empty_node_under_compose_logs_the_command_that_replaces_it(self):
        node = self.cluster().start().followers()[0]
        node.kill()
        shutil.rmtree(node.directory)
        node.environment.update(MANAGED_BY="compose", COMPOSE_PROJECT_NAME="shop")
        node.start()
        command = f"RAFTD_REPLACE=true docker compose -p shop up -d --no-deps node{node.number}"
        wait_for(lambda: f"to replace this node, run: {command}" in node.log(), "the command")


if __name__ == "__main__":
    unittest.main()
