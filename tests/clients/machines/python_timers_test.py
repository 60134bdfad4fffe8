"""The timers of a Python service, under a fake node and in its sandbox."""

import math
import sys
from collections.abc import Callable
from contextlib import suppress
from datetime import timedelta
from random import Random
from typing import Any
from unittest.mock import patch

from fake_node import FakeNode
from service_case import RUN, ServiceTest, throw
from raftd.machine import Machine, Refused, State, _errors, _service_protocol, _service_sandbox

NOW = 1_893_456_000  # The sandbox starts at this time, too.


def make_command(name: str) -> dict[str, str]:
    return {"op": "fire", "name": name}


FIRE = make_command("t")


class TimerTest(ServiceTest):
    def setUp(self) -> None:
        super().setUp()
        self.on_fire: Callable[[State, str], Any] = lambda state, name: None

        @self.service.private_command
        def fire(state: State, name: str) -> Any:
            return self.on_fire(state, name)

        @self.service.query
        def dump(state: State) -> Any:
            return dict(state.items())
        self.node = FakeNode(self.service)
        patch("time.time_ns", return_value=NOW * 10**9).start()
        patch.object(_service_protocol, "BATCH_SECONDS", 60).start()

    def make_scheduler(self, **delays: float) -> Callable[[State], None]:
        def schedule(state: State) -> None:
            for name, delay in delays.items():
                state.schedule(name, make_command(name), after=delay)
        return schedule


class PythonScheduleTest(TimerTest):
    def test_a_timer_is_a_key_with_a_time(self) -> None:
        times = [({"after": 600}, 600_000), ({"after": -5}, -5000), ({"at": NOW + 1.5}, 1500), ({"at": NOW - 86_400}, -86_400_000)]
        for options, delay_ms in times:
            self.node = FakeNode(self.service)
            outcome = self.propose(lambda state: state.schedule("t", FIRE, **options) or state["t"])
            self.assertEqual(outcome, {"result": FIRE, "put": {"t": FIRE}, "schedule": {"t": NOW * 1000 + delay_ms}})
        self.assertIn("schedule", self.propose(lambda state: state.schedule("t", RUN, after=1)))

    def test_the_command_is_copied(self) -> None:
        command = dict(FIRE)
        self.assertEqual(self.propose(lambda state: state.schedule("t", command, after=1) or command.clear())["put"], {"t": FIRE})

    def test_bad_times(self) -> None:
        for options, cause in [
            ({}, "exactly one of after and at"),
            ({"after": 1, "at": NOW}, "exactly one of after and at"),
            ({"after": math.nan}, "after must be a finite number, not nan"),
            ({"at": math.inf}, "at must be a finite number, not inf"),
            ({"after": True}, "not bool"),
            ({"at": "1"}, "not str"),
            ({"after": timedelta(1)}, "number of seconds, not timedelta"),
            ({"at": NOW * 1000}, "milliseconds"),
            ({"at": 10**400}, "milliseconds"),
            ({"at": 600}, "pass a delay as after"),
            ({"after": NOW}, "since 1970 as at"),
            ({"after": -NOW}, "since 1970 as at"),
            ({"afterMs": 1}, "unexpected keyword argument 'afterMs'"),
        ]:
            with self.subTest(cause):
                self.check_limit(lambda state: state.schedule("t", FIRE, **options), cause)
        self.check_limit(lambda state: state.schedule("t", FIRE, 600), r"schedule\(\) takes 3 positional arguments")

    def test_bad_commands(self) -> None:
        for command, cause in [
            ({"op": "fier"}, 'unknown command "fier"; the commands are: run$'),
            ({"op": "dump"}, '"dump" is a query: a timer runs a command'),
            ({"op": "fire"}, 'fire: missing argument "name"'),
            (FIRE | {"name": 1}, '"name" must be str, not int'),
            (FIRE | {"other": 1}, 'unknown argument "other"'),
            (RUN | {"argument": (1,)}, "the command has the type tuple"),
            ("fire", 'must be an object with "op"'),
        ]:
            with self.subTest(cause):
                self.check_limit(lambda state: state.schedule("t", command, after=1), cause)

    def test_a_caught_error_has_changed_nothing(self) -> None:
        def schedule(state: State) -> None:
            for command, after in ((FIRE, math.nan), ({"op": "fire"}, 1)):
                with suppress(ValueError):
                    state.schedule("t", command, after=after)
        self.assertEqual(self.propose(schedule), {"result": None})

    def test_neither_a_query_nor_a_machine_can_schedule(self) -> None:
        self.body = self.make_scheduler(t=1)
        self.assertIn("only a command", self.node.query(RUN)["refused"])
        machine = Machine("test")
        machine.command(self.body)
        self.assertRaisesRegex(RuntimeError, "only a Service", machine.sandbox().propose, {"op": "schedule"})

    def test_the_last_call_wins(self) -> None:
        steps = {"s": self.make_scheduler(t=3), "e": lambda state: state.expire("t", 2), "n": lambda state: state.expire("t", None),
                 "d": lambda state: state.pop("t"), "p": lambda state: state.__setitem__("t", make_command("other"))}
        self.on_fire = lambda state, name: state.setdefault("fired", name)
        for order, expected in {"se": "expiry", "ses": "timer", "sn": "key", "sd": None, "sdp": "key", "sds": "timer", "sp": "timer"}.items():
            for groups in ([order], order):  # In one command, and in several.
                with self.subTest(order=order, commands=len(groups)):
                    self.node, box = FakeNode(self.service), self.service.sandbox()
                    for group in groups:
                        self.assertIn("result", self.propose(lambda state: [steps[step](state) for step in group]))
                        box.propose(RUN)
                    keys = self.node.keys
                    self.assertEqual([bool(keys.values), bool(keys.delays), bool(keys.timers)],
                                     [expected is not None, expected == "expiry", expected == "timer"])
                    box.advance(3)
                    self.assertEqual(list(box.query({"op": "dump"})), {"timer": ["fired"], "key": ["t"]}.get(expected, []))

    def test_clients_do_not_know_a_private_command(self) -> None:
        unknown = 'unknown command "fire"; the commands are: run'
        forged = FIRE | {"timers": [{"key": "t", "at_ms": 0}], "is_timer": True}
        self.assertEqual(self.node.prepare([FIRE, forged]), [{"refused": unknown}] * 2)
        self.assertRegex(self.node.query(FIRE)["refused"], '^unknown query "fire"')
        self.assertRaisesRegex(Refused, unknown, self.service.sandbox().propose, FIRE)
        self.node.send('{"do":"hello","version":1}')
        self.assertEqual(self.node.response["operations"]["commands"], [{"op": "run"}])

    def test_a_private_command_is_defined_like_any_other(self) -> None:
        def run(state: State) -> None: ...
        def fire(state: State) -> None: ...
        def pay(state: State, amount: set[int]) -> None: ...
        self.assertRaisesRegex(ValueError, "already", self.service.private_command, run)
        self.assertRaisesRegex(ValueError, "already", self.service.command, fire)
        self.service.private_command(pay)
        self.assertRaisesRegex(TypeError, "arrive as JSON", self.service.sandbox)


