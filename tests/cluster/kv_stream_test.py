"""Tests the streams of /v1/kv with real processes: the events of both state machines, and Last-Event-ID."""

import base64
import json
import os
import subprocess
import unittest

from credentials import bearer, put_tokens
from harness import ClusterTest, wait_for
from kv_stream import Stream


def b64(data):
    return base64.b64encode(data).decode()


class KvStreamTest(ClusterTest):
    def start(self, machine, count):
        cluster = self.cluster(count, extra=("--machine", machine))
        cluster.start()
        return cluster

    def open(self, *arguments):
        stream = Stream(*arguments)
        self.addCleanup(stream.close)
        return stream

    def write(self, node, method, target, body=None):
        """Returns the index of the write, and the key's `modified`."""
        responses = []

        def succeeds():
            responses.append(node.ask(method, "/v1/kv/" + target, body, {"Idempotency-Key": key}))
            return responses[-1].status == 200
        key = os.urandom(8).hex()
        wait_for(succeeds, f"{method} {target} succeeds")
        return responses[-1].json()["index"], int(responses[-1].headers.get("ETag", '"0"').strip('"'))

    def check_events_and_resumption(self, machine):
        first, second, third = self.start(machine, 3).nodes
        modified = [self.write(first, "PUT", key, "é\n".encode())[1] for key in ("app/a", "app/b", "app/c", "apple")]
        stream = self.open(second, "app/?prefix&watch")
        single = self.open(first, "app/a?watch")
        self.assertEqual(stream.response.headers["Content-Type"], "text/event-stream")
        self.assertEqual([stream.next(), stream.next()],
                         [("reset", {}), ("put", {"key": "app/a", "value": "é\n", "modified": modified[0]})])

        self.write(first, "DELETE", "app/a")
        index, _ = self.write(first, "PUT", "app/c", "3")
        stream = self.open(third, "app/?prefix&watch", stream.id, stream.keys)
        self.assertEqual([(name, data["key"]) for name, data in stream.until(index)],
                         [("delete", "app/a"), ("put", "app/b"), ("put", "app/c")])
        single.until(index - 1)
        self.assertEqual(single.keys, {})

        self.write(first, "PUT", "app/brief?ttl=1s", "x")
        while stream.next() != ("delete", {"key": "app/brief"}):
            pass
        stream.until()
        third.stop()
        name, data = stream.next()
        self.assertEqual((name, data["code"]), ("end", "shutting_down"))
        index, _ = self.write(first, "DELETE", "app/?prefix")
        stream = self.open(first, "app/?prefix&watch", stream.id, stream.keys)
        self.assertEqual(stream.until(index), [("delete", {"key": "app/b"}), ("delete", {"key": "app/c"})])
        self.assertEqual(self.open(first, "?prefix&watch", stream.id).next(), ("reset", {}))

    def test_hashmap(self):
        self.check_events_and_resumption("hashmap")

    def test_etcd(self):
        self.check_events_and_resumption("etcd")

    def test_etcd_streams_bytes_and_revoked_leases_over_http2(self):
        node = self.start("etcd", 1).nodes[0]
        self.assertEqual(node.ask("POST", "/v3/lease/grant", '{"ID":7,"TTL":600}').status, 200)
        for first in range(0, 2000, 100):  # More than the stream's buffer and HTTP/2's initial window.
            puts = [{"requestPut": {"key": b64(b"k\xff%04d" % i), "value": b64(b"\xfe"), "lease": 7}}
                    for i in range(first, first + 100)]
            self.assertEqual(node.ask("POST", "/v3/kv/txn", json.dumps({"success": puts})).status, 200)
        url = f"http://127.0.0.1:{node.port}/v1/kv/k?prefix&watch&meta"
        with subprocess.Popen(["curl", "-sSN", "-m", "60", "--http2-prior-knowledge", url], stdout=subprocess.PIPE) as curl:
            try:
                stream = self.open(node, "other?watch")
                stream.response = curl.stdout
                events = stream.until()
                self.assertEqual(len(stream.keys), 2000)
                self.assertLessEqual(events[1][1].pop("ttl_ms"), 600000)
                self.assertEqual(events[1][1], {"key_base64": b64(b"k\xff0000"), "value_base64": "/g==", "modified": 2,
                                                "lease": "7"})
                self.assertEqual(node.ask("POST", "/v3/lease/revoke", '{"ID":7}').status, 200)
                self.assertEqual([name for name, _ in stream.until()], ["delete"] * 2000)
                self.assertEqual(stream.keys, {})
            finally:
                curl.kill()

    def test_limited_token_streams_only_its_prefix(self):
        cluster = self.cluster(1)
        node, path = cluster.nodes[0], os.path.join(cluster.directory, "tokens")
        put_tokens(path, "read:app/ limited-01234567\n")
        node.arguments += ["--token-file", path]
        node.headers = bearer("limited-01234567")
        cluster.start()
        for target in ("app?prefix&watch", "?prefix&watch", "other?watch"):
            self.assertEqual(self.open(node, target).response.status, 403)
        stream = self.open(node, "app/?prefix&watch")
        stream.until()
        put_tokens(path, "read:app/a limited-01234567\n")
        name, data = stream.next()
        self.assertEqual((name, data["code"]), ("end", "forbidden"))

    def test_node_that_has_applied_nothing_serves_no_stale_stream(self):
        cluster = self.start("hashmap", 3)
        node = cluster.nodes[0]
        self.write(node, "PUT", "app/a", "1")
        for member in cluster.nodes:
            member.kill()
        os.remove(os.path.join(node.directory, "floor"))  # A power failure can lose it, and with it the commit index.
        node.start()
        wait_for(node.status, "the restart")
        stream = self.open(node, "app/?prefix&watch&consistency=stale&timeout=1s")
        # A stream opens after a second, so the timeout is either the response or its first event.
        name, data = stream.next() if stream.response.status == 200 else ("end", json.load(stream.response))
        self.assertEqual((name, data.get("code")), ("end", "timeout"))

    def test_restored_cluster_resets_the_copy(self):
        old = self.start("hashmap", 1)
        self.write(old.nodes[0], "PUT", "kept", "1")
        backup = os.path.join(old.directory, "backup")
        with open(backup, "wb") as file:
            file.write(old.nodes[0].ask("GET", "/v1/snapshot").body)
        for _ in range(10):
            self.write(old.nodes[0], "PUT", "lost", "2")
        stream = self.open(old.nodes[0], "?prefix&watch")
        stream.until()
        new = self.cluster(1, extra=("--restore", backup))
        new.start()
        stream = self.open(new.nodes[0], "?prefix&watch", stream.id, stream.keys)
        stream.until()
        self.assertEqual(stream.keys, {"kept": "1"})


if __name__ == "__main__":
    unittest.main()
