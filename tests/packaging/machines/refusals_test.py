"""What create, restore, join, recover and reset refuse, because it could lose data or make two clusters."""

import unittest

from fleet import HOSTS, PROMPT, FleetTest
from harness import wait_for


def confirm_after(command, host, change):
    """Returns commands that run the command on a terminal, make the change on the host while its question is open, and reply yes."""
    return f"""rm -f screen
        {{ until grep -qs '{PROMPT.decode()}' screen; do sleep 0.05; done; runuser -u ops -- ssh -n {host} sudo {change} >&2; echo yes; }} |
            script --quiet --flush --return --command '{command}' screen"""


class RefusalsTest(FleetTest):
    def assert_no_cluster_begins(self, pattern):
        for command in "raftd-node create --yes", "raftd-node restore --yes /etc/hostname":
            self.assert_refuses(self.machines["node1"], command, pattern)

    def are_all_waiting(self):
        return self.desk.attempt("curl -K curlrc https://node{1,2,3}:8001/v1/status").output.count('"role":"waiting"') == 3

    def test_create_and_restore_need_all_other_nodes_to_wait(self):
        node1, node2, node3 = self.add_machines(*HOSTS)
        self.make_bundles()
        self.install("node1", "node2")
        self.assert_no_cluster_begins("node 3 at https://node3:8001 cannot be checked.*open TCP port 8001")
        node1.run("cp /etc/hosts hosts; grep -v node2 hosts >/etc/hosts")
        self.assert_no_cluster_begins("node 2 .* cannot be checked.*Add node2 to the DNS")
        node1.run("cat hosts >/etc/hosts")

        self.desk.run("mkdir ~/other; cd ~/other; raftd-bundle node1 node2 node3; ssh node3 sudo raftd-node install - <node3.bundle")
        self.assert_no_cluster_begins("node 3 .* cannot be checked.*certificate.*Check the clock")
        refusal = node3.attempt("raftd-node install -", data=self.desk.read("node3.bundle")).output
        node3.run(refusal.split("by mistake, run: ")[1])
        self.desk.run("cp -a . ~/copy; cd ~/copy; sed -i /^admin/d tokens; raftd-bundle --token admin ops")
        self.desk.run("ssh node3 sudo raftd-node install - <~/copy/node3.bundle")
        self.assert_no_cluster_begins("node 3 .* cannot be checked.*different tokens")

        self.desk.run("cp ~/copy/serial .; raftd-bundle")
        self.install(*HOSTS, *HOSTS)
        for machine in node1, node2, node3:
            self.assertNotRegex(machine.read("/etc/default/raftd").decode(), "CLUSTER|RESTORE|REPLACE")
        self.assertTrue(self.are_all_waiting())
        self.assert_refuses(node2, "raftd-node create", "only the first node.*on node1")
        self.assert_refuses(node2, "raftd-node join", "no other node is ready")
        self.assert_refuses(node2, "raftd-node recover --yes", "no data to recover")

        result = node1.attempt("raftd-node restore /etc/hostname")
        self.assertEqual(result.status, 1)
        self.assertIn("the backup was not restored", result.output)
        self.assertEqual(node1.run("ls /run/raftd.once /var/lib/raftd.restore* 2>/dev/null || true"), "")
        wait_for(self.are_all_waiting, "all nodes wait again")

        node1.run("touch /var/lib/raftd-backups/old.snapshot")
        self.assert_refuses(node1, "raftd-node create", "has backups of an earlier cluster.*--yes")
        self.assert_refuses(node1, "raftd-node create", "nothing was changed", reply="no")
        self.assert_refuses(node1, confirm_after("raftd-node create", "node3", "systemctl stop raftd"), "Type yes.*node 3 .* cannot be checked")
        node3.run("systemctl start raftd")
        node1.run("raftd-node create", reply="yes")
        self.wait_for_health()

    def check_grace_of_join(self, stopped):
        """A wrong token keeps the node from being ready. The command's first pause corrects it, and lasts until the node is ready."""
        stopped.run("sed -i.old 's/^peer .*/peer a-token-that-no-node-knows/' /etc/raftd/tokens; systemctl start raftd")
        self.wait_for_success(self.desk, "raftd health --ready https://node2:8001 && raftd health --ready https://node3:8001")
        self.assert_refuses(stopped, "raftd-node join", "This node is not ready.*--yes")
        pid = stopped.get_pid()
        self.assertIn("ready member already", stopped.run("""sleep() {
                cp /etc/raftd/tokens.old /etc/raftd/tokens; systemctl reload raftd
                until raftd health --ready https://localhost:8001 >/dev/null 2>&1; do command sleep 0.1; done
            }
            export -f sleep; raftd-node join"""))
        self.assertEqual(stopped.get_pid(), pid)

    def test_a_running_cluster_is_not_created_restored_or_recovered(self):
        node1, node2, node3 = self.create_cluster()
        node1.run("raftctl snapshot save raftd.snapshot")
        before = node1.get_fingerprint()
        self.assertIn("no cluster is created", node1.run("raftd-node create"))
        self.assertIn("ready member already", node1.run("raftd-node join --yes"))
        self.assertEqual(node1.get_fingerprint(), before)
        self.assert_refuses(node1, "raftd-node restore --yes raftd.snapshot", "this node serves.*raftd-node verify.*raftd-node reset")
        self.assert_refuses(node1, "raftd-node recover --yes", "this node serves")
        self.assert_refuses(node1, "raftd-node reset", "no terminal.*--yes")
        self.assert_refuses(node1, "raftd-node reset", "nothing was changed", reply="")

        node1.run("systemctl stop raftd")
        self.assert_refuses(node1, "raftd-node join", "its data is sound.*--yes")
        self.assert_refuses(node1, "raftd-node create", "has data already, and is stopped")
        self.assert_refuses(node1, "raftd-node restore --yes raftd.snapshot", "this node has data")
        self.wait_for_output(node2, "raftd health --ready https://localhost:8001", " 200 ")
        self.assert_refuses(node1, "raftd-node recover --yes", "node[23] serves")
        node1.run("cp /var/lib/raftd/identity .; echo damaged >/var/lib/raftd/identity")
        for command in "create", "restore raftd.snapshot":
            self.assert_refuses(node1, f"raftd-node {command} --yes", "state of this node is unknown.*raftd-node reset")
        self.assert_refuses(node1, "raftd-node reset", "no terminal.*--yes")
        self.assert_refuses(node1, "raftd-node recover --yes", "cannot be read")
        node1.run("cat identity >/var/lib/raftd/identity")
        self.assert_refuses(node1, confirm_after("raftd-node join", "node3", "systemctl stop raftd"), "Type yes.*only [01] of 3 voters are ready")
        node3.run("systemctl start raftd")
        self.check_grace_of_join(node1)

        node1.lose_disk()
        self.assert_no_cluster_begins("node2 is in a cluster already.*raftd-node join")
        self.assertEqual(node1.run("systemctl disable --quiet raftd; raftd-node join >/dev/null; systemctl is-enabled raftd"), "enabled")
        self.wait_for_health()
        self.assert_nothing_lost()

    def test_data_on_a_volume_is_moved_only_if_its_copy_fits(self):
        node1, = self.add_machines("node1")
        node1.run("""systemctl stop raftd; mount -t tmpfs -o size=8m root /var/lib; mkdir /var/lib/raftd; mount -t tmpfs volume /var/lib/raftd
            systemctl start raftd; raftctl --timeout 60s put color blue""")
        # The df of Rust's coreutils has no option -m.
        node1.run("""mv /usr/bin/df /usr/bin/gnudf; echo 'for word; do [ "$word" != -m ] || exit 1; done; exec gnudf "$@"' >/usr/bin/df
            chmod +x /usr/bin/df""")
        self.assert_refuses(node1, "raftd-node reset --yes", r"needs \d+ MiB, but /var/lib has 8 MiB free.*to another disk")
        node1.run("mount -o remount,size=1g /var/lib; raftd-node reset --yes; mountpoint /var/lib/raftd")
        self.assertIn("blue", node1.run("ls /var/lib/raftd; raftd replay --data-dir /var/lib/raftd.old.*"))

    def test_restore_gives_up_on_a_node_that_cannot_join_and_is_repeated(self):
        node1, _, node3 = self.prepare_machines()
        node1.run("raftd-node create; raftctl put color blue; raftctl snapshot save raftd.snapshot")
        for machine in self.machines.values():
            machine.lose_disk()
        node3.run("sed 's/.*node1/127.0.0.2 node1/' /etc/hosts >hosts; cp /etc/hosts hosts.old; cat hosts >/etc/hosts; systemctl restart raftd")
        result = node1.attempt("raftd-node restore raftd.snapshot")
        self.assertRegex(result.output, r"(?s)Waiting for these nodes.*node3: .*no progress for 30 s")
        self.assertNotIn("--cluster", result.output)
        self.assertEqual(result.status, 1)
        self.assertFalse(node1.succeeds("raftctl --timeout 1s put color red"))
        node3.run("cat hosts.old >/etc/hosts; systemctl restart raftd")
        self.assertEqual(node1.run("systemctl kill --signal KILL raftd; raftd-node restore raftd.snapshot >/dev/null; raftctl get color"), "blue")

    def prepare_one_machine(self):
        node1, = self.add_machines("node1")
        self.make_bundles()
        self.desk.run("echo RAFTD_MACHINE=sqlite >>options; raftd-bundle")
        self.install("node1")
        return node1

    def test_verify_refuses_a_database_file_without_its_latest_changes(self):
        """The copy that the dry run loads is valid, so the operator would reset all nodes for a restore that is refused."""
        node1 = self.prepare_one_machine()
        node1.run("""python3 -c 'import sqlite3; sqlite3.connect("app.db").execute("CREATE TABLE colors (name)")'; ln -s app.db link.db""")
        self.assertIn("can restore the backup", node1.run("touch app.db-wal; raftd-node verify app.db"))
        for suffix, name in ("-wal", "app.db"), ("-journal", "link.db"):
            node1.run(f"rm app.db-*; echo changes >app.db{suffix}")
            self.assert_refuses(node1, f"raftd-node verify {name}", f"lacks the changes in .*{suffix}")
        node1.run("""rm app.db-*; python3 -c 'import sqlite3; sqlite3.connect("app.db").execute("PRAGMA journal_mode=WAL")' """)
        self.assert_refuses(node1, "cat app.db | raftd-node verify -", "may lack the rows of its -wal file.*VACUUM INTO")

    def test_other_users_cannot_read_the_copy_of_a_backup(self):
        """The input stays open until the copy has been checked."""
        self.assert_refuses(self.prepare_one_machine(), """{
                echo secret; until [ -s /var/lib/raftd.restore.new ]; do sleep 0.05; done
                runuser -u ops cat /var/lib/raftd.restore.new >&2
            } | raftd-node verify -""", r"raftd\.restore\.new: Permission denied.*cannot restore the backup")

    def test_join_passes_a_dead_node_of_the_ring(self):
        """Node 1 has node 2 in RAFTD_JOIN. Of five voters, three remain."""
        hosts = (*HOSTS, "node4", "db3")
        node1, node2, *_ = self.add_machines(*hosts)
        self.make_bundles(" ".join(hosts))
        self.install(*hosts)
        node1.run("raftd-node create; raftctl put color blue")
        node2.crash()
        node1.lose_disk()
        self.wait_for_output(self.desk, "raftctl get color", "blue")
        node1.run("raftd-node join")
        self.assertEqual(node1.run("raftctl --endpoints https://node1:8001 get color"), "blue")

    def test_join_keeps_data_that_a_majority_needs(self):
        """Node 2 is ready only thanks to node 1, which cannot be checked, because only node 2 knows its admin token."""
        node1, node2, node3 = self.create_cluster()
        node2.run("echo admin a-token-of-node-two >>/etc/raftd/tokens")
        node3.run("systemctl stop raftd")

        def check_refusal(voters):
            node1.run("sed -i.old s/.*/a-token-of-node-two/ /etc/raftd/admin.token")
            self.wait_for_output(node1, "raftctl --endpoints https://node1:8001 members", "the token is unknown")
            # raftctl would send the write to the leader, which may be node 1.
            self.wait_for_success(self.desk, """curl --fail-with-body --cacert trusted.pem -H 'Authorization: Bearer a-token-of-node-two' \\
                -X PUT -d blue https://node2:8001/v1/kv/color""")
            self.wait_for_output(node1, "raftd probe https://node2:8001", "ready true")
            self.assert_refuses(node1, "raftd-node join --yes", f"only 1 of {voters} voters are ready without this node")
            node1.run("mv /etc/raftd/admin.token.old /etc/raftd/admin.token")
            self.wait_for_success(node1, "raftctl --endpoints https://node1:8001 members")
        check_refusal(3)
        node1.run("raftctl members remove 3")
        wait_for(lambda: "voter 3 " not in node2.run("raftd probe https://node2:8001"), "node 2 has the new list of voters")
        check_refusal(2)
        self.assert_nothing_lost()

    def test_recover_needs_a_lost_majority_and_the_newest_log(self):
        node1, node2, node3 = self.create_cluster()
        node1.run("raftctl transfer 1")
        node3.run("systemctl stop raftd")
        self.writer.wait_for_progress()
        node2.lose_disk()
        self.wait_for_output(node1, "raftd health --ready https://localhost:8001", " 503 ")
        self.assert_refuses(node3, "raftd-node recover --yes", "node1 has a newer log")
        self.assert_refuses(node3, "raftd-node join --yes", "no other node is ready.*raftd-node recover")
        self.assert_refuses(node1, "raftd-node recover", r"TWO clusters:\s+node3.*--yes")

        # Without a token in common, nodes 1 and 3 elect no leader.
        node3.run("sed -i 's/^peer .*/peer a-token-that-no-node-knows/' /etc/raftd/tokens")
        self.assert_refuses(node1, confirm_after("raftd-node recover", "node3", "systemctl start raftd"), "Type yes.*2 of 3 voters have their data")
        self.assert_refuses(node1, "raftd-node recover --yes", "2 of 3 voters have their data")
        self.assert_refuses(node3, "raftd-node recover --yes", "node1 has a newer log")


if __name__ == "__main__":
    unittest.main()
