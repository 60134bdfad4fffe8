"""A folder and machines that the commands of an earlier release have set up. Those commands are in /opt/released, and drive today's raftd."""

import subprocess
import unittest

import manual
from fleet import HOSTS, FleetTest, Writer
from harness import ROOT

RELEASED_BUNDLE, RELEASED_NODE = "/opt/released/raftd-bundle", "/opt/released/node/raftd-node"


class ReleasedTest(FleetTest):
    release: str

    def setUp(self) -> None:
        super().setUp()
        scripts = subprocess.check_output(["git", "archive", f"{self.release}:server/package", "raftd-bundle", "node"], cwd=ROOT)
        for computer in self.desk, *self.add_machines(*HOSTS):
            computer.run("sudo mkdir /opt/released; sudo tar -xf - -C /opt/released", data=scripts)
        self.desk.run(f"mkdir raftd-secrets; cd raftd-secrets; {RELEASED_BUNDLE} node1 node2 node3")
        self.install_with(RELEASED_NODE)

    def install_with(self, command: str) -> None:
        for host, machine in self.machines.items():
            self.assertNotIn("restart", machine.run(f"{command} install -", data=self.desk.read(f"{host}.bundle")))


@unittest.skipUnless(manual.has_commit(manual.PREVIOUS_RELEASE), "the clone lacks the previous release")
class PreviousCommandsTest(ReleasedTest):
    release = manual.PREVIOUS_RELEASE

    def test_the_commands_of_both_releases_take_turns_without_a_restart(self) -> None:
        self.machines["node1"].run(f"{RELEASED_NODE} create")
        self.writer = Writer(self.desk)
        pids = self.list_pids()
        self.install_with("raftd-node")
        for bundle, node in [("raftd-bundle --next-authority=1", "raftd-node"),
                             (f"{RELEASED_BUNDLE} --next-authority", "raftd-node"),
                             ("raftd-bundle", RELEASED_NODE),
                             (RELEASED_BUNDLE, RELEASED_NODE),
                             ("raftd-bundle --next-authority=3", "raftd-node")]:
            self.desk.run(f"sed -i '/ shop$/d' tokens; {bundle} --token write shop")
            self.install_with(node)
            self.assertEqual(self.machines["node3"].read("/etc/raftd/tokens"), self.desk.read("tokens"))
            self.wait_for_certificates()
        self.wait_for_health()
        self.assert_nothing_lost()
        self.assertEqual(self.list_pids(), pids)


@unittest.skipUnless(manual.has_commit(manual.FIRST_WITH_BUNDLES), "the clone lacks the release 1.1.0")
class FirstRecordsTest(ReleasedTest):
    """The manifests of 1.1.0 have no nonce, and its machines no record of their first directory."""

    release = manual.FIRST_WITH_BUNDLES

    def test_create_does_not_ask_on_a_waiting_machine(self) -> None:
        self.machines["node1"].run("raftd-node create")

    def test_create_asks_on_a_member_that_a_newer_command_has_seen(self) -> None:
        self.machines["node1"].run(f"{RELEASED_NODE} create")
        self.install(*HOSTS)
        for machine in self.machines.values():
            machine.unmount_volume()
        self.make_bundles()
        self.install(*HOSTS)
        self.assert_refuses(self.machines["node1"], "raftd-node create", "may have been a member")


if __name__ == "__main__":
    unittest.main()
