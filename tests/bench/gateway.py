"""Benchmarks etcd's v3 JSON gateway: sends the same requests alternately to etcd and to raftd with the state machine `etcd`. Then measures
how long calls fail after the leader is killed, and writes between distant nodes."""

import math
import os
import statistics

from cells import Cell
from outages import delayed, failover
from servers import Raftd, available

SECONDS = float(os.environ.get("BENCH_SECONDS") or 5)
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 3)
TRIALS = int(os.environ.get("BENCH_TRIALS") or 20)

CELLS = [Cell("put, 64 connections", "--connections", 64), Cell("put, 256 connections", "--connections", 256),
         Cell("range, 64 connections", "--connections", 64, reads=100), Cell("range, 256 connections", "--connections", 256, reads=100)]
FIGURES = {"per_second": "calls/s", "p50_ms": "median, ms", "p99_ms": "99th percentile, ms", "cpu_us": "CPU time of all nodes, µs",
           "anonymous_mib": "anonymous memory, MiB", "mapped_mib": "file-mapped memory, MiB", "failed": "failed calls"}


class Gateway(Raftd):
    """raftd, driven through etcd's JSON API."""

    flags = ["--etcd"]

    def __init__(self, count=3, keep_log=False, urls=None):
        super().__init__(count, keep_log, urls, ["--machine", "etcd"])


def measure(kind, results, cells):
    server = kind().start()
    try:
        for cell in cells:
            results.setdefault((cell.name, kind.name), []).append(cell.measure(server, SECONDS))
    finally:
        server.stop()


def print_row(name, values):
    """Prints raftd's figure, and if etcd was measured, its figure and the ratio."""
    ratio = [values[0] / values[1]] if len(values) > 1 and values[1] else []
    print(f"| {name} | " + " | ".join(f"{value:,.0f}" if value >= 100 else f"{value:.3g}" for value in [*values, *ratio]) + " |", flush=True)


def show(results, kinds, cells):
    """Prints the medians of the rounds, and the sum of their failures."""
    for cell in cells:
        for figure, name in FIGURES.items():
            combine = sum if figure == "failed" else statistics.median
            print_row(f"{cell.name}: {name}", [combine(result[figure] for result in results[cell.name, kind.name]) for kind in kinds])


def main():
    kinds = [Gateway if kind is Raftd else kind for kind in available()]
    results = {}
    for _ in range(ROUNDS):
        for kind in kinds:
            measure(kind, results, CELLS)
    show(results, kinds, CELLS)
    rates = [[delayed(kind, 50, 256, SECONDS)["per_second"] for kind in kinds] for _ in range(ROUNDS)]
    print_row("put, 256 connections, 50 ms between nodes: calls/s", [statistics.median(rounds) for rounds in zip(*rates)])
    if TRIALS:
        outages = [[math.inf if outage is None else outage for outage in failover(kind, TRIALS)["outage_s"]] for kind in kinds]
        print_row(f"outage after kill -9 of the leader: median of {TRIALS}, s", [statistics.median(each) for each in outages])
        print_row("the longest of these, s", [max(each) for each in outages])


if __name__ == "__main__":
    main()
