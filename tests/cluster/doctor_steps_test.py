"""GET /v1/doctor/steps with real processes."""

import unittest

from harness import ClusterTest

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


if __name__ == "__main__":
    unittest.main()
