"""Reverting a transaction, beside that transaction, which writes the same keys. Also raftctl del, which looks up its own revert."""

import itertools
import json
from collections.abc import Callable, Iterator
from functools import partial

from key_node import KeyNode, start_node
from wide_rows import Row, alternate, timed

MANY = 5000
OTHERS = 100_000


def compare(node: KeyNode, title: str, keys: int, rounds: int) -> Iterator[Row]:
    values = itertools.count()

    def build_txn() -> object:
        value = f"{next(values):020}"
        return {"op": "txn", "then": [{"op": "set", "key": f"app/config/{number:07}", "value": value} for number in range(keys)]}

    def time_txn(send: Callable[[object], object]) -> float:
        return timed(partial(send, build_txn()))()

    def time_revert(revert: Callable[[int], object]) -> float:
        return timed(partial(revert, node.propose(build_txn())["index"]))()

    def revert_by_http(index: int) -> None:
        assert node.propose({"op": "revert", "prefix": "app/config/", "before": index})["result"]["restored"] == keys

    def propose_by_raftctl(command: object) -> None:
        node.raftctl("propose", "--file", "-", text=json.dumps(command))
    node.propose(build_txn())
    pairs = {"HTTP: revert": (revert_by_http, node.propose),
             "raftctl revert": (lambda index: node.raftctl("revert", "--prefix", "app/config/", "--before", str(index)), propose_by_raftctl),
             "Python: revert": (partial(node.python.revert_prefix, "app/config/"), node.python.propose)}
    for name, (revert, send) in pairs.items():
        yield Row(f"{name} of {title}", "a txn of the same keys", None,
                  *alternate(rounds * (5 if keys == 1 else 1), partial(time_revert, revert), partial(time_txn, send)))


def compare_deletion(node: KeyNode, title: str, rounds: int) -> Row:
    def time_deletion() -> float:
        node.python.put("app/motd", "hello")
        return timed(partial(node.raftctl, "del", "app/motd"))()
    return Row(f"raftctl del of {title}", "raftctl put", None,
               *alternate(5 * rounds, time_deletion, timed(partial(node.raftctl, "put", "app/motd", "hello"))))


def measure_keys(keys: int, others: int, rounds: int) -> Iterator[Row]:
    with start_node() as node:
        yield from compare(node, "one key", 1, rounds)
        yield compare_deletion(node, "one key", rounds)
        node.write((f"app/users/{number:07}", "v" * 20) for number in range(others))
        crowded = f"one key among {others:,} changes of its folder"
        yield from compare(node, crowded, 1, rounds)
        yield compare_deletion(node, crowded, rounds)
    with start_node() as node:
        yield from compare(node, f"{keys:,} keys", keys, rounds)


def measure(rounds: int) -> Iterator[Row]:
    return measure_keys(MANY, OTHERS, rounds)
