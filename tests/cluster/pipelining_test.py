"""Pipelined requests keep their connection on a node with many connections."""

import contextlib
import os
import socket
import unittest

from harness import LIBRARIES, ClusterTest


def read_status(stream):
    """Reads one response. Returns its status, or None if the connection was closed."""
    try:
        head = list(iter(lambda: stream.readline().rstrip(), b""))
    except ConnectionResetError:
        return None
    if not head:
        return None
    stream.read(next(int(line.split(b":")[1]) for line in head if line.lower().startswith(b"content-length:")))
    return int(head[0].split()[1])


def pipeline(node):
    """Opens 300 connections. Sends on each a short request and, without a pause, one with a long header. Returns all statuses."""
    short = b"GET /v1/query?q=%7B%22op%22:%22count%22%7D&consistency=stale HTTP/1.1\r\nHost: localhost\r\n\r\n"
    long = short.replace(b"Host:", b"Cookie: c=" + b"v" * 6000 + b"\r\nHost:")
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(socket.create_connection(("127.0.0.1", node.port), timeout=20)) for _ in range(300)]
        streams = [stack.enter_context(connection.makefile("rb")) for connection in connections]
        statuses = set()
        for requests in ([short], [short, long]):
            for connection in connections:
                connection.sendall(b"".join(requests))
            statuses |= {read_status(stream) for stream in streams for _ in requests}
        return statuses


class PipeliningTest(ClusterTest):
    def test_long_header_that_arrives_late(self):
        node = self.cluster(1, environment={"LD_PRELOAD": os.path.join(LIBRARIES, "late_bytes.so")}).start().nodes[0]
        self.assertEqual(pipeline(node), {200})


if __name__ == "__main__":
    unittest.main()
