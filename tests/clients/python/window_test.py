"""The window of large writes. tests/clients/networks has the scenarios that all clients share."""

import asyncio
import unittest
from unittest import mock

import raftd
from harness import DEADLINE
from raftd._runtime import ThreadRuntime, run_blocking
from raftd._scope import Scope
from raftd._window import INITIAL_LIMIT, Place, Window
from support import USES_ASYNCIO, ClientTest, start

EIGHTH = INITIAL_LIMIT // 8
LARGE = "v" * (INITIAL_LIMIT * 2 // 3)  # Two such writes exceed the initial limit.


class LimitTest(unittest.TestCase):
    def test_limit_follows_the_attempts(self) -> None:
        # The writes in the window, its attempts as (number, seconds, succeeded), and how many of a later burst it admits.
        for writes, attempts, admitted in [
            (20, [], 8),
            (20, [(8, 0.01, True)], 16),
            (20, [(1, 0.4, True), (9, 0.8, True)], 11),
            (8, [(8, 0.01, True)], 8),
            (20, [(8, 0.01, False)], 8),
            (20, [(8, 0.01, True), (8, 2, True)], 12),
            (20, [(1, 0.01, True), (8, 2, True)], 8),
            (20, [(3, 2, False)], 5),
            (4, [(1, 2, False)], 3),
            (20, [(20, 2, False)], 1),
            (20, [(20, 2, False), (2, 0.01, True)], 2),
            (20, [(20, 2, False), (9, 1.25, True)], 5),
            (20, [(20, 2, False), (8, 0.9, True)], 8),
            (20, [(3, 2, False), (1, 1.9, True), (9, 3, True)], 5),
            # A trial goes on while writes wait and attempts get no slower.
            (20, [(9, 0.8, True)], 17),
            (8, [(8, 1.2, True)], 8),
            (20, [(4, 1.2, True), (4, 1.4, True)], 16),
            (20, [(4, 1.2, True), (4, 1.6, True)], 10),
            (20, [(1, 1.6, True), (3, 1.2, True), (4, 1.6, True)], 10),
            (20, [(1, 0.01, True), (0, 5, True), (4, 1.2, True)], 13),
            # After a failed trial, the limit falls back, and the next trial has to wait.
            (20, [(8, 1.2, True), (16, 2.5, False)], 8),
            (20, [(8, 1.2, True), (16, 2.5, False), (3, 2.5, False)], 5),
            (20, [(8, 1.2, True), (16, 2.5, False), (8, 1.2, True)], 8),
            (20, [(8, 1.2, True), (16, 2.5, False), (0, 60, True), (8, 1.2, True)], 16),
            (20, [(8, 0.01, True), (0, 5, True), (1, 1, True), (11, 2, True), (1, 2.5, False)], 11),
            # Responses take longer than a first attempt.
            (20, [(20, 2, False), (1, 2.4, True)], 1),
            (20, [(1, 0.01, True), (20, 2, False), (1, 2.6, True)], 20),
            (20, [(20, 2.5, False), (1, 3, True), (20, 2.5, False)], 20),
            (20, [(20, 2.5, False), (1, 3, True), (20, 5, False), (1, 3, True)], 1),
        ]:
            with self.subTest(writes=writes, attempts=attempts):
                window = Window(ThreadRuntime())
                places = [Place(window, EIGHTH) for _ in range(20)]
                for place in places[:writes]:
                    window.add(place)
                now = 0.0
                for number, seconds, succeeded in attempts:
                    now += 0.001 + seconds  # Each group begins just after the last has ended.
                    for _ in range(number):
                        window.adjust_limit(EIGHTH, seconds, succeeded, now)
                for place in places[writes:]:
                    window.add(place)
                self.assertEqual(sum(run_blocking(window.wait(place, 0, Scope())) for place in places), admitted)


@mock.patch("raftd._retry.FIRST_TIMEOUT", 60)
@mock.patch("raftd._window.TARGET_DURATION", 600)
class WindowTest(ClientTest):
    def test_limit_grows_on_a_fast_link(self) -> None:
        for sent_at_once in 1, 2:
            self.rig.forget_requests()
            self.rig.fault(hold=True, times=None)
            writes = [start(self.db.put, "k", LARGE) for _ in range(2)]
            self.wait_requests("vvv", sent_at_once)
            self.fails(raftd.Unavailable, "timeout", self.db.put, "late", LARGE, timeout=0.3)
            self.assertEqual(len(self.rig.requests()), sent_at_once)
            self.rig.clear()
            for result in writes:
                result()

    def test_registration_does_not_renew_behind_large_writes(self) -> None:
        with self.db.register("r", "y" * len(LARGE), ttl=3):
            self.rig.fault(match="vvv", hold=True)
            write = start(self.db.put, "k", LARGE)
            self.wait_requests("vvv")
            self.wait_requests("touch", len(self.rig.requests("touch")) + 1)
        self.assertIsNone(self.db.get("r"))
        self.rig.clear()
        write()

    @unittest.skipUnless(USES_ASYNCIO, "only for asyncio")
    def test_cancellation_frees_a_place_and_close_ends_the_wait(self) -> None:
        async def run() -> None:
            async with raftd.AsyncClient(self.rig.proxied, timeout=600) as db:
                writes = [asyncio.create_task(db.put(f"key{number}", LARGE)) for number in range(4)]
                await asyncio.to_thread(self.wait_requests, "key0")
                writes[1].cancel()
                writes[0].cancel()
                await asyncio.to_thread(self.wait_requests, "key2")
            outcomes = await asyncio.wait_for(asyncio.gather(*writes[2:], return_exceptions=True), DEADLINE)
            self.assertEqual(list(map(type, outcomes)), [raftd.UnknownOutcome, raftd.Rejected])
        self.rig.fault(hold=True, forward=False, times=None)
        asyncio.run(run())
        self.assertEqual(len(self.rig.requests()), 2)
