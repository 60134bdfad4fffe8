"""The class of an error must show whether a write has taken effect."""

import itertools

from proxy import Fault, problem
from scenario import BRIEF_MS, LOST_RESPONSE, Scenario

BATCH = 16  # Each cut costs a pause, so several calls share the positions.
TIMED_OUT = problem(504, "timeout", "unknown")
FULL = problem(507, "storage_full")


def refuse(**members: object) -> dict:
    return {"status": 422, "forward": False, "body": {"code": "invalid_command", "detail": "injected", "outcome": "rejected", **members}}


class Outcomes(Scenario):
    options = {"count": 1, "extra": ["--max-command-bytes", "4000000"]}

    def add_through_cuts(self, sizes: range, **fault: object) -> None:
        """Cuts the first response of one write at each of these sizes. Each write must count once."""
        for size in sizes:
            self.rig.fault(**fault, match=f"cut-{size}-", cut_after=size)
        writes = [self.db.start("add", key=f"cut-{size}-") for size in sizes]
        self.assertEqual([write.result() for write in writes], [1] * len(sizes))

    def test_response_that_is_cut_at_any_byte_counts_once(self) -> None:
        for first in itertools.count(0, BATCH):
            self.add_through_cuts(range(first, first + BATCH))
            if len(self.rig.requests(f"cut-{first + BATCH - 1}-")) == 1:
                break
        self.assertGreater(first, 100)

    def test_error_that_is_cut_at_any_byte_is_no_rejection(self) -> None:
        revoked = problem(401, "unauthorized", forward=True)
        size = len(Fault(**revoked).response())
        for first in range(0, size, BATCH):
            self.add_through_cuts(range(first, min(first + BATCH, size)), **revoked)
        self.rig.fault(**revoked, cut_after=size)
        self.fails(self.db.start("add", key="whole"), "Rejected", "unauthorized")

    def test_unknown_is_final_until_a_success(self) -> None:
        firsts = [TIMED_OUT, LOST_RESPONSE, {"status": 502, "body": "<html>"}, {"status": 200, "body": "{}"}]
        for count, (first, last) in enumerate(itertools.product(firsts, [FULL, problem(401, "unauthorized")]), 1):
            self.rig.forget_requests()
            self.inject(first, problem(503, "no_leader"), last)
            failure = self.fails(self.db.start("add", key="n"), "UnknownOutcome")
            self.assertEqual({request["headers"]["idempotency-key"] for request in self.rig.requests()}, {failure.key})
            self.assertIn(failure.key, failure.message)
            self.assertIn(last["body"]["code"], failure.message)
            self.assertEqual((self.read("n"), self.db.call("add", key="n", idempotency_key=failure.key)), (count, count))

    def test_response_that_is_not_from_raftd_leaves_the_outcome_unknown(self) -> None:
        for body in ("[]", "null", '{"result":7}', '{"index":"a"}'):
            self.inject({"status": 200, "body": body}, FULL)
            self.fails(self.db.start("add", key="n"), "UnknownOutcome")

    def test_broken_kept_connection_does_not_hide_that_the_write_was_sent(self) -> None:
        self.db.call("add", key="n")
        self.inject(LOST_RESPONSE, FULL)
        self.assertEqual(self.fails(self.db.start("add", key="n", idempotency_key="own"), "UnknownOutcome").key, "own")
        self.assertEqual(self.read("n"), 2)
        self.fails(self.db.start("add", key="other", idempotency_key="own"), "Rejected", "key_reused")

    def test_retry_states_its_age_after_an_unknown_outcome_and_stops_if_too_late(self) -> None:
        self.inject(problem(503, "no_leader"), {**TIMED_OUT, "delay": 0.2}, TIMED_OUT, problem(504, "retry_too_late", "unknown"))
        self.assertIn("retry_too_late", self.fails(self.db.start("add", key="n"), "UnknownOutcome").message)
        ages = [request["headers"].get("raft-retry-age") for request in self.rig.requests()]
        self.assertEqual([age and int(age) >= 200 for age in ages], [None, None, True, True])

    def test_only_a_recorded_rejection_settles_an_unknown_outcome(self) -> None:
        self.inject(TIMED_OUT, refuse(refusal={}, recorded=True))
        self.fails(self.db.start("add", key="n"), "Rejected", "invalid_command")
        self.inject(TIMED_OUT, refuse(refusal={}))
        self.fails(self.db.start("add", key="n"), "UnknownOutcome")

    def test_write_that_never_connected_is_rejected(self) -> None:
        write = self.connect([self.rig.dead_url()], timeout_ms=2000).start("add", key="n")
        self.assertFalse(self.fails(write, "Unavailable", "unreachable").status)

    def test_only_a_write_is_unknown_without_a_response(self) -> None:
        self.inject(LOST_RESPONSE, problem(401, "unauthorized"))
        self.fails(self.db.start("get", key="n"), "Rejected", "unauthorized")
        self.rig.fault(stall_after=0, times=None)
        write, read = (self.db.start(verb, key="n", timeout_ms=3 * BRIEF_MS) for verb in ("add", "get"))
        self.fails(write, "UnknownOutcome")
        self.fails(read, "Unavailable", "unreachable")

    def test_only_a_raw_command_loses_its_result_to_a_large_value(self) -> None:
        large = "x" * 1_100_000
        self.write({"op": "set", "key": "k", "value": large})
        self.inject(LOST_RESPONSE)
        self.fails(self.db.start("propose", value={"op": "put", "key": "k", "value": large + "y"}), "ResultOmitted")
        self.assertTrue(self.read("k").endswith("y"))
        self.inject(LOST_RESPONSE)
        self.fails(self.db.start("put", key="k", value=1, if_absent=True), "Conflict", "condition_failed")
        self.inject(LOST_RESPONSE)
        self.assertIs(self.db.call("delete", key="k"), True)

    def test_omitted_result_fails_only_a_write_that_needs_it(self) -> None:
        self.rig.fault(status=200, body={"index": 7, "term": 1, "result_omitted": True}, forward=False, times=None)
        self.assertEqual(self.db.call("put", key="k", value=1), 7)
        self.fails(self.db.start("add", key="k"), "ResultOmitted")
        self.fails(self.db.start("put", key="k", value=1, if_absent=True), "ResultOmitted")

    def test_close_ends_calls_and_can_be_repeated(self) -> None:
        self.rig.fault(stall_after=0, times=None)
        write, read = self.db.start("add", key="written"), self.db.start("get", key="fetched")
        self.wait_requests("written")
        self.wait_requests("fetched")
        for closing in [self.db.start("close"), self.db.start("close")]:
            closing.result()
        self.fails(write, "UnknownOutcome")
        self.fails(read, "Rejected", "closed")
        for verb in ("add", "watch", "mirror", "lock"):
            self.fails(self.db.start(verb, key="late"), "Rejected", "closed")


