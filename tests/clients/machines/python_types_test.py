"""No type changes silently: a Python Service rejects it, and the sandbox of a Machine warns."""

import enum
import io
import json
import logging
import random
import shutil
import subprocess
import sys
import time
import unittest
import warnings
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import redirect_stderr
from datetime import datetime
from decimal import Decimal
from inspect import Parameter
from pathlib import Path
from typing import Annotated, Any, Literal, NewType, Optional, TypedDict
from unittest.mock import Mock
from uuid import uuid4

from fake_node import FakeNode
from raftd.machine import Machine, Refused, Service, State

try:
    from pydantic import BaseModel, Field, PositiveInt, validate_call
except ImportError:
    validate_call = None


class Tier(str, enum.Enum):
    VIP = "vip"


class Tree(TypedDict):
    children: "list[Tree]"


class Priced(TypedDict):
    price: Decimal


def define(annotation: Any = Any, body: Any = lambda state: None, kind: Any = Service, default: Any = None) -> Any:
    program = kind("types")

    @program.command
    def run(state: State, x: annotation = default) -> Any:
        return body(state)
    return program


class PythonTest(unittest.TestCase):
    def test_annotations_that_json_cannot_satisfy(self) -> None:
        for annotation, name in ((Decimal, "Decimal"), (Tier, "Tier"), (Optional["datetime"], "datetime"), (list[Priced], "Decimal"),
                                 (tuple[int, ...], "tuple"), (dict[int, str], "dict"), (Literal[Tier.VIP], "Tier"), ("Missing", "Missing")):
            pattern = f'run: the parameter "x" is declared with {name}.*@validate_call'
            self.assertRaisesRegex(TypeError, pattern, define(annotation).sandbox)
            self.assertRaisesRegex(TypeError, pattern, define(annotation).run)
            self.assertWarnsRegex(RuntimeWarning, pattern, define(annotation, kind=Machine).sandbox)

    def test_a_default_that_json_cannot_satisfy(self) -> None:
        pattern = '"x" has a default of type Decimal'
        self.assertRaisesRegex(TypeError, pattern, define(Parameter.empty, default=Decimal(1)).sandbox)
        self.assertWarnsRegex(RuntimeWarning, pattern, define(Parameter.empty, default=Decimal(1), kind=Machine).sandbox)
        for default in (None, 1, [], object()):
            define(Parameter.empty, default=default).sandbox().propose({"op": "run", "x": 1.5})

    def test_other_names_for_json_types_are_checked(self) -> None:
        for annotation, value in ((Annotated[int, "seats"], 5), (NewType("Id", int), 5), (Literal[1, None], 1), (Tree, {"children": []}),
                                  (Sequence[float], [1]), (Mapping[str, Any], {}), ("Optional[Tree]", None)):
            box = define(annotation).sandbox()
            box.propose({"op": "run", "x": value})
            self.assertRaisesRegex(Refused, "not str", box.propose, {"op": "run", "x": "5"})

    def test_inherited_members_are_resolved_in_their_own_module(self) -> None:
        class Forest(Tree):
            __module__ = "json"  # That module lacks the name Tree.
        define(Forest).sandbox().propose({"op": "run", "x": {"children": []}})

    def test_values_that_would_change(self) -> None:
        for value, pattern in (((1,), "type tuple.*use list"), ({1: 2}, "key of type int"), (Counter(), "type Counter.*use dict"),
                               ({"tier": Tier.VIP}, r"type Tier at .*\['tier'\].*\.value"), (datetime.now(), "type datetime.*isoformat"),
                               (Decimal(1), "type Decimal.*use str"), (float("nan"), "float nan")):
            for error, body in ((TypeError, lambda state: state.setdefault("a", value)),
                                (Refused, lambda state: state.setdefault("a", []).append(value))):
                self.assertRaisesRegex(error, f'the value of "a" has .*{pattern}', define(body=body).sandbox().propose, {"op": "run"})

    def test_a_machine_only_warns(self) -> None:
        for body, expected in ((lambda state: state.setdefault("a", (1,)), ["type tuple"]), (lambda _: uuid4().hex, ["two runs"]),
                               (lambda state: state.setdefault("a", []).append(uuid4().hex), ["two runs"]),
                               (lambda _: time.time(), ["two runs"]), (lambda _: datetime.now().year, ["two runs"]),
                               (lambda _: random.randrange(9), ["two runs"]), (lambda state: random.Random(state.index).random(), []),
                               (lambda _: logging.makeLogRecord({}).msg, []),
                               (lambda state: state.setdefault("a", []).append([state.random(), state.now]), [])):
            with warnings.catch_warnings(record=True) as caught:
                warnings.simplefilter("error")
                define(body=body, kind=Machine).sandbox().propose({"op": "run"})
            for warning, text in zip(caught, expected, strict=True):
                self.assertIn(text, str(warning.message))

    def test_the_sandbox_of_a_machine_calls_a_mock_once(self) -> None:
        box = define(body=Mock(side_effect=[1, 2]), kind=Machine).sandbox()
        self.assertEqual([box.propose({"op": "run"}) for _ in range(2)], [1, 2])

    def repeat_in_new_python(self) -> None:
        """Runs the current test in an interpreter from conda-forge, since Debian 12 has Python 3.11 and pydantic 1."""
        here = Path(__file__).parent
        programs = subprocess.check_output([here / "../../fetch", "python-3.14", "python=3.14", "pydantic=2"], text=True).strip()
        script = "from pydantic import validate_call; import annotationlib, unittest; unittest.main(None)"
        child = subprocess.run([f"{programs}/python3", "-c", script, self.id()], cwd=here, capture_output=True, text=True)
        self.assertEqual(child.returncode, 0, child.stderr)

    @unittest.skipUnless(sys.version_info >= (3, 14) or shutil.which("micromamba"), "needs Python 3.14 or micromamba")
    def test_deferred_annotations(self) -> None:
        if sys.version_info < (3, 14):
            return self.repeat_in_new_python()
        service, faulty = Service("deferred"), Service("faulty")

        @service.command
        def run(state: OnlyForTypeChecker, x: int | Tree) -> None:  # noqa: F821
            pass

        @faulty.command
        def fail(state: State, x: Annotated[int, Missing(gt=0)]) -> None:  # noqa: F821
            pass
        service.sandbox().propose({"op": "run", "x": {"children": []}})
        self.assertRaisesRegex(Refused, "must be int or dict, not str", service.sandbox().propose, {"op": "run", "x": "5"})
        self.assertRaisesRegex(TypeError, "Missing.*, which is not defined at run time", faulty.sandbox)

    def check_other_annotations(self, source: str) -> None:
        """The source defines the handler `run` of a program, with an x of the type int."""
        for kind in Service, Machine:
            program = kind("others")
            exec(f"{source}\ndefine(program, int)", {"program": program, "json": json})
            box = program.sandbox()
            box.propose({"op": "run", "x": 1})
            self.assertRaisesRegex(Refused, "must be int, not str", box.propose, {"op": "run", "x": "5"})

    def test_a_quoted_name_for_the_type_checker_spoils_no_other(self) -> None:
        define = "def define(program, Local):\n @program.command\n def run({}) -> {}: pass"
        self.check_other_annotations(define.format("state: 'Missing', x: Local", "'Missing'"))
        self.check_other_annotations("from __future__ import annotations\n" + define.format("state: Missing, x: int", "Missing"))

    @unittest.skipUnless(sys.version_info >= (3, 14) or shutil.which("micromamba"), "needs Python 3.14 or micromamba")
    def test_an_unquoted_name_for_the_type_checker_spoils_no_other(self) -> None:
        if sys.version_info < (3, 14):
            return self.repeat_in_new_python()
        for missing in "Missing", "Missing[int] | None", "json.missing.Name":
            self.check_other_annotations(f"def define(program, Local):\n @program.command\n def run(state: {missing}, x: Local) -> {missing}: pass")

        class Order(TypedDict):
            price: Missing  # noqa: F821
        self.assertRaisesRegex(TypeError, "Missing, which is not defined at run time", define(Order).sandbox)

    @unittest.skipUnless(validate_call or shutil.which("micromamba"), "needs pydantic 2 or micromamba")
    def test_pydantic_converts_and_validates(self) -> None:
        if not validate_call:
            return self.repeat_in_new_python()

        class Item(BaseModel):
            price: Decimal
        service = Service("shop")

        @service.command
        @validate_call
        def buy(state: State, item: Item, count: int) -> str:
            state["item"] = item.model_dump(mode="json") if count else item
            return str(item.price * count)
        with redirect_stderr(io.StringIO()):
            good, invalid, stored = FakeNode(service).prepare([{"op": "buy", "item": {"price": price}, "count": count}
                                                               for price, count in (("1.10", "3"), ("secret", 1), ("1", 0))])
        self.assertEqual(good, {"result": "3.30", "put": {"item": {"price": "1.10"}}})
        self.assertEqual(invalid, {"refused": "ValidationError: item.price: Input should be a valid decimal", "invalid": True})
        self.assertIn('type Item, which JSON does not keep; use its .model_dump(mode="json")', stored["refused"])

    @unittest.skipUnless(validate_call or shutil.which("micromamba"), "needs pydantic 2 or micromamba")
    def test_constraints_need_validate_call(self) -> None:
        if not validate_call:
            return self.repeat_in_new_python()
        for annotation, default in ((PositiveInt, 1), (list[PositiveInt] | None, None), (Annotated[int, Field(gt=0)], 1), (int, Field(gt=0))):
            self.assertRaisesRegex(TypeError, '"x" has the constraint.*@validate_call', define(annotation, default=default).sandbox)

    @unittest.skipUnless(validate_call or shutil.which("micromamba"), "needs pydantic 2 or micromamba")
    def test_pydantic_checks_the_names_of_arguments(self) -> None:
        if not validate_call:
            return self.repeat_in_new_python()
        service = Service("mail")

        @service.command
        @validate_call
        def send(state: State, sender: Annotated[str, Field(alias="from")], copies: Annotated[list[str], Field(alias="cc")] = []) -> list[str]:
            copies.append(sender)
            return copies
        with redirect_stderr(io.StringIO()):
            requests = ({"from": "ann"}, {"from": "bob"}, {}, {"from": "ann", "x": 1}, {"from": "ann", "state": 1})
            first, second, *rejected = FakeNode(service).prepare([{"op": "send"} | arguments for arguments in requests])
        self.assertEqual([first, second], [{"result": ["ann"]}, {"result": ["bob"]}])
        for outcome, name in zip(rejected, ("from", "x", "state"), strict=True):
            self.assertIn(f"ValidationError: {name}: ", outcome["refused"])
