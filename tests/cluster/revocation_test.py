"""Tests open HTTP requests and streams whose token is removed or gets a lower role."""

import base64
import http.client
import json
import os
import unittest
import urllib.parse

from credentials import bearer, put_tokens
from harness import ClusterTest, wait_for

KEPT_TOKEN = "admin stays-0123456789\n"
QUERY = urllib.parse.quote('{"op":"get","key":"k"}')


class RevocationTest(ClusterTest):
    def start(self, *extra):
        cluster = self.cluster(1, extra=extra)
        self.node = cluster.nodes[0]
        self.path, self.audit = os.path.join(cluster.directory, "tokens"), os.path.join(cluster.directory, "audit")
        put_tokens(self.path, KEPT_TOKEN + "admin goes-0123456789a old\nadmin lowered-01234567\n")
        self.node.arguments += ["--token-file", self.path, "--audit-log", self.audit]
        self.node.headers = bearer("stays-0123456789")
        cluster.start()

    def revoke(self):
        put_tokens(self.path, "read lowered-01234567\n" + KEPT_TOKEN)
        wait_for(lambda: "tokens read again" in self.node.log(), "the file is reloaded")

    def send(self, token, method, path, body=None, headers=None):
        connection = http.client.HTTPConnection("127.0.0.1", self.node.port, timeout=20)
        self.addCleanup(connection.close)
        connection.request(method, path, body, {**bearer(token), **(headers or {})})
        return connection

    def test_event_streams_and_waiting_queries_end(self):
        self.start()
        paths = ("/v1/watch", f"/v1/query/watch?q={QUERY}", "/v1/cluster/watch", "/v1/kv/k?prefix&watch")
        etag = self.node.ask("GET", f"/v1/query?q={QUERY}").headers["ETag"]
        waiting = self.send("goes-0123456789a", "GET", f"/v1/query?q={QUERY}&wait=60s", headers={"If-None-Match": etag})
        ended = [self.send("goes-0123456789a", "GET", path).getresponse() for path in paths]
        kept = [self.send(token, "GET", "/v1/watch").getresponse() for token in ("stays-0123456789", "lowered-01234567")]
        self.revoke()
        self.assertEqual(self.node.propose({"op": "put", "key": "k", "value": "secret"}).status, 200)
        self.assertEqual(waiting.getresponse().status, 401)
        for response in ended:
            lines = []
            while b"event: end\n" not in lines:
                lines.append(response.readline())
                self.assertNotIn(b"secret", lines[-1])
                self.assertTrue(lines[-1])
            self.assertEqual(json.loads(response.read().removeprefix(b"data: "))["code"], "unauthorized")
        for response in kept:
            self.assertTrue(any(b"secret" in line for line in response))

        def is_audited():
            with open(self.audit, encoding="ascii") as file:
                lines = [json.loads(line) for line in file]
            return ("GET /v1/watch", 401, "old") in [(line.get("request"), line.get("status"), line.get("who")) for line in lines]
        wait_for(is_audited, "the audit log has the end of the watch")

    def test_snapshot_download_is_aborted(self):
        self.start()
        for number in range(16):  # More data than the socket buffers hold.
            self.assertEqual(self.node.propose({"op": "put", "key": str(number), "value": os.urandom(500000).hex()}).status, 200)
        response = self.send("lowered-01234567", "GET", "/v1/snapshot").getresponse()
        self.revoke()
        self.assertRaises((http.client.IncompleteRead, ConnectionError), response.read)
        self.assertEqual(self.node.ask("GET", "/v1/status").status, 200)

    def test_etcd_streams_and_waiting_locks_end(self):
        self.start("--machine", "etcd")
        name = json.dumps({"name": "bA=="})
        self.assertEqual(self.node.ask("POST", "/v3/election/campaign", name).status, 200)
        streams = [self.send("goes-0123456789a", "POST", "/v3/watch", '{"create_request":{"key":"YQ=="}}').getresponse(),
                   self.send("goes-0123456789a", "POST", "/v3/election/observe", name).getresponse()]
        locks = [self.send("goes-0123456789a", "POST", "/v3/lock/lock", name), self.send("lowered-01234567", "POST", "/v3/election/campaign", name)]
        candidates = json.dumps({"key": base64.b64encode(b"l/").decode(), "range_end": base64.b64encode(b"l0").decode()})

        def count():
            return self.node.ask("POST", "/v3/kv/range", candidates).json()["count"]
        wait_for(lambda: count() == "3", "both wait for the lock")
        self.revoke()
        for response in streams:
            self.assertEqual(json.loads(response.read().splitlines()[-1])["error"]["message"], "etcdserver: invalid auth token")
        for connection in locks:
            self.assertNotEqual(connection.getresponse().status, 200)
        wait_for(lambda: count() == "1", "their keys are deleted")


if __name__ == "__main__":
    unittest.main()
