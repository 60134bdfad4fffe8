"""Python's Service under a fake node and in its sandbox: outcomes, limits and round trips."""

import bdb
import json
import signal
import time
import tracemalloc
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from random import Random
from typing import Any
from unittest.mock import patch

from raftd.machine import Refused, State, _cache, _service_protocol, _watchdog
from service_case import RUN, ServiceTest, throw

MIGRATE = 'see docs/service-production.md: "Migrate in batches"$'


class PythonOutcomeTest(ServiceTest):
    def test_only_the_authors_refusal_is_one(self) -> None:
        expected = {"refused": "taken", "refusal": {"code": "seat", "data": 0}}
        self.assertEqual(self.propose(lambda state: throw(Refused("taken", code="seat", data=state.setdefault("a", 0)))), expected)
        self.body = lambda _: throw(Refused("taken", code="seat", data=0))
        self.assertEqual(self.node.query(RUN), expected)
        self.assertEqual(self.propose(lambda _: throw(Refused())), {"refused": "refused", "refusal": {}})
        outcomes = self.node.prepare([1, {"op": "other"}, RUN | {"a": 1}])
        self.assertEqual([list(outcome) for outcome in outcomes], [["refused"], ["refused"], ["refused", "invalid"]])
        self.check_limit(lambda _: throw(Refused("no", data={1})), r"the refusal has the type set.*sorted\(value\)")
        self.check_limit(lambda _: throw(Refused("no", code=7)), "code has the type int; pass a str")

    def test_subclasses_of_refused_keep_their_members(self) -> None:
        @dataclass
        class Fields(Refused):
            code: str
            seat: str

        class Base(Exception):
            def __init__(self, *, code: str) -> None:
                self.code = code

        class Mixed(Refused, Base):
            pass

        class Computed(Refused):
            code = property(lambda _: "7")
        for error in (Fields("7", "a"), Mixed(code="7"), Computed("a", "b")):
            self.assertEqual(self.propose(lambda _: throw(error))["refusal"], {"code": "7"})

    def test_any_exception_is_an_outcome(self) -> None:
        for error in (SystemExit(1), MemoryError(), OSError(28, "full"), RecursionError(), KeyboardInterrupt(), ModuleNotFoundError()):
            self.check_error(lambda state: (state.setdefault("a"), throw(error)), rf"^{type(error).__name__} in throw, line \d+$")
        self.assertEqual(self.propose(list), {"result": []})

    def test_reading_a_value_of_a_machine_changes_nothing(self) -> None:
        keys = self.node.keys
        keys.values = {"accent": ["Zoë"], "half": ["\ud83d"]}
        keys.get_text = lambda key: json.dumps(keys.values[key])  # A Machine escapes all that is not ASCII.
        for key, value in keys.values.items():
            with self.subTest(key):
                self.assertEqual(self.propose(lambda state: state[key]), {"result": value})

    def test_surrogates_are_cached_as_the_node_stores_them(self) -> None:
        self.propose(lambda state: state.setdefault("a", "\ud83d\ude00\\\ud83d"))
        self.assertEqual(self.node.keys.values, {"a": "😀\\\ud83d"})
        self.assertEqual(self.propose(lambda state: len(state["a"])), {"result": 3})

    def test_a_slow_handler_is_ended(self) -> None:
        def spin(state: State) -> None:
            while True:
                with suppress(Exception):
                    state["a"] = sum(range(100))

        def sleep(state: State) -> None:
            for _ in range(2):
                with suppress(BaseException):
                    time.sleep(1000)
            state["a"] = 1
        for body in (spin, sleep):
            with patch.object(_watchdog, "TIMEOUT", 0.2):
                self.check_limit(body, rf"^run: timed out after 0.2 s in {body.__name__}, line \d+; {MIGRATE}")
            self.assertEqual(self.propose(list), {"result": []})

    def test_a_slow_query_is_told_to_read_in_pages(self) -> None:
        self.body = lambda _: time.sleep(1000)
        with patch.object(_watchdog, "TIMEOUT", 0.2):
            self.assertRegex(self.node.query(RUN)["refused"], "timed out .* in pages$")
            self.assertRaisesRegex(Refused, "timed out .* in pages$", self.service.sandbox().query, RUN)

    def test_a_timeout_waits_for_the_end_of_a_message(self) -> None:
        completed = []
        self.node.keys.values = {str(number): 0 for number in range(100)}
        self.node.on_read = lambda: completed.append(signal.raise_signal(signal.SIGALRM))
        self.check_error(list, "timed out")
        self.assertEqual(len(completed), 1)

    def test_the_sandbox_restores_the_test_runners_alarm(self) -> None:
        self.body = len
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, signal.SIG_IGN))
        signal.alarm(1000)
        self.service.sandbox().propose(RUN)
        self.assertGreater(signal.alarm(0), 60)
        self.assertEqual(signal.getsignal(signal.SIGALRM), signal.SIG_IGN)

    def test_the_sandbox_waits_for_a_debugger(self) -> None:
        self.body = lambda _: bdb.Bdb().runcall(signal.raise_signal, signal.SIGALRM)
        self.assertIsNone(self.service.sandbox().propose(RUN))

    def test_limits(self) -> None:
        self.assertIn("put", self.propose(lambda state: state.setdefault("é" * 2048)))
        self.check_limit(lambda state: state.setdefault("é" * 2049), "at most 4096 bytes, not 4098")
        self.check_limit(lambda state: state.get("\ud800"), "valid Unicode")
        self.check_limit(lambda state: state.setdefault("a", []).append(state["a"]), "more than 512 levels")
        self.check_limit(lambda state: state.setdefault("a", "é" * (2 << 20)), f"exceed 8 MiB; {MIGRATE}")
        self.body = lambda _: "x" * (16 << 20)
        self.assertIn("exceeds 16 MiB", self.node.query(RUN)["refused"])

    def test_an_undecodable_command_fails_alone(self) -> None:
        self.body = lambda state: state.index
        patch.object(_service_protocol, "BATCH_SECONDS", 60).start()
        good = r'{"op":"run","argument":"],\"{\\"}'
        for bad in ("1" * 10_001, "[" * 100_000 + "]" * 100_000):
            first, second, third = self.node.send(f'{{"do":"prepare","commands":[{good}, {{"op":"run","argument":{bad}}},{good}],"index":5}}')
            self.assertEqual((first, list(second), third), ({"result": 5}, ["refused"], {"result": 7}))
            self.assertIn("digits", self.node.send(f'{{"do":"query","query":{bad}}}')[0]["refused"])

    def test_a_batch_ends_after_its_time(self) -> None:
        self.body = lambda _: time.sleep(_service_protocol.BATCH_SECONDS * 1.1)
        self.assertEqual(len(self.node.send('{"do":"prepare","index":1,"commands":[{"op":"run"},{"op":"run"}]}')), 1)

    def test_time_and_random_numbers(self) -> None:
        self.body = lambda state: [state.random(), state.random()]
        self.assertEqual(len({number for outcome in self.node.prepare([RUN, RUN]) for number in outcome["result"]}), 4)
        self.assertIn("only a command", self.node.query(RUN)["refused"])
        with patch("time.time_ns", side_effect=[1_500_000_000, 2_000_000_000]):
            self.assertEqual(self.propose(lambda state: [state.now, state.now]), {"result": [1.5, 1.5]})
            self.assertEqual(self.node.query(RUN), {"result": [2, 2]})
        self.assertEqual(self.service.sandbox().query(RUN), [1_893_456_000] * 2)

    def test_other_threads_and_later_handlers_cannot_use_a_state(self) -> None:
        self.node.keys.values = {"a": 1, "b": 2}
        with ThreadPoolExecutor() as pool:
            self.check_limit(lambda state: pool.submit(state.get, "a").result(), "own thread")
        leaked = []
        self.assertEqual(self.propose(lambda state: leaked.extend([state, state.keys()]) or next(leaked[1])), {"result": "a"})
        for body in (lambda _: len(leaked[0]), lambda _: leaked[0].setdefault("c"), lambda _: next(leaked[1])):
            self.check_error(body, "until the handler returns")


