"""Kills each command of raftd-node before each of its effects in turn, and repeats it. Also interrupts the nodes' own work."""

import itertools
import unittest

from fleet import HOSTS, FleetTest
from harness import wait_for

# bash runs this first. It sends $SIGNAL to the command before its effect number $EFFECT. An effect is a command that changes the
# machine, or the wait for the cluster. Of the many renames and removals in a loop, only the first two count.
SABOTEUR = r"""
declare -A seen=()
effects=0
count_effect() {
    [[ $BASHPID == "$$" && ${FUNCNAME[1]} != @(clean_up|begin_work) ]] || return 0
    [[ $1 =~ ^(mv|rm|run_with_progress|raftd.recover|systemctl.reload|systemctl.enable|wait_for_voters)\  ]] || return 0
    [[ ${FUNCNAME[1]} != "${1%% *}" && ${seen[$1]:-} != ++ ]] || return 0
    seen[$1]+=+
    ((++effects != EFFECT)) || { echo "interrupted before: $1"; kill -s "$SIGNAL" $$; }
}
set -o functrace
trap 'count_effect "$BASH_COMMAND"' DEBUG
"""


def get_last_index(machine):
    return int(machine.run("raftd probe https://localhost:8001 | sed -n 's/^last_index //p'"))


class InterruptionsTest(FleetTest):
    def interrupt_everywhere(self, machine, command, prepare, check):
        """A lost connection sends SIGHUP, after which the command cleans up. After SIGKILL, the repetition must."""
        machine.write("saboteur", SABOTEUR.encode())
        for effect, signal in zip(itertools.count(1), itertools.cycle(["KILL", "HUP"])):
            prepare()
            first = machine.attempt(f"BASH_ENV=saboteur EFFECT={effect} SIGNAL={signal} raftd-node {command}")
            if "interrupted before" not in first.output:
                self.assertEqual(first.status, 0, first.output)
                self.assertGreater(effect, 3)
                return
            if signal == "HUP":
                self.assertFalse(machine.succeeds("test -e /run/raftd.once"), first.output)
            second = machine.attempt(f"raftd-node {command}")
            has_finished_before = "this node serves, so nothing was changed" in second.output
            self.assertEqual(second.status, 1 if has_finished_before else 0, first.output + second.output)
            self.assertEqual(machine.run("ls -d /run/raftd.once /var/lib/raftd.{restore*,copying} /etc/raftd/*.new 2>/dev/null || true"), "")
            check()

    def empty_all(self):
        for machine in self.machines.values():
            machine.lose_disk()

    def test_install(self):
        node1, _, _ = self.create_cluster()
        pid = node1.get_pid()

        def prepare():
            self.make_bundles("--token read another")
            node1.write("bundle", self.desk.read("node1.bundle"))

        def check():
            self.assertEqual(node1.read("/etc/raftd/tokens"), self.desk.read("tokens"))
            self.assertEqual(node1.get_pid(), pid)
        self.interrupt_everywhere(node1, "install bundle", prepare, check)
        self.assert_nothing_lost()

    def test_create(self):
        node1, _, _ = self.prepare_machines()
        self.interrupt_everywhere(node1, "create --yes", self.empty_all, lambda: self.assertEqual(len(self.list_voters()), 3))

    def test_join(self):
        _, _, node3 = self.create_cluster()

        def prepare():
            node3.run("systemctl stop raftd")
            self.wait_for_success(self.desk, "raftctl put color blue")
        self.interrupt_everywhere(node3, "join --yes", prepare, self.wait_for_health)
        self.assert_nothing_lost()

    def test_a_join_that_stalls_leaves_no_node_that_replaces_a_member_later(self):
        _, _, node3 = self.create_cluster()
        node3.run("sed -i.old 's/^peer .*/peer a-token-that-no-node-knows/' /etc/raftd/tokens")
        node3.lose_disk()
        self.wait_for_success(self.desk, "raftctl put color blue")
        result = node3.attempt("raftd-node join")
        self.assertIn("no progress for 30 s", result.output)
        self.assertEqual(result.status, 1)
        self.assertNotIn(b"RAFTD_REPLACE", node3.read(f"/proc/{node3.get_pid()}/environ"))
        node3.run("cp /etc/raftd/tokens.old /etc/raftd/tokens; raftd-node join")
        self.wait_for_health()
        self.assert_nothing_lost()

    def test_restore(self):
        node1, node2, _ = self.prepare_machines()
        node1.run("raftd-node create")
        node2.run("raftctl put color blue; raftctl snapshot save raftd.snapshot")
        self.interrupt_everywhere(node2, "restore raftd.snapshot", self.empty_all,
                                  lambda: self.assertEqual(node1.run("raftctl put shape round; raftctl get color").split(), ["OK", "blue"]))

    def test_recover(self):
        node1, node2, node3 = self.create_cluster()

        def prepare():
            self.desk.run("raftctl transfer 1")
            for machine in node2, node3:
                machine.run("systemctl stop raftd")
            self.wait_for_output(node1, "raftd health --ready https://localhost:8001", " 503 ")

        def check():
            for host in HOSTS[1:]:
                self.machines[host].run("raftd-node join --yes")
        self.interrupt_everywhere(node1, "recover --yes", prepare, check)
        self.assert_nothing_lost()

    def test_recover_prefers_a_later_term_to_the_longer_log_of_a_former_leader(self):
        """With its long timeout, node 1 leads without followers, and appends entries that are never committed."""
        node1, node2, node3 = self.prepare_machines()
        node1.run("raftd-node create; raftctl put color blue; echo RAFTD_ELECTION_TIMEOUT=10m >>/etc/default/raftd; systemctl restart raftd")
        self.wait_for_health()
        node1.run("raftctl transfer 1")
        for machine in node2, node3:
            machine.run("systemctl stop raftd")
        long_index = get_last_index(node1) + 20

        def has_long_log():
            node1.run("for key in {1..20}; do raftctl --endpoints https://node1:8001 --timeout 1s put $key 1 & done; wait")
            return get_last_index(node1) >= long_index
        wait_for(has_long_log, "node 1 has appended the entries", 60)
        node1.run("systemctl kill --signal KILL raftd; systemctl stop raftd")

        for machine in node2, node3:
            machine.run("systemctl start raftd")
        self.wait_for_output(self.desk, "raftctl get color", "blue")
        node2.lose_disk()
        self.wait_for_output(node3, "raftd health --ready https://localhost:8001", " 503 ")
        self.assertLess(get_last_index(node3), long_index)
        self.assert_refuses(node1, "raftd-node recover --yes", "node3 has a newer log")
        self.assert_refuses(node3, "raftd-node recover", r"TWO clusters:\s+node1.*--yes")


if __name__ == "__main__":
    unittest.main()
