"""Compares small writes and reads with those of earlier releases, with and without --max-header-bytes.
RAFTD_RELEASES names their binaries, separated by spaces. The last one is the baseline."""

import os
import statistics
import subprocess

from cells import Cell
from servers import Raftd

SECONDS = float(os.environ.get("BENCH_SECONDS") or 3)
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 5)
CELLS = (Cell("writes, 256 connections", "--connections", 256), Cell("reads, 64 connections", "--connections", 64, reads=100))
FIGURES = {"per_second": "requests/s", "cpu_us": "µs of CPU for a request"}

Command = tuple[str, ...]  # A binary and its options.
Round = dict[str, dict[str, float]]  # The figures of each cell.


def measure_round(command: Command, seconds: float) -> Round:
    server = Raftd(flags=command[1:])
    for node in server.cluster.nodes:
        node.program = os.path.abspath(command[0])
    try:
        server.start()
        results = {cell.name: cell.measure(server, seconds) for cell in CELLS}
    finally:
        server.stop()
    assert not any(figures["failed"] for figures in results.values()), (command, results)
    return results


def format_title(command: Command) -> str:
    version = subprocess.check_output([command[0], "--version"], text=True).split()[1]
    return " ".join([version, *command[1:]])


def format_ratio(values: list[float], baseline: list[float]) -> str:
    """Returns the median of the rounds' ratios, and their range."""
    ratios = [value / base for value, base in zip(values, baseline)]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"


def compare(releases: list[str], program: str, rounds: int, seconds: float) -> str:
    """Returns a Markdown table with the figures of the last release, and the ratios of all other builds to them."""
    commands: list[Command] = [*((release,) for release in releases), (program,), (program, "--max-header-bytes", "4096")]
    results = [[measure_round(command, seconds) for command in commands] for _ in range(rounds)]
    lines = [["", *map(format_title, commands)], ["---"] * (len(commands) + 1)]
    for figure, unit in FIGURES.items():
        for cell in CELLS:
            columns = [[result[cell.name][figure] for result in column] for column in zip(*results)]
            baseline = columns[len(releases) - 1]
            texts = [f"{statistics.median(values):,.1f}" if values is baseline else format_ratio(values, baseline) for values in columns]
            lines.append([f"{cell.name}: {unit}", *texts])
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def main() -> None:
    releases = os.environ.get("RAFTD_RELEASES", "").split()
    if not releases:
        raise SystemExit("set RAFTD_RELEASES to the binaries of one or more releases, built with -O2")
    print(compare(releases, os.environ["RAFTD"], ROUNDS, SECONDS))


if __name__ == "__main__":
    main()
