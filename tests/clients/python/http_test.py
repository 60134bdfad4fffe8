"""The forms of HTTP that proxies send."""

import socket
from contextlib import suppress

import raftd
from support import ClientTest, problem, start

BODY = b'{"index":1,"term":1,"result":7}'
OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"transfer-encoding: Chunked\r\n\r\nA;note=1\r\n%s\r\n15\r\n%s\r\n0\r\nTrailer: 1\r\n\r\n" % (BODY[:10], BODY[10:])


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

    def test_name_of_a_header_cannot_add_a_line(self) -> None:
        self.assertRaises(ValueError, self.client, headers={"A: b\r\nC": "d"})
