"""Follows the guides as printed, one after the other on the same cluster, while a client writes."""

import re
import unittest

import manual
from fleet import HOSTS, FleetTest, Writer


def mask_token_ids(text):
    return re.sub(r'(?<="token_id":")\w+', "ID", text)


class GuidesTest(FleetTest):
    def check_output(self, page, heading, word, prelude=""):
        """Repeats a block until it prints what the page shows, because a change takes a moment to reach all nodes."""
        block = manual.find_block(manual.page(f"docs/{page}.md", heading), word)
        manual.wait_for_lines(lambda: mask_token_ids(self.desk.attempt(prelude + block).output).splitlines(),
                              manual.list_shown_lines(mask_token_ids(block)))

    def set_up_cluster(self):
        self.add_machines(*HOSTS)
        self.follow("running", "Make the bundles")
        self.follow("running", "Install the bundles")
        self.wait_for_output(self.machines["node2"], "raftctl doctor", "raftd-node create")
        self.assertIn("3 of 3 nodes can be reached", self.follow("running", "Bootstrap the cluster"))
        self.assertEqual(list(self.list_voters()), [1, 2, 3])
        self.assertEqual(self.follow("running", "Check the cluster's health", "curl").splitlines()[-1], "hello")
        self.assertEqual(self.machines["node3"].run("raftctl get greeting"), "hello")
        self.assertIn("https://node3:8001", self.follow("running", "Check the cluster's health", "ssh"))
        self.wait_for_output(self.desk, "raftctl doctor", "node 1 leads")
        self.writer = Writer(self.desk)

    def add_token(self, heading):
        """Returns the line that sets $token as the section's first block does."""
        block = manual.find_block(manual.page("docs/tokens.md", heading), "token create")
        return self.desk.run(block + "declare -p token").splitlines()[-1] + "\n"

    def manage_tokens(self):
        shop = self.add_token("Create a token for a user or application")
        self.check_output("tokens", "Create a token for a user or application", "whoami", shop)
        billing = self.add_token("Restrict a token to key prefixes")
        self.follow("tokens", "Accept client certificates (mutual TLS, mTLS)", "openssl")
        self.check_output("tokens", "Restrict a token to key prefixes", "curl", billing)
        self.check_output("tokens", "Accept client certificates (mutual TLS, mTLS)", "curl")
        shop_id = self.desk.run("raftctl token list | awk '$2 == \"shop\" { print $1 }'")
        revocation = manual.find_block(manual.page("docs/tokens.md", "Revoke a token"), "token revoke")
        self.desk.run(re.sub("[0-9a-f]{12}", shop_id, revocation))
        self.check_output("tokens", "Revoke a token", "curl", shop)
        self.follow("running", "Give an application access")
        self.assertEqual(self.desk.run("stat -c %a shop.token; RAFTCTL_TOKEN_FILE=shop.token raftctl put shop/a 1").split()[0], "600")

    def replace_own_tokens(self):
        self.desk.run("cp admin.token ~/old.token; raftd-bundle --token peer nodes --token admin ops")
        for edit in ("true", "sed -i '1 { h; d }; $ G' tokens", """sed -i "\\$d; /$(cat ~/old.token)/d" tokens"""):
            self.assertNotIn("not committed", self.desk.run(f"{edit}; raftd-bundle --install"))
            self.assert_nothing_lost()
        self.assertEqual(self.desk.run("awk '$1 == \"peer\" { print $3 }' tokens"), "nodes")
        self.wait_for_output(self.desk, "RAFTCTL_TOKEN_FILE=~/old.token raftctl members", "the token is unknown")
        self.assertEqual(self.machines["node2"].run("raftctl get greeting"), "hello")

    def renew_certificates(self):
        self.follow("tls", "Renew or rotate certificates before they expire")
        self.wait_for_certificates()
        self.check_output("tls", "Verify the certificate in a client", "curl")

    def replace_authority(self):
        self.desk.run("cp ca.pem ~/old.pem")
        for step in 1, 1, 2, 3:  # A step is repeated after a failed ssh.
            self.assertIn(f"Step {step} of 3", self.change_authority(step))
            self.assert_nothing_lost()
        self.assertEqual(self.desk.attempt("curl --cacert ~/old.pem https://node1:8001/readyz").status, 60)
        self.assertEqual(self.machines["node1"].read("/etc/raftd/ca.pem"), self.desk.read("ca.pem"))

    def change_option(self):
        pids = self.list_pids()
        self.desk.run("echo RAFTD_ALLOW_HOST=balancer >>options; echo RAFTD_AUDIT_WRITES=true >>options; raftd-bundle --name balancer")
        for _ in range(2):  # The reminder stays until the restart.
            self.assertEqual(self.follow("running", "Install the bundles").count("systemctl restart raftd"), 3)
        self.assertEqual(self.list_pids(), pids)
        for host in HOSTS:
            self.machines[host].run("systemctl restart raftd; until raftd health --ready https://localhost:8001; do sleep 0.1; done")
        self.assertNotIn("restart", self.follow("running", "Install the bundles"))
        self.wait_for_output(self.desk, "curl -K curlrc --connect-to balancer:443:node2:8001 https://balancer/v1/kv/greeting", "hello")

    def find_mistake_by_time(self) -> None:
        """Searches a whole year, so that the write cannot miss the period."""
        year = self.desk.run("date -u +%Y; raftctl put app/a 1 >/dev/null; raftctl del --prefix app/ >/dev/null 2>&1")
        block = manual.find_block(manual.page("server/package/node/README.md"), "journalctl").replace("2026-11-23T09:1", year)
        shown = manual.list_shown_lines(block)[0]
        self.wait_for_output(self.desk, block, shown[shown.index('"outcome"'):])

    def test_tokens_certificates_and_options(self):
        self.set_up_cluster()
        pids = self.list_pids()
        self.manage_tokens()
        self.replace_own_tokens()
        self.renew_certificates()
        self.replace_authority()
        self.assertEqual(self.list_pids(), pids)
        self.change_option()
        self.find_mistake_by_time()
        self.wait_for_health()
        self.assert_nothing_lost()

    def remove_node(self):
        self.follow("members", "Remove or decommission a node", "raftctl")
        self.follow("members", "Remove or decommission a node", "disable")
        self.wait_for_health()

    def add_and_remove_node(self):
        node4, = self.add_machines("node4")
        self.assertNotIn("restart", self.follow("members", "Add a node to an existing cluster", "raftd-bundle"))
        self.check_output("members", "Add a node to an existing cluster", "raftctl members")
        self.assertIn("node4", self.machines["node1"].run("echo $RAFTCTL_ENDPOINTS"))
        self.assert_nothing_lost()
        self.remove_node()
        self.assertEqual(node4.get_pid(), 0)
        self.assertFalse(self.desk.succeeds("ls node4.bundle"))
        self.follow("members", "Remove or decommission a node", "4=node4")
        self.wait_for_health(*HOSTS, "node4")
        self.remove_node()

    def replace_disk(self):
        node3 = self.machines["node3"]
        node3.lose_disk()
        for machine in node3, self.machines["node1"]:
            advice = self.wait_for_output(machine, "raftd doctor https://localhost:8001", "raftd-node join")
            self.assertNotRegex(advice, "--replace|RAFTD_REPLACE")
        self.follow("members", "Replace a dead or failed node", "node3 sudo")
        self.wait_for_health()

        old_directories = node3.count_old_directories()
        node3.run("systemctl stop raftd; echo damaged >/var/lib/raftd/identity; ! systemctl start raftd")
        self.assertIn("Moved the old data", self.follow("members", "Replace a dead or failed node", "node3 sudo"))
        self.assertEqual(node3.count_old_directories(), old_directories + 1)
        self.wait_for_health()
        self.assert_nothing_lost()

    def restore_backup(self):
        in_backup = self.writer.list_acknowledged()
        self.check_output("backup", "Take a backup (snapshot)", "snapshot save", "cd /tmp\n")
        self.desk.run("raftctl del greeting")
        block = manual.find_block(manual.page("docs/backup.md", "Restore a backup"), "raftd-node restore")
        self.assertLessEqual(len(block.splitlines()), 4)
        pids = self.list_pids()
        result = self.desk.attempt('rclone() { head -c -1 /tmp/raftd.snapshot >"$3"; }\n' + block, reply="yes")
        self.assertIn("cannot restore the backup", result.output)
        self.assertEqual((result.status, self.list_pids()), (1, pids))
        self.desk.run('rclone() { cp /tmp/raftd.snapshot "$3"; }\n' + block, reply="yes")
        self.assertEqual(self.desk.run("raftctl get greeting"), "hello")
        self.assertEqual(self.writer.find_lost() & in_backup, set())
        self.desk.run(": >~/acknowledged")
        self.wait_for_health()

    def recover_survivor(self):
        """Node 2 loses its disk, and node 3 is down, but comes back with its data."""
        node1, node2, node3 = (self.machines[host] for host in HOSTS)
        self.desk.run("raftctl transfer 1")  # The leader has every acknowledged write.
        node3.crash()
        node2.lose_disk()
        self.wait_for_output(node1, "raftd health --ready https://localhost:8001", " 503 ")
        output = self.follow("troubleshooting", "When a majority is lost: no quorum, cluster down", computer=node1)
        self.assertRegex(output, r"TWO clusters:\s+node3")
        self.assertEqual(node1.count_old_directories("before"), 1)
        node2.run("raftd-node join")
        node3.boot()
        self.assertIn("ANOTHER cluster", self.follow("members", "Replace a dead or failed node", "node3 sudo"))
        self.wait_for_health()
        self.assert_nothing_lost()

    def replace_machine(self):
        self.machines["node3"].crash()
        self.add_machines("db3")
        self.follow("members", "Replace a dead or failed node", "3=db3")
        self.wait_for_health("node1", "node2", "db3")
        self.assert_nothing_lost()

    def test_members_a_restore_and_a_recovery(self):
        self.set_up_cluster()
        self.add_and_remove_node()
        self.replace_disk()
        self.restore_backup()
        self.recover_survivor()
        self.replace_machine()

    def test_a_new_name_and_a_reboot_of_all_machines(self):
        self.set_up_cluster()
        address = self.get_address("node3")
        for computer in self.desk, *self.machines.values():
            computer.run(f"sed 's/.*db3/{address} db3/' /etc/hosts >/tmp/hosts; sudo cp /tmp/hosts /etc/hosts")
        self.follow("members", "Change a node's IP address or hostname")
        self.wait_for_health("node1", "node2", "db3")
        self.assert_nothing_lost()

        self.desk.run("raftd-bundle 3=node3")
        self.install(*HOSTS)
        for action in "crash", "boot":
            for machine in self.machines.values():
                getattr(machine, action)()
        self.wait_for_health()
        self.assert_nothing_lost()


if __name__ == "__main__":
    unittest.main()
