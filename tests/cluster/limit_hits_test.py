"""A limit that turns a client away shows in the log, the metrics, the status and the doctor, as the manual lists it."""

import base64
import contextlib
import glob
import json
import os
import re
import resource
import socket
import tempfile
import unittest

import manual
from harness import RAFTD, ROOT, ClusterTest, wait_for
from raftctl import ctl, url

NDJSON = {"Content-Type": "application/x-ndjson"}
TURNS_AWAY = re.compile(r"\b[45]\d\d\b|^ code \d|with code|closed|cancelled|reset|rejected|compacted|omitted")
# Rows that end no request of a client: it has had its response or has left, or its stream continues.
WITHOUT_A_NAME = ("an idle connection", "rejected body", "time to respond to a client that has closed", "a result that is kept for a retry",
                  "changes that a node keeps")
# A service's library enforces these. To the node, their errors are like any other exception of a handler.
WITHOUT_A_NAME += ("[service]", "service: ")


def read(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as file:
        return file.read()


def counters(node):
    """Returns {name: (kind, options, hits)} from /metrics."""
    text = node.ask("GET", "/metrics").body.decode()
    found = re.findall(r'^raftd_limit_hits_total\{limit="(\w+)",kind="(\w+)",option="(.*)"\} (\d+)$', text, re.MULTILINE)
    return {name: (kind, options.split(), int(hits)) for name, kind, options, hits in found}


def hits(node):
    return {limit["name"]: limit["hits"] for limit in node.status()["limits"]}


def post(node, path, message):
    return node.ask("POST", path, json.dumps(message))


def encode(text):
    return base64.b64encode(text.encode()).decode()


class LimitHits(ClusterTest):
    @contextlib.contextmanager
    def hitting(self, node, name):
        """Asserts that the block hits this limit once, and no other."""
        expected = hits(node)
        expected[name] = expected.get(name, 0) + 1
        yield
        self.assertEqual(hits(node), expected)

    def check_manual(self, known):
        listed = {"sqlite": set()}  # All limits of SQLite share this name, so their table has no column for it.
        of_peers = manual.page("server/common/README.md", "Between nodes")
        for page in ("docs/limits.md", "server/common/README.md", "docs/machine-interface.md", "docs/etcd-reference.md"):
            tables = re.findall(r"^\| limit \|.* name \|\n.*\n((?:\|.*\n)+)", manual.page(page), re.MULTILINE)
            for line in re.findall(r"^\| (.*)\|$", "".join(tables), re.MULTILINE):
                *cells, beyond, names = line.split("|")
                for name in re.findall(r"`(\w+)`", names):
                    listed.setdefault(name, set()).update(re.findall(r"--(?:max|prefer)-[a-z0-9-]+", " ".join(cells)))
                if TURNS_AWAY.search(beyond) and line not in of_peers and not line.startswith(WITHOUT_A_NAME):
                    self.assertTrue(names.strip(), f"this limit has no name: {line}")
        self.assertEqual(listed, {name: set(options) for name, (_, options, _) in known.items()})

    def test_every_limit_is_recorded_somewhere(self):
        paths = [path for top in ("api", "server") for path in glob.glob(os.path.join(ROOT, top, "**", "*.c"), recursive=True)]
        source = "".join(read(path) for path in paths if not path.endswith(("limit_hits.c", "message_problem.c")))
        limits = re.findall(r"\[(LIMIT_\w+)\] =\s+\{\"", read("api/metrics/limit_hits.c"))
        self.assertGreater(len(limits), 30)
        for limit in limits:
            self.assertTrue(re.search(limit + r"\b", source), f"nothing records {limit}")

    def test_the_message_of_a_trigger_is_no_limit(self):
        cluster = self.cluster(2, extra=["--machine", os.path.join(os.path.dirname(RAFTD), "machines", "sqlite.so")]).start()
        trigger = "CREATE TRIGGER r BEFORE INSERT ON t BEGIN SELECT RAISE(ABORT, 'it takes more than 20000000 steps'); END"
        for sql in ("CREATE TABLE t(a)", trigger):
            self.assertEqual(post(cluster.nodes[0], "/v1/propose", {"sql": sql}).status, 200)
        numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
        for node in cluster.nodes:
            response = post(node, "/v1/propose", {"sql": "INSERT INTO t VALUES (1)"})
            self.assertEqual((response.status, response.json()["detail"], hits(node)), (422, "it takes more than 20000000 steps", {}))
            for path, body in (("/v1/propose", {"batch": [{"sql": numbers + "SELECT zeroblob(900000) FROM n"}]}),
                               ("/v1/propose", {"sql": "SELECT 1", "args": [1] * 1001}),
                               ("/v1/propose", {"sql": "SELECT zeroblob(2000000)"}),
                               ("/v1/query", {"sql": numbers + "SELECT zeroblob(900000) FROM n"})):
                with self.subTest(body=str(body)[:100]), self.hitting(node, "sqlite"):
                    self.assertEqual(post(node, path, body).status, 422)

    def test_a_backup_hits_no_limit(self):
        node = self.cluster(1).start().nodes[0]
        with tempfile.TemporaryDirectory() as directory:
            ctl("snapshot", "save", os.path.join(directory, "backup"), endpoints=url(node))
        self.assertEqual(hits(node), {})

    def test_a_request_that_is_too_large_is_a_hint(self):
        limits = ["--max-command-bytes", "8KiB", "--max-query-bytes", "1KiB", "--max-ndjson-bytes", "16KiB"]
        node = self.cluster(1, extra=limits).start().nodes[0]
        self.check_manual(counters(node))
        long_key = json.dumps({"op": "set", "key": "k" * 5000, "value": 1})
        for name, status, method, path, body, headers in (
                ("command_bytes", 413, "POST", "/v1/propose", "1" * 9000, None),
                ("command_bytes", 422, "POST", "/v1/propose", "1" * 9000 + "\n", NDJSON),
                ("query_bytes", 413, "POST", "/v1/query", "1" * 2000, None),
                ("query_bytes", 413, "GET", "/v1/query?q=" + "1" * 2000, None, None),
                ("ndjson_bytes", 413, "POST", "/v1/propose", "1\n" * 9000, NDJSON),
                ("json_depth", 400, "POST", "/v1/propose", "[" * 513 + "]" * 513, None),
                ("key_bytes", 422, "POST", "/v1/propose", long_key, None),
                ("key_bytes", 422, "POST", "/v1/propose", long_key + "\n", NDJSON),
                ("key_bytes", 422, "POST", "/v1/propose", '{"op":"txn","then":[' + long_key + "]}", None),
                ("key_bytes", 422, "GET", "/v1/kv/" + "k" * 5000, None, None),
                ("json_depth", 422, "POST", "/v1/propose", "[" * 513 + "]" * 513 + "\n", NDJSON),
                ("parameters", 400, "GET", "/v1/kv/k", None, {"If-Match": ",".join(f'"{n + 1}"' for n in range(101))}),
                ("ttl", 422, "POST", "/v1/propose", '{"op":"set","key":"k","value":1,"ttl_ms":9999999999999}', None),
                ("parameters", 400, "POST", "/v1/propose?timeout=61s", "1", None),
                ("sessions", 410, "POST", "/v1/propose?session=99&seq=1", '{"op":"delete","key":"k"}', None)):
            with self.subTest(name=name, status=status), self.hitting(node, name):
                self.assertEqual(node.ask(method, path, body and body.encode(), headers).status, status)
        with self.hitting(node, "header_bytes"), socket.create_connection((node.host, node.port)) as client, contextlib.suppress(ConnectionError):
            client.sendall(b"GET / HTTP/1.1\r\nCookie: " + b"c" * 70000)
            client.recv(1)
        self.assertEqual({name: count for name, (_, _, count) in counters(node).items() if count}, hits(node))
        wait_for(lambda: "limit=header_bytes" in node.log(), "the log has the last hit")
        self.assertEqual(len(re.findall(r"info limits .*--max-command-bytes.* limit=command_bytes", node.log())), 1)
        found = [finding for finding in node.ask("GET", "/v1/doctor").json()["findings"] if finding["code"] == "limit_hit"]
        self.assertEqual([finding["severity"] for finding in found], ["hint"] * len(hits(node)))
        self.assertIn("--max-command-bytes", found[0]["problem"])

    def test_a_follower_records_the_limits_of_the_state_machine_and_of_the_leader(self):
        cluster = self.cluster(2, extra=["--machine", "etcd", "--max-state-bytes", "1MiB"]).start()
        node = cluster.followers()[0]
        put = {"key": encode("k"), "value": encode("v")}
        for _ in range(2):
            wait_for(lambda: post(node, "/v3/kv/put", put).status == 200, "a put succeeds")
        revision = post(node, "/v3/kv/range", put).json()["header"]["revision"]
        self.assertEqual(post(node, "/v3/kv/compaction", {"revision": revision}).status, 200)
        self.assertEqual(post(node, "/v3/kv/put", {"key": encode("large"), "value": encode("v" * (1 << 20))}).status, 200)
        sort = {"request_range": {"key": encode("large"), "sort_target": "VALUE", "keys_only": True}}
        for name, path, body in (
                ("work", "/v3/kv/txn", {"success": [{"request_txn": {"success": [sort] * 20}}] * 20}),
                ("key_bytes", "/v3/kv/put", {"key": encode("k" * 5000)}),
                ("txn_operations", "/v3/kv/txn", {"success": [{"request_range": put}] * 129}),
                ("result_bytes", "/v3/kv/txn", {"success": [{"request_range": {"key": encode("large")}}] * 16}),
                ("json_depth", "/v3/kv/put", {"a": json.loads("[" * 512 + "]" * 512)}),
                ("history", "/v3/kv/range", {"key": encode("k"), "revision": 1}),
                ("state_bytes", "/v3/kv/put", put)):
            with self.subTest(name=name), self.hitting(node, name):
                self.assertNotEqual(post(node, path, body).status, 200)
        self.assertEqual([hits(other) for other in cluster.nodes if other is not node], [{}])

    def test_a_node_at_its_capacity_is_a_warning(self):
        node = self.cluster(1, extra=["--max-connections", "8"]).start().nodes[0]
        with contextlib.ExitStack() as stack:
            for number in range(9):
                client = stack.enter_context(socket.create_connection((node.host, node.port)))
                client.sendall(b"GET /v1/watch HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
                self.assertEqual(client.recv(12), b"HTTP/1.1 200" if number < 8 else b"HTTP/1.1 429")
        wait_for(lambda: re.search(r"warning limits .*--max-connections.* limit=watches hits=1", node.log()), "the log names the option")
        report = node.ask("GET", "/v1/doctor").json()
        found = [finding for finding in report["findings"] if "limit watches (--max-connections)" in finding["problem"]]
        self.assertEqual(([finding["severity"] for finding in found], report["healthy"]), (["warning"], False))

    def test_etcd_admits_more_connections_than_other_state_machines(self):
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        if hard < 4096:
            self.skipTest("too few file descriptors")
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, hard))  # The node inherits the usual soft limit.
        node = self.cluster(1, extra=["--machine", "etcd"]).start().nodes[0]
        resource.setrlimit(resource.RLIMIT_NOFILE, (4096, hard))
        with contextlib.ExitStack() as stack:
            for _ in range(1100):
                client = stack.enter_context(socket.create_connection((node.host, node.port)))
                client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\0\0\0\4\0\0\0\0\0")
                self.assertTrue(client.recv(1))
            self.assertEqual(hits(node), {})


if __name__ == "__main__":
    unittest.main()