class PythonCacheTest(ServiceTest):
    def setUp(self) -> None:
        super().setUp()
        self.keys = [f"key/{number:05}" for number in range(10_000)]
        self.node.keys.values = dict.fromkeys(self.keys, 1)

    def check_reads(self, body: Callable[[State], Any], result: Any, max_reads: int) -> None:
        self.assertEqual(self.propose(body)["result"], result)
        self.assertLessEqual(self.node.reads, max_reads)

    def test_blind_writes_read_only_for_the_length(self) -> None:
        def write(state: State, suffix: str) -> None:
            for key in self.keys[::20]:
                state[key] = state[key + suffix] = 2
        self.check_reads(lambda state: write(state, "a"), None, 0)
        self.check_reads(lambda state: write(state, "b") or len(state), 11_000, 1)

    def test_filling_up_to_a_length(self) -> None:
        def fill(state: State) -> None:
            while len(state) < 15_000:
                state[f"new/{len(state)}"] = 1
        self.check_reads(fill, None, 2)

    def test_a_scan_serves_later_lookups(self) -> None:
        self.check_reads(lambda state: sum(state[key] + (key + "x" in state) for key in list(state)), 10_000, 25)

    def test_neighbouring_lookups_share_reads(self) -> None:
        patch.object(_cache, "MAX_BYTES", 500_000).start()
        self.check_reads(lambda state: sum(state[key] for key in self.keys), 10_000, 40)

    def test_descending_lookups_share_reads(self) -> None:
        self.check_reads(lambda state: sum(state[key] for key in reversed(self.keys)), 10_000, 250)

    def test_random_lookups_share_reads(self) -> None:
        Random(1).shuffle(self.keys)
        self.check_reads(lambda state: sum(key + "x" in state for key in self.keys), 0, 350)

    def test_random_lookups_do_not_load_keys_that_turn_out_not_to_fit(self) -> None:
        patch.object(_cache, "MAX_BYTES", 3_000_000).start()
        self.node.keys.values |= {f"large/{number}": "x" * 4000 for number in range(5000)}
        self.check_reads(lambda state: sum(state[key] for key in Random(1).sample(self.keys[:9000], 1000)), 1000, 430)

    def test_taking_the_first_key_repeatedly(self) -> None:
        self.check_reads(lambda state: sum(state.pop(next(state.keys("key/"))) for _ in self.keys), 10_000, 25)

    def test_memory_is_bounded(self) -> None:
        patch.object(_cache, "MAX_BYTES", 300_000).start()
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        self.assertEqual(self.propose(lambda state: sum(state.values())), self.node.query(RUN))
        self.assertLess(tracemalloc.get_traced_memory()[0], 600_000)
