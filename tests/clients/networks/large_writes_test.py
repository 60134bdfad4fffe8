"""The window, which limits the bytes of large writes in flight."""

from driver import Call
from harness import wait_for
from proxy import problem
from scenario import PATIENT_MS, Scenario

MB = 1_000_000
HALF = 1_044_000  # Two such writes fill the window.


class LargeWrites(Scenario):
    options = {"count": 1, "extra": ["--max-command-bytes", str(4 * MB)]}

    def start_write(self, counter: str, size: int, timeout_ms: int = PATIENT_MS) -> Call:
        """Starts a write of about this size, which counts how often it is applied."""
        command = {"op": "txn", "then": [{"op": "set", "key": "padding", "value": "x" * size}, {"op": "add", "key": counter, "by": 1}]}
        return self.db.start("propose", value=command, timeout_ms=timeout_ms)

    def wait_sent(self, counter: str, count: int) -> None:
        """Waits until so many writes have made an attempt."""
        wait_for(lambda: len({request["headers"]["idempotency-key"] for request in self.rig.requests(counter)}) >= count,
                 f"{count} writes are sent")

    def assert_applied_once(self, counter: str, writes: list[Call]) -> None:
        self.assertEqual([write.failure() for write in writes], [None] * len(writes))
        self.assertEqual(self.read(counter), len(writes))

    def start_pausing(self, count: int, size: int) -> None:
        """Starts writes that keep their places until the test ends, since they pause for their retries."""
        self.rig.fault(match="pausing", **problem(429, "overloaded", headers={"Retry-After": 500}, times=None))
        for _ in range(count):
            self.start_write("pausing", size)
        self.wait_sent("pausing", count)

    def test_burst_on_a_slow_link_is_sent_about_once(self) -> None:
        self.rig.fault(upload_rate=625_000, times=None)  # 5 Mbit/s. A full window takes longer than the attempt of a small write.
        self.assert_applied_once("burst", [self.start_write("burst", 150_000) for _ in range(16)])
        self.assertLess(len(self.rig.requests("burst")), 16 + 10)  # The first few began alone, and so have little time.

    def test_late_responses_between_prompt_ones_do_not_narrow_the_window(self) -> None:
        self.rig.fault(match="tardy", delay=1.5, times=6)
        self.rig.fault(match="tardy", hold=True, times=None)
        prompt, tardy = zip(*[(self.start_write("prompt", 20_000), self.start_write("tardy", 300_000)) for _ in range(12)])
        self.wait_sent("tardy", 12)
        self.rig.clear()
        self.assert_applied_once("prompt", list(prompt))
        self.assert_applied_once("tardy", list(tardy))

    def test_other_calls_pass_a_full_window(self) -> None:
        registration = self.db.open("register", key="r", value="y" * 20_000, ttl_ms=60_000)
        self.start_pausing(2, HALF)
        for _ in range(130):  # More than any client has calls in progress.
            self.start_write("waiting", 20_000)
        self.assertEqual(self.db.call("add", key="small"), 1)
        self.db.open("lock", key="l", ttl_ms=60_000).call("close")
        registration.call("close")  # This write is large, too.
        self.assertIsNone(self.db.call("get", key="r"))

    def test_waiting_write_ends_unsent_at_its_timeout_and_at_close(self) -> None:
        self.start_pausing(2, HALF)
        waiting = self.start_write("waiting", 20_000)
        self.fails(self.start_write("waiting", 20_000, timeout_ms=300), "Unavailable", "timeout")
        self.db.call("close")
        self.fails(waiting, "Rejected", "closed")
        self.assertEqual(self.rig.requests("waiting"), [])

    def test_writes_that_keep_failing_let_another_pass(self) -> None:
        self.rig.fault(match="failing", status=502, forward=False, times=None)
        failing = [self.start_write("failing", HALF) for _ in range(2)]
        self.wait_sent("failing", 2)
        self.assert_applied_once("passing", [self.start_write("passing", 20_000)])
        self.rig.clear()
        self.assert_applied_once("failing", failing)

    def test_short_call_has_time_for_another_attempt_after_a_silent_one(self) -> None:
        self.rig.fault(match="silent", hold=True, forward=False, times=None)

        def count_attempts() -> int:
            self.rig.forget_requests()
            self.fails(self.start_write("silent", HALF, timeout_ms=3000), "UnknownOutcome")
            return len(self.rig.requests("silent"))
        wait_for(lambda: count_attempts() > 1, "a write is sent again")  # A busy machine may use up the time of some.

    def test_timeout_in_the_queue_names_the_error_of_a_node_rather_than_a_later_broken_connection(self) -> None:
        self.inject(problem(503, "no_leader", match="displaced"), {"match": "displaced", "delay": 1, "forward": False, "times": None})
        displaced = self.start_write("displaced", HALF, timeout_ms=4000)
        self.wait_requests("displaced", 2)
        self.start_pausing(2, HALF)
        self.assertIn("no_leader", self.fails(displaced, "UnknownOutcome").message)

    def test_write_larger_than_the_window_is_sent_and_leaves_space(self) -> None:
        self.start_pausing(1, 3 * MB)
        self.assert_applied_once("passing", [self.start_write("passing", 20_000)])
