"""A Python service rejects a request that it cannot serve as its author or its client has meant, and changes nothing."""

import asyncio
import functools
import threading
import warnings
from typing import Any
from unittest.mock import patch

from raftd.machine import Machine, Refused, Service, State
from raftd.machine._store import Store
from service_case import RUN, ServiceTest

LONG = "0.12345678901234567890123"


async def credit(state: State) -> None:
    state["seller"] = 1


def pay(state: State) -> None:
    state["buyer"] = -1
    credit(state)


def credit_each(state: State, sellers: list[str]) -> Any:
    for seller in sellers:
        state[seller] = 1
        yield seller


def settle(state: State) -> None:
    credit_each(state, ["seller"])


class PythonMistakesTest(ServiceTest):
    def test_dropped_coroutine_rejects_the_command_whatever_the_filters_are(self) -> None:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            for _ in range(2):
                self.check_limit(pay, "^run: credit is async")
        self.assertEqual(self.propose(len), {"result": 0})

    def test_coroutine_that_runs_to_its_end_counts(self) -> None:
        self.assertEqual(self.propose(lambda state: asyncio.run(credit(state))), {"result": None, "put": {"seller": 1}})

    def test_coroutine_outside_of_a_handler_still_gets_its_warning(self) -> None:
        with self.assertWarnsRegex(RuntimeWarning, "never awaited"):
            pay({})

    def test_use_by_another_thread_rejects_the_command(self) -> None:
        def pay_in_thread(state: State) -> None:
            state["buyer"] = -1
            thread = threading.Thread(target=state.setdefault, args=("seller", 1))
            thread.start()
            thread.join()
        self.check_limit(pay_in_thread, "only the handler's own thread")

    def test_new_thread_rejects_the_command_if_it_keeps_the_state(self) -> None:
        def start_timer(*arguments: object) -> None:
            timer = threading.Timer(60, print, arguments)
            self.addCleanup(timer.join)
            self.addCleanup(timer.cancel)
            timer.start()
        self.check_limit(start_timer, "only the handler's own thread")
        self.assertEqual(self.propose(lambda state: start_timer("a line for the log")), {"result": None})

    def test_dropped_generator_stops_the_start(self) -> None:
        service = Service("test")

        @service.command
        def complete(state: State) -> Any:
            return list(credit_each(state, ["seller"]))
        self.assertEqual(service.sandbox().propose({"op": "complete"}), ["seller"])

        @service.command
        def incomplete(state: State) -> None:
            settle(state)
        self.assertRaisesRegex(TypeError, "^settle: credit_each is a generator", service.sandbox)

    def test_variable_with_the_name_of_a_generator_is_none(self) -> None:
        service = Service("test")

        @service.command
        def shadowed(state: State) -> Any:
            def notify(credit_each: Any) -> None:
                credit_each()
            notify(list)
            return list(credit_each(state, ["seller"]))

        @service.command
        def imported(state: State) -> Any:
            def notify() -> None:
                from builtins import list as credit_each
                credit_each()
            notify()
            return list(credit_each(state, ["seller"]))
        for op in "shadowed", "imported":
            self.assertEqual(service.sandbox().propose({"op": op}), ["seller"])

    def test_decorated_function_has_other_variables_than_its_wrapper(self) -> None:
        def decorate(function: Any) -> Any:
            @functools.wraps(function)
            def wrapper(*arguments: Any) -> Any:
                return function(*arguments)
            return wrapper

        @decorate
        def visit(names: list[str], function: Any) -> Any:
            for name in names:
                function(name)
                yield name
        service = Service("test")

        @service.command
        def complete(state: State) -> Any:
            return list(visit(["seller"], len))
        self.assertEqual(service.sandbox().propose({"op": "complete"}), ["seller"])

    def test_machine_applies_a_stored_command_as_it_always_has_but_its_sandbox_rejects_it(self) -> None:
        machine = Machine("test")
        machine.command(pay)
        with self.assertWarnsRegex(RuntimeWarning, "never awaited"):
            self.assertEqual(machine._commands.call(Store(), {"do": "apply", "command": {"op": "pay"}}), ("null", ([("buyer", "-1")], {})))
            self.assertRaisesRegex(Refused, "credit is async", machine.sandbox().propose, {"op": "pay"})

    def test_only_a_command_may_have_remarks(self) -> None:
        self.body = len
        outcomes = self.node.prepare([RUN | {"comment": "", "note": ""}, RUN | {"argumnet": 1}])
        self.assertEqual(outcomes, [{"result": 0}, {"refused": 'run: unknown argument "argumnet"', "invalid": True}])
        self.assertEqual(self.node.query(RUN | {"note": ""}), {"refused": 'run: unknown argument "note"', "invalid": True})

    def test_handler_gets_the_remarks_that_it_takes(self) -> None:
        @self.service.command
        def named(state: State, note: str) -> Any:
            return note

        @self.service.command
        def surplus(state: State, **rest: Any) -> Any:
            return rest
        outcomes = self.node.prepare([{"op": op, "comment": "a", "note": "b"} for op in ("named", "surplus")])
        self.assertEqual(outcomes, [{"result": "b"}, {"result": {"comment": "a", "note": "b"}}])

    def test_query_cannot_write(self) -> None:
        self.node.keys.values = {"key": 1}
        for self.body in (lambda state: state.setdefault("new", 1), lambda state: state.pop("key"), lambda state: state.expire("key", 1)):
            self.assertIn("a query cannot change the state", self.node.query(RUN)["refused"])

    def test_argument_that_a_float_would_round_fails_only_its_command(self) -> None:
        self.body = len
        exact = ["1.10", "0.30000000000000004", "0.10000000000000001", "-1.50000000000000000000", "1e308", "5E-324", "0e999", f'"{LONG}"']
        rounded = [LONG, "-1234567890123456.7", "9007199254740993.0", "1e999", "1e-999", "1e" + "9" * 30]
        for number in exact + rounded:
            request = f'{{"do":"prepare","index":1,"commands":[{{"op":"run","argument":[{number}]}},{{"op":"run"}}]}}'
            with patch("raftd.machine._service_protocol.BATCH_SECONDS", 60):
                first, second = self.node.send(request)
            self.assertEqual("send it as a string" in first.get("refused", ""), number in rounded, number)
            self.assertEqual(second, {"result": 0})

    def test_stored_number_is_never_written_back_rounded(self) -> None:
        texts = {"order": f'{{"price":{LONG},"count":1}}', "price": LONG}
        self.node.keys.values = dict.fromkeys(texts)
        patch.object(self.node.keys, "get_text", texts.get).start()
        self.assertEqual(self.propose(lambda state: len(list(state.values()))), {"result": 2})
        self.check_error(lambda state: state["order"].update(count=2), "a float would round")
        self.check_error(lambda state: state.__setitem__("price", state["price"] + 1), "a float would round")
        self.assertEqual(self.propose(lambda state: state.__setitem__("price", 1)), {"result": None, "put": {"price": 1}})
