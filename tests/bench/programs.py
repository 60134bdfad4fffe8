"""Compares programs in Python and JavaScript with `hashmap` and PySyncObj, on three nodes. Prints the tables of docs/performance.md."""

import os
import re
import statistics
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from functools import partial
from itertools import groupby

from large import running
from peers.compare import ratio
from program_maps import HERE, KEYS, PYTHON, RaftdMap, Setup, SyncObjMap, Workload
from servers import fill

SECONDS = float(os.environ.get("BENCH_SECONDS") or 1)
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 3)
ONLY = re.compile(os.environ.get("BENCH_ONLY", ""))

WARM_UP = Workload("warm-up", 64)
WORKLOADS = (
    Workload("1 client", 1),
    Workload("64 clients", 64),
    Workload("64 clients on one key", 64, keys=1),
    Workload("batches", 4, batch=1000),
    Workload("64 clients with idempotency keys", 64, Setup(is_keyed=True)),
    Workload("64 clients, 50 ms between nodes", 64, Setup(delay_ms=50)),
    Workload("64 clients, handler works for 1 ms", 64, Setup("work")),
    Workload("64 clients, reads among 100,000 keys", 64, Setup("read", 100_000)),
    Workload("batches, reads among 100,000 keys", 4, Setup("read", 100_000), batch=1000),
    Workload("64 clients, reads among 1,000,000 keys", 64, Setup("read", 1_000_000)),
    Workload("batches, reads among 1,000,000 keys", 4, Setup("read", 1_000_000), batch=1000),
)
RESTART_ROWS = ("restart, ms", "restart, peak MiB")
RESTART_COMMANDS = 100_000

LANGUAGES = {"Python": [PYTHON, f"{HERE}/maps/map.py"], "JavaScript": ["node", f"{HERE}/maps/map.mjs"]}
PROGRAMS = {"`hashmap`": [], **{f"{language} `{kind}`": [*command, kind]
                                for language, command in LANGUAGES.items() for kind in ("Service", "Machine")}}
SYNCOBJ_SETTINGS = {"default PySyncObj": {}, "tuned PySyncObj": {"autoTickPeriod": 0.001, "appendEntriesPeriod": 0.002}}
RATIOS = [(f"{language} `Service`", other) for language in LANGUAGES for other in ("`hashmap`", f"{language} `Machine`", "tuned PySyncObj")]

Sample = tuple[str, str, float]  # A row, a system, and its figure in one round.


def measure_cluster(name: str, cluster: RaftdMap | SyncObjMap, workloads: list[Workload], seconds: float) -> Iterator[Sample]:
    """Yields the successful commands a second. Prints them, with the number of failed ones."""
    for workload in workloads:
        result = cluster.measure(workload, seconds)
        print(f"{workload.title}: {name}: {result['per_second']:,.0f} a second, {result['failed']} failed", flush=True)
        yield workload.title, name, result["per_second"]


def measure_rates(workloads: list[Workload], rounds: int, seconds: float) -> Iterator[Sample]:
    """Measures workloads of one setup, on each system that supports it."""
    setup = workloads[0].setup
    plain = [workload for workload in workloads if setup == Setup() and workload.keys == KEYS]
    with ExitStack() as stack:
        clusters = {name: stack.enter_context(running(partial(RaftdMap, program, setup)))
                    for name, program in PROGRAMS.items() if program or setup.handler == "write"}
        for cluster in clusters.values():
            cluster.measure(WARM_UP, seconds / 2)
        for _ in range(rounds):
            for name, cluster in clusters.items():
                yield from measure_cluster(name, cluster, workloads, seconds)
            for name, settings in SYNCOBJ_SETTINGS.items() if plain else ():
                with running(partial(SyncObjMap, **settings)) as cluster:  # It polls, so it must not run beside the others.
                    cluster.measure(WARM_UP, seconds / 2)
                    yield from measure_cluster(name, cluster, plain, seconds)


def measure_restarts(commands: int, rounds: int) -> Iterator[Sample]:
    with ExitStack() as stack:
        nodes = {name: stack.enter_context(running(partial(RaftdMap, program, Setup(), count=1, keep_log=True)))
                 for name, program in PROGRAMS.items()}
        for node in nodes.values():
            fill(node, commands, value=100)
        for _ in range(rounds):
            for name, node in nodes.items():
                for row, figure in zip(RESTART_ROWS, node.measure_restart()):
                    yield row, name, figure


def format_table(titles: list[str], rows: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(row)} |\n" for row in [titles, ["---"] * len(titles), *rows])


def format_tables(samples: Iterable[Sample]) -> str:
    rows: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    for title, name, figure in samples:
        rows[title][name].append(figure)
    names = [*PROGRAMS, *SYNCOBJ_SETTINGS]
    absolute = [[title, *(f"{statistics.median(row[name]):,.0f}" if row[name] else "-" for name in names)] for title, row in rows.items()]
    relative = [[title, *(ratio(row[a], row[b]) for a, b in RATIOS)] for title, row in rows.items()]
    return format_table(["commands/s", *names], absolute) + "\n" + format_table(["ratio", *map(" / ".join, RATIOS)], relative)


def main() -> None:
    samples: list[Sample] = []
    selected = [workload for workload in WORKLOADS if ONLY.search(workload.title)]
    for _, workloads in groupby(selected, lambda workload: workload.setup):
        samples += measure_rates(list(workloads), ROUNDS, SECONDS)
    if any(map(ONLY.search, RESTART_ROWS)):
        samples += measure_restarts(RESTART_COMMANDS, ROUNDS)
    if not samples:
        sys.exit("BENCH_ONLY matches no row of programs")
    print("\n" + format_tables(samples), end="")


if __name__ == "__main__":
    main()
