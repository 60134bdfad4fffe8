"""The tokens of etcd's users in a cluster of this version and the previous release."""

import unittest

from harness import wait_for
from kubeadm import KubeadmTest
from versions import PREVIOUS


class UsersTest(KubeadmTest):
    def test_tokens_work_across_versions(self):
        old, new = members = [self.create_member(1), self.create_member(2)]
        old.program = PREVIOUS
        self.start_cluster(members, bcrypt_cost=4)
        root = {"name": "root", "password": "secret"}
        for path, request in ("user/add", root), ("user/changepw", root), ("user/grant", {"user": "root", "role": "root"}), ("enable", {}):
            self.assertEqual(new.ask("POST", f"/v3/auth/{path}", request).status, 200)

        def log_in(node):
            return {"Authorization": node.ask("POST", "/v3/auth/authenticate", root).json()["token"]}
        logins = [log_in(old), log_in(new)]
        old.kill()
        logins.append(log_in(new))
        old.start()
        for node in members:
            for headers in logins:
                wait_for(lambda: node.ask("POST", "/v3/kv/put", {"key": "aw=="}, headers).status == 200, "the token writes")


if __name__ == "__main__":
    unittest.main()
