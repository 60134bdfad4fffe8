"""Descending ranges in Python. python_model_test.py compares them with a dict."""

from itertools import islice
from unittest.mock import patch

from service_case import RUN, ServiceTest
from raftd.machine import Machine, State, _cache


class PythonDescendingTest(ServiceTest):
    def fill(self, count: int) -> None:
        self.node.keys.values = {"a": -1, "z": -1} | {f"msg/{number:06}": number for number in range(count)}

    def test_the_newest_keys_take_two_reads_and_then_none(self) -> None:
        self.fill(200_000)
        self.body = lambda state: list(islice(state.values("msg/", reverse=True), 50))
        for cached in (False, True):
            self.assertEqual(self.node.query(RUN, cached), {"result": list(range(199_999, 199_949, -1))})
            self.assertEqual(self.node.reads, 2)

    def test_a_long_loop_reads_growing_pages(self) -> None:
        self.fill(10_000)
        self.assertEqual(self.propose(lambda state: len(list(state.keys("msg/", reverse=True)))), {"result": 10_000})
        self.assertLessEqual(self.node.reads, 20)

    def test_start_is_the_highest_key(self) -> None:
        self.fill(3)
        for start, expected in {"msg/000001": [1, 0], "msg/000001x": [1, 0], "z": [2, 1, 0], "": [2, 1, 0], "a": []}.items():
            self.assertEqual(self.propose(lambda state: list(state.values("msg/", start, reverse=True))), {"result": expected})

    def test_prefixes_whose_last_character_has_no_neighbour(self) -> None:
        keys = ["a\ud7ff", "a\ud7ffx", "a\ue000", "a\U0010ffff", "a\U0010ffffx", "b", "\U0010ffff", "\U0010ffff" * 1024]
        self.node.keys.values = dict.fromkeys(keys, 0)
        for prefix in keys:
            self.body = lambda state: list(state.keys(prefix, reverse=True))
            self.assertEqual(self.node.query(RUN), {"result": [key for key in reversed(keys) if key.startswith(prefix)]})

    def test_taking_the_last_key_repeatedly_takes_linear_work(self) -> None:
        self.fill(2000)
        with patch.object(_cache.Cache, "scan_down", autospec=True, side_effect=_cache.Cache.scan_down) as scan_down:
            outcome = self.propose(lambda state: [state.pop(next(state.keys("msg/", reverse=True))) for _ in range(2000)])
        self.assertEqual(outcome["result"], list(range(1999, -1, -1)))
        self.assertLess(scan_down.call_count, 6 * 2000)

    def test_descending_lookups_share_reads(self) -> None:
        self.fill(10_000)
        patch.object(_cache, "MAX_BYTES", 500_000).start()
        self.assertIn("result", self.propose(lambda state: [state[f"msg/{number:06}"] for number in reversed(range(10_000))]))
        self.assertLessEqual(self.node.reads, 200)

    def test_reverse_must_be_a_bool(self) -> None:
        for value in (1, 0, None, "false"):
            self.check_limit(lambda state: state.keys(reverse=value), f"reverse must be a bool, not {type(value).__name__}$")

    def test_a_machine_has_no_descending_ranges(self) -> None:
        machine = Machine("test")

        @machine.query
        def run(state: State) -> None:
            state.values(reverse=True)
        self.assertRaisesRegex(RuntimeError, "only a Service", machine.sandbox().query, RUN)
