"""Tests whole lists of /v1/kv with real processes: each is one state, and a part never passes for the whole."""

import base64
import http.client
import http.server
import json
import os
import socket
import subprocess
import threading
import unittest

from credentials import bearer, put_tokens
from harness import LIBRARIES, ClusterTest, wait_for
from raftctl import RAFTCTL, url

ACCOUNTS = 3000
PADDING = "x" * 4000  # The list is far larger than the buffers of a connection.


def name_account(number):
    return f"accounts/{number:04}/{PADDING}"


MOVE = {"op": "txn", "then": [{"op": "add", "key": name_account(ACCOUNTS - 1), "by": -1}, {"op": "add", "key": name_account(0), "by": 1}]}


class CuttingProxy(http.server.BaseHTTPRequestHandler):
    """Ends the first list early. With `is_silent`, its HTTP is complete, as behind a proxy that speaks HTTP/1.0 to the node."""

    def do_GET(self):
        response = self.server.node.ask("GET", self.path)
        body = response.body
        self.send_response_only(response.status)
        for name in "Raft-Node", "Raft-Leader", "Content-Type":
            self.send_header(name, response.headers[name])
        if not self.server.is_silent:
            self.send_header("Content-Length", len(body))
        if "whole" in self.path and not self.server.has_cut:
            self.server.has_cut, body = True, body[:body.rindex(b"]")]
        self.end_headers()
        self.wfile.write(body)


