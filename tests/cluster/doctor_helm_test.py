"""The doctor's advice for nodes that have the variables of the Helm chart. The tests do what Kubernetes would do."""

import os
import re
import shutil
import subprocess
import unittest

from harness import ClusterTest, free_ports, wait_for
from small_disks import DISK_BYTES, can_mount

KUBECTL = "kubectl -n shop"
UPGRADE = "helm upgrade db CHART -n shop --reuse-values"
MANUAL = r"systemctl|docker|--replace|--join|raftd recover|mv DIR|curl"


def get_variables(number):
    return {"MANAGED_BY": "helm", "HELM_RELEASE": "db", "POD_NAMESPACE": "shop", "HOSTNAME": f"db-raftd-{number - 1}"}


class DoctorUnderHelm(ClusterTest):
    def make_release(self, count=3):
        cluster = self.cluster(count)
        for node in cluster.nodes:
            node.environment.update(get_variables(node.number))
        return cluster

    def start_empty(self, node, service_port):
        shutil.rmtree(node.directory)
        at = node.arguments.index("--cluster")
        node.arguments[at:at + 2] = ["--join", f"http://127.0.0.1:{service_port}", "--replace"]
        node.start()

    def expect(self, node, code, about, beginning):
        """Waits for a finding whose advice has this beginning, and returns the advice."""
        def find():
            findings = node.ask("GET", "/v1/doctor").json()["findings"]
            for found in findings:
                self.assertNotRegex(f"{found['problem']} {found['evidence']} {found['command']}", MANUAL)
            return next((found["command"] for found in findings
                         if (found["code"], found["node"]) == (code, about) and found["command"].startswith(beginning)), None)
        return wait_for(find, f"{code} advises {beginning}")

    def test_pods_fail_until_all_are_empty(self):
        first, second, third = self.make_release().start().nodes
        self.assertEqual(first.status()["helm"], {"release": "db", "namespace": "shop", "stateful_set": "db-raftd"})
        second.kill()
        self.assertNotIn("pvc", self.expect(first, "member_silent", 2, f"{KUBECTL} describe pod db-raftd-1   # "))
        third.kill()
        self.assertNotIn("restore", self.expect(first, "no_leader", None, f"{KUBECTL} describe pod db-raftd-1 db-raftd-2   # "))

        self.start_empty(second, first.port)
        self.start_empty(third, free_ports(1)[0])  # A Service without ready pods rejects connections.
        restore = f"{UPGRADE} --timeout 30m --set restore.id=$(date +%s),restore.from=survivor,restore.file="
        self.expect(first, "no_leader", None, f"only if the missing volumes are lost for good: {restore}   # ")
        self.expect(first, "lost_disk", 2, "first bring back the majority")
        for node in (second, third):
            self.expect(node, "waiting", node.number, f"{KUBECTL} exec db-raftd-0 -- raftd doctor   # ")

        first.kill()
        self.start_empty(first, free_ports(1)[0])
        advice = self.expect(first, "waiting", 1, f"{KUBECTL} exec db-raftd-1 -- raftd doctor   # ")
        self.assertIn("docs/kubernetes.md#restore-after-the-loss-of-quorum", advice)

    def test_an_empty_pod_replaces_its_member_once_it_reaches_the_service(self):
        cluster = self.make_release().start()
        first, _, third = cluster.nodes
        third.kill()
        self.start_empty(third, free_ports(1)[0])
        self.expect(first, "lost_disk", 3, f"{KUBECTL} logs db-raftd-2   # the pod replaces its member by itself")
        third.kill()
        third.arguments[third.arguments.index("--join") + 1] = f"http://127.0.0.1:{first.port}"
        third.start()
        cluster.wait_ready()

    def test_an_upgrade_adds_a_removed_pod_back(self):
        first, _, third = self.make_release().start().nodes
        wait_for(lambda: first.ask("DELETE", "/v1/members/3").status == 200, "it is removed")
        self.expect(third, "removed", 3, f"unless the release is shrinking: {UPGRADE}   # ")
        self.expect(first, "even_voters", None, f"{UPGRADE} --set replicaCount=3   # ")

    def test_a_damaged_pod_does_not_advise_to_delete_what_may_be_the_last_copy(self):
        node = self.make_release(1).start().nodes[0]
        node.stop()
        for folder, _, names in os.walk(node.directory):
            for name in filter(re.compile("MANIFEST").match, names):
                with open(os.path.join(folder, name), "wb") as file:
                    file.write(b"damaged" * 100)
        self.assertNotEqual(node.start().wait_exit(), 0)
        self.assertIn("damaged", node.log())
        self.assertNotIn("delete pvc", node.log())

    @unittest.skipUnless(can_mount(), "file systems of its own take root, and the right to mount")
    def test_a_full_volume_is_expanded(self):
        cluster = self.make_release(1)
        node = cluster.nodes[0]
        disk = os.path.join(cluster.directory, "disk")
        os.mkdir(disk)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "raftd-test", disk], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=True)
        node.arguments[node.arguments.index("--data-dir") + 1] = os.path.join(disk, "data")
        cluster.start()
        with open(os.path.join(disk, "filler"), "wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(disk).free - (1 << 20))
        advice = self.expect(node, "disk_full", 1, f"{KUBECTL} exec db-raftd-0 -- df -h /var/lib/raftd   # ")
        self.assertIn(f"{KUBECTL} edit pvc data-db-raftd-0", advice)


if __name__ == "__main__":
    unittest.main()
