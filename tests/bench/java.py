"""Compares the writes of the Java client with those of the Go client, and follows its heap during a long watch. Fails if it misses a goal."""

import os
import statistics
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from servers import Raftd

HERE = Path(__file__).resolve().parent
SECONDS = float(os.environ.get("BENCH_SECONDS") or 0.5)
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 40)
WARM_UP = 20  # Seconds.
EVENTS = 1_000_000
MIN_RATIO = 0.8
MAX_GROWTH = 100_000  # Bytes. A leak of one byte for each event is nine times as much.


class Figures(NamedTuple):
    rates: list[tuple[float, float]]  # Java's and Go's writes per second, in each round.
    heap: list[int]  # The live bytes after each tenth of the events.


def start_writer(command: list[str], environment: dict[str, str]) -> subprocess.Popen[str]:
    return subprocess.Popen(command, cwd=HERE / "go_client", env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def measure_rate(writer: subprocess.Popen[str], seconds: float) -> float:
    assert writer.stdout is not None
    print(seconds, file=writer.stdin, flush=True)
    line = writer.stdout.readline()
    if not line:
        raise RuntimeError(f"{writer.args!r} has ended")
    return float(line)


def measure(rounds: int, seconds: float, warm_up: float, events: int) -> Figures:
    classes = subprocess.check_output([HERE.parent / "clients/java/compile", HERE / "java_client"], text=True).strip()
    program = ["java", "-cp", classes, "Bench"]
    server = Raftd().start()
    try:
        url = f"http://127.0.0.1:{server.ports()[server.leader()]}"
        environment = {**os.environ, "RAFTD_URLS": url, "GOFLAGS": "-buildvcs=false"}
        with start_writer([*program, "puts"], environment) as java, start_writer(["go", "run", ".", "-puts"], environment) as go:
            measure_rate(go, seconds)  # Opens the connections.
            measure_rate(java, warm_up)
            rates = []
            for number in range(rounds):
                rate = {writer: measure_rate(writer, seconds) for writer in ((java, go) if number % 2 else (go, java))}
                rates.append((rate[java], rate[go]))
        heap = subprocess.check_output([*program, "watch", str(events)], env=environment, text=True)
        return Figures(rates, [int(size) for size in heap.split()])
    finally:
        server.stop()


def main() -> int:
    subprocess.run(["java", "--version"], check=True)
    subprocess.run(["go", "version"], check=True)
    figures = measure(ROUNDS, SECONDS, WARM_UP, EVENTS)
    java, go = (statistics.median(rates) for rates in zip(*figures.rates))
    ratio = statistics.median(left / right for left, right in figures.rates)
    print(f"put: {java:,.0f}/s against {go:,.0f}/s in Go, ratio {ratio:.2f} (goal: {MIN_RATIO})")
    first, *_, last = figures.heap
    print(f"heap of a watch: {first:,} bytes after {EVENTS // 10:,} events, {last:,} after {EVENTS:,}")
    return int(ratio < MIN_RATIO or last - first > MAX_GROWTH)


if __name__ == "__main__":
    sys.exit(main())
