"""The first line of `raftctl doctor` names the node's URL, unless that means another node to the cluster's clients."""

import http.server
import json
import os
import subprocess
import threading
import unittest

from raftctl import RAFTCTL


class FakeNode(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        status, document = self.server.responses.get(self.path, (404, {}))
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Raft-Node", "1")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        pass


class DoctorHeadingTest(unittest.TestCase):
    def setUp(self):
        self.server = http.server.HTTPServer(("127.0.0.1", 0), FakeNode)
        threading.Thread(target=self.server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(self.server.server_close)
        self.addCleanup(self.server.shutdown)

    def read_heading(self, url, status, client_url):
        self.server.responses = {"/v1/doctor?steps=true": (200, {"healthy": True, "findings": []}),
                                 "/v1/status": (status, {"client_url": client_url})}
        done = subprocess.run([RAFTCTL, "--endpoints", url, "--timeout", "60s", "doctor"], check=True, capture_output=True, text=True,
                              env={name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")})
        return done.stdout.partition("\n")[0]

    def test_url_is_omitted_if_clients_know_the_node_by_another_loopback_port(self):
        self.assertEqual(self.read_heading(f"http://127.0.0.1:{self.server.server_port}", 200, "http://localhost:1"), "as seen from node 1:")

    def test_url_is_printed_in_all_other_cases(self):
        port = self.server.server_port
        for host, status, client_url in [("127.0.0.1", 200, f"http://localhost:{port}"),
                                         ("127.0.0.1", 200, "http://node1.test:1"),
                                         ("127.0.0.1", 200, None),
                                         ("127.0.0.1", 403, "http://localhost:1"),
                                         ("0.0.0.0", 200, "http://localhost:1")]:  # It reaches the fake node, but is no loopback address.
            with self.subTest(host=host, status=status, client_url=client_url):
                url = f"http://{host}:{port}"
                self.assertEqual(self.read_heading(url, status, client_url), f"as seen from node 1, {url}:")


if __name__ == "__main__":
    unittest.main()
