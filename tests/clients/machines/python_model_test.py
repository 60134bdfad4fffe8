"""A Python service behaves like a plain dict, whatever its batches and caches are."""

import os
import unittest
from collections.abc import Iterator
from copy import deepcopy
from itertools import islice, product
from random import Random
from typing import Any
from unittest.mock import patch

from fake_node import FakeNode, Keys
from raftd.machine import Refused, Service, _cache, _service_state

SEEDS = int(os.environ.get("SEEDS", 40))
KEYS = ["".join(letters) for length in range(4) for letters in product("\0aé😀", repeat=length)]
VALUES = [None, 0, 1.5, "", "Zoë", [], [1], {"a": [True]}, "x" * 5000]

service = Service("model")


class Model(dict):
    def __init__(self, keys: Keys) -> None:
        super().__init__(deepcopy(keys.values))
        self.delays = dict(keys.delays)

    def pop(self, key: str, default: Any) -> Any:
        self.delays.pop(key, None)
        return super().pop(key, default)

    def expire(self, key: str, seconds: int | None) -> None:
        self.delays.pop(key, None)
        if seconds is not None:
            self.delays[key] = seconds * 1000

    def items(self, prefix: str, start: str, reverse: bool) -> Iterator[tuple[str, Any]]:
        ahead = [key for key in sorted(KEYS, reverse=reverse) if not start or (key <= start if reverse else key >= start)]
        return ((key, self[key]) for key in ahead if key.startswith(prefix) and key in self)


def take_step(state: Any, random: Random, key: str, may_scan: bool = True) -> Any:
    match random.choice(["put", "put", "put", "get", "has", "pop", "pop", "append", "len", "expire", "scan"]):
        case "put":
            state[key] = deepcopy(random.choice(VALUES))
        case "get":
            return deepcopy(state.get(key, "absent"))
        case "has":
            return key in state
        case "pop":
            return state.pop(key, "absent")
        case "append" if isinstance(state.get(key), list):
            state[key].append(2)
        case "len":
            return len(state)
        case "expire" if key in state:
            state.expire(key, random.choice([None, 0, 7]))
        case "scan" if may_scan:
            entries = state.items(key[:random.randrange(3)], random.choice(["", key]), reverse=random.random() < 0.5)
            entries = islice(entries, random.choice([1, 3, 50]))
            return [[name, deepcopy(value), take_step(state, random, random.choice([name, random.choice(KEYS)]), random.random() < 0.1)]
                    for name, value in entries]


@service.command
@service.query
def run(state: Any, seed: float) -> Any:
    random = Random(seed)
    results = [take_step(state, random, random.choice(KEYS)) for _ in range(random.choice([1, 2, 10]))]
    if random.random() < 0.15:
        raise Refused("no", data=results)
    return results


@service.command
def cycle(state: Any, user: Any) -> Any:
    """Counts from absent to 2, and then deletes the key."""
    key = f"user/{user}/count"
    count = state.pop(key, 0)
    if count < 2:
        state[key] = count + 1
    return count


def run_directly(keys: Keys, seed: float) -> dict[str, Any]:
    model = Model(keys)
    try:
        result = run(model, seed)
    except Refused as refusal:
        return {"refused": "no", "refusal": {"data": refusal.data}}
    keys.values, keys.delays = dict(model), model.delays
    return {"result": result}


class PythonTest(unittest.TestCase):
    def test_outcomes_and_changes_equal_those_of_direct_execution(self) -> None:
        for seed in range(SEEDS):
            random = Random(seed)
            limits = {"MAX_BYTES": random.choice([500, 8000, 10**8]), "MIN_SCAN_KEYS": random.choice([2, 4, 16]),
                      "MAX_PAGE_KEYS": random.choice([2, 100]), "MAX_CACHED_WRITES": random.choice([5, 100]),
                      "KEYS_PER_MISS": random.choice([1, 40])}
            with self.subTest(seed=seed), patch.multiple(_cache, **limits), patch.object(_service_state, "MAX_INSERTIONS", seed % 3):
                self.check_history(random)

    def check_history(self, random: Random) -> None:
        node = FakeNode(service)
        node.max_items = random.choice([2, 5, 1000])
        applied = Keys()
        is_committed = False
        expired: list[str] = []
        queried = None
        for _ in range(30):
            expected, prepared = deepcopy(applied), deepcopy(applied)
            seeds = [random.random() for _ in range(random.randint(1, 6))]
            node.keys = prepared
            outcomes = node.prepare([{"op": "run", "seed": seed} for seed in seeds], cached=is_committed, expired=expired)
            for seed, outcome in zip(seeds, outcomes, strict=True):
                self.assertEqual({name: outcome[name] for name in outcome.keys() - {"put", "delete", "expire"}}, run_directly(expected, seed))
            self.assertEqual((prepared.values, prepared.delays), (expected.values, expected.delays))

            node.keys = applied
            for seed in seeds[:random.randrange(3)]:  # These visit the keys that were just prepared.
                self.assertEqual(node.query({"op": "run", "seed": seed}, queried == applied.values), run_directly(deepcopy(applied), seed))
                queried = deepcopy(applied.values)

            is_committed = random.random() < 0.8
            for outcome in outcomes if is_committed else outcomes[:random.randrange(len(outcomes))]:
                applied.apply(outcome)
            expired = [key for key in applied.delays if random.random() < 0.3]
            applied.apply({"delete": expired})

    @patch.object(_cache, "MAX_BYTES", 40_000)
    def test_commands_share_reads_of_keys_that_contain_an_argument(self) -> None:
        random = Random(1)
        node = FakeNode(service)
        node.keys.values = {f"user/{user}/count": 1 for user in range(0, 2000, 2)}
        expected = dict(node.keys.values)
        users = [random.randrange(random.choice([20, 2000])) for _ in range(2000)]
        invalid = [None, {"op": "cycle"}, {"op": "cycle", "user": "\ud800"}]
        outcomes = node.prepare([{"op": "cycle", "user": user} for user in users] + invalid)
        self.assertEqual([outcome.get("result") for outcome in outcomes], [cycle(expected, user) for user in users] + [None] * len(invalid))
        self.assertEqual(node.keys.values, expected)
        self.assertLess(node.reads, 300)

    def test_the_sandbox_equals_direct_execution(self) -> None:
        box, expected = service.sandbox(), Keys()
        for seed in range(10 * SEEDS):
            outcome = run_directly(expected, seed)
            if "result" in outcome:
                self.assertEqual(box.propose({"op": "run", "seed": seed}), outcome["result"])
            else:
                self.assertRaises(Refused, box.propose, {"op": "run", "seed": seed})
            if seed % 10 == 0:
                box.advance(7)
                expected.apply({"delete": list(expected.delays)})
