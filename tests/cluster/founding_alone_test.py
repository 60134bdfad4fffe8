"""A node that others can reach creates a cluster alone only after `raftd init`, and no start goes on with the wrong data."""

import os
import shutil
import subprocess
import unittest

from backups import download
from harness import DEADLINE, RAFTD, ClusterTest, free_ports, wait_for

REACHABLE = "0x7f000001"  # 127.0.0.1 to the resolver, but a name like any other to raftd.


def run(*arguments, **variables):
    return subprocess.run([RAFTD, *arguments], capture_output=True, text=True, timeout=DEADLINE, check=False, env={**os.environ, **variables})


class FoundingAloneTest(ClusterTest):
    def setUp(self):
        self.group = self.cluster(0, environment={"RAFTD_INSECURE": "true"})
        self.port = free_ports(1)[0]
        self.url = f"http://{REACHABLE}:{self.port}"

    def add_first(self, *arguments):
        return self.group.add_node(1, *arguments, port=self.port)

    def found(self, node):
        self.assertEqual(run("init", "--data-dir", node.directory).returncode, 0)
        node.start().wait_ready()

    def assert_rejected(self, node, text="run `raftd init"):
        self.assertEqual(node.start().wait_exit(), 1)
        self.assertIn(text, node.log().splitlines()[-1])

    def take_backup(self, node):
        self.assertEqual(node.propose({"op": "put", "key": "color", "value": "blue"}).status, 200)
        return download(node, os.path.join(self.group.directory, "backup"))

    def test_the_first_node_of_a_grown_cluster_does_not_found_another(self):
        first = self.add_first("--advertise", self.url)
        self.found(first)
        second = self.group.add_node(2, "--join", f"http://127.0.0.1:{self.port}").start()
        second.wait_ready()
        first.kill()
        first.start().wait_ready()
        first.kill()
        shutil.rmtree(first.directory)
        self.assert_rejected(first)
        self.assertFalse(os.path.exists(first.directory))

    def test_the_permission_lasts_for_one_start(self):
        node = self.add_first("--cluster", f"1={self.url}")
        self.assert_rejected(node)
        self.found(node)
        self.assertNotIn("raftd-init", os.listdir(node.directory))

    def test_a_node_that_has_only_waited_is_empty(self):
        node = self.add_first("--advertise", self.url, "--join", f"http://127.0.0.1:{free_ports(1)[0]}").start()
        wait_for(node.status, "it waits")
        node.stop()
        at = node.arguments.index("--join")
        del node.arguments[at:at + 2]
        self.assert_rejected(node)
        self.found(node)

    @unittest.skipUnless(os.geteuid() == 0, "only root can be somebody else")
    def test_a_directory_that_the_node_cannot_read_is_not_empty(self):
        node = self.add_first("--advertise", self.url)
        self.found(node)
        node.stop()
        os.chmod(self.group.directory, 0o755)
        program = shutil.copy(RAFTD, self.group.directory)  # Where everybody can run it.
        done = subprocess.run([program, "--data-dir", node.directory, "--listen", f"127.0.0.1:{self.port}", "--advertise", self.url],
                              capture_output=True, text=True, timeout=DEADLINE, check=False, user=65534, group=65534, extra_groups=[])
        self.assertEqual(done.returncode, 1)
        self.assertIn("Permission denied", done.stderr)

    def test_a_lasting_restore_does_not_repeat(self):
        backup = self.take_backup(self.cluster(1).start().nodes[0])
        node = self.add_first("--advertise", self.url, "--restore", backup)
        self.found(node)
        node.kill()
        node.start().wait_ready()
        node.kill()
        shutil.rmtree(node.directory)
        self.assert_rejected(node)

    def test_with_the_options_of_etcd_only_a_restore_needs_the_step(self):
        member = self.group.add_member(1)
        member.flags["initial-advertise-peer-urls"] = member.peer_url = f"http://{REACHABLE}:{member.peer_port}"
        member.list_members([member])
        member.start().wait_ready()
        member.arguments += ["--restore", download(member, os.path.join(self.group.directory, "backup"))]
        member.kill()
        shutil.rmtree(member.directory)
        self.assert_rejected(member)
        self.found(member)

    def test_a_node_that_expects_only_itself_waits_for_a_cluster(self):
        discovery = ["--discover", f"127.0.0.1:{self.port}", "--expect", "1"]
        port = free_ports(1)[0]
        second = self.group.add_node(2, "--advertise", f"http://{REACHABLE}:{port}", *discovery, port=port).start()
        wait_for(lambda: "run `raftd init`" in str(second.status()), "it waits")
        first = self.add_first("--advertise", self.url, *discovery)
        self.found(first)
        second.wait_ready()
        self.assertEqual(second.status()["cluster_id"], first.status()["cluster_id"])

    def test_a_restore_over_other_data_is_rejected(self):
        node = self.add_first().start()
        node.wait_ready()
        backup = self.take_backup(node)
        node.stop()
        node.arguments += ["--restore", backup]
        self.assert_rejected(node, "the data directory has other data")
        shutil.rmtree(node.directory)
        node.start().wait_ready()
        self.take_backup(node)  # Of the restored cluster itself.
        node.stop()
        self.assert_rejected(node, "the data directory has other data")

    def test_a_second_restore_with_another_backup_is_rejected(self):
        node = self.add_first().start()
        node.wait_ready()
        backups = []
        for value in 1, 2:
            node.propose({"op": "put", "key": "k", "value": value})
            backups.append(shutil.move(self.take_backup(node), os.path.join(self.group.directory, f"backup-{value}")))
        node.stop()
        shutil.rmtree(node.directory)
        node.arguments += ["--restore", backups[0]]
        node.start().wait_ready()
        node.stop()
        node.arguments[-1] = backups[1]
        self.assert_rejected(node, "the data directory has other data")
        shutil.copy(backups[0], backups[1])  # The contents count, and not the name.
        node.start().wait_ready()
        self.assertEqual(node.query({"op": "get", "key": "k"}).json()["result"]["value"], 1)

    def test_a_misspelled_variable_stops_each_command_that_uses_the_data_directory(self):
        directory = os.path.join(self.group.directory, "data")
        for arguments in ["--listen", f"127.0.0.1:{self.port}"], ["init"], ["inspect"], ["replay"], ["recover", "--yes"]:
            done = run(*arguments, "--data-dir", directory, RAFTD_DATADIR="elsewhere")
            self.assertEqual(done.returncode, 2, arguments)
            self.assertIn("the nearest one is RAFTD_DATA_DIR", done.stderr)
        self.assertFalse(os.path.exists(directory))


if __name__ == "__main__":
    unittest.main()
