"""An operator's mistakes that span several commands or machines. None may lose data, make two clusters or revive a token."""

import re
import unittest

import manual
from fleet import HOSTS, FleetTest

# bash runs this first. It evaluates $ACTION just before the first command that begins with $STEP.
HOOK = b"""set -o functrace
trap '[[ $BASH_COMMAND != "$STEP"* || -n ${has_acted:-} ]] || { has_acted=true; eval "$ACTION"; }' DEBUG
"""


def format_whoami(token, host):
    return f"curl --cacert trusted.pem -H 'Authorization: Bearer {token}' -w 'status %{{http_code}}' https://{host}:8001/v1/whoami"


class MistakesTest(FleetTest):
    def create_idle_cluster(self, *hosts):
        machines = self.add_machines(*hosts)
        self.make_bundles(" ".join(hosts))
        self.install(*hosts)
        machines[0].run("raftd-node create; raftctl put color blue")
        return machines

    def wait_for_doctor(self, problem, command):
        """Returns the doctor's command that matches the pattern, once the doctor reports the problem."""
        return re.search(command, self.wait_for_output(self.desk, "raftctl doctor", problem))[0]

    def test_a_machine_that_has_missed_a_revocation_is_named_and_cured(self):
        self.make_bundles("node1 node2 node3 --token write shop")
        token = self.desk.run("awk '$3 == \"shop\" { print $2 }' tokens")
        _, node2, _ = self.create_idle_cluster(*HOSTS)
        node2.crash()
        result = self.desk.attempt("sed -i '/ shop$/d' tokens; raftd-bundle --install")
        self.assertEqual((result.output.splitlines()[-1], result.status), ("FAILED: node2", 3))
        self.assertNotIn("not committed", result.output)
        for host in "node1", "node3":
            self.assertIn("status 401", self.desk.run(format_whoami(token, host)))

        node2.boot()
        self.wait_for_output(self.desk, format_whoami(token, "node2"), "status 401")
        self.desk.run(self.wait_for_doctor("another token file", "raftd-bundle --install"))
        self.wait_for_output(self.desk, "raftctl doctor", "nothing wrong was found")

        self.make_bundles("3= --token read reports --install")
        self.desk.run(self.wait_for_doctor("the newest bundle omits", r"raftd-bundle 3=\S+ --install"))
        self.wait_for_output(self.desk, "raftctl doctor", "nothing wrong was found")

    def test_install_reports_a_revocation_that_lacks_a_majority(self):
        self.make_bundles("node1 node2 --token write shop")
        node1, node2 = self.create_idle_cluster("node1", "node2")
        node2.run("systemctl stop raftd")
        self.desk.run("sed -i '/ shop$/d' tokens; raftd-bundle")
        result = node1.attempt("raftd-node install -", data=self.desk.read("node1.bundle"))
        self.assertIn("its revocations are not committed", result.output)
        self.assertEqual(result.status, 3)
        node2.run("systemctl start raftd")
        self.wait_for_health("node1", "node2")
        self.install("node1")

    def test_an_outdated_copy_of_the_folder_brings_no_revoked_token_back(self):
        node1, = self.add_machines("node1")
        self.make_bundles()
        self.desk.run("raftd-bundle --token write shop; cp -a . ~/copy; sed -i '/ shop$/d' tokens; raftd-bundle")
        self.install("node1")
        self.desk.run("cd ~/copy; faketime -f +60 raftd-bundle")
        self.assert_refuses(node1, "raftd-node install - --yes", "tokens was changed from another copy", data=self.desk.read("~/copy/node1.bundle"))

        # Once the copy has caught up, it can take the place of a lost folder.
        for edit in "sed -i '/ shop$/d' tokens", "raftd-bundle --token read reports":
            self.desk.run(f"cd ~/copy; {edit}; raftd-bundle; ssh node1 sudo raftd-node install - <node1.bundle")
        self.assertEqual(node1.read("/etc/raftd/tokens"), self.desk.read("~/copy/tokens"))

    def test_a_copy_that_reaches_the_same_serial_brings_no_revoked_token_back(self):
        """After a run with a clock that was ahead, each run only adds one to the serial."""
        node1, node4 = self.add_machines("node1", "node4")
        self.make_bundles()
        self.desk.run("faketime -f +9h raftd-bundle --token write shop; cp -a . ~/copy; sed -i '/ shop$/d' tokens; raftd-bundle")
        self.install("node1")
        add_node = manual.find_block(manual.page("docs/members.md", "Add a node to an existing cluster"), "raftd-bundle")
        for _ in "the same serial", "the next one":
            result = self.desk.attempt("cd ~/copy\n" + add_node)
            self.assertRegex(result.output, "(?s)tokens was changed from another copy.*FAILED: node1 node2 node3 node4\n$")
            self.assertFalse(node4.succeeds("ls /etc/raftd"))

    def test_an_authority_from_the_future_is_replaced(self):
        node1, _, _ = self.add_machines(*HOSTS)
        self.desk.run("mkdir raftd-secrets; cd raftd-secrets; faketime -f +9h raftd-bundle node1 node2 node3")
        self.assert_refuses(node1, "raftd-node install -", "was written at.*run raftd-bundle again", data=self.desk.read("node1.bundle"))
        self.assertIn("If the authority is not valid", self.desk.attempt("raftd-bundle").output)
        self.make_bundles("--next-authority=1")
        self.assert_refuses(node1, "raftd-node install -", "not valid yet.*If the authority is not valid", data=self.desk.read("node1.bundle"))

        self.follow("tls", "If the authority is not valid")
        self.install(*HOSTS)
        node1.run("raftd-node create")
        self.change_authority(3)
        self.wait_for_health()

    def test_create_asks_on_each_machine_that_has_been_a_member(self):
        """Node 1 has created the cluster. Node 2 has joined by itself, and becomes the first of a list."""
        node1, node2, _ = machines = self.create_idle_cluster(*HOSTS)
        for machine in machines:
            machine.unmount_volume()
        self.install(*HOSTS)
        self.assert_refuses(node1, "raftd-node create", "may have been a member.*not mounted.*--yes")
        self.make_bundles("1=")
        self.install("node2", "node3")
        self.assert_refuses(node2, "raftd-node create", "may have been a member.*not mounted.*--yes")
        for machine in machines:
            machine.mount_volume()
        self.wait_for_output(self.desk, "raftctl get color", "blue")

    def test_create_does_not_ask_after_a_reset_that_has_moved_data(self):
        node1, node2 = machines = self.create_idle_cluster("node1", "node2")

        def reset_all():
            for machine in machines:
                machine.run("raftd-node reset --yes; rm -f /var/lib/raftd-backups/*")

        for damage in "true", "systemctl stop raftd; echo damaged >/var/lib/raftd/identity":
            node1.run(damage)
            reset_all()
            reset_all()
            node1.run("raftd-node create")

        # Node 1 joins by itself, and then its volume is missing.
        node2.run("raftctl snapshot save raftd.snapshot")
        reset_all()
        node2.run("raftd-node restore raftd.snapshot")
        for machine in machines:
            machine.unmount_volume()
        for damage in "true", "echo 0123456789abcdef >/etc/raftd/admin.token":  # The second hides that the node is empty.
            node1.run(damage)
            reset_all()
            self.install("node1")
            self.assert_refuses(node1, "raftd-node create", "may have been a member")

    def test_create_waits_for_a_silent_member(self):
        """The node goes on only once a probe has given up, and the next is due."""
        node1, _ = self.create_idle_cluster("node1", "node2")
        node1.write("hook", HOOK)
        pid = node1.get_pid()
        output = node1.run(f"kill -STOP {pid}; BASH_ENV=hook STEP='sleep 0.25' ACTION='kill -CONT {pid}' raftd-node create")
        self.assertIn("no cluster is created", output)

    def test_create_asks_if_the_volume_has_covered_the_first_directory(self):
        node1, node2, node3 = self.prepare_machines()
        node1.run("cp -a /var/lib/raftd covered; raftd-node create")
        node1.run("systemctl stop raftd; rm -rf /var/lib/raftd /var/lib/raftd-backups/*; mv covered /var/lib/raftd")
        for machine in node2, node3:
            machine.run("systemctl stop raftd")
        for machine in node2, node3:
            machine.unmount_volume()
        node1.run("systemctl start raftd")
        self.assert_refuses(node1, "raftd-node create", "may have been a member")

    def test_a_lost_folder_is_replaced_without_a_restart(self):
        self.make_bundles("node1 node2 node3 --name balancer --token write shop")
        self.desk.run("echo RAFTD_BACKUP_KEEP=3 >>options; faketime -f +9h raftd-bundle")
        self.create_cluster()
        self.desk.run("raftd-bundle --token read reports")
        self.install("node1", "node2")  # Node 3 misses a change.
        pids, tokens, options = self.list_pids(), self.desk.read("tokens"), self.desk.read("options")
        self.desk.run("mv ~/raftd-secrets ~/lost")
        for word in "mkdir", "tee":
            self.follow("rare-failures", "The folder of secrets is lost", word)
        self.assertEqual(self.desk.run("cat names"), "balancer")
        self.assertNotIn("restart", self.follow("running", "Install the bundles"))
        self.wait_for_certificates()
        self.change_authority(3)
        self.assertEqual(self.desk.attempt("curl --cacert ~/lost/ca.pem https://node1:8001/readyz").status, 60)
        self.wait_for_health()
        self.assert_nothing_lost()
        self.assertEqual((self.list_pids(), self.desk.read("tokens"), self.desk.read("options")), (pids, tokens, options))

    def test_only_join_brings_a_removed_node_back(self):
        """Node 3 has node 1 in RAFTD_JOIN."""
        node1, _, node3 = self.create_idle_cluster(*HOSTS)
        node1.run("raftctl members remove 3")
        self.wait_for_success(node1, "raftctl --endpoints https://node1:8001 put color red")
        node3.run("raftd-node reset --yes")
        self.make_bundles("--install")
        self.wait_for_output(node3, "raftd health --ready https://localhost:8001", "members add")
        self.assertEqual(list(self.list_voters()), [1, 2])

        self.assertIn("It stays stopped", node3.run("systemctl disable --now raftd; raftd-node reset"))
        self.assertEqual(node3.get_pid(), 0)
        node3.run("raftd-node join")
        self.wait_for_health()

    def test_a_node_that_has_lost_its_files_is_not_stopped(self):
        """Node 1 has the last copy in its memory."""
        node1, node2 = self.create_idle_cluster("node1", "node2")
        node1.run("until rm -rf /var/lib/raftd; do :; done")  # The node may write a lost file again meanwhile.
        node2.lose_disk()
        self.wait_for_output(node1, "raftd health --ready https://localhost:8001", " 503 ")
        for command in "recover", "reset":
            self.assert_refuses(node1, f"raftd-node {command} --yes", "lost its files.*snapshot save.*raftd-node join.*systemctl stop raftd")
        node1.run("raftctl snapshot save --consistency stale last.snapshot; "
                  "systemctl stop raftd; raftd-node reset --yes; raftd-node restore last.snapshot")
        self.assertEqual(node2.run("raftctl get color"), "blue")

    def test_recover_gives_way_to_a_recovery_on_another_survivor(self):
        node1, node2, node3, node4 = self.create_idle_cluster(*HOSTS, "node4")
        node1.run("raftctl transfer 1")
        for machine in node3, node4:
            machine.run("systemctl stop raftd")
        for machine in node1, node2:
            self.wait_for_output(machine, "raftd health --ready https://localhost:8001", " 503 ")
        cluster = node1.run("raftd probe https://node1:8001 | grep ^cluster")

        # A recovery on node 2 begins by stopping that node. After it, the node runs before it is ready; lost files keep it so.
        node1.write("hook", HOOK)
        for action in "systemctl stop raftd", """raftd-node recover --yes; until rm -rf /var/lib/raftd; do :; done
                                                 while raftd health --ready https://localhost:8001; do sleep 0.1; done""":
            node2.write("/root/action", f"set -e; . /etc/raftd/client.env; {action}".encode())
            node2.run("systemctl start raftd")
            result = node1.attempt("BASH_ENV=hook STEP=save_data ACTION='runuser -u ops ssh node2 sudo bash /root/action' raftd-node recover --yes")
            self.assertIn("node2 has stopped or", result.output)
            self.assertEqual(result.status, 1)
            self.assertEqual(node1.run("raftd probe --data-dir /var/lib/raftd | grep ^cluster"), cluster)
        node2.crash()
        self.assertRegex(node1.run("raftd-node recover --yes"), r"TWO clusters:\s+node2")

    def test_a_failed_start_shows_the_end_of_the_log(self):
        node1, = self.add_machines("node1")
        self.make_bundles()
        self.install("node1")
        node1.write("/etc/systemd/system/raftd.service.d/fail.conf",
                    b"[Service]\nRestart=no\nSyslogIdentifier=raftd\nExecStart=\nExecStart=sh -c 'seq 30; echo the cause; exit 1'\n")
        self.assertIn("the cause\nraftd-node: the node did not start", node1.attempt("systemctl daemon-reload; raftd-node reset").output)

    def test_a_reset_of_all_nodes_is_undone(self):
        machines = self.create_idle_cluster("node1", "node2")
        undo = manual.find_block(manual.page("docs/rare-failures.md", "Undo a reset"), "cp -a")
        for machine in machines:
            machine.run("rm -rf /var/lib/raftd.old.*; raftd-node reset --yes")
        for machine in machines:
            machine.run(undo.replace("/var/lib/raftd.old.NAME", machine.run("ls -d /var/lib/raftd.old.*")))
        self.wait_for_output(self.desk, "raftctl get color", "blue")


if __name__ == "__main__":
    unittest.main()
