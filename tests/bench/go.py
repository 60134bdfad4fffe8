"""Compares the Go client with a bare loop of net/http, and follows its heap during a long watch. Fails if it misses a goal."""

import json
import os
import statistics
import subprocess
import sys
from typing import Any

from servers import Raftd

SECONDS = float(os.environ.get("BENCH_SECONDS") or 0.1)
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 200)
EVENTS = 1_000_000
MIN_RATIO = 0.9
MAX_GROWTH = 100_000  # Bytes. A leak of one byte for each event is nine times as much.


def measure(rounds: int, seconds: float, events: int) -> dict[str, Any]:
    """Returns the pairs of rates of each call as "rates", and the live bytes after each tenth of the events as "heap"."""
    server = Raftd().start()
    try:
        url = f"http://127.0.0.1:{server.ports()[server.leader()]}"
        command = ["go", "run", ".", f"-rounds={rounds}", f"-duration={seconds}s", f"-events={events}"]
        return json.loads(subprocess.check_output(command, cwd=os.path.join(os.path.dirname(os.path.abspath(__file__)), "go_client"),
                                                  env={**os.environ, "RAFTD_URLS": url, "GOFLAGS": "-buildvcs=false"}))
    finally:
        server.stop()


def main() -> int:
    subprocess.run(["go", "version"], check=True)
    figures = measure(ROUNDS, SECONDS, EVENTS)
    missed = False
    for call, pairs in figures["rates"].items():
        own, bare = (statistics.median(rates) for rates in zip(*pairs))
        ratio = statistics.median(left / right for left, right in pairs)
        print(f"{call}: {own:,.0f}/s against {bare:,.0f}/s, ratio {ratio:.2f} (goal: {MIN_RATIO})")
        missed |= ratio < MIN_RATIO
    first, *_, last = figures["heap"]
    print(f"heap of a watch: {first:,} bytes after {EVENTS // 10:,} events, {last:,} after {EVENTS:,}")
    return int(missed or last - first > MAX_GROWTH)


if __name__ == "__main__":
    sys.exit(main())
