"""The sizes of folders, beside a list of the same keys: their durations, and the longest time that a write takes meanwhile."""

import re
from collections.abc import Callable, Iterator
from functools import partial

from key_node import KeyNode, start_node
from steady_writes import SteadyWrites
from wide_rows import Row, alternate, timed

FEW, MANY = 10, 200_000
WRITES_PER_SECOND = 200
LAYOUTS: dict[str, Callable[[int], str]] = {"in 100 folders": lambda number: f"app/team{number % 100:02}/{number:07}",
                                            "each in its own folder": lambda number: f"app/{number:07}/state"}


def fetch_usage(node: KeyNode) -> None:
    """Finds the cursor without parsing the page, so that the time is the node's."""
    path = first = "/v1/kv/app/?prefix&usage"
    while cursor := re.search(rb'"cursor":"([^"]*)"', node.request("GET", path)):
        path = f"{first}&cursor={cursor[1].decode()}"


def time_beside_writes(node: KeyNode, command: str, longest_writes: list[float]) -> float:
    with SteadyWrites(node.port, WRITES_PER_SECOND) as writer:
        seconds = timed(partial(node.raftctl, command, "app/"))()
    longest_writes.append(max(write.milliseconds for write in writer.writes) / 1000)
    return seconds


def measure_few(rounds: int) -> Iterator[Row]:
    with start_node() as node:
        node.write((f"app/{number}/state", "v" * 100) for number in range(FEW))
        yield Row(f"raftctl du of {FEW} keys", "raftctl ls", None,
                  *alternate(rounds, *(timed(partial(node.raftctl, command, "app/", lines=FEW), repeat=5) for command in ("du", "ls"))))


def measure_layout(layout: str, keys: int, rounds: int) -> Iterator[Row]:
    with start_node() as node:
        node.write((LAYOUTS[layout](number), "v" * 100) for number in range(keys))
        title = f"{keys:,} keys, {layout}"
        list_keys = partial(node.request, "GET", "/v1/kv/app/?prefix&whole&keys")
        yield Row(f"HTTP: usage of {title}", "their list", None, *alternate(rounds, timed(partial(fetch_usage, node)), timed(list_keys), warm_up=0))
        writes: dict[str, list[float]] = {"du": [], "ls": []}
        yield Row(f"raftctl du of {title}", "raftctl ls", None,
                  *alternate(rounds, *(partial(time_beside_writes, node, *side) for side in writes.items()), warm_up=0))
        yield Row(f"the longest write during du of {title}", "during ls", 1, *writes.values())


def measure(rounds: int) -> Iterator[Row]:
    yield from measure_few(rounds)
    for layout in LAYOUTS:
        yield from measure_layout(layout, MANY, rounds)
