"""Python's handlers without a node: the sandbox, signatures and annotations."""

import enum
import unittest
import warnings
from dataclasses import dataclass
from typing import Any, Optional

from raftd.machine import Machine, Refused, Service, State

shop = Machine("shop")


class Key(str, enum.Enum):
    CART = "cart"


@shop.command
def add(state: State, count: int, price: float = 1, tags: "list[str] | None" = None, note: Optional[str] = None) -> Any:
    state.setdefault(Key.CART, []).append((count, price))
    state.expire("cart", 60)
    return price / count, state.index, state.now


@shop.command
def clear(state: State, **ignored: Any) -> Any:
    return state.pop("cart", None)


@shop.query
def dump(state: State) -> Any:
    return dict(state.items())


class PythonTest(unittest.TestCase):
    def setUp(self) -> None:
        warnings.filterwarnings("ignore", ".*which JSON does not keep")
        self.box = shop.sandbox()

    def test_values_pass_through_json_and_expire(self) -> None:
        self.assertEqual(self.box.propose({"op": "add", "count": 2, "tags": ("a",)}), [0.5, 1, 1_893_456_000])
        self.assertEqual(shop.sandbox().query({"op": "dump"}), {})
        self.box.advance(59.999)
        self.assertEqual(self.box.query({"op": "dump"}), {"cart": [[2, 1]]})
        self.box.advance(0.001)
        self.assertIsNone(self.box.propose({"op": "clear"}))
        self.assertEqual(self.box.propose({"op": "add", "count": 1, "price": 3, "note": None}), [3, 3, 1_893_456_060])
        self.assertEqual(self.box.propose({"op": "clear", "any": 1}), [[1, 3]])

    def test_the_original_exception_is_raised_after_the_rollback(self) -> None:
        self.assertRaises(ZeroDivisionError, self.box.propose, {"op": "add", "count": 0})
        self.assertEqual(self.box.query({"op": "dump"}), {})

    def test_an_immutable_exception_is_raised_unchanged(self) -> None:
        @dataclass(frozen=True)
        class Taken(Refused):
            seat: str

        def book(state: State) -> None:
            raise Taken("a")
        for program in (Machine("seats"), Service("seats")):
            program.command(book)
            with self.subTest(type(program).__name__):
                self.assertRaises(Taken, program.sandbox().propose, {"op": "book"})

    def test_annotations_are_checked(self) -> None:
        for members, reason in (
            ({"count": "1"}, 'argument "count" must be int, not str'),
            ({"count": True}, 'argument "count" must be int, not bool'),
            ({"count": 1.5}, 'argument "count" must be int, not float'),
            ({"price": None}, 'argument "price" must be float or int, not NoneType'),
            ({"tags": {}}, 'argument "tags" must be list or NoneType, not dict'),
            ({"note": 1}, 'argument "note" must be str or NoneType, not int'),
            ({"state": 1}, 'unknown argument "state"'),
        ):
            self.assertRaisesRegex(Refused, f"^add: {reason}$", self.box.propose, {"op": "add", "count": 1, **members})

    def test_mistakes_in_the_definition_raise_at_once(self) -> None:
        self.assertRaisesRegex(ValueError, "name", Machine, "my shop")
        self.assertRaisesRegex(ValueError, "version", Machine, "shop", version=2)
        self.assertRaisesRegex(ValueError, "already", shop.command, add)
        self.assertRaisesRegex(TypeError, "state", shop.command, lambda: None)
        self.assertRaisesRegex(TypeError, '"op"', shop.command, lambda state, op: None)
        self.assertRaisesRegex(TypeError, "generator", shop.query, lambda state: (yield))

    def test_each_call_gets_its_own_copy_of_a_default(self) -> None:
        machine = Machine("defaults")

        @machine.command
        def push(state: State, cart: Any = {"items": []}) -> Any:
            cart["items"].append(1)
            return cart["items"]
        box = machine.sandbox()
        self.assertEqual([box.propose({"op": "push"}) for _ in range(2)], [[1], [1]])
        self.assertEqual(box.propose({"op": "push", "cart": {"items": [0]}}), [0, 1])

    def test_keys_that_collide_in_json_are_rejected(self) -> None:
        machine = Machine("votes")

        @machine.command
        def vote(state: State, choice: Any) -> None:
            for votes in state.setdefault("votes", [{}, {}]):
                votes[choice] = 1
        box = machine.sandbox()
        for choice in (1, -1.5e30, True, None):
            box.propose({"op": "vote", "choice": choice})
            self.assertRaisesRegex(Refused, "equal in JSON", box.propose, {"op": "vote", "choice": choice})
