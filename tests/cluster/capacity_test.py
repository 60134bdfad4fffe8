"""A node that is full of streams, of any kind, still serves requests."""

import contextlib
import os
import resource
import socket
import sys
import unittest
from collections.abc import Callable
from typing import Any

sys.path.append(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

from credentials import context_with  # noqa: E402
from growth.checks import MACHINES, MIB  # noqa: E402
from growth.subject import Subject, encode  # noqa: E402
from growth.wire import Call, Client, Grpc, Http1  # noqa: E402
from harness import DEADLINE, ClusterTest, wait_for  # noqa: E402
from permissions.calls import list_calls  # noqa: E402

Request = tuple[Any, ...]
MAXIMUM, RESERVE, CALLS_MAX = 16, 4, 10000
CALLS = list_calls(MACHINES["etcd"])


def encode_call(method: str, message: dict[str, Any], is_grpc: bool) -> Request:
    return encode(next(call for call in CALLS if call.key == method and (call.kind == "grpc") == is_grpc), message)


QUERY = "q=%7B%22range%22:%7B%22key%22:%22aw==%22%7D%7D"
LOCKS = {"Lock/Lock": {"name": b"held"}, "Election/Campaign": {"name": b"held"}}
WATCHES = {"Watch/Watch": {"create_request": {"key": b"k"}}, "Election/Observe": {"name": b"held"}}
HTTP_STREAMS = [("GET", path, {}, b"") for path in ("/v1/kv/k?watch", "/v1/watch", "/v1/cluster/watch", f"/v1/query/watch?{QUERY}")]
HTTP_STREAMS += [("GET", path, {"if-none-match": "*"}, b"") for path in ("/v1/kv/k?wait=60s", f"/v1/query?{QUERY}&wait=60s")]
HTTP_STREAMS += [encode_call(*item, False) for item in WATCHES.items()]
HTTP_LOCKS = [encode_call(*item, False) for item in LOCKS.items()]
GRPC_STREAMS = [encode_call(*item, True) for item in {**WATCHES, **LOCKS, "Lease/LeaseKeepAlive": {"ID": 1}}.items()]
HTTP_WATCH, GRPC_WATCH = HTTP_STREAMS[0], GRPC_STREAMS[0]
HEALTH = ("GET", "/healthz", {}, b"")
# These keep the revision, so that no long poll ends.
HTTP_WRITE, GRPC_WRITE = (encode_call("KV/DeleteRange", {"key": b"absent"}, is_grpc) for is_grpc in (False, True))


class CapacityTest(ClusterTest):
    def start(self, maximum: int = MAXIMUM, memory_bytes: int = 4096 * MIB) -> None:
        self.subject = Subject(self, "etcd", memory_bytes, ["--max-connections", str(maximum)], 100)
        self.subject.request("PUT", "/v1/kv/k", b"1")
        self.subject.request("POST", "/v3/lock/lock", HTTP_LOCKS[0][3])

    def connect(self) -> Client:
        """Returns a new client, once the node has noticed that the last one is gone."""
        wait_for(lambda: self.subject.read_metrics("connections") == [1], "the connections are closed")
        self.client = Client(self.subject.node.port)
        self.streams: list[Call] = []
        return self.client

    def fill(self, count: int, start_stream: Callable[[], Call]) -> int:
        """Tries to open so many streams, and returns how many of them stay open."""
        calls = []
        for _ in range(count):
            calls.append(start_stream())
            self.subject.settle(self.client)
        self.streams += [call for call in calls if not call.ended]
        return sum(not call.ended for call in calls)

    def check_closes_http2(self) -> None:
        """The node sends no frame, so that a library regards the connection as failed, and tries another node."""
        with socket.create_connection(("127.0.0.1", self.subject.node.port), DEADLINE) as late, contextlib.suppress(ConnectionResetError):
            late.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            self.assertEqual(late.recv(1), b"")

    def check_served(self, call: Call) -> None:
        self.client.wait(lambda: call.ended)
        self.assertFalse(call.has_failed(), call)

    def check_requests(self, count: int, by_http2: int = 2) -> None:
        """So many clients at once get their responses and keep their connections, some of them by HTTP/2. No stream ends for them."""
        connections = []
        for index in range(count):
            connection = Grpc(self.client) if index < by_http2 else Http1(self.client)
            self.check_served(connection.start_http(*HEALTH) if index < by_http2 else connection.start(*HEALTH))
            connections.append(connection)
        for index, connection in enumerate(connections):
            self.assertTrue(connection.is_open, index)
            self.check_served(connection.start(*(GRPC_WRITE if index < by_http2 else HTTP_WRITE)))
        self.assertEqual([str(call) for call in self.streams if call.ended], [])

    def test_streams_and_long_polls(self) -> None:
        self.start()
        for request in HTTP_STREAMS:
            with self.subTest(request[1], version=1), self.connect() as client:
                self.assertEqual(self.fill(MAXIMUM + 1, lambda: Http1(client).start(*request)), MAXIMUM)
                self.check_requests(RESERVE + 2)
            with self.subTest(request[1], version=2), self.connect() as client:
                self.assertEqual(self.fill(MAXIMUM + 1, lambda: client.connect(Grpc).start_http(*request)), MAXIMUM)
                self.check_requests(RESERVE + 2)

    def test_locks_yield_only_the_reserve(self) -> None:
        self.start()
        for request in HTTP_LOCKS:
            with self.subTest(request[1]), self.connect() as client:
                self.fill(3 * MAXIMUM, lambda: Http1(client).start(*request))
                self.streams = self.streams[2 - 2 * MAXIMUM:]  # The two clients of HTTP/2 get lasting connections.
                self.assertEqual(len(self.streams), 2 * MAXIMUM - 2)
                self.check_requests(RESERVE + 2)

    def test_grpc_streams_beside_http_streams(self) -> None:
        self.start()
        for request in GRPC_STREAMS:
            with self.subTest(request[0]), self.connect() as client:
                self.assertEqual(self.fill(MAXIMUM, lambda: Grpc(client).start(*request)), MAXIMUM)
                self.check_closes_http2()
                self.assertEqual(self.fill(MAXIMUM + 1, lambda: Http1(client).start(*HTTP_WATCH)), MAXIMUM)
                self.check_served(self.streams[0].connection.start(*GRPC_WRITE))
                self.check_requests(RESERVE, by_http2=0)

    def test_new_connection_takes_a_free_or_idle_place(self) -> None:
        self.start()
        with self.connect() as client:
            self.fill(MAXIMUM, lambda: Grpc(client).start(*GRPC_WATCH))
            for free_place in (self.streams[0].connection.close, lambda: self.streams[1].connection.cancel(self.streams[1])):
                self.check_closes_http2()
                free_place()
                self.subject.settle(client)
                self.assertEqual(self.fill(1, lambda: Grpc(client).start(*GRPC_WATCH)), 1)

    def test_idle_connections_keep_only_the_reserve(self) -> None:
        self.start()
        with self.connect() as client:
            self.fill(MAXIMUM, lambda: Http1(client).start(*HTTP_WATCH))
            calls = []
            for _ in range(MAXIMUM):
                calls.append(Http1(client).start(*HEALTH))
                self.check_served(calls[-1])
            self.subject.settle(client)
            self.assertLessEqual(sum(call.connection.is_open for call in calls), RESERVE)

    def test_grpc_clients_spare_idle_connections_within_the_total(self) -> None:
        self.start()
        with self.connect() as client:
            self.check_requests(2 * RESERVE, by_http2=0)
            self.assertEqual(self.fill(MAXIMUM, lambda: Grpc(client).start(*GRPC_WATCH)), MAXIMUM)
            self.assertEqual(sum(connection.is_open for connection in client.connections), MAXIMUM + 2 * RESERVE)

    def test_streams_leave_open_calls_for_requests(self) -> None:
        self.start()
        with self.connect() as client:
            for connection in (Grpc(client), Grpc(client)):
                self.streams += [connection.start(*GRPC_WATCH) for _ in range(CALLS_MAX // 2)]
            client.wait(lambda: all(call.headers for call in self.streams))
            self.assertEqual(self.fill(1, lambda: connection.start(*GRPC_WATCH)), 0)
            for request in (HTTP_WATCH, *HTTP_LOCKS):
                self.assertEqual(self.fill(1, lambda: connection.start_http(*request)), 0)
            self.check_served(connection.start_http(*HTTP_WRITE))
            self.check_requests(RESERVE)

    def test_few_descriptors(self) -> None:
        self.start(1000)
        node = self.subject.node
        node.stop()
        node.within = ["prlimit", "--nofile=280"]
        wait_for(node.start().ready, "the node is ready")
        with self.connect() as client:
            self.assertEqual(self.fill(57, lambda: Http1(client).start(*HTTP_WATCH)), 56)
            for _ in range(56):  # These must yield their descriptors.
                self.check_served(Http1(client).start(*HEALTH))
            self.assertEqual(self.fill(56, lambda: Grpc(client).start(*GRPC_WATCH)), 56)
            self.check_closes_http2()
            self.check_requests(10, by_http2=0)

    def test_little_memory(self) -> None:
        self.start(2000, 64 * MIB)
        with self.connect() as client:
            for _ in range(2000):
                call = Http1(client).start(*HTTP_WATCH)
                client.wait(lambda: call.headers or call.ended)
                if call.has_failed():
                    break
                self.streams.append(call)
            self.assertEqual(call.headers.get(":status"), "429")
            self.assertGreater(len(self.streams), 200)
            self.check_requests(6, by_http2=0)

    def test_tls_beside_peers(self) -> None:
        cluster = self.cluster(3, tls=True, extra=["--max-connections", str(MAXIMUM)]).start()
        node, context = cluster.nodes[0], context_with(cluster.certificates)
        with contextlib.ExitStack() as stack:
            for _ in range(MAXIMUM):
                stream = context.wrap_socket(socket.create_connection((node.host, node.port), DEADLINE), server_hostname=node.host)
                stack.enter_context(stream).sendall(b"GET /v1/watch HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
                self.assertEqual(stream.recv(12), b"HTTP/1.1 200")
            clients = [stack.enter_context(contextlib.closing(node.make_client(node.port))) for _ in range(RESERVE)]
            for client in 2 * clients:
                self.assertEqual(client.ask("GET", "/healthz").status, 200)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    unittest.main()
