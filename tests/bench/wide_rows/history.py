"""Reading the history of keys, beside a list of as many keys with as many bytes."""

import re
from collections.abc import Iterator
from functools import partial

from key_node import KeyNode, start_node
from wide_rows import Row, alternate, timed

FEW, MANY = 10, 150_000  # The default budget just holds the many.
VALUE = "v" * 20


def fetch_pages(node: KeyNode, path: str) -> None:
    """Finds the cursor without parsing the page, so that the time is the node's."""
    page = node.request("GET", path)
    while after := re.search(rb'"after":"(\d+)"', page[-200:]):
        page = node.request("GET", f"{path}&after={after[1].decode()}")


def compare(node: KeyNode, title: str, key: str, prefix: str, changes: int, rounds: int) -> Iterator[Row]:
    """Compares the changes of `key`, which is a prefix if it ends with a slash, with the keys of `prefix`."""
    is_prefix = key.endswith("/")
    read = partial(node.python.history_prefix if is_prefix else node.python.history, key)
    assert len(read().changes) == changes
    pairs = {"HTTP: history": (partial(fetch_pages, node, f"/v1/kv/{key}?{'prefix&' * is_prefix}history&limit=1000"),
                               partial(node.request, "GET", f"/v1/kv/{prefix}?prefix&whole")),
             "raftctl history": (partial(node.raftctl, "history", *["--prefix"] * is_prefix, key, lines=changes),
                                 partial(node.raftctl, "get", "--prefix", prefix)),
             "Python: history": (read, lambda: list(node.python.list(prefix)))}
    for name, actions in pairs.items():
        repeat = 1 if changes > FEW else 3 if name.startswith("raftctl") else 50
        yield Row(f"{name} of {title}", "a list of as many keys", None, *alternate(rounds, *(timed(action, repeat=repeat) for action in actions)))


def measure_changes(changes: int, rounds: int) -> Iterator[Row]:
    with start_node() as node:
        node.write((f"few/{number}", VALUE * 2) for number in range(FEW))
        node.write(("app/config", f"{VALUE}{number}") for number in range(FEW))
        yield from compare(node, f"a key with {FEW} changes", "app/config", "few/", FEW, rounds)
        node.write((f"app/users/{number:07}", VALUE) for number in range(changes))
        yield from compare(node, f"that key among {changes:,} changes of its folder", "app/config", "few/", FEW, rounds)
        yield from compare(node, f"{changes:,} changes", "app/users/", "app/users/", changes, rounds)


def measure(rounds: int) -> Iterator[Row]:
    return measure_changes(MANY, rounds)