class KvListTest(ClusterTest):
    def start(self, *extra):
        cluster = self.cluster(1, extra=extra)
        cluster.start()
        return cluster.nodes[0]

    def propose(self, node, command):
        response = node.ask("POST", "/v1/propose", json.dumps(command))
        self.assertEqual(response.status, 200)
        return response.json()["index"]

    def fill(self, node):
        for first in range(0, ACCOUNTS, 100):
            self.propose(node, {"op": "txn", "then": [{"op": "set", "key": name_account(i), "value": 100} for i in range(first, first + 100)]})

    def begin_list(self, node, headers=None):
        """Returns the response with its body unread."""
        connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=60)
        self.addCleanup(connection.close)
        connection.connect()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        connection.request("GET", "/v1/kv/accounts/?prefix&whole", headers=headers or {})
        response = connection.getresponse()
        self.addCleanup(response.close)
        self.assertEqual(response.status, 200)
        return response

    def test_a_short_list_is_an_ordinary_response(self):
        node = self.start()
        first = self.propose(node, {"op": "set", "key": "a/1", "value": [1]})
        second = self.propose(node, {"op": "set", "key": "a/2", "value": 2, "ttl_ms": 600000})
        index = self.propose(node, {"op": "set", "key": "b", "value": 3})
        entries = [{"key": "a/1", "value": [1], "modified": first}, {"key": "a/2", "value": 2, "modified": second}]
        response = node.ask("GET", "/v1/kv/a/?prefix&whole")
        self.assertEqual(response.json(), {"index": index, "entries": entries, "more": False})
        self.assertIn("Content-Length", response.headers)
        self.assertEqual(node.ask("GET", "/v1/kv/a/?prefix&whole&first=1").json(), {"index": index, "entries": entries[:1], "more": True})
        self.assertEqual(node.ask("GET", "/v1/kv/a/?prefix&whole&keys").json()["entries"],
                         [{"key": "a/1", "modified": first}, {"key": "a/2", "modified": second}])
        self.assertFalse(node.ask("GET", "/v1/kv/a/?prefix&whole&first=2").json()["more"])
        self.assertEqual(node.ask("GET", "/v1/kv/c?prefix&whole").json()["entries"], [])
        self.assertIn(node.ask("GET", "/v1/kv/a/?prefix&whole&meta").json()["entries"][1]["ttl_ms"], range(1, 600001))

    def test_rejects_what_only_a_page_can_do(self):
        node = self.start()
        for query in ("whole", "keys", "prefix&keys", "prefix&first=5", "prefix&whole&first=0",
                      *(f"prefix&whole&{more}" for more in ("limit=5", "after=a", "watch", "wait=1s", "pretty"))):
            with self.subTest(query):
                self.assertEqual(node.ask("GET", f"/v1/kv/a?{query}").status, 400)
        self.assertEqual(node.ask("GET", "/v1/kv/a?prefix&whole", None, {"If-None-Match": '"1"'}).status, 400)

    def test_a_long_list_is_one_state_under_steady_writes(self):
        node = self.start()
        self.fill(node)
        response = self.begin_list(node)
        for _ in range(20):
            self.propose(node, MOVE)
        done = threading.Event()

        def keep_moving():
            while not done.is_set():
                self.propose(node, MOVE)
        writer = threading.Thread(target=keep_moving)
        writer.start()
        try:
            body = json.load(response)
        finally:
            done.set()
            writer.join()
        self.assertEqual([entry["value"] for entry in body["entries"]], [100] * ACCOUNTS)
        self.assertEqual((str(body["index"]), body["more"]), (response.headers["Raft-Index"], False))

    def test_a_list_that_fails_is_incomplete_in_http_and_in_json(self):
        cluster = self.cluster(1)
        node, path = cluster.nodes[0], os.path.join(cluster.directory, "tokens")
        admin, limited = "admin-0123456789abcdef", "limited-0123456789abcdef"
        put_tokens(path, f"admin {admin}\nread:accounts/ {limited}\n")
        node.arguments += ["--token-file", path]
        node.headers = bearer(admin)
        cluster.start()
        self.fill(node)
        self.assertEqual(node.ask("GET", "/v1/kv/?prefix&whole", None, bearer(limited)).status, 403)
        response = self.begin_list(node, bearer(limited))
        put_tokens(path, f"admin {admin}\n")
        wait_for(lambda: node.ask("GET", "/v1/kv/accounts/1", None, bearer(limited)).status == 401, "the token is revoked")
        with self.assertRaises(http.client.IncompleteRead) as caught:
            response.read()
        self.assertRaises(ValueError, json.loads, caught.exception.partial)

    def test_a_stalled_list_fails_rather_than_continue_in_a_newer_state(self):
        cluster = self.cluster(1)
        node = cluster.nodes[0]
        node.environment = {"LD_PRELOAD": f"{LIBRARIES}/small_memory.so", "SMALL_MEMORY_BYTES": str(512 << 20)}
        cluster.start()
        self.fill(node)
        oldest = self.begin_list(node)
        self.propose(node, MOVE)
        stalled = self.begin_list(node)
        self.propose(node, MOVE)
        for _ in range(100):  # The node gives up the views of stalled streams, except for the oldest.
            self.propose(node, {"op": "set", "key": "large", "value": "x" * 500_000})
        self.assertRaises(http.client.IncompleteRead, stalled.read)
        self.assertEqual([entry["value"] for entry in json.load(oldest)["entries"]], [100] * ACCOUNTS)

    def test_a_node_outlives_the_lists_that_are_abandoned(self):
        node = self.start()
        self.fill(node)
        self.begin_list(node).close()
        self.assertEqual(node.ask("HEAD", "/v1/kv/accounts/?prefix&whole").status, 200)
        self.assertEqual(len(node.ask("GET", "/v1/kv/accounts/?prefix&whole&first=1500").json()["entries"]), 1500)
        unread = self.begin_list(node)
        node.stop()
        self.assertRaises((http.client.IncompleteRead, ConnectionError), unread.read)

    def test_raftctl_prints_one_state(self):
        node = self.start()
        self.fill(node)
        with subprocess.Popen([RAFTCTL, "--endpoints", url(node), "get", "--prefix", "accounts/"], stdout=subprocess.PIPE) as ctl:
            ctl.stdout.readline()
            self.propose(node, MOVE)
            self.assertEqual(ctl.stdout.read().split()[::2], [b"100"] * ACCOUNTS)
        self.assertEqual(ctl.returncode, 0)

    def test_raftctl_prints_no_part_of_a_list(self):
        proxy = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), CuttingProxy))
        threading.Thread(target=proxy.serve_forever).start()
        self.addCleanup(proxy.shutdown)
        address = f"http://127.0.0.1:{proxy.server_port}"
        proxy.node = self.start("--client-url", address)
        for key in "ab":
            self.propose(proxy.node, {"op": "set", "key": key, "value": 1})
        for proxy.is_silent, printed in (False, b"a\nb\n"), (True, b""):
            proxy.has_cut = False
            ran = subprocess.run([RAFTCTL, "--endpoints", address, "ls"], capture_output=True, timeout=60, check=False)
            self.assertEqual((proxy.has_cut, ran.stdout, ran.returncode == 0), (True, printed, bool(printed)), ran.stderr)

    def test_etcd_lists_bytes_and_leases_over_http2(self):
        node = self.start("--machine", "etcd")
        self.assertEqual(node.ask("POST", "/v3/lease/grant", '{"ID":7,"TTL":600}').status, 200)
        keys = [base64.b64encode(b"k\xff%04d" % i + bytes(300)).decode() for i in range(2000)]
        for first in range(0, len(keys), 100):
            puts = [{"requestPut": {"key": key, "value": "/g==", "lease": 7}} for key in keys[first:first + 100]]
            self.assertEqual(node.ask("POST", "/v3/kv/txn", json.dumps({"success": puts})).status, 200)
        target = url(node) + "/v1/kv/k?prefix&whole&meta"
        entries = json.loads(subprocess.check_output(["curl", "-sSf", "-m", "60", "--http2-prior-knowledge", target]))["entries"]
        self.assertEqual([(entry["key_base64"], entry["value_base64"], entry["lease"]) for entry in entries], [(key, "/g==", "7") for key in keys])


if __name__ == "__main__":
    unittest.main()
