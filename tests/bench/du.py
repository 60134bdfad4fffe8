"""Compares raftctl du of a million keys with raftctl ls, in alternating rounds: their durations, and the longest time that a write takes
meanwhile. Fails if du delays a write by more than ls does. BENCH_ONLY selects the layouts of the keys."""

import json
import os
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from releases import format_ratio
from servers import Raftd
from steady_writes import SteadyWrites

KEYS = 1_000_000
KEYS_PER_WRITE = 1000
WRITES_PER_SECOND = 500
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 9)
LAYOUTS: dict[str, Callable[[int], str]] = {"100 folders": lambda number: f"team{number % 100:02}/{number:07}",
                                            "a folder for each key": lambda number: f"{number:07}/state"}


class Round(NamedTuple):
    duration_ms: float
    longest_write_ms: float


def start_node(name_key: Callable[[int], str], keys: int, stack: ExitStack) -> int:
    """Returns the port of a node with so many keys. It takes no snapshots, which would delay writes, too."""
    server = Raftd(1, keep_log=True)
    stack.callback(server.stop)
    node = server.start().cluster.nodes[0]
    for first in range(0, keys, KEYS_PER_WRITE):
        writes = [{"op": "set", "key": name_key(number), "value": "v" * 100} for number in range(first, first + KEYS_PER_WRITE)]
        assert node.ask("POST", "/v1/propose", json.dumps({"op": "txn", "then": writes})).status == 200
    return int(node.port)


def measure_round(command: str, port: int) -> Round:
    raftctl = Path(os.environ["RAFTD"]).with_name("raftctl")
    with SteadyWrites(port, WRITES_PER_SECOND) as writer:
        subprocess.run([raftctl, command, "--endpoints", f"http://127.0.0.1:{port}"], stdout=subprocess.DEVNULL, check=True)
        duration_ms = 1000 * (time.monotonic() - writer.begin)
    return Round(duration_ms, max(write.milliseconds for write in writer.writes))


def measure(layout: str, keys: int, rounds: int) -> dict[str, list[Round]]:
    """Returns the rounds of du and of ls."""
    results: dict[str, list[Round]] = {"du": [], "ls": []}
    with ExitStack() as stack:
        port = start_node(LAYOUTS[layout], keys, stack)
        for number in range(rounds):
            for command in sorted(results, reverse=number % 2 == 1):
                results[command].append(measure_round(command, port))
    return results


def main() -> int:
    misses = 0
    print("| keys | figure | du, ms | ls, ms | ratio |\n| --- | --- | --- | --- | --- |")
    for layout in filter(re.compile(os.environ.get("BENCH_ONLY", "")).search, LAYOUTS):
        results = measure(layout, KEYS, ROUNDS)
        for field, figure in enumerate(("duration", "longest write (goal: 1)")):
            du, ls = ([one[field] for one in rounds] for rounds in results.values())
            print(f"| {layout} | {figure} | {statistics.median(du):.1f} | {statistics.median(ls):.1f} | {format_ratio(du, ls)} |", flush=True)
        misses += statistics.median(ours.longest_write_ms / theirs.longest_write_ms for ours, theirs in zip(*results.values())) > 1
    return int(misses > 0)


if __name__ == "__main__":
    sys.exit(main())
