"""A folder and machines that an earlier release has set up. Its commands are in /opt/released. Except in RollingUpgradeTest, they drive
today's raftd."""

import pathlib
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
        self.prepare_programs()
        self.desk.run(f"mkdir raftd-secrets; cd raftd-secrets; {RELEASED_BUNDLE} node1 node2 node3")
        self.install_with(RELEASED_NODE)

    def prepare_programs(self) -> None:
        """Keeps today's raftd."""

    def create_with_released_command(self) -> None:
        """Today's raftd needs `init`, which only today's raftd-node runs."""
        self.machines["node1"].run(f"raftd init --data-dir /var/lib/raftd && {RELEASED_NODE} create")

    def install_with(self, command: str) -> None:
        for host, machine in self.machines.items():
            self.assertNotIn("restart", machine.run(f"{command} install -", data=self.desk.read(f"{host}.bundle")))


@unittest.skipUnless(manual.has_commit(manual.PREVIOUS_RELEASE), "the clone lacks the previous release")
class PreviousCommandsTest(ReleasedTest):
    release = manual.PREVIOUS_RELEASE

    def test_the_commands_of_both_releases_take_turns_without_a_restart(self) -> None:
        self.create_with_released_command()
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


@unittest.skipUnless(manual.has_commit(manual.PREVIOUS_RELEASE), "the clone lacks the previous release")
class RollingUpgradeTest(ReleasedTest):
    release = manual.PREVIOUS_RELEASE

    def prepare_programs(self) -> None:
        """Puts the release's programs in the place of the package's."""
        programs = pathlib.Path(subprocess.check_output(["tests/cluster/upgrade/build-release", self.release], cwd=ROOT, text=True).strip())
        for machine in self.machines.values():
            machine.run("systemctl stop raftd; rm -r /var/lib/raftd/*; cp /opt/released/node/* /usr/share/raftd/node")
            for name in "raftd", "raftctl":
                machine.write(f"/usr/bin/{name}", (programs / name).read_bytes())

    def upgrade(self, host: str) -> None:
        block = manual.find_block(manual.page("docs/upgrade.md"), "raftd_NEW.deb")
        self.machines[host].run(block.replace("./raftd_NEW.deb", "--reinstall ./raftd_*.deb"))
        self.assert_nothing_lost()

    def get_status(self, token: str, path: str) -> str:
        options = f"--cacert trusted.pem -H 'Authorization: Bearer {token}' -o /dev/null -w '%{{http_code}}'"
        return self.desk.run(f"curl {options} https://node3:8001{path}")

    def test_a_client_writes_while_the_machines_and_the_folder_are_upgraded(self) -> None:
        self.machines["node1"].run("raftd-node create")
        self.writer = Writer(self.desk)
        shop = self.desk.run("raftd-bundle --token write shop --install 2>/dev/null")
        self.wait_for_success(self.desk, f"RAFTCTL_TOKEN_FILE=<(echo {shop}) raftctl --endpoints https://node3:8001 put color blue")
        self.upgrade("node1")
        self.assertEqual(self.desk.run("sed -i '/ shop$/d' tokens; raftd-bundle --install").count("revocations are not committed"), 1)

        self.desk.run("sed -i 's/^read /metrics /' tokens; raftd-bundle")
        self.assert_refuses(self.machines["node3"], "raftd-node install -", "would not start", data=self.desk.read("node3.bundle"))
        self.machines["node2"].run("dpkg-deb --fsys-tarfile raftd_*.deb | tar -xf - -C / --keep-directory-symlink ./usr")  # As the tarball does.
        self.assert_refuses(self.machines["node2"], "raftd-node install -", "still runs version 1.2.0", data=self.desk.read("node2.bundle"))

        self.upgrade("node2")
        self.upgrade("node3")
        self.follow("upgrade", "Feature levels", "raftctl upgrade")
        self.assertNotIn("not committed", self.desk.run("raftd-bundle --install"))
        prometheus = self.desk.run("awk '$3 == \"prometheus\" { print $2 }' tokens")
        issued = self.desk.run("raftctl token create team --role read 2>/dev/null")
        requests = (shop, "/v1/kv/color"), (prometheus, "/metrics"), (prometheus, "/v1/kv/color"), (issued, "/v1/kv/color")
        self.assertEqual([self.get_status(*request) for request in requests], ["401", "200", "403", "200"])
        self.wait_for_health()
        self.assert_nothing_lost()


@unittest.skipUnless(manual.has_commit(manual.FIRST_WITH_BUNDLES), "the clone lacks the release 1.1.0")
class FirstRecordsTest(ReleasedTest):
    """The manifests of 1.1.0 have no nonce, and its machines no record of their first directory."""

    release = manual.FIRST_WITH_BUNDLES

    def test_create_does_not_ask_on_a_waiting_machine(self) -> None:
        self.machines["node1"].run("raftd-node create")

    def test_create_asks_on_a_member_that_a_newer_command_has_seen(self) -> None:
        self.create_with_released_command()
        self.install(*HOSTS)
        for machine in self.machines.values():
            machine.unmount_volume()
        self.make_bundles()
        self.install(*HOSTS)
        self.assert_refuses(self.machines["node1"], "raftd-node create", "may have been a member")


if __name__ == "__main__":
    unittest.main()
