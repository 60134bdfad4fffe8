"""A node rejects each member, parameter and header field that it would not honour, before anything changes."""

import json
import pathlib
import subprocess
import unittest

from harness import ClusterTest, free_ports, wait_for
from raftctl import RAFTCTL, url

NOTES = {"comment": "why", "note": {"ttl": 3}}
SET = {"op": "set", "key": "k", "value": 2}
PUT = {"key": "aw==", "value": "dg=="}
NDJSON = {"Content-Type": "application/x-ndjson"}

# Each row has a path, and a function that puts further members into one object of a valid request.
REQUESTS = {
    "hashmap": [
        ("propose", lambda more: {**SET, **more}),
        ("propose", lambda more: {**SET, "if": {"absent": False, **more}}),
        ("propose", lambda more: {"op": "delete", "prefix": "z", **more}),
        ("propose", lambda more: {"op": "txn", "then": [SET], **more}),
        ("propose", lambda more: {"op": "txn", "if": [{"key": "k", "absent": False, **more}], "then": [SET]}),
        ("propose", lambda more: {"op": "txn", "then": [SET], "else": [{**SET, **more}]}),
        ("query", lambda more: {"op": "get", "key": "k", **more}),
        ("query", lambda more: {"op": "list", **more}),
    ],
    "register": [("propose", lambda more: {"op": "write", "value": 1, **more}), ("query", lambda more: {"op": "read", **more})],
    "etcd": [
        ("propose", lambda more: {"put": {**PUT, **more}}),
        ("propose", lambda more: {"put": PUT, **more}),
        ("propose", lambda more: {"txn": {"success": [{"requestPut": {**PUT, **more}}]}}),
        ("propose", lambda more: {"compaction": {"revision": 2, "physical": True, **more}}),
        ("query", lambda more: {"range": {"key": "aw==", **more}}),
        ("query", lambda more: {"browse": {}, **more}),
    ],
}


