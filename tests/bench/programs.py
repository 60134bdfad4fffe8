"""Compares programs in Python and JavaScript with `hashmap` and PySyncObj, on three nodes. Prints the tables of docs/performance.md."""

import json
import os
import shlex
import statistics
import subprocess
import time
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bench import free_ports, wait_for
from large import running
from peers.compare import ratio
from servers import Raftd, load

HERE = Path(__file__).resolve().parent
PYTHON = "/usr/bin/python3"  # Debian's interpreter has PySyncObj, and both sides use the same one.
SECONDS = float(os.environ.get("BENCH_SECONDS") or 2)
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 3)


@dataclass(frozen=True)
class Workload:
    title: str
    clients: int
    batch: int = 1
    is_keyed: bool = False


# Batches come last, because the nodes' background work outlasts them.
WORKLOADS = (Workload("1 client", 1), Workload("64 clients", 64), Workload("64 clients with idempotency keys", 64, is_keyed=True),
             Workload("4 clients with batches of 1,000", 4, batch=1000))
Rates = dict[tuple[str, Workload], list[float]]


class RaftdMap(Raftd):
    has_idempotency_keys = True

    def __init__(self, *program: str) -> None:
        super().__init__(flags=["--machine", "exec:" + shlex.join(program) if program else "hashmap"])
        for node in self.cluster.nodes:
            node.environment["PYTHONPATH"] = str(HERE.parents[1] / "api/python")

    def measure(self, workload: Workload, seconds: float) -> dict[str, float]:
        options = ["--connections", workload.clients, "--batch", workload.batch, *(["--keyed"] if workload.is_keyed else [])]
        leader = self.leader()
        begin = time.monotonic()
        result = load(self, [leader], *options, seconds=seconds)
        # As with PySyncObj, the rate includes the requests that were in progress at the end, and the wait for them.
        succeeded = result["all"]["count"] * workload.batch - result["refused"]
        return {"per_second": succeeded / (time.monotonic() - begin), "failed": result["failed"] + result["refused"]}


class SyncObjMap:
    has_idempotency_keys = False

    def __init__(self, **settings: float) -> None:
        self.settings = {"connectionRetryTime": 0.1, **settings}  # This only shortens the start.
        self.processes: list[subprocess.Popen[str]] = []

    def start(self) -> "SyncObjMap":
        addresses = {f"127.0.0.1:{port}" for port in free_ports(3)}
        for address in addresses:
            command = [PYTHON, f"{HERE}/maps/syncobj.py", json.dumps(self.settings), address, *(addresses - {address})]
            self.processes.append(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        return self

    def measure(self, workload: Workload, seconds: float) -> dict[str, float]:
        leaders = wait_for(lambda: [process for process in self.processes if call_node(process, "is_leader")], "PySyncObj has a leader")
        return call_node(leaders[0], "measure", workload.clients * workload.batch, seconds)

    def stop(self) -> None:
        for process in self.processes:
            process.kill()
            process.communicate()


def call_node(process: subprocess.Popen[str], *request: Any) -> Any:
    print(json.dumps(request), file=process.stdin, flush=True)
    return json.loads(process.stdout.readline())


SYSTEMS = {
    "`hashmap`": RaftdMap,
    "Python": lambda: RaftdMap(PYTHON, f"{HERE}/maps/map.py"),
    "JavaScript": lambda: RaftdMap("node", f"{HERE}/maps/map.mjs"),
    "default PySyncObj": SyncObjMap,
    "tuned PySyncObj": lambda: SyncObjMap(autoTickPeriod=0.001, appendEntriesPeriod=0.002),
}
RATIOS = (("Python", "`hashmap`"), ("JavaScript", "`hashmap`"), ("Python", "tuned PySyncObj"))


def measure_rates(rounds: int, seconds: float) -> Rates:
    """Returns the successful commands a second in each round. Prints the number of failed ones."""
    rates: Rates = defaultdict(list)
    for number in range(rounds):
        for name, make_cluster in SYSTEMS.items():
            print(f"round {number + 1} of {rounds}: {name}", flush=True)
            with running(make_cluster) as cluster:
                cluster.measure(Workload("warm-up", 64), seconds / 2)
                for workload in WORKLOADS:
                    if workload.is_keyed and not cluster.has_idempotency_keys:
                        continue
                    result = cluster.measure(workload, seconds)
                    rates[name, workload].append(result["per_second"])
                    if result["failed"]:
                        print(f"  {workload.title}: {result['failed']} commands failed", flush=True)
    return rates


def format_table(titles: list[str], rows: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(row)} |\n" for row in [titles, ["---"] * len(titles), *rows])


def format_tables(rates: Rates) -> str:
    medians = {cell: f"{statistics.median(values):,.0f}" for cell, values in rates.items() if values}
    absolute = [[workload.title, *(medians.get((name, workload), "-") for name in SYSTEMS)] for workload in WORKLOADS]
    relative = [[workload.title, *(ratio(rates[a, workload], rates[b, workload]) for a, b in RATIOS)] for workload in WORKLOADS]
    return format_table(["commands/s", *SYSTEMS], absolute) + "\n" + format_table(["ratio", *map(" / ".join, RATIOS)], relative)


if __name__ == "__main__":
    print("\n" + format_tables(measure_rates(ROUNDS, SECONDS)), end="")
