"""Compares programs in Python and JavaScript with `hashmap` and PySyncObj, on three nodes. Prints the tables of README.md."""

import os
import re
import statistics
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from itertools import groupby
from pathlib import Path

from large import running
from peers.compare import ratio
from program_maps import KEYS, RaftdMap, Setup, SyncObjMap, Workload
from program_queries import measure_crash, measure_quick_queries, measure_report
from program_systems import LANGUAGES, System, list_systems, unpack_release
from program_timers import measure_catch_up, measure_due, measure_lateness, measure_waiting
from program_watches import measure_watches
from servers import fill

SECONDS = float(os.environ.get("BENCH_SECONDS") or 1)
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 3)
ONLY = re.compile(os.environ.get("BENCH_ONLY", ""))
SYSTEMS = re.compile(os.environ.get("BENCH_SYSTEMS", ""))
RELEASE = os.environ.get("BENCH_RELEASE")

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

QUERY_ROWS = {"writes beside a report": measure_report, "writes beside a crashing query": measure_crash,
              "delay of a watch": measure_watches, "quick queries": measure_quick_queries}
TIMER_ROWS = {"lateness of timers": measure_lateness, "waiting timers": measure_waiting, "due timers": measure_due,
              "due timers that recur": partial(measure_due, recurs=True), "catch-up of timers": measure_catch_up}
SERVICE_SECONDS = 4 * SECONDS  # A 99th percentile needs hundreds of samples.

SYNCOBJ_SETTINGS = {"default PySyncObj": {}, "tuned PySyncObj": {"autoTickPeriod": 0.001, "appendEntriesPeriod": 0.002}}
RATIOS = [(f"{language} `Service`", other) for language in LANGUAGES for other in ("`hashmap`", f"{language} `Machine`", "tuned PySyncObj")]

Sample = tuple[str, str, float]  # A row, a system, and its figure in one round.


def measure_cluster(name: str, cluster: RaftdMap | SyncObjMap, workloads: list[Workload], seconds: float) -> Iterator[Sample]:
    """Yields the successful commands a second. Prints them, with the number of failed ones."""
    for workload in workloads:
        result = cluster.measure(workload, seconds)
        print(f"{workload.title}: {name}: {result['per_second']:,.0f} a second, {result['failed']} failed", flush=True)
        yield workload.title, name, result["per_second"]


def measure_rates(systems: list[System], workloads: list[Workload], rounds: int, seconds: float) -> Iterator[Sample]:
    """Measures workloads of one setup, on each system that supports it."""
    setup = workloads[0].setup
    plain = [workload for workload in workloads if setup == Setup() and workload.keys == KEYS]
    with ExitStack() as stack:
        clusters = {system.name: stack.enter_context(running(partial(RaftdMap, system, setup)))
                    for system in systems if system.language or setup.handler == "write"}
        for cluster in clusters.values():
            cluster.measure(WARM_UP, seconds / 2)
        for _ in range(rounds):
            for name, cluster in clusters.items():
                yield from measure_cluster(name, cluster, workloads, seconds)
            for name in filter(is_selected, SYNCOBJ_SETTINGS) if plain else ():
                with running(partial(SyncObjMap, **SYNCOBJ_SETTINGS[name])) as cluster:  # It polls, so it must not run beside the others.
                    cluster.measure(WARM_UP, seconds / 2)
                    yield from measure_cluster(name, cluster, plain, seconds)


def measure_restarts(systems: list[System], commands: int, rounds: int) -> Iterator[Sample]:
    with ExitStack() as stack:
        nodes = {system.name: stack.enter_context(running(partial(RaftdMap, system, Setup(), count=1, keep_log=True))) for system in systems}
        for node in nodes.values():
            fill(node, commands, value=100)
        for _ in range(rounds):
            for name, node in nodes.items():
                for row, figure in zip(RESTART_ROWS, node.measure_restart()):
                    yield row, name, figure


def measure_services(services: list[System], title: str, rounds: int, seconds: float) -> Iterator[Sample]:
    """Yields and prints the figures of a row of queries or timers."""
    for system in [system for system in services if title in QUERY_ROWS or system.build.has_timers] * rounds:
        for name, figure in (QUERY_ROWS | TIMER_ROWS)[title](system, seconds).items():
            print(f"{title}: {name}: {system.name}: {format_figure([figure])}", flush=True)
            yield f"{title}: {name}", system.name, figure


def format_table(titles: list[str], rows: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(row)} |\n" for row in [titles, ["---"] * len(titles), *rows])


def format_figure(values: list[float]) -> str:
    if not values:
        return "-"
    median = statistics.median(values)
    return f"{median:,.0f}" if median >= 100 else f"{median:.2f}"


def format_tables(heading: str, samples: list[Sample], ratios: list[tuple[str, str]]) -> str:
    """Returns a table of the medians, and one of the ratios whose systems were both measured."""
    rows: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    for title, name, figure in samples:
        rows[title][name].append(figure)
    names = list(dict.fromkeys(name for _, name, _ in samples))
    ratios = [(a, b) for a, b in ratios if a in names and b in names]
    absolute = [[title, *(format_figure(row[name]) for name in names)] for title, row in rows.items()]
    relative = [[title, *(ratio(row[a], row[b]) for a, b in ratios)] for title, row in rows.items()]
    return format_table([heading, *names], absolute) + ("\n" + format_table(["ratio", *map(" / ".join, ratios)], relative) if ratios else "")


def is_selected(name: str) -> bool:
    return bool(SYSTEMS.search(name.replace("`", "")))


def compare(systems: list[System]) -> str:
    samples: list[Sample] = []
    selected = [workload for workload in WORKLOADS if ONLY.search(workload.title)]
    for _, workloads in groupby(selected, lambda workload: workload.setup):
        samples += measure_rates(systems, list(workloads), ROUNDS, SECONDS)
    if any(map(ONLY.search, RESTART_ROWS)):
        samples += measure_restarts(systems, RESTART_COMMANDS, ROUNDS)
    services = [system for system in systems if system.kind == "Service"]
    service_samples = [sample for title in QUERY_ROWS | TIMER_ROWS if ONLY.search(title)
                       for sample in measure_services(services, title, ROUNDS, SERVICE_SECONDS)]
    ratios = RATIOS + [(System(old.language, old.kind).name, old.name) for old in systems if old.build.version]
    return "".join("\n" + format_tables(heading, found, ratios)
                   for heading, found in (("commands/s", samples), ("queries and timers", service_samples)) if found)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        systems = list_systems(unpack_release(RELEASE, Path(folder)) if RELEASE else None)
        tables = compare([system for system in systems if is_selected(system.name)])
    if not tables:
        sys.exit("BENCH_ONLY and BENCH_SYSTEMS match no row of programs")
    print(tables, end="")


if __name__ == "__main__":
    main()
