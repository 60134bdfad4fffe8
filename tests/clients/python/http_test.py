"""The forms of HTTP that proxies send, and damaged ones."""

import math
import random
import socket
import unittest
from contextlib import suppress
from types import SimpleNamespace

import raftd
from harness import DEADLINE
from raftd._http import Exchange
from raftd._runtime import run_blocking
from support import ClientTest, only_for_threads, problem, start

BODY = b'{"index":1,"term":1,"result":7}'
OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"transfer-encoding: Chunked\r\n\r\nA;note=1\r\n%s\r\n15\r\n%s\r\n0\r\nTrailer: 1\r\n\r\n" % (BODY[:10], BODY[10:])
DELIMITED = (CHUNKED, b"HTTP/1.1 100 Continue\r\n\r\n" + CHUNKED, OK + b"Content-Length: 31\r\n\r\n" + BODY)
INSERTIONS = (b"", b"\r", b"\n", b"\r\n", b":", b";", b" ", b"-", b"0", b"\0", b"\xb2", b"f" * 16, b"9" * 5000, OK,
              b"Content-Length: 5\r\n", b"Transfer-Encoding: chunked\r\n")


class HttpTest(ClientTest):
    def propose_with_response(self, response: bytes) -> object:
        with socket.create_server(("127.0.0.1", 0)) as server:
            call = start(self.client([f"http://127.0.0.1:{server.getsockname()[1]}", *self.rig.proxied]).propose, 1)
            with server.accept()[0] as peer, suppress(ConnectionError):
                peer.recv(65536)
                peer.sendall(response)
            return call().result

    def test_valid_responses(self) -> None:
        for response in (CHUNKED, b"HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n" + CHUNKED, b"HTTP/1.0 200\n\n" + BODY):
            self.assertEqual(self.propose_with_response(response), 7)

    def test_invalid_responses_leave_the_outcome_unknown(self) -> None:
        self.rig.fault(**problem(507, "storage_full", times=None))
        for response in (b"SSH-2.0\r\n", CHUNKED[:-2], CHUNKED.replace(b"A;", b"9;"), CHUNKED.replace(b"A;", b"-A;"),
                         OK + b"Content-Length: -1\r\n\r\n" + BODY, OK + b"A: b\r\n" * 300 + b"\r\n" + BODY,
                         OK + b"A: " + b"b" * 200_000 + b"\r\n\r\n" + BODY):
            self.assertRaises(raftd.UnknownOutcome, self.propose_with_response, response)

    def check_write_never_arrives(self, server: socket.socket, abandon) -> None:
        """The server's small buffer keeps most of the request in the client's kernel, as a link that is down would."""
        server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)
        server.settimeout(DEADLINE)
        db = self.client([f"http://127.0.0.1:{server.getsockname()[1]}"])
        call = start(db.propose, "x" * 10_000, timeout=DEADLINE if abandon else 1)
        with server.accept()[0] as peer:
            peer.settimeout(DEADLINE)
            peer.recv(1)
            if abandon:
                abandon(db)
            self.assertRaises(raftd.UnknownOutcome, call)
            with self.assertRaises(ConnectionResetError), peer.makefile("rb") as reader:
                reader.read()

    def test_attempt_that_times_out_is_not_delivered_later(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as server:
            self.check_write_never_arrives(server, None)

    def test_attempt_of_a_closed_client_is_not_delivered_later(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as server:
            self.check_write_never_arrives(server, lambda db: db.close())

    def test_connection_with_a_response_is_closed_without_a_reset(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as server:
            db = self.client([f"http://127.0.0.1:{server.getsockname()[1]}"])
            call = start(db.propose, 1)
            with server.accept()[0] as peer:
                peer.recv(65536)
                peer.sendall(CHUNKED)
                call()
                db.close()
                self.assertEqual(peer.recv(1), b"")

    def test_name_of_a_header_cannot_add_a_line(self) -> None:
        self.assertRaises(ValueError, self.client, headers={"A: b\r\nC": "d"})


class ScriptedConnection:
    """Delivers a response in chunks of random sizes."""

    node = SimpleNamespace(authority="node", path="", tls=False)

    def __init__(self, response: bytes, generator: random.Random) -> None:
        self.rest, self.generator, self.ended = response, generator, False

    def set_reset_on_close(self, enabled: bool) -> None:
        pass

    async def send(self, data: bytes, deadline: float) -> None:
        pass

    async def receive(self, deadline: float) -> bytes:
        assert not self.ended, "the client reads beyond the end of the connection"
        self.ended = not self.rest
        size = self.generator.choice((1, 2, 7, 50, 5000))
        chunk, self.rest = self.rest[:size], self.rest[size:]
        return chunk


@only_for_threads
class FuzzTest(unittest.TestCase):
    def read_body(self, response: bytes, generator: random.Random) -> bytes | None:
        """Returns None after an OSError."""
        exchange = Exchange(ScriptedConnection(response, generator), math.inf, math.inf)
        try:
            run_blocking(exchange.send_request("/", {}, None, math.inf))
            run_blocking(exchange.begin_response(math.inf))
            return run_blocking(exchange.read_body())
        except OSError:
            return None

    def check_seed(self, seed: int) -> None:
        generator = random.Random(seed)
        response = generator.choice(DELIMITED)
        self.assertEqual(self.read_body(response, generator), BODY)
        self.assertIsNone(self.read_body(response[:generator.randrange(len(response))], generator))
        for _ in range(3):
            offset = generator.randrange(len(response))
            insertion = generator.choice((*INSERTIONS, generator.randbytes(2)))
            response = response[:offset] + insertion + response[offset + generator.randrange(4):]
            for data in (response, response[:generator.randrange(len(response))]):
                self.assertEqual(self.read_body(data, generator), self.read_body(data, generator), "the chunks change the result")

    def test_damaged_responses_raise_only_os_errors(self) -> None:
        def check_seeds() -> None:
            for seed in range(1000):
                with self.subTest(seed=seed):
                    self.check_seed(seed)
        start(check_seeds)()  # A hang fails at the deadline.