class Consistency(Scenario):
    def assert_stale_read_waits_for(self, index: int) -> None:
        self.db.call("get", key="k", stale=True)
        parameters = self.rig.requests("/v1/query")[-1]["parameters"]
        self.assertEqual(parameters["consistency"], "stale")
        self.assertGreaterEqual(int(parameters["min_index"]), index)

    def test_reads_are_linearizable_by_default(self) -> None:
        self.db.call("get", key="k")
        self.assertEqual(self.rig.requests()[0]["parameters"].get("consistency", "linearizable"), "linearizable")

    def test_stale_read_includes_all_that_the_client_has_seen(self) -> None:
        self.db.call("put", key="other", value=1, idempotency_key="old")
        written = self.db.call("put", key="k", value=1)
        self.db.call("put", key="other", value=1, idempotency_key="old")  # Its response has a lower index.
        self.assert_stale_read_waits_for(written)
        for verb in ("get", "mirror"):
            written = self.write({"op": "add", "key": "k", "by": 1})["index"]
            self.db.call(verb, key="k")
            self.assert_stale_read_waits_for(written)
        self.rig.fault(match="/v1/query", status=200, body={"index": 2**32 + 1, "term": 1, "result": {"found": False}}, forward=False, times=None)
        self.db.call("get", key="k")
        self.assert_stale_read_waits_for(2**32 + 1)

    def test_another_cluster_fails_one_call_and_its_index_is_forgotten(self) -> None:
        for _ in range(20):  # The new cluster will not reach this index.
            self.db.call("add", key="n")
        lock = self.db.open("lock", key="l", ttl_ms=600_000)
        update = self.start_update(self.db, "k")
        self.rig.replace_cluster()
        self.assertEqual(self.fails(self.db.start("get", key="n"), "Rejected", "wrong_cluster").status, 421)
        self.assertIsNone(self.db.call("get", key="n", stale=True))
        self.assertEqual(self.db.call("add", key="n"), 1)
        lock.call("lost")
        self.fails(lock.start("close"), "LockLost")
        update.call("resume")
        self.fails(update, "Rejected", "wrong_cluster")
        self.assertIsNone(self.read("k"))

    def test_unknown_write_is_not_repeated_in_another_cluster(self) -> None:
        self.db.call("get", key="n")
        self.inject(LOST_RESPONSE, problem(421, "wrong_cluster", times=2))  # After 421, fetch repeats a request once by itself.
        self.fails(self.db.start("add", key="n"), "UnknownOutcome")
