"""Benchmarks etcd's v3 JSON gateway: sends the same requests alternately to etcd and to raftd with the state machine `etcd`. Then measures
how long calls fail after raftd's leader is killed."""

import os
import statistics

from cells import Cell
from outages import failover
from servers import Raftd, available

SECONDS = float(os.environ.get("BENCH_SECONDS") or 5)
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 3)
TRIALS = int(os.environ.get("BENCH_TRIALS") or 20)

CELLS = [Cell("put, 64 connections", "--connections", 64), Cell("put, 256 connections", "--connections", 256),
         Cell("range, 64 connections", "--connections", 64, reads=100), Cell("range, 256 connections", "--connections", 256, reads=100)]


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


def median(results, name, kind, figure):
    return statistics.median(result[figure] for result in results[name, kind])


def show(results, kinds, cells):
    for cell in cells:
        parts = []
        for kind in kinds:
            rate, p99 = median(results, cell.name, kind.name, "per_second"), median(results, cell.name, kind.name, "p99_ms")
            failed = sum(result["failed"] for result in results[cell.name, kind.name])
            parts.append(f"{kind.name} {rate:,.0f}/s, p99 {p99:.1f} ms" + (f", {failed} FAILED" if failed else ""))
        if len(kinds) > 1:
            rates, p99s = ([median(results, cell.name, kind.name, figure) for kind in kinds] for figure in ("per_second", "p99_ms"))
            parts.append(f"{rates[0] / rates[1]:.1f} times as many, p99 {p99s[0] / p99s[1]:.2f} of etcd's")
        print(f"{cell.name}: " + "; ".join(parts), flush=True)


def main():
    kinds = [Gateway if kind is Raftd else kind for kind in available()]
    results = {}
    for _ in range(ROUNDS):
        for kind in kinds:
            measure(kind, results, CELLS)
    show(results, kinds, CELLS)
    if TRIALS:
        outages = [outage for outage in failover(Gateway, TRIALS)["outage_s"] if outage is not None]
        print(f"no call succeeds after kill -9 of the leader: median {statistics.median(outages):.2f} s, most {max(outages):.2f} s, "
              f"{len(outages)} of {TRIALS} kills")


if __name__ == "__main__":
    main()
