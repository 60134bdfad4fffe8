"""Slips in the token file, and files as editors save them."""

import pathlib
import unittest

from credentials import bearer
from harness import ClusterTest, run_raftd, wait_for

OLD, OTHER, NEW = "5e2d9c4b1a7f4836b0c1d2e3f4a56789", "0d4b8f2a6c1e4937a5b6c7d8e9f01234", "u7Zc9EwK1rPpB4sD"


class TokenSlipsTest(ClusterTest):
    def start_node(self, text):
        cluster = self.cluster(1)
        self.node = cluster.nodes[0]
        self.path, self.audit = pathlib.Path(cluster.directory, "tokens"), pathlib.Path(cluster.directory, "audit")
        self.path.write_text(text)
        self.node.arguments += ["--token-file", str(self.path), "--audit-log", str(self.audit), "--audit-writes"]
        self.node.headers = bearer(OTHER)
        cluster.start()

    def get_name(self, token):
        return self.node.ask("GET", "/v1/whoami", headers=bearer(token)).json().get("name")

    def test_token_in_a_name_is_reported_and_never_printed(self):
        self.start_node(f"admin {OTHER} ops\nwrite {OLD} shopwrite {NEW} search\n")
        masked = "shopwrite **************** search"
        self.assertEqual((self.get_name(OLD), self.get_name(OTHER)), (masked, "ops"))
        self.assertEqual(self.node.propose({"op": "put", "key": "a", "value": 1}, headers=bearer(OLD)).status, 200)
        self.assertEqual(self.node.ask("POST", "/v1/snapshot", headers=bearer(OLD)).status, 403)
        wait_for(lambda: self.audit.read_text().count(f'"who":"{masked}"') == 2, "the write and the denial are in the audit log")

        dry_run = run_raftd(*self.node.arguments, "--dry-run")
        self.assertEqual(dry_run.returncode, 0)
        for log in self.node.log(), dry_run.stderr:
            self.assertRegex(log, "warning .*line 2: a name or comment that seems to hold a token")
        doctor = self.node.ask("GET", "/v1/doctor")
        self.assertIn(("token_misplaced", "hint", "line 2 of its --token-file"),
                      [(finding["code"], finding["severity"], finding["evidence"]) for finding in doctor.json()["findings"]])
        self.assertNotIn(NEW, self.audit.read_text() + self.node.log() + dry_run.stderr + doctor.body.decode())

    def test_tokens_are_read_however_the_file_was_saved(self):
        self.start_node(f"admin {OTHER}\n")
        files = {
            "no final line end": f"write {OLD} search\nadmin {OTHER} old search".encode(),
            "note after the name": f"write {OLD} search # added in May\nadmin {OTHER} old search\n".encode(),
            "Windows": f"\ufeff  write\t{OLD}\tsearch \r\nadmin {OTHER} old search\r\n".encode(),
            "Latin-1": f"admin {OTHER} old search\nwrite:\u00e4/ {OLD} search\n# f\u00fcr".encode("latin-1"),
        }
        for variant, content in files.items():
            with self.subTest(variant):
                self.path.write_bytes(content)
                expected = ["search # added in May" if b"May" in content else "search", "old search"]
                wait_for(lambda expected=expected: [self.get_name(token) for token in (OLD, OTHER)] == expected, "both tokens are read")
                self.path.write_text(f"admin {OTHER}\n")
                wait_for(lambda: self.get_name(OLD) is None, "the token is revoked")


if __name__ == "__main__":
    unittest.main()
