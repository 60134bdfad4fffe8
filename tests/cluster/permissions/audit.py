"""The checks of the audit log's lines for writes and denials. They are part of PermissionsTest."""

import json
import time

from harness import wait_for
from permissions.machines import LEASE, TTL_S
from permissions.transports import TRANSPORTS

OWN_LEASE, NO_LEASE = 501, 502


class AuditChecks:
    def read_audit_log(self, **members):
        """Returns the complete lines after `audit_offset` that have these members."""
        with open(self.fixture.audit_log, "rb") as file:
            file.seek(self.audit_offset)
            lines = [json.loads(line) for line in file if line.endswith(b"\n")]
        return [line for line in lines if members.items() <= line.items()]

    def propose_audited(self, principal, command):
        """Returns the result of a command, and its line."""
        status, response = self.call_as(principal, "POST", "/v1/propose", command)
        self.assertEqual(status, 200, response)
        line, = wait_for(lambda: self.read_audit_log(event="write", index=response["index"]), f"a line for {command}")
        return response["result"], line

    def assert_outcomes(self, principal, steps):
        self.assertEqual([(command, self.propose_audited(principal, command)[1].get("outcome")) for command, _ in steps], steps)

    def check_outcomes_of_hashmap(self):
        team, = self.create_limited("write:audit/")
        key = {"key": "audit/a"}
        put = {"op": "put", **key, "value": {"done": False}}
        fails = {"op": "txn", "if": [{**key, "absent": True}], "then": [put]}
        self.assert_outcomes(team, [
            ({"op": "delete", **key}, "not_found"), ({"op": "delete", "prefix": "audit/"}, "not_found"),
            ({"op": "touch", **key, "ttl_ms": 1}, "not_found"), (fails, "done"), (put, "done"), (fails, "condition_failed"),
            ({**fails, "else": [put]}, "else_branch"), ({"op": "cas", **key, "expected": 1, "value": 2}, "condition_failed"),
            ({"op": "set", **key, "value": 2, "if": {"absent": True}}, "condition_failed"), ({"op": "delete", **key}, "done")])

    def check_outcomes_of_etcd(self):
        team, = self.create_limited("write:audit/")
        key = {"key": b"audit/a"}
        absent = [{**key, "target": "MOD", "mod_revision": 0}]
        fails = {"compare": absent, "success": [{"request_put": key}]}
        grant = {"grant": {"ID": OWN_LEASE, "TTL": TTL_S}}
        self.assert_outcomes(team, [
            ({"deleterange": key}, "not_found"), ({"deleteprefix": {"prefix": b"audit/"}}, "not_found"), ({"txn": fails}, "done"),
            ({"txn": {**fails, "failure": [{"request_range": key}]}}, "condition_failed"),
            ({"txn": {**fails, "failure": [{"request_put": key}]}}, "else_branch"),
            ({"putexpiring": {**key, "ttl_ms": 1, "compare": absent}}, "condition_failed"),
            (grant, "done"), (grant, "failed"), ({"keepalive": {"ID": OWN_LEASE}}, "done"), ({"keepalive": {"ID": NO_LEASE}}, "not_found"),
            ({"deleterange": key}, "done")])
        _, line = self.propose_audited(team, {"put": {**key, "lease": NO_LEASE}})
        self.assertEqual((line["outcome"], line["error"], line["keys"]),
                         ("failed", "etcdserver: requested lease not found", [{"key": "audit/a"}, {"group": f"lease {NO_LEASE}"}]))
        for command in ({"grant": {"TTL": TTL_S}}, {"putexpiring": {**key, "ttl_ms": TTL_S * 1000}}):
            result, line = self.propose_audited(team, command)
            self.assertEqual(line["keys"][-1], {"group": f"lease {result['ID']}"})

    def assert_denial_is_audited(self, text):
        wait_for(lambda: any(text in line.get("detail", "") for line in self.read_audit_log(status=403, who="team0")), f"a denial names {text}")

    def check_denials_of_etcd(self):
        """A denial names its key on every way in, also if a stream has sent responses before."""
        team, = self.create_limited("write:audit/")
        client, node = self.connect(team), self.fixture.follower
        begun = time.monotonic()  # A node audits 100 denials in each second, and the earlier checks may have used up this one's.
        wait_for(lambda: time.monotonic() > begun + 1, "a new second has begun")
        for call in self.named("kv/put"):
            for transport in client.transports_of(call):
                client.send(call, transport, node, {"key": transport.name.encode()}).wait()
                self.assert_denial_is_audited(f'write the key "{transport.name}"')
        for key, content_type in (("single", "application/json"), ("batch", "application/x-ndjson")):
            self.call_as(team, "POST", "/v1/propose", {"put": {"key": key.encode()}}, [("content-type", content_type)])
            self.assert_denial_is_audited(f'write the key "{key}"')

        def send_second(name, first, second, expected):
            call, = self.named(name)
            sent = client.send(call, TRANSPORTS[-1], node, first)
            sent.wait_for_response()
            sent.exchange.send(client.encode(call, second)[0])
            sent.wait(lambda: b"denied" in sent.exchange.body)
            self.assert_denial_is_audited(expected)
            return sent.exchange
        send_second("/LeaseKeepAlive", {"ID": NO_LEASE}, {"ID": LEASE}, f"all keys of lease {LEASE} ")
        watch = send_second("Watch/Watch", {"create_request": {"key": b"audit/a"}}, {"create_request": {"key": b"second"}}, 'read the key "second"')
        self.assertRegex(watch.body, b'code = PermissionDenied desc = etcdserver: permission denied: .* read the key "second"')
        self.assertFalse(watch.ended)
        client.connections.close()
