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
TIMEOUT = 600


def count_admitted(window: Window, places: list[Place]) -> int:
    return sum(run_blocking(window.wait(place, 0, Scope())) for place in places)


class LimitTest(unittest.TestCase):
    def test_limit_follows_the_attempts(self) -> None:
        # The writes in the window, its attempts as (number, seconds, succeeded), and how many of a later burst it admits.
        for writes, attempts, admitted in [
            (20, [], 8),
            (20, [(8, 0.01, True)], 16),
            (20, [(8, 0.99, True)], 16),
            (8, [(8, 0.01, True)], 8),
            (20, [(8, 0.01, False)], 8),
            (20, [(8, 1, True)], 6),
            (20, [(8, 1.5, True)], 4),
            (20, [(8, 0.01, True), (8, 3, True)], 10),
            (20, [(3, 2, False)], 5),
            (4, [(1, 2, False)], 3),
            (20, [(20, 2, False)], 1),
            (20, [(20, 2, False), (2, 0.01, True)], 2),
            # All writes begin once no attempt has been prompt for a sixth of their timeout.
            (20, [(1, 90, False)], 7),
            (20, [(1, 101, False)], 20),
            (20, [(1, 51, True), (1, 50, False)], 20),
            (20, [(1, 101, False), (1, 0.01, False)], 20),
            (20, [(1, 101, False), (1, 0.01, True), (1, 90, False)], 7),
        ]:
            with self.subTest(writes=writes, attempts=attempts), mock.patch("raftd._window.time") as clock:
                clock.monotonic.return_value = 1000.0
                window = Window(ThreadRuntime())
                places = [Place(window, EIGHTH, TIMEOUT) for _ in range(20)]
                for place in places[:writes]:
                    window.add(place)
                for number, seconds, succeeded in attempts:
                    clock.monotonic.return_value += seconds
                    for _ in range(number):
                        window.adjust_limit(EIGHTH, seconds, succeeded)
                self.assertEqual(count_admitted(window, places), admitted)

    def test_burst_after_a_pause_has_the_initial_limit(self) -> None:
        window = Window(ThreadRuntime())
        with Place(window, EIGHTH, TIMEOUT):
            window.adjust_limit(EIGHTH, 2, False)
        self.assertEqual(count_admitted(window, [Place(window, EIGHTH, TIMEOUT) for _ in range(20)]), 8)


@mock.patch("raftd._retry.FIRST_TIMEOUT", 60)
@mock.patch("raftd._window.PROMPT_DURATION", 600)
@mock.patch("raftd._window.STALL_SHARE", 1000)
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
