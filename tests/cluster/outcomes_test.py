"""The status of a write shows its outcome, a client's retry is applied at most once, and nginx repeats no write."""

import contextlib
import http.server
import json
import threading
import unittest

from harness import Client, ClusterTest, free_ports
from in_flight import NDJSON
from nginx import NGINX, start_nginx

ADD = {"op": "add", "key": "n", "by": 1}
LINE = json.dumps(ADD) + "\n"
HOUR_MS = 3_600_000


def describe(response):
    problem = response.json()
    return response.status, problem["status"], problem["code"], problem["outcome"]


def list_statuses(response):
    return response.status, [json.loads(line).get("status") for line in response.body.splitlines()]


class StatusTest(ClusterTest):
    def test_batch_with_a_failed_line_gets_422(self):
        node = self.cluster(1).start().nodes[0]
        self.assertEqual(list_statuses(node.ask("POST", "/v1/propose", LINE * 3, NDJSON)), (200, [None] * 3))
        self.assertEqual(list_statuses(node.ask("POST", "/v1/propose", LINE * 3 + "{\n", NDJSON)), (422, [None, None, None, 400]))
        self.assertEqual(node.ask("GET", "/v1/kv/n").json(), 6)

    def test_unknown_outcome_gets_504_and_a_rejection_503(self):
        cluster = self.cluster().start()
        leader = cluster.leader()
        for node in cluster.followers():
            node.freeze()
        batches = []
        batch = threading.Thread(target=lambda: batches.append(leader.ask("POST", "/v1/propose?timeout=15s", LINE * 2, NDJSON)))
        batch.start()
        self.assertEqual(describe(leader.propose(ADD, "?timeout=15s")), (504, 504, "leadership_lost", "unknown"))
        batch.join()
        self.assertEqual(list_statuses(batches[0]), (422, [504, 504]))  # A library would repeat the batch after a 5xx.
        self.assertEqual(describe(leader.propose(ADD, "?timeout=100ms")), (503, 503, "no_leader", "rejected"))
        failures = {failure["code"]: failure["status"] for failure in leader.status()["clients"]["failures"]}
        self.assertEqual(failures.get("outcome_unknown"), 504, failures)

    def test_retry_that_is_older_than_the_keys_is_not_applied(self):
        cluster = self.cluster().start()
        for count, node in enumerate(cluster.nodes, 1):
            def retry(key, age_ms):
                return node.propose(ADD, headers={"Idempotency-Key": f"{key}{count}", "Raft-Retry-Age": str(age_ms)})
            self.assertEqual(retry("young", HOUR_MS // 4).json()["result"], {"value": count})  # The cluster is younger, but has lost no key.
            self.assertEqual(describe(retry("old", HOUR_MS)), (504, 504, "retry_too_late", "unknown"))
            self.assertEqual(retry("young", HOUR_MS).json()["duplicate"], True)
            put = node.ask("PUT", "/v1/kv/n", "0", {"Idempotency-Key": "put", "Raft-Retry-Age": str(2**64 - 1)})
            self.assertEqual(describe(put), (504, 504, "retry_too_late", "unknown"))
            self.assertEqual(node.ask("GET", "/v1/kv/n").json(), count)

    def test_invalid_age_is_rejected(self):
        node = self.cluster(1).start().nodes[0]
        for headers in ({"Raft-Retry-Age": "5"}, *({"Idempotency-Key": "k", "Raft-Retry-Age": age} for age in ("-1", "5s", "1.5"))):
            self.assertEqual(describe(node.propose(ADD, headers=headers)), (400, 400, "bad_request", "rejected"), headers)


class DyingNode(http.server.BaseHTTPRequestHandler):
    """Passes a write on to the server's `node`, and closes the connection without a response."""

    def lose_response(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.node.ask(self.command, self.path, body, dict(self.headers))

    do_GET = do_POST = do_PUT = do_DELETE = lose_response


@unittest.skipUnless(NGINX.exists(), "needs nginx")
class NginxTest(ClusterTest):
    def start_nginx(self, cluster, dying_port):
        """Returns a client of the manual's nginx, which tries the node at `dying_port` first."""
        nginx = contextlib.ExitStack()
        self.addCleanup(nginx.close)
        port = nginx.enter_context(start_nginx([dying_port, cluster.nodes[0].port, cluster.nodes[0].port]))
        client = Client(port)
        self.addCleanup(client.close)
        self.assertEqual(client.ask("GET", "/raft/").status, 404)
        return client

    def start_dying_node(self, cluster):
        dying = http.server.HTTPServer(("127.0.0.1", 0), DyingNode)
        dying.node = cluster.nodes[0]
        threading.Thread(target=dying.serve_forever, daemon=True).start()
        self.addCleanup(dying.server_close)
        self.addCleanup(dying.shutdown)
        return dying.server_port

    def test_only_a_read_is_repeated_after_it_was_sent(self):
        cluster = self.cluster(1).start()
        port = self.start_dying_node(cluster)
        self.assertEqual(self.start_nginx(cluster, port).ask("PUT", "/v1/kv/a", "1", {"If-None-Match": "*"}).status, 502)
        self.assertEqual(self.start_nginx(cluster, port).ask("GET", "/v1/kv/a").json(), 1)
        self.assertEqual(self.start_nginx(cluster, port).ask("DELETE", "/v1/kv/a", None, {"If-Match": "*"}).status, 502)
        self.assertEqual(self.start_nginx(cluster, port).ask("POST", "/v1/propose", LINE).status, 502)
        self.assertEqual(cluster.nodes[0].ask("GET", "/v1/kv/n").json(), 1)

    def test_write_that_was_not_sent_goes_to_the_next_node(self):
        cluster = self.cluster(1).start()
        for method, target, body in ("PUT", "/v1/kv/a", "1"), ("POST", "/v1/propose", LINE):
            self.assertEqual(self.start_nginx(cluster, free_ports(1)[0]).ask(method, target, body).status, 200)
        self.assertEqual([cluster.nodes[0].ask("GET", f"/v1/kv/{key}").json() for key in "an"], [1, 1])


if __name__ == "__main__":
    unittest.main()
