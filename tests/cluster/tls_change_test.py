"""Migrates a running cluster from HTTP to HTTPS (docs/by-hand.md), one node at a time, under load."""

import http.client
import itertools
import json
import os
import threading
import unittest

from credentials import context_with, make_certs
from harness import Client, ClusterTest, SecureClient, wait_for


class FailoverWriter(threading.Thread):
    """Writes continuously, over TLS if `secured` is set. Switches to the next node when a connection fails."""

    def __init__(self, cluster, context, secured):
        super().__init__(daemon=True)
        self.nodes, self.context, self.secured = cluster.nodes, context, secured
        self.stopping = threading.Event()
        self.acknowledged, self.rejected = [], []

    def connect(self, node, secured):
        return SecureClient(node.port, self.context) if secured else Client(node.port, timeout=10.0)

    def run(self):
        nodes = itertools.cycle(self.nodes)
        client, number = self.connect(next(nodes), self.secured), 0
        while not self.stopping.is_set():
            number += 1
            key = f"{'tls' if self.secured else 'plain'}-{number}"
            try:
                response = client.ask("POST", "/v1/propose?timeout=4s", json.dumps({"op": "put", "key": key, "value": number}))
            except (OSError, http.client.HTTPException):
                client = self.connect(next(nodes), self.secured)
                continue
            if response.status == 200:
                self.acknowledged.append(key)
            elif response.status != 503:
                self.rejected.append(response)
        client.close()


class TlsChangeTest(ClusterTest):
    def restart(self, node, arguments, secured):
        """Restarts the node with new arguments. Waits until it is ready and all writers have made progress."""
        node.stop()
        node.arguments = arguments
        node.make_client = (lambda port, timeout, host: SecureClient(port, self.tls_context)) if secured else Client
        node.start()
        wait_for(node.ready, f"node {node.number} is ready")
        before = [len(writer.acknowledged) for writer in self.writers]
        wait_for(lambda: all(len(writer.acknowledged) > count for writer, count in zip(self.writers, before)), "writes go on")

    def url_schemes(self, node):
        return {member["url"][:6] for member in node.ask("GET", "/v1/members").json()["voters"]}

    def test_nodes_migrate_to_tls_one_by_one_under_load(self):
        cluster = self.cluster().start()
        cert_dir = make_certs(os.path.join(cluster.directory, "certs"))
        self.tls_context = context_with(cert_dir)
        http_writer = FailoverWriter(cluster, self.tls_context, False)
        tls_writer = FailoverWriter(cluster, self.tls_context, True)
        self.writers = [http_writer]
        http_writer.start()
        http_arguments = {node: node.arguments for node in cluster.nodes}
        files = {node: [f"--tls-cert={cert_dir}/node{node.number}.pem", f"--tls-key={cert_dir}/node{node.number}.key", f"--tls-ca={cert_dir}/ca.pem"]
                 for node in cluster.nodes}
        for node in cluster.nodes:  # Step 1: each node accepts both HTTP and HTTPS.
            self.restart(node, http_arguments[node] + files[node] + ["--tls-optional"], False)
        self.assertIn("--tls-optional: this node also serves", node.log())
        self.assertGreater(node.status()["without_tls"], 0)
        findings = [finding["code"] for finding in node.ask("GET", "/v1/doctor").json()["findings"]]
        self.assertEqual(findings.count("tls_optional"), 3, findings)
        tls_writer.start()
        self.writers.append(tls_writer)
        https_list = cluster.list.replace("http://", "https://")
        tls_arguments = {node: [https_list if argument == cluster.list else argument for argument in http_arguments[node]] + files[node]
                         for node in cluster.nodes}
        for node in cluster.nodes:  # Step 2: each node gets its https URL.
            self.restart(node, tls_arguments[node] + ["--tls-optional"], True)
        wait_for(lambda: all(self.url_schemes(node) == {"https:"} for node in cluster.nodes), "all nodes know the new URLs")
        http_writer.stopping.set()
        http_writer.join()
        self.writers.remove(http_writer)
        for node in cluster.nodes:  # Step 3: each node stops accepting HTTP.
            self.restart(node, tls_arguments[node], True)
            self.assertRaises((OSError, http.client.HTTPException), Client(node.port).ask, "GET", "/healthz")
        tls_writer.stopping.set()
        tls_writer.join()
        self.assertEqual(http_writer.rejected + tls_writer.rejected, [])
        cluster.wait_equal()
        committed = {entry["command"]["key"] for entry in cluster.nodes[0].committed() if entry["type"] == "command"}
        self.assertEqual({*http_writer.acknowledged, *tls_writer.acknowledged} - committed, set())

    def test_tls_is_turned_off_on_all_nodes_at_once(self):
        cluster = self.cluster(2)
        cert_dir = make_certs(os.path.join(cluster.directory, "certs"), 2)
        context = context_with(cert_dir)
        http_arguments = {node: node.arguments for node in cluster.nodes}
        for scheme in ("https:", "http:/"):
            for node in cluster.nodes:
                node.arguments, node.make_client = http_arguments[node], Client
                if scheme == "https:":
                    node.arguments = [argument.replace("http://", "https://") for argument in node.arguments] + [
                        f"--tls-cert={cert_dir}/node{node.number}.pem", f"--tls-key={cert_dir}/node{node.number}.key", f"--tls-ca={cert_dir}/ca.pem"]
                    node.make_client = lambda port, timeout, host: SecureClient(port, context)
                node.start()
            wait_for(lambda: all(node.ready() and self.url_schemes(node) == {scheme} for node in cluster.nodes), f"all nodes serve at {scheme}")
            for node in cluster.nodes:
                node.kill()


if __name__ == "__main__":
    unittest.main()
