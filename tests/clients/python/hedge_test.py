"""Short timeouts and slow queries, with slow and silent nodes."""

import itertools
from collections.abc import Callable
from unittest import mock

import raftd
from harness import wait_for
from support import ClientTest, dead_url, only_for_threads, problem, start

SHORT = 3.5  # Seconds. A call with this timeout is hedged.


class ShortTimeoutTest(ClientTest):
    def test_slow_nodes_get_a_whole_attempt(self) -> None:
        db = self.client(self.rig.proxied * 8, timeout=SHORT)
        mirror = db.mirror("")
        self.rig.fault(delay=1, times=None)
        for result in [start(db.add, "n"), start(db.get, "n"), start(db.mirror, ""), start(next, db.watch("n")), start(mirror.sync)]:
            result()
        self.assertEqual([request["path"] for request in self.rig.requests("watch") if "timeout=2000ms" not in request["path"]], [])

    @mock.patch("raftd._retry.FIRST_TIMEOUT", 60)
    def test_client_leaves_a_silent_node_in_time(self) -> None:
        self.rig.fault(stall_after=0, times=None)
        db = self.client([*self.rig.proxied, dead_url(), *self.rig.urls])
        self.assertEqual([db.add("n", timeout=SHORT), db.add("n"), len(self.rig.requests())], [1, 2, 1])
        self.wait_disconnected()

    @mock.patch("raftd._retry.FIRST_TIMEOUT", 60)
    def test_renewal_of_a_slowly_acquired_lock_leaves_a_silent_node_in_time(self) -> None:
        self.rig.fault(match="touch", hold=True, forward=False)
        with mock.patch("raftd._lease.read_clock", side_effect=itertools.chain([0], itertools.repeat(300))):
            self.client(timeout=SHORT).lock("l", ttl=600).release()
        self.assertEqual(len(self.rig.requests("touch")), 2)

    @only_for_threads
    def test_call_works_if_no_thread_can_start(self) -> None:
        with mock.patch("raftd._runtime.ThreadRuntime.start", side_effect=RuntimeError):
            self.assertEqual(self.db.add("n", timeout=SHORT), 1)


@mock.patch("raftd._retry.FIRST_TIMEOUT", 60)
@mock.patch("raftd._retry.Retry.choose_hedge_delay", lambda _: 0.3)
class OverlapTest(ClientTest):
    options = {"count": 2}

    def start_overlap(self, first: dict, second: dict) -> Callable[[], int]:
        """Starts a write, and waits until both proxies hold an attempt of it."""
        for node, fault in enumerate((first, second)):
            self.rig.fault(node, **{"hold": True, **fault})
        write = start(self.db.add, "n")
        self.wait_requests("add", 2)
        return write

    def release_in_order(self, early: int, late: int) -> None:
        self.rig.clear(early)
        wait_for(lambda: self.rig.connections(early) == 0, "the attempt has ended")
        self.rig.clear(late)

    def test_late_response_counts_and_keeps_the_client_at_its_node(self) -> None:
        write = self.start_overlap({}, {"hold": False, "stall_after": 0})
        self.rig.clear(0)
        self.assertEqual(write(), 1)
        wait_for(lambda: self.rig.connections(1) == 0, "the hedge is closed")
        self.assertEqual((self.db.get("n"), self.rig.requests("get")[0]["node"]), (1, 0))

    def test_rejection_of_the_hedge_does_not_end_the_call(self) -> None:
        write = self.start_overlap({}, problem(507, "storage_full"))
        self.release_in_order(1, 0)
        self.assertEqual(write(), 1)

    def test_omitted_result_does_not_end_the_call(self) -> None:
        write = self.start_overlap({}, {"status": 200, "forward": False, "body": {"index": 1, "result_omitted": True}})
        self.release_in_order(1, 0)
        self.assertEqual(write(), 1)

    def test_rejection_waits_for_the_hedge(self) -> None:
        write = self.start_overlap(problem(507, "storage_full"), {})
        self.release_in_order(0, 1)
        self.assertEqual(write(), 1)

    def test_unknown_outcome_of_the_hedge_stands(self) -> None:
        write = self.start_overlap(problem(507, "storage_full"), problem(507, "storage_full", "unknown"))
        self.release_in_order(0, 1)
        self.fails(raftd.UnknownOutcome, None, write)

    def test_two_rejections_are_a_rejection(self) -> None:
        write = self.start_overlap(problem(507, "storage_full"), problem(507, "storage_full"))
        self.rig.clear()
        self.fails(raftd.Rejected, "storage_full", write)

    def test_close_ends_both_attempts(self) -> None:
        stalled = {"hold": False, "stall_after": 0}
        write = self.start_overlap(stalled, stalled)
        self.db.close()
        self.fails(raftd.UnknownOutcome, None, write)
        self.wait_disconnected()

    def test_single_url_gets_a_second_connection(self) -> None:
        self.rig.fault(0, stall_after=0)
        self.assertEqual(self.client(self.rig.proxied[:1]).add("n"), 1)


@mock.patch("raftd._retry.FIRST_TIMEOUT", 0.3)
class SlowQueryTest(ClientTest):
    options = {"count": 2}

    def test_first_attempt_outlasts_the_retries(self) -> None:
        self.rig.fault(0, hold=True, status=200, forward=False, body={"index": 1, "term": 1, "result": "slow"})
        self.rig.fault(stall_after=0, times=None)
        response = start(self.client([dead_url(), *self.rig.proxied]).query, 1, timeout=600)
        self.wait_requests("query", 3)
        self.rig.clear(0)
        self.assertEqual(response().result, "slow")
        self.assertIn("timeout=60000ms", self.rig.requests()[0]["path"])
        self.wait_disconnected()

    def test_client_leaves_a_silent_node(self) -> None:
        self.rig.fault(0, stall_after=0, times=None)
        self.assertIsNone(start(self.db.get, "k", timeout=600)())
        wait_for(lambda: self.rig.connections(0) == 0, "the first attempt is closed")
        self.db.put("k", 1)
        self.assertEqual(self.rig.requests("propose")[0]["node"], 1)

    def test_rejection_does_not_wait_for_a_silent_node(self) -> None:
        self.rig.fault(0, stall_after=0, times=None)
        self.fails(raftd.Rejected, "invalid_command", self.db.query, {"op": "none"}, timeout=600)

    def test_only_live_node_gets_a_second_connection(self) -> None:
        self.rig.fault(0, stall_after=0)
        self.assertIsNone(start(self.client([self.rig.proxied[0], dead_url()]).get, "k", timeout=600)())

    @only_for_threads
    def test_client_leaves_a_silent_node_if_no_thread_can_start(self) -> None:
        self.rig.fault(0, stall_after=0, times=None)
        with mock.patch("raftd._runtime.ThreadRuntime.start", side_effect=RuntimeError):
            self.assertIsNone(start(self.db.get, "k", timeout=600)())
