"""Compares raftd with other replicated stores: measures each once per round, and prints a table with the ratios."""

import statistics

from cells import Cell
from peers import systems

ONE, MANY, MOST, BATCHES = (
    Cell("1 connection", "--connections", 1), Cell("64 connections", "--connections", 64), Cell("256 connections", "--connections", 256),
    Cell("16 batches of 1,000", "--connections", 16, "--batch", 1000))
CELLS = (ONE, MANY, MOST, BATCHES)
# Each row: cell, figure, label, decimal places, and the goal for raftd's figure divided by libraft's.
ROWS = (
    (ONE, "p50_ms", "median latency, ms", 2, "at most 1.4"),
    (MANY, "per_second", "writes/s", 0, "at least 1"),
    (MANY, "p99_ms", "99th percentile, ms", 1, ""),
    (MOST, "per_second", "writes/s", 0, "at least 0.8"),
    (MOST, "cpu_us", "CPU time of all nodes for a write, µs", 1, ""),
    (BATCHES, "per_second", "writes/s", 0, "at least 0.65"),
)
TITLES = {"before": "raftd before", "libraft": "bare libraft", "etcd": "etcd, JSON", "etcd-grpc": "etcd, gRPC", "zookeeper": "ZooKeeper"}


def measure(results, say, seconds, rounds):
    kinds = systems.available()
    for number in range(rounds):
        for kind in kinds:
            say(f"peers, round {number + 1} of {rounds}, {kind.name}")
            server = kind().start()
            try:
                for cell in CELLS:
                    results.add("peers", cell.name, kind.name, cell.measure(server, seconds))
            finally:
                server.stop()


def ratio(mine, theirs):
    """Returns the median of the per-round ratios. Changes in the speed of the host disturb it less than the ratio of the medians."""
    ratios = [a / b for a, b in zip(mine, theirs) if a and b]
    return f"{statistics.median(ratios):.2f}" if ratios else "-"


def table(part):
    """Returns the Markdown tables. docs/performance.md has the ratios."""
    names = list(part[ONE.name])
    baselines = names[1:]
    columns = ["", *(TITLES.get(name, name) for name in names), *(f"raftd / {TITLES[name]}" for name in baselines)]
    lines = [[*columns, "goal, beside libraft"], ["---"] * (len(columns) + 1)]
    for cell, figure, what, digits, goal in ROWS:
        values = {name: part[cell.name][name][figure] for name in names}
        lines.append([f"{cell.name}: {what}", *(f"{statistics.median(values[name]):,.{digits}f}" for name in names),
                      *(ratio(values["raftd"], values[name]) for name in baselines), goal if "libraft" in names else ""])
    return "\n" + "\n".join("|" + "".join(f" {word} |" if word else " |" for word in line) for line in lines)