class PythonDueTimerTest(TimerTest):
    def check_cache(self) -> None:
        self.assertEqual(self.propose(lambda state: [len(state), dict(state.items())])["result"], [len(self.node.keys.values), self.node.keys.values])

    def test_the_handler_sees_its_key_deleted(self) -> None:
        self.on_fire = lambda state, name: [name in state, len(state), list(state), list(state.keys(reverse=True))]
        for cached in (False, True):
            self.propose(self.make_scheduler(a=1, b=2, c=3))
            self.check_cache()
            expected = [[False, 2, ["b", "c"], ["c", "b"]], [False, 1, ["c"], ["c"]], [False, 0, [], []]]
            self.assertEqual(self.node.run_timers(cached=cached), [{"result": result} for result in expected])
            self.check_cache()

    def test_timers_that_read_nothing_need_no_round_trip(self) -> None:
        self.propose(self.make_scheduler(a=1, b=2))
        self.node.run_timers(cached=False)
        self.assertEqual((self.node.reads, self.node.keys.values), (0, {}))

    def test_a_timer_recurs_with_the_same_command(self) -> None:
        self.propose(self.make_scheduler(t=1))
        self.check_cache()
        self.on_fire = lambda state, name: self.make_scheduler(t=1)(state)
        for second in (2, 3):
            self.assertEqual(self.node.run_timers(), [{"result": None, "put": {"t": FIRE}, "schedule": {"t": (NOW + second) * 1000}}])
            self.check_cache()

    def test_a_refusal_ends_a_timer_and_an_error_keeps_it(self) -> None:
        self.propose(self.make_scheduler(a=1, b=2, c=3, d=4))
        self.node.keys.values["c"] = {"op": "removed"}
        errors = {"a": Refused("no"), "b": KeyError()}
        self.on_fire = lambda state, name: (list(state), throw(errors[name])) if name in errors else [state.index, list(state)]
        outcomes = self.node.run_timers(cached=False)
        self.assertEqual([list(outcome) for outcome in outcomes[:3]], [["refused", "refusal"], ["refused"], ["refused"]])
        self.assertEqual(outcomes[3], {"result": [2, ["b", "c"]]})
        self.check_cache()

    def test_a_batch_ends_before_a_timer_that_was_changed(self) -> None:
        changes = [lambda state: state.pop("c"), lambda state: state["c"].update(name="x"), lambda state: state.expire("c", None),
                   lambda state: state.schedule("c", state["c"], after=9)]
        for change, count in [*((change, 2) for change in changes), (lambda state: state["c"], 4)]:
            self.propose(self.make_scheduler(a=1, b=2, c=3, d=4))
            self.on_fire = lambda state, name: change(state) if name == "a" else None
            self.assertEqual(len(self.node.run_timers()), count)

    def test_the_time_is_at_least_the_timers(self) -> None:
        random = Random(1)
        self.on_fire = lambda state, name: state.now
        for _ in range(500):
            at = NOW + random.choice([random.random(), random.randrange(1000) / 1000])
            at = random.choice([at, math.nextafter(at, math.inf)])
            self.propose(lambda state: state.schedule("t", FIRE, at=at))
            self.assertTrue(at <= self.node.run_timers()[0]["result"] <= at + 0.001, at)
        self.propose(self.make_scheduler(t=-5))
        self.assertEqual(self.node.run_timers(), [{"result": NOW}])

    def test_failures_do_not_flood_the_log(self) -> None:
        self.propose(self.make_scheduler(**{str(number): 1 for number in range(100)}))
        self.on_fire = lambda state, name: 1 / 0
        with patch.object(_errors, "LOG_INTERVAL", 1000):
            self.assertEqual(len(self.node.run_timers()), 100)
        self.assertEqual(sys.stderr.getvalue().count("Traceback"), _errors.TRACEBACKS_PER_INTERVAL)


