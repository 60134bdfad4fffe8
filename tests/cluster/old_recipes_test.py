"""Runs the recipes by hand from the guides of 1.0.0, which operators have copied, and compares their output.

Each machine has a network namespace, and its own /etc, /var/lib, /run and /root. The scripts in stand-ins/ replace apt-get, scp and systemctl."""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

import manual
import network
from harness import DEADLINE, RAFTD
from node_logs import LoggedTest
from raftctl import RAFTCTL

NODES = (1, 2, 3)
NEW_NODE, DESK = 4, 5  # The desk is the operator's own computer.
ENTER = 'for path in /etc /var/lib /run /root; do mount -n --bind "$0$path" $path; done; cd /root; exec bash -e -c ". ./.bashrc; $1"'


def read_page(page, heading=None):
    return manual.page(f"docs/{page}.md", heading, manual.BEFORE_BUNDLES)


def find_block(page, word):
    return manual.find_block(read_page(page), word)


class OldRecipesTest(LoggedTest):
    def setUp(self):
        self.network = network.Network(DESK)
        self.work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="raftd-test-")))
        network.mount(self.work, 2048)  # In memory, so that the doctor finds no slow disk on a busy host.
        self.addCleanup(network.shell, "umount", "--lazy", self.work)
        self.find_logs_in(self.work, "*/var/lib/journal")
        shutil.copytree(pathlib.Path(__file__).parent / "stand-ins", self.work / "bin")
        for program in (RAFTD, RAFTCTL):
            os.chmod(shutil.copy(program, self.work / "bin"), 0o755)
        hosts = "127.0.0.1 localhost\n" + "".join(f"{self.network.address(number)} node{number}\n" for number in self.network.numbers)
        for number in self.network.numbers:
            files = {"etc/hosts": hosts, "etc/nsswitch.conf": "hosts: files\n", "etc/group": "root:x:0:\nraftd:x:8001:\n", "root/.bashrc": "",
                     "etc/passwd": "root:x:0:0::/root:\nraftd:x:8001:8001:::\n", "var/lib/journal": "", "run/.keep": ""}
            for name, text in files.items():
                self.path(number, name).parent.mkdir(parents=True, exist_ok=True)
                self.path(number, name).write_text(text, encoding="utf-8")
            network.shell("cp", "-P", "--parents", "/etc/alternatives/awk", "/etc/ssl/openssl.cnf", self.path(number, ""))

    def path(self, number, name):
        return self.work / f"node{number}" / name

    def run_on(self, number, commands):
        """Runs the commands in root's shell on that machine, and returns the lines of their output."""
        environment = {"PATH": f"{self.work}/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "MACHINES": self.work}
        command = [*self.network.within(number), "sh", "-ec", ENTER, self.path(number, ""), commands.replace("sleep 1;", "sleep 0.1;")]
        done = subprocess.run(["timeout", str(DEADLINE), *command], env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              check=False)
        self.assertEqual(done.returncode, 0, commands + done.stdout + done.stderr)
        return done.stdout.splitlines()

    def follow(self, page, word, numbers):
        for number in numbers:
            self.run_on(number, find_block(page, word))

    def check_output(self, page, word):
        """Repeats a block on node1 until it prints what the page shows, because a change takes a moment to reach all nodes."""
        self.wait_for_output(1, find_block(page, word), manual.list_shown_lines(find_block(page, word)))

    def wait_for_output(self, number, commands, lines):
        manual.wait_for_lines(lambda: self.run_on(number, commands), lines)

    def make_certificates(self, numbers):
        self.run_on(DESK, find_block("running", "for id in").replace("in 1 2 3", "in " + " ".join(map(str, numbers))))

    def install(self, number):
        for word in ("apt-get install", "rm -rf raftd-secrets"):
            self.follow("running", word, [number])

    def prepare(self, numbers):
        self.make_certificates(numbers)
        for number in numbers:
            self.install(number)
            options = find_block("running", ">/etc/default/raftd")
            self.run_on(number, options.replace("id=1 host=node1 other=node2", f"id={number} host=node{number} other=node{number % 3 + 1}"))
            self.follow("running", ">/etc/raftd/client.env", [number])

    def set_up_cluster(self):
        self.follow("running", "cat >tokens", [DESK])
        self.prepare(NODES)
        self.follow("running", "/run/raftd.once", NODES)
        self.check_output("running", "raftctl status")
        self.check_output("running", "/v1/kv/greeting")

    def manage_tokens(self):
        self.follow("tokens", "search' >>", NODES)
        self.check_output("tokens", '"name":"search"')
        self.follow("tokens", "billing' >>", NODES)
        self.check_output("tokens", "/v1/kv/greeting")
        self.follow("tokens", "LC_ALL=C sed", NODES)
        self.check_output("tokens", "unauthorized")
        self.run_on(DESK, "cd raftd-secrets\n" + find_block("tokens", "/CN=reports"))
        self.follow("tokens", "certificate read", [1])
        block = find_block("tokens", "--cert reports.pem")
        self.wait_for_output(DESK, "cd raftd-secrets\n" + block, manual.list_shown_lines(block))

    def renew_certificates(self):
        self.follow("tls", "for id in", [DESK])
        self.follow("tls", "rm -rf raftd-secrets", NODES)
        self.wait_for_output(DESK, "openssl s_client node2:8001 | openssl x509 -noout -serial",
                             self.run_on(DESK, "openssl x509 -noout -serial -in raftd-secrets/node2/node.pem"))

    def replace_authority(self):
        """The later recipes then sign with the new authority, and nodes trust only that."""
        self.run_on(DESK, re.search(r"```sh\n(.*?)```", read_page("tls", "Replace the authority"), re.DOTALL)[1])
        authority = self.path(DESK, "root/raftd-secrets/ca.pem").read_text(encoding="ascii")
        trusted = [self.path(number, "etc/raftd/ca.pem") for number in NODES]
        for path in trusted:
            self.assertNotIn(authority, path.read_text(encoding="ascii"))
            with path.open("a", encoding="ascii") as file:
                file.write(authority)
        self.renew_certificates()
        for path in trusted:
            path.write_text(authority, encoding="ascii")
        self.wait_for_output(1, "raftctl put greeting hello", ["OK"])

    def change_members(self):
        self.follow("running", "cat >tokens", [DESK])  # A repetition keeps the tokens and the authority.
        self.follow("members", "openssl req", [DESK])
        self.install(NEW_NODE)
        self.run_on(NEW_NODE, re.search(r"`(mkdir .*)`", read_page("members", "Add a node"))[1])
        for name in re.findall(r"`/(etc/\S+)`", read_page("members", "Add a node")):
            shutil.copy(self.path(1, name), self.path(NEW_NODE, name))
        self.follow("members", "RAFTD_JOIN", [NEW_NODE])
        block = find_block("members", "enable --now")
        self.wait_for_output(NEW_NODE, block, manual.list_shown_lines(block))
        self.check_output("members", "members remove")
        self.run_on(NEW_NODE, "systemctl stop raftd")
        self.follow("running", "mv /var/lib/raftd/", [3])
        self.follow("members", "RAFTD_REPLACE", [3])
        self.wait_for_output(1, "raftctl members | grep -c voter", ["3"])

    def restore_backup(self):
        self.check_output("backup", "snapshot save")
        self.run_on(1, "raftctl del greeting")
        self.follow("running", "mv /var/lib/raftd/", NODES)
        self.follow("backup", "echo RAFTD_CLUSTER=", NODES)
        self.follow("backup", "echo RAFTD_RESTORE", [1])
        start, wait, _output = find_block("backup", "systemctl start").splitlines()
        for command in (start, wait):
            for number in NODES:
                self.run_on(number, command)
        for number in NODES:
            self.run_on(number, find_block("backup", "/^RAFTD_RESTORE=/d").replace("other=node2", f"other=node{number % 3 + 1}"))
        self.assertEqual(self.run_on(3, "raftctl get greeting"), ["hello"])

    def recover_survivor(self):
        self.check_output("troubleshooting", "consistency=stale")
        self.follow("troubleshooting", "raftd inspect", NODES)
        self.run_on(1, find_block("troubleshooting", "raftd recover").replace("raftd recover", "raftd recover --yes"))
        self.assertEqual(self.run_on(1, "raftctl put color blue; raftctl get greeting"), ["OK", "hello"])
        self.follow("troubleshooting", "RAFTD_JOIN", [2, 3])
        self.wait_for_output(1, "raftctl members | grep -c voter", ["3"])

    def test_from_three_empty_machines_to_a_recovery(self):
        self.set_up_cluster()
        self.manage_tokens()
        self.replace_authority()
        self.change_members()
        self.restore_backup()
        self.recover_survivor()


if __name__ == "__main__":
    if os.environ.get(network.INSIDE):
        os.umask(0o022)
        unittest.main()
    elif not manual.has_commit(manual.BEFORE_BUNDLES):
        print("skipped: the clone lacks the release 1.0.0")
    elif reason := network.why_not():
        print(f"skipped: {reason}")
    else:
        network.go_inside(os.path.abspath(__file__), sys.argv[1:])
