"""Retries that depend on clocks, pooled connections and sockets. ../networks has the others."""

import re
import socket
from unittest import mock

import raftd
from support import ClientTest, problem, start


class OutcomeTest(ClientTest):
    def test_omitted_result_has_the_index(self):
        self.rig.fault(status=200, body={"index": 7, "result_omitted": True})
        self.assertEqual(self.fails(raftd.ResultOmitted, None, self.db.propose, {"op": "delete", "key": "k"}).index, 7)

    def test_write_is_not_retried_after_a_long_suspension(self):
        self.rig.fault(cut_after=0)
        with mock.patch("raftd._retry.read_clock", lambda: 7200 * len(self.rig.requests())):
            self.fails(raftd.UnknownOutcome, None, self.db.add, "n")
        self.assertEqual(len(self.rig.requests()), 1)

    def test_write_that_never_connected_is_rejected(self):
        self.direct.put("k", 1)
        self.rig.kill(0)  # The pool still has the connection.
        self.fails(raftd.Unavailable, "unreachable", self.direct.put, "k", 2, timeout=0.3)

    def test_rejection_is_read_although_the_body_was_not(self):
        with socket.create_server(("127.0.0.1", 0)) as server:
            write = start(self.client(f"http://127.0.0.1:{server.getsockname()[1]}").put, "k", "x" * (16 << 20))
            with server.accept()[0] as peer:
                peer.recv(1)
                peer.sendall(b"HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")
            self.assertEqual(self.fails(raftd.Rejected, "bad_response", write).status, 413)


class RotationTest(ClientTest):
    options = {"count": 3}

    def test_timeouts_and_pauses_grow_with_each_round(self):
        self.rig.fault(0, **problem(429, "overloaded", headers={"Retry-After": "7"}))
        self.rig.fault(**problem(503, "no_leader", times=6))
        with mock.patch("raftd._runtime.Runtime.back_off") as sleep:
            self.db.put("k", 1, timeout=600)
        timeouts = [int(re.search(r"timeout=(\d+)ms", request["path"])[1]) for request in self.rig.requests()]
        self.assertEqual(timeouts[:18], [1000 * seconds for seconds in (2, 4, 8, 16, 32, 60) for _ in range(3)])
        pauses = [call.args[0] for call in sleep.call_args_list]
        self.assertEqual(pauses.pop(2), 7)
        self.assertTrue(0.02 <= min(pauses) <= 0.04 and 0.5 <= max(pauses) <= 1, pauses)
        self.assertEqual(len(set(pauses)), len(pauses))