class UnknownWordsTest(ClusterTest):
    def start_node(self, machine="hashmap"):
        self.node = self.cluster(1, extra=["--machine", machine]).start().nodes[0]
        self.assertEqual(self.node.ask("POST", "/v1/upgrade").status, 200)
        if machine != "register":
            self.assertEqual(self.node.ask("PUT", "/v1/kv/k", "1").status, 200)

    def assert_rejected(self, status, words, method, path, body=None, headers=None):
        """Asserts that the error has all `words`, and that the log has not grown."""
        last_index = self.node.status()["last_index"]
        response = self.node.ask(method, path, body if body is None or isinstance(body, str) else json.dumps(body), headers)
        self.assertEqual(response.status, status, (path, body, response))
        for word in words:
            self.assertIn(word, response.json().get("detail") or response.json()["message"])
        self.assertEqual(self.node.status()["last_index"], last_index)

    def assert_accepted(self, method, path, body=None, headers=None):
        response = self.node.ask(method, path, body if body is None else json.dumps(body), headers)
        self.assertLess(response.status, 300, (path, body, response))
        return response

    def test_members_of_commands_and_queries(self):
        for machine, requests in REQUESTS.items():
            self.start_node(machine)
            for path, build in requests:
                for name, value in ("version", 3), ("dry_run", True), ("version", None), ("ttl", 0):
                    self.assert_rejected(422, [f'"{name}"'], "POST", f"/v1/{path}", build({name: value}))
                self.assert_accepted("POST", f"/v1/{path}", build(NOTES))

    def test_member_that_occurs_twice(self):
        for machine, path, body, name in (
                ("etcd", "propose", '{"put":{"key":"YQ==","key":"Yg=="}}', "key"),
                ("etcd", "query", '{"range":{"key":"YQ==","range_end":"Yg==","rangeEnd":"Yw=="}}', "range_end")):
            self.start_node(machine)
            self.assert_rejected(422, [f'"{name}" appears twice'], "POST", f"/v1/{path}", body)
        self.assert_rejected(400, ['"to" appears twice'], "POST", "/v1/leader/transfer", '{"to":2,"to":1}')

    def test_lease_request_with_the_field_of_another(self):
        self.start_node("etcd")
        self.assert_accepted("POST", "/v1/propose", {"grant": {"ID": 7, "TTL": 600}})
        for path, call, body, name in (("propose", "keepalive", {"ID": 7, "TTL": 9}, "TTL"), ("propose", "revoke", {"ID": 7, "keys": True}, "keys"),
                                       ("query", "leases", {"ID": 7}, "ID")):
            self.assert_rejected(422, [f'"{name}"'], "POST", f"/v1/{path}", {call: body})
        self.assert_accepted("POST", "/v1/query", {"timetolive": {"ID": 7, "keys": True}})
        for call in "keepalive", "timetolive", "leases", "revoke":
            self.assertNotIn(b'"error"', self.assert_accepted("POST", f"/v3/lease/{call}", {"ID": 7, "TTL": 9, "keys": True}).body)

    def test_error_of_etcd_lists_the_members_that_fit(self):
        self.start_node("etcd")
        self.assert_rejected(422, ["takes key, range_end, prev_kv"], "POST", "/v1/propose", {"deleterange": {"key": "aw==", "prefix": True}})
        self.assert_rejected(422, ["takes key, range_end, limit", ", ..."], "POST", "/v1/query", {"range": {"key": "aw==", "prefix": True}})

    def test_outdated_modified_overwrites_nothing(self):
        self.start_node()
        self.assert_rejected(422, ['set has no "modified"', '"if"'], "POST", "/v1/propose", {**SET, "modified": 1})
        batch = self.node.ask("POST", "/v1/propose", json.dumps({**SET, "modified": 1}) + "\n", NDJSON)
        self.assertIn('set has no "modified"', batch.json()["detail"])
        ctl = subprocess.run([RAFTCTL, "--endpoints", url(self.node), "propose", json.dumps({**SET, "modified": 1})], capture_output=True, text=True)
        self.assertEqual((ctl.returncode != 0, 'set has no "modified"' in ctl.stderr), (True, True), ctl)
        self.assertEqual(self.node.ask("GET", "/v1/kv/k").body, b"1")

    def test_retry_with_an_invalid_member_gets_the_first_result(self):
        self.start_node()
        session = self.node.ask("POST", "/v1/sessions").json()["session"]
        invalid = {**SET, "expected": 0}
        first = self.node.propose(SET, f"?session={session}&seq=1").json()
        self.assertEqual(self.node.propose(invalid, f"?session={session}&seq=1").json(), {**first, "duplicate": True})
        self.assertEqual(self.node.propose(invalid, f"?session={session}&seq=2").status, 422)

    def test_gateway_ignores_unknown_words_as_etcd_does(self):
        self.start_node("etcd")
        lease = self.assert_accepted("POST", "/v3/lease/grant", {"TTL": 600, "x": 1}).json()["ID"]
        for path, body in (("kv/put?x=1", PUT), ("kv/range", {"key": "aw=="}), ("kv/txn", {"success": [{"request_range": {"key": "aw==", "x": 1}}]}),
                           ("lease/keepalive", {"ID": lease}), ("lease/leases", {}), ("kv/deleterange", {"key": "AA==", "range_end": "AA=="})):
            self.assertNotIn(b'"error"', self.assert_accepted("POST", f"/v3/{path}", {**body, "x": 1}).body)

    def test_parameters(self):
        self.start_node()
        for method, path, body, words in (
                ("POST", "/v1/propose?dry_run=true", {"op": "delete", "key": "k"}, ["parameter dry_run:", "takes timeout, wait, forward, trace"]),
                ("POST", "/v1/propose?_=1&timeout=9s&ttl=1s", SET, ["parameter ttl:"]),
                ("POST", "/v1/query?wait=1s", {"op": "count"}, ["parameter wait:", "POST /v1/query takes"]),
                ("GET", "/v1/watch?prefix=a", None, ["parameter prefix:", "takes from"]),
                ("GET", "/v1/cluster/watch?=1", None, ["takes none"]),
                ("DELETE", "/v1/members/7?force", None, ["parameter force:"]),
                ("GET", "/v1/status?" + "x" * 500, None, ["takes pretty"])):
            self.assert_rejected(400, words, method, path, body)
        for method, path, body in (("POST", "/v1/propose?_=1&_trace=a", SET), ("GET", "/v1/kv/k?_=1", None), ("PUT", "/v1/kv/k?_", 1),
                                   ("GET", "/v1/log?&from=1&&", None), ("GET", "/readyz?verbose", None), ("GET", "/?minutes=5", None)):
            self.assert_accepted(method, path, body)

    def test_idempotency_key_of_a_write_that_cannot_keep_it(self):
        self.start_node("etcd")
        key = {"Idempotency-Key": "a"}
        for path, body in ("/v3/kv/put", PUT), ("/v3/lease/grant", {"TTL": 9}), ("/v1/sessions", None), ("/v1/leader/transfer", None):
            self.assert_rejected(400, ["Idempotency-Key", "/v1/propose"], "POST", path, body, key)
        self.assert_accepted("POST", "/v3/kv/range", {"key": "aw=="}, key)
        self.assert_accepted("POST", "/v1/query", {"range": {"key": "aw=="}}, key)

    def test_bodies_of_other_paths(self):
        self.start_node()
        own = {"id": 1, "url": url(self.node)}
        standby = {"id": 2, "url": f"http://127.0.0.1:{free_ports(1)[0]}"}
        for method, path, body, words in (
                ("PUT", "/v1/members", {"voters": [own], "learner": [standby]}, ['"learner"', '"learners"']),
                ("PUT", "/v1/members", {"voters": [own, {**standby, "role": "learner"}]}, ['"role"']),
                ("POST", "/v1/members", {**standby, "learner": True}, ['"learner"', '"role"']),
                ("POST", "/v1/leader/transfer", {"id": 2}, ['"id"', '"to"']),
                ("POST", "/v1/sessions", {"ttl_ms": 5}, ['"ttl_ms"', "no body"]),
                ("POST", "/v1/upgrade", 3, ["no body"]),
                ("DELETE", "/v1/kv/k", {"if": {"equals": 7}}, ['"if"', "no body"]),
                ("GET", "/v1/kv/?prefix", {"limit": 1}, ['"limit"', "no body"])):
            self.assert_rejected(400, words, method, path, body)
        for method, path, body in (("PUT", "/v1/members", {"voters": [{**own, **NOTES}], **NOTES}), ("POST", "/v1/members", {**own, **NOTES}),
                                   ("POST", "/v1/sessions", NOTES), ("GET", "/v1/status", {}), ("DELETE", "/v1/kv/k", {})):
            self.assert_accepted(method, path, body)

    def test_role_voter_promotes_a_learner(self):
        cluster = self.cluster(1).start()
        self.node = cluster.nodes[0]
        learner = cluster.add_node(2, "--join", url(self.node), "--learner")
        learner.start()
        wait_for(lambda: learner.ready() and self.node.ask("GET", "/v1/members").json()["learners"], "the learner has joined")
        member = {"id": 2, "url": url(learner)}
        self.assertTrue(self.assert_accepted("POST", "/v1/members", member).json()["unchanged"])
        voters = self.assert_accepted("POST", "/v1/members", {**member, "role": "voter"}).json()["voters"]
        self.assertEqual([voter["id"] for voter in voters], [1, 2])

    def test_deleting_all_keys_needs_all(self):
        everything = {"op": "delete", "prefix": ""}
        for machine, unconfirmed, confirmed in (
                ("hashmap", [everything, {**everything, "all": False}, {**everything, "key": None}, {"op": "txn", "else": [everything]}],
                 {"op": "txn", "then": [{**everything, "all": True}]}),
                ("etcd", [{"deleteprefix": body} for body in ({}, None, {"prefix": ""}, {"all": "true"})], {"deleteprefix": {"all": True}})):
            self.start_node(machine)
            for command in unconfirmed:
                self.assert_rejected(422, ['"all":true'], "POST", "/v1/propose", command)
            self.assert_rejected(400, ["&all"], "DELETE", "/v1/kv/?prefix")
            for request in ("POST", "/v1/propose", confirmed), ("DELETE", "/v1/kv/?prefix&all"):
                self.assert_accepted("PUT", "/v1/kv/k", 1)
                self.assert_accepted(*request)
                self.assertEqual(self.node.ask("GET", "/v1/kv/k").status, 404)

    def test_limited_token_cannot_delete_all_keys(self):
        cluster = self.cluster(1, extra=["--tokens-optional"])
        self.node, tokens = cluster.nodes[0], pathlib.Path(cluster.directory, "tokens")
        tokens.touch(0o600)
        tokens.write_text("peer p-0123456789abcdef\nadmin a-0123456789abcdef\nwrite:app/ l-0123456789abcdef\n")
        self.node.use_tokens(str(tokens))
        cluster.start()
        self.assert_accepted("POST", "/v1/upgrade")
        limited = {"Authorization": "Bearer l-0123456789abcdef"}
        self.assert_rejected(422, ['"all":true'], "POST", "/v1/propose", {"op": "delete", "prefix": ""}, limited)
        self.assert_rejected(403, [], "POST", "/v1/propose", {"op": "delete", "prefix": "", "all": True}, limited)
        self.assert_rejected(403, [], "DELETE", "/v1/kv/?prefix&all", None, limited)


if __name__ == "__main__":
    unittest.main()
