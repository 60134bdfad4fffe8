"""An operator's mistakes that span several commands or machines. None may lose data, make two clusters or revive a token."""

import unittest

from fleet import HOSTS, FleetTest


class MistakesTest(FleetTest):
    def create_idle_cluster(self, *hosts):
        machines = self.add_machines(*hosts)
        self.make_bundles(" ".join(hosts))
        self.install(*hosts)
        machines[0].run("raftd-node create; raftctl put color blue")
        return machines

    def assert_stays_out_after_reset(self, machine):
        output = machine.run("raftd-node reset --yes")
        self.assertEqual(machine.attempt("systemctl is-active raftd || systemctl is-enabled raftd").output.split(), ["inactive", "disabled"])
        self.assertIn("install its current bundle", output)

    def test_reset_does_not_bring_a_removed_node_back(self):
        """Node 3 has node 1 in RAFTD_JOIN."""
        node1, _, node3 = self.create_idle_cluster(*HOSTS)
        node1.run("raftctl members remove 3")
        self.wait_for_output(node1, "raftctl --endpoints https://node1:8001 put color red", "OK")
        self.assert_stays_out_after_reset(node3)

        node1.run("systemctl stop raftd")
        self.assert_stays_out_after_reset(node3)
        node1.run("systemctl start raftd")
        self.install("node3")
        self.wait_for_health()


if __name__ == "__main__":
    unittest.main()
