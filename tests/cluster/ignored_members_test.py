"""The built-in state machines ignore the members that an operation does not use, and name them in a header."""

import json
import unittest

from harness import ClusterTest

NOTES = {"version": 3, "index": 7, "session": "s", "release": "1.2", "no_ttl": True, "modified": 5}
ENTRY = {"key": "k", "value": 1, "modified": 5, "expires_ms": 9000}
UNSET = {"value": "", "prefix": "", "limit": 0, "meta": False}
# Each row has the path of a request, its body, and the names of the ignored members.
HASHMAP_REQUESTS = [
    ("propose", {"op": "put", "key": "k", "value": 1, **NOTES}, NOTES),
    ("propose", {"op": "cas", "key": "k", "expected": 1, "value": 2, **NOTES}, NOTES),
    ("query", {"op": "get", "key": "k", **NOTES}, NOTES),
    ("query", {"op": "get", "key": "k", **UNSET}, ["value", "prefix", "limit"]),
    ("query", {"op": "list", "key": "", "value": "", **NOTES}, ["key", "value", *NOTES]),
    ("query", {"op": "count", "key": "", **NOTES}, ["key", *NOTES]),
    ("propose", {"op": "delete", "key": "k", **UNSET}, UNSET),
    ("propose", {"op": "put", **ENTRY}, ["modified", "expires_ms"]),
    ("propose", {"op": "delete", **ENTRY}, ["value", "modified", "expires_ms"]),
    ("propose", {"op": "set", "key": "k", "value": 1, "if": {"absent": True, "why": 0}, "index": 7}, ["index", "why"]),
    ("propose", {"op": "touch", "key": "k", "ttl_ms": 600000, "value": "", **NOTES}, ["value", *NOTES]),
    ("propose", {"op": "txn", "if": [{**ENTRY, "modified": 0}], "else": [{"op": "put", "key": "k", "value": 1, "index": 7}], "session": "s"},
     ["session", "value", "expires_ms", "index"]),
]
REGISTER_REQUESTS = [
    ("propose", {"op": "write", "value": 1, **NOTES}, NOTES),
    ("propose", {"op": "cas", "expected": 1, "value": 2, "key": "", **NOTES}, ["key", *NOTES]),
    ("query", {"op": "read", "value": "", **NOTES}, ["value", *NOTES]),
]


class IgnoredMembersTest(ClusterTest):
    def test_spare_members_are_ignored_and_named(self):
        for machine, requests in (("hashmap", HASHMAP_REQUESTS), ("register", REGISTER_REQUESTS)):
            node = self.cluster(1, extra=["--machine", machine]).start().nodes[0]
            for path, body, ignored in requests:
                with self.subTest(body):
                    response = node.ask("POST", f"/v1/{path}", json.dumps(body))
                    self.assertEqual((response.status, response.headers.get("Raft-Ignored")), (200, ", ".join(ignored)), response)

    def test_retry_with_an_invalid_member_gets_the_first_result(self):
        node = self.cluster(1).start().nodes[0]
        session = node.ask("POST", "/v1/sessions").json()["session"]
        command = {"op": "put", "key": "k", "value": 1}
        invalid = {**command, "expected": 0}
        first = node.propose(command, f"?session={session}&seq=1").json()
        self.assertEqual(node.propose(invalid, f"?session={session}&seq=1").json(), {**first, "duplicate": True})
        self.assertEqual(node.propose(invalid, f"?session={session}&seq=2").status, 422)


if __name__ == "__main__":
    unittest.main()
