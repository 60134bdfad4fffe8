"""A running cluster changes from http to https (docs/tls.md), one node after the other, under load."""

import http.client
import itertools
import json
import os
import threading
import unittest

from harness import Client, ClusterTest, wait_for
from tls_test import SecureClient, context_with, make_certs


class Changing(threading.Thread):
    """Writes without a pause, with or without TLS, whatever a node takes; goes on to the next node when one does not respond."""

    def __init__(self, cluster, context, secured):
        super().__init__(daemon=True)
        self.nodes, self.context, self.secured = cluster.nodes, context, secured
        self.stopping = threading.Event()
        self.acknowledged, self.refused = [], []

    def connect(self, node, secured):
        return SecureClient(node.port, self.context) if secured else Client(node.port, timeout=10.0)

    def run(self):
        nodes = itertools.cycle(self.nodes)
        client, number = self.connect(next(nodes), self.secured), 0
        while not self.stopping.is_set():
            number += 1
            key = f"{'tls' if self.secured else 'plain'}-{number}"
            try:
                answer = client.ask("POST", "/v1/propose?timeout=4s", json.dumps({"op": "put", "key": key, "value": number}))
            except (OSError, http.client.HTTPException):
                client = self.connect(next(nodes), self.secured)
                continue
            if answer.status == 200:
                self.acknowledged.append(key)
            elif answer.status != 503:
                self.refused.append(answer)
        client.close()


class TlsChangeTest(ClusterTest):
    def restart(self, node, arguments, secured):
        """Returns when the node is ready and the writers have made progress."""
        node.stop()
        node.arguments = arguments
        node.make_client = (lambda port, timeout, host: SecureClient(port, self.trusted)) if secured else Client
        node.start()
        wait_for(node.ready, f"node {node.number} is ready")
        before = [len(writer.acknowledged) for writer in self.writers]
        wait_for(lambda: all(len(writer.acknowledged) > count for writer, count in zip(self.writers, before)), "writes go on")

    def urls(self, node):
        return {member["url"][:6] for member in node.ask("GET", "/v1/members").json()["voters"]}

    def test_nodes_change_one_by_one_under_load(self):
        cluster = self.cluster().start()
        folder = make_certs(os.path.join(cluster.directory, "certs"))
        self.trusted = context_with(folder)
        plain = Changing(cluster, self.trusted, False)
        inside = Changing(cluster, self.trusted, True)
        self.writers = [plain]
        plain.start()
        plainly = {node: node.arguments for node in cluster.nodes}
        files = {node: [f"--tls-cert={folder}/node{node.number}.pem", f"--tls-key={folder}/node{node.number}.key", f"--tls-ca={folder}/ca.pem"]
                 for node in cluster.nodes}
        for node in cluster.nodes:  # Each takes both.
            self.restart(node, plainly[node] + files[node] + ["--tls-optional"], False)
        self.assertIn("--tls-optional: this node also serves", node.log())
        self.assertGreater(node.status()["without_tls"], 0)
        findings = [finding["code"] for finding in node.ask("GET", "/v1/doctor").json()["findings"]]
        self.assertEqual(findings.count("tls_optional"), 3, findings)
        inside.start()
        self.writers.append(inside)
        listed = cluster.list.replace("http://", "https://")
        secured = {node: [listed if argument == cluster.list else argument for argument in plainly[node]] + files[node] for node in cluster.nodes}
        for node in cluster.nodes:  # Each gets its new URL.
            self.restart(node, secured[node] + ["--tls-optional"], True)
        wait_for(lambda: all(self.urls(node) == {"https:"} for node in cluster.nodes), "all nodes know the new URLs")
        plain.stopping.set()
        plain.join()
        self.writers.remove(plain)
        for node in cluster.nodes:  # And none takes http any more.
            self.restart(node, secured[node], True)
            self.assertRaises((OSError, http.client.HTTPException), Client(node.port).ask, "GET", "/healthz")
        inside.stopping.set()
        inside.join()
        self.assertEqual(plain.refused + inside.refused, [])
        cluster.wait_equal()
        kept = {entry["command"]["key"] for entry in cluster.nodes[0].committed() if entry["type"] == "command"}
        self.assertEqual({*plain.acknowledged, *inside.acknowledged} - kept, set())


if __name__ == "__main__":
    unittest.main()