class PythonSandboxTimerTest(TimerTest):
    def setUp(self) -> None:
        super().setUp()
        self.box = self.service.sandbox()
        self.fired: list[Any] = []

    def schedule(self, **delays: float) -> None:
        self.body = self.make_scheduler(**delays)
        self.box.propose(RUN)

    def test_timers_run_at_their_times_and_then_by_key(self) -> None:
        self.on_fire = lambda state, name: self.fired.append((name, state.now - NOW, state.index))
        self.schedule(c=2, b=2, d=1, late=3.001, past=-1, a=1)
        self.schedule(a=3)
        self.box.advance(3)
        self.assertEqual(self.fired, [("past", 0, 3), ("d", 1, 4), ("b", 2, 5), ("c", 2, 6), ("a", 3, 7)])
        self.assertEqual(list(self.box.query({"op": "dump"})), ["late"])

    def test_keys_expire_between_timers(self) -> None:
        self.on_fire = lambda state, name: self.fired.append("lease" in state)
        self.body = lambda state: (state.setdefault("lease"), state.expire("lease", 2))
        self.box.propose(RUN)
        self.schedule(a=1, b=2)
        self.box.advance(10)
        self.assertEqual(self.fired, [True, False])

    def test_a_timer_recurs(self) -> None:
        self.on_fire = lambda state, name: self.fired.append(state.now - NOW) or self.make_scheduler(t=60)(state)
        self.schedule(t=60)
        with patch.object(_service_sandbox, "MAX_CHAINED_TIMERS", 1):
            self.box.advance(200)
            self.box.advance(40)
        self.assertEqual(self.fired, [60, 120, 180, 240])

    def test_a_failure_is_raised_after_the_other_timers_and_stays(self) -> None:
        errors = {"a": Refused("no"), "b": KeyError("first"), "c": ValueError()}
        self.on_fire = lambda state, name: throw(errors[name]) if name in errors else self.fired.append((name, state.now - NOW))
        self.schedule(a=1, b=2, c=3, d=4)
        self.assertRaisesRegex(KeyError, "first", self.box.advance, 10)
        self.assertEqual(list(self.box.query({"op": "dump"})), ["b", "c"])
        errors.clear()
        self.box.advance(0)
        self.assertEqual(self.fired, [("d", 4), ("b", 10), ("c", 10)])

    def test_a_rejected_outcome_is_a_failure(self) -> None:
        self.on_fire = lambda state, name: {1}
        self.schedule(t=1)
        self.assertRaisesRegex(Refused, "the type set", self.box.advance, 1)
        self.assertEqual(self.box.query({"op": "dump"}), {"t": FIRE})

    def test_only_an_endless_chain_is_an_error(self) -> None:
        patch.object(_service_sandbox, "MAX_CHAINED_TIMERS", 10).start()
        self.schedule(**{str(number): 1 for number in range(50)})
        self.box.advance(1)
        self.on_fire = lambda state, name: self.make_scheduler(t=0)(state)
        self.schedule(t=1)
        self.assertRaisesRegex(RuntimeError, 'already due, such as "t"', self.box.advance, 1)

    def test_a_timer_at_or_before_its_parent_goes_behind_those_that_are_due(self) -> None:
        @self.service.command
        def begin(state: State, early: int) -> None:
            state["early"] = early
            self.make_scheduler(b=-5, c=0, d=1)(state)

        def fire(state: State, name: str) -> None:
            state["order"] = state.get("order", "") + name
            if name == "b":
                self.make_scheduler(a=-state["early"])(state)
        self.on_fire = fire
        for early, order in (4, "bacd"), (5, "bcad"), (6, "bcad"):
            sandbox = self.service.sandbox()
            sandbox.propose({"op": "begin", "early": early})
            sandbox.advance(1)
            self.assertEqual(sandbox.query({"op": "dump"})["order"], order)
