"""Three members with kubeadm's certificates form a cluster. A fourth joins and leaves with the calls of `kubeadm join` and `kubeadm reset`."""

import json
import unittest

from comparison import ETCDCTL
from harness import wait_for
from kubeadm import RSA, KubeadmTest, run


class JoinTest(KubeadmTest):
    def etcdctl(self, member, *arguments):
        """Returns the output as JSON, True if it is not JSON, or None if the command fails."""
        result = run(ETCDCTL, "--endpoints", member.client_url, "--cacert", self.authority.file, "--cert", self.client_certificate[0],
                     "--key", self.client_certificate[1], "-w", "json", *arguments)
        return None if result.returncode != 0 else json.loads(result.stdout) if result.stdout.startswith(("{", "[")) else True

    def find(self, member, wanted):
        return next((listed for listed in self.etcdctl(member, "member", "list")["members"] if listed["peerURLs"][0] == wanted.peer_url), None)

    def test_fourth_member_joins_and_leaves(self):
        first = self.start_cluster([self.create_member(2, key=RSA), self.create_member(3), self.create_member(4)])[0]
        self.assertTrue(self.etcdctl(first, "put", "/registry/a", "1"))
        wait_for(lambda: len(self.etcdctl(first, "endpoint", "status", "--cluster")) == 3, "all client URLs respond")

        new = self.create_member(5, key=RSA)
        self.assertIsNone(self.find(first, new))
        members = self.etcdctl(first, "member", "add", new.name, "--learner", "--peer-urls", new.peer_url)["members"]
        new.flags["initial-cluster"] = ",".join(f"{member.get('name', new.name)}={member['peerURLs'][0]}" for member in members)
        new.flags["initial-cluster-state"] = "existing"
        new.start()
        member_id = f"{self.find(first, new)['ID']:x}"
        wait_for(lambda: self.find(first, new)["name"] == new.name, "the member has started")
        self.assertEqual(new.probe("/livez").status, 200)
        wait_for(lambda: self.etcdctl(first, "member", "promote", member_id, "-w", "simple"), "the learner is promoted")
        wait_for(new.ready, "the member is ready")
        endpoints = wait_for(lambda: self.etcdctl(first, "endpoint", "status", "--cluster"), "all client URLs respond")
        self.assertEqual({status["Endpoint"] for status in endpoints}, {member.client_url for member in self.nodes})
        self.assertEqual(self.etcdctl(new, "get", "/registry/a")["count"], 1)

        self.assertTrue(self.etcdctl(first, "member", "remove", member_id))
        self.assertIsNone(self.find(first, new))


if __name__ == "__main__":
    unittest.main()
