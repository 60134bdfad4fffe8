"""Tests that raftctl finishes transfers that outlast an attempt, and still leaves a node that has stopped."""

import contextlib
import http.server
import os
import socket
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import ClusterTest, wait_for
from raftctl import FAILED, UNKNOWN, ctl, url

VALUE = "x" * 900_000
PIECES = 100
PAUSE_S = 0.05  # So a transfer takes at least 5 s, and an attempt has 3 s.


class SlowLink(http.server.BaseHTTPRequestHandler):
    """Passes requests on to `server.node`. It is slow for large bodies, and records them in `server.transfers`."""

    def forward(self):
        size = int(self.headers.get("Content-Length", 0))
        body = b""
        with contextlib.suppress(ConnectionError):
            body = b"".join(self.rfile.read(piece.stop - piece.start) for piece in self.pace(size))
        if len(body) < size:
            return
        headers = {name: value for name, value in self.headers.items() if name != "Host"}
        response = self.server.node.ask(self.command, self.path, body or None, headers)
        self.send_response_only(response.status)
        for name in "Raft-Node", "Raft-Leader", "Content-Type":
            self.send_header(name, response.headers[name])
        self.send_header("Content-Length", len(response.body))
        self.end_headers()
        with contextlib.suppress(ConnectionError):
            for piece in self.pace(len(response.body)):
                self.wfile.write(response.body[piece])

    def pace(self, size):
        if size < len(VALUE):
            yield slice(0, size)
            return
        self.server.transfers.append(self.command)
        for i in range(PIECES):
            time.sleep(PAUSE_S)
            yield slice(size * i // PIECES, size * (i + 1) // PIECES)

    def do_GET(self):
        if self.path == "/v1/cluster":  # Otherwise raftctl would learn the direct way.
            self.send_response_only(404)
            self.end_headers()
        else:
            self.forward()

    do_PUT = do_POST = forward


class FrozenLink(SlowLink):
    """Never reads the body of the first PUT, and is fast afterwards."""

    def do_PUT(self):
        self.server.transfers.append(self.command)
        if len(self.server.transfers) == 1:
            self.server.thawed.wait()
        else:
            self.forward()

    def pace(self, size):
        yield slice(0, size)


class StallingLink(SlowLink):
    """Stops in the middle of its first large response, and is fast afterwards."""

    def pace(self, size):
        yield slice(0, size // 2)
        if size >= len(VALUE):
            self.server.transfers.append(self.command)
            if len(self.server.transfers) == 1:
                self.server.thawed.wait()
        yield slice(size // 2, size)


class TricklingLink(SlowLink):
    """Never finishes its response to the first renewal of a lock, but keeps sending."""

    def do_POST(self):
        is_write = self.path.startswith("/v1/propose")
        if is_write:
            self.server.transfers.append(self.command)
        if not is_write or len(self.server.transfers) != 2:
            self.forward()
            return
        self.send_response_only(200)
        self.end_headers()
        with contextlib.suppress(ConnectionError):
            while True:
                self.wfile.write(b" ")
                time.sleep(PAUSE_S)


class LateLink(SlowLink):
    """Lets the holder of a lock rewrite its key before each command."""

    def do_POST(self):
        if self.path.startswith("/v1/propose"):
            self.server.node.propose({"op": "set", "key": "a", "value": "holder", "ttl_ms": 600_000})
        self.forward()


class SlowLinkTest(ClusterTest):
    def setUp(self):
        self.node = self.cluster(1).start().nodes[0]

    def open_link(self, handler=SlowLink):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        server.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32768)  # The rest waits in the sender's kernel.
        server.node, server.transfers, server.url = self.node, [], f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=(PAUSE_S,), daemon=True).start()
        self.addCleanup(server.shutdown)
        return server

    def test_one_attempt_moves_a_large_value_in_either_direction(self):
        ctl("put", "old", given=VALUE, endpoints=url(self.node))
        link = self.open_link()
        with ThreadPoolExecutor() as pool:
            read = pool.submit(ctl, "get", "old", "--raw", endpoints=link.url)
            ctl("put", "new", given=VALUE, endpoints=link.url)
            self.assertTrue(read.result()[0] == VALUE)
        self.assertTrue(self.node.ask("GET", "/v1/kv/new").body.decode() == VALUE)
        self.assertCountEqual(link.transfers, ["GET", "PUT"])

    def test_the_timeout_ends_a_transfer_that_moves(self):
        link = self.open_link()
        self.assertIn("the outcome is unknown", ctl("put", "a", "--timeout", "2s", given=VALUE, endpoints=link.url, code=UNKNOWN)[1])

    def test_ls_fetches_no_values(self):
        ctl("put", "a", given=VALUE, endpoints=url(self.node))
        link = self.open_link()
        self.assertEqual(ctl("ls", endpoints=link.url)[0], "a\n")
        self.assertEqual(link.transfers, [])

    def test_an_upload_is_retried_if_only_the_buffers_have_taken_it(self):
        link = self.open_link(FrozenLink)
        link.thawed = threading.Event()
        self.addCleanup(link.thawed.set)
        ctl("put", "a", given=VALUE, endpoints=link.url)
        self.assertEqual(link.transfers, ["PUT", "PUT"])

    def test_a_list_that_stalls_is_retried_within_the_default_timeout(self):
        ctl("put", "a", given=VALUE, endpoints=url(self.node))
        link = self.open_link(StallingLink)
        link.thawed = threading.Event()
        self.addCleanup(link.thawed.set)
        self.assertTrue(ctl("get", "--prefix", "a", endpoints=link.url)[0] == f"a\n{VALUE}\n")
        self.assertEqual(link.transfers, ["GET", "GET"])

    def test_a_break_that_comes_after_a_rewrite_fails(self):
        ctl("put", "a", "holder", "--ttl", "10m", endpoints=url(self.node))
        self.assertIn("was not broken", ctl("lock", "--break", "a", endpoints=self.open_link(LateLink).url, code=FAILED)[1])

    def test_a_renewal_is_retried_although_its_response_trickles(self):
        link = self.open_link(TricklingLink)
        with ThreadPoolExecutor() as pool:
            reader, writer = os.pipe()
            holder = pool.submit(ctl, "lock", "a", "--ttl", "6s", "--", "cat", given=reader, endpoints=link.url)
            try:
                wait_for(lambda: len(link.transfers) > 2 or holder.done(), "the renewal is retried")
            finally:
                os.close(writer)
            holder.result()
            os.close(reader)


if __name__ == "__main__":
    unittest.main()
