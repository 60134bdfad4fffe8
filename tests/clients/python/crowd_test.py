"""Many calls of one client at once."""

import re
from unittest import mock

import raftd
from support import ClientTest, problem, start


@mock.patch("raftd._retry.FIRST_TIMEOUT", 60)
class CrowdTest(ClientTest):
    def test_calls_are_queued_but_not_renewals_releases_or_stale_reads(self) -> None:
        with mock.patch("raftd._lease.read_clock", return_value=0) as clock, self.db.lock("l", ttl=600):
            self.rig.fault(match="crowd", hold=True, times=None)
            calls = [start(self.db.add, "crowd", timeout=600) for _ in range(50)]
            self.wait_requests("crowd", 32)
            clock.return_value = 201
            self.wait_requests("touch")
        self.assertIsNone(self.db.get("l", consistency="stale"))
        self.assertEqual(len(self.rig.requests("crowd")), 32)
        self.rig.clear()
        self.assertEqual(sorted(result() for result in calls), list(range(1, 51)))

    @mock.patch("raftd._transport.OVERFLOW_AFTER", 0.001)
    @mock.patch("raftd._transport.MAX_OVERFLOW", 3)
    def test_overflow_is_limited(self) -> None:
        db = self.client()
        self.rig.fault(match="crowd", hold=True, times=None)
        calls = [start(db.add, "crowd", timeout=100) for _ in range(40)]
        self.wait_requests("crowd", 35)
        self.fails(raftd.Unavailable, "timeout", db.put, "late", 1, timeout=0.1)
        self.assertEqual((len(self.rig.requests("crowd")), self.rig.requests("late")), (35, []))
        self.rig.clear()
        self.assertEqual(sorted(result() for result in calls), list(range(1, 41)))

    def test_call_overtakes_slow_calls_with_the_rest_of_its_timeout(self) -> None:
        self.rig.fault(match="crowd", hold=True, times=None)
        calls = [start(self.db.add, "crowd", timeout=600) for _ in range(40)]
        self.wait_requests("crowd", 32)
        self.assertEqual(self.db.add("late", timeout=6), 1)
        self.assertLess(int(re.search(r"timeout=(\d+)ms", self.rig.requests("late")[0]["path"])[1]), 5000)
        self.rig.clear()
        for result in calls:
            result()

    def test_no_connection_from_before_a_failure_is_used_again(self) -> None:
        def start_held(key: str, count: int) -> list:
            self.rig.fault(match=key, hold=True, times=None)
            calls = [start(self.db.get, key) for _ in range(count)]
            self.wait_requests(key, count)
            return calls

        def finish(calls: list) -> None:
            self.rig.clear()
            for result in calls:
                result()
        finish(start_held("before", 6))
        busy = start_held("busy", 2)
        self.rig.fault(**problem(503, "no_leader", match="after"))
        self.db.get("after")
        finish(busy)
        finish(start_held("afterwards", 6))
        old = {request["port"] for request in self.rig.requests("before")}
        self.assertEqual([request["port"] in old for request in self.rig.requests("after")], [True] + [False] * 7)
