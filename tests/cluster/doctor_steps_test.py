"""GET /v1/doctor/steps with real processes."""

import unittest

from harness import ClusterTest, wait_for

TOKENS = {role: f"{number}-0123456789abcdef" for number, role in enumerate(("admin", "write", "read", "read:small/", "peer"))}
TOKEN_FILE = "".join(f"{role} {token}\n" for role, token in TOKENS.items())


class Steps(ClusterTest):
    def test_only_an_admin_gets_the_path_of_the_token_file_even_without_a_majority(self):
        survivor, other = self.cluster(2, tokens=TOKEN_FILE, token=TOKENS["admin"]).start().nodes
        other.kill()
        path = survivor.arguments[survivor.arguments.index("--token-file") + 1]
        for role in "admin", "write", "read", "read:small/":
            response = survivor.ask("GET", "/v1/doctor/steps?for=add&id=3&url=http://node3:8001", headers={"Authorization": f"Bearer {TOKENS[role]}"})
            step, = response.json()["steps"]
            self.assertIn(f" --token-file {path if role == 'admin' else 'FILE'} --insecure", step["command"])
            self.assertEqual(step.get("runnable", False), role == "admin")

    def test_the_command_for_a_further_voter_has_the_token_file_and_nothing_of_a_removed_node(self):
        cluster = self.cluster(3, tokens=TOKEN_FILE, token=TOKENS["admin"]).start()
        first, second, _ = cluster.nodes
        self.assertEqual(200, first.ask("DELETE", "/v1/members/3").status)

        def find_step():
            findings = first.ask("GET", "/v1/doctor?steps=true").json()["findings"]
            return next((finding["steps"][0] for finding in findings if finding["code"] == "even_voters"), None)

        step = wait_for(find_step, "the warning of two voters")
        self.assertRegex(step["command"], r"^raftd --id 4 .* --data-dir raftd-data-4 .* --token-file FILE$")
        self.assertIn(f" --listen 127.0.0.1:{max(first.port, second.port) + 2} ", step["command"])
        self.assertNotIn("runnable", step)


if __name__ == "__main__":
    unittest.main()
