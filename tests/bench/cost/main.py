"""Counts the instructions, allocations and system calls of each operation, and compares them with the previous release's."""

import argparse
import contextlib
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from pathlib import Path

from counts import per_operation
from lockstep import INSTRUMENT, ROLES, Cluster
from workloads import WORKLOADS, elect_first, run

Table = dict[tuple[str, str], dict[str, float]]  # By workload, role and count.
GATED = ["instructions", "allocations", "syscalls"]


def measure(raftd: Path, preload: Path, names: list[str], output: Path) -> Table:
    output.mkdir(parents=True, exist_ok=True)
    table: Table = {}
    for machine in dict.fromkeys(WORKLOADS[name].machine for name in names):
        with tempfile.TemporaryDirectory(dir=output) as directory, contextlib.closing(Cluster()) as cluster:
            cluster.start(raftd.resolve(), preload.resolve(), machine, Path(directory))
            elect_first(cluster)
            cluster.broadcast(INSTRUMENT)
            for name, workload in WORKLOADS.items():
                if name not in names or workload.machine != machine:
                    continue
                if workload.reads and workload.reads not in names:
                    run(cluster, replace(WORKLOADS[workload.reads], rounds=0))
                operations = run(cluster, workload)
                for role, node in zip(ROLES[:1] if workload.reads else ROLES, cluster.nodes):
                    table[name, role] = per_operation(node.dump(output / f"{name}.{role}"), operations)
    return table


def show(title: str, table: Table, ratios: Table) -> None:
    print(f"\n{title:20} instructions  main thread  clearing  allocations  syscalls" + ("   ratios: instr. alloc. sysc." if ratios else ""))
    for (name, role), row in table.items():
        print(f"{name:11} {role:8} {row['instructions']:12,.0f} {row['main']:12,.0f} {row['clearing']:9,.0f}",
              f"{row['allocations']:12.2f} {row['syscalls']:9.3f}", *([" " * 9] if ratios else []),
              *(f"{ratio:6.3f}" for ratio in ratios.get((name, role), {}).values()))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("raftd", type=Path)
    parser.add_argument("preload", type=Path)
    parser.add_argument("output", type=Path)
    parser.add_argument("--previous", type=Path)
    parser.add_argument("--rows", nargs="+", choices=WORKLOADS, default=list(WORKLOADS))
    options = parser.parse_args()
    with ProcessPoolExecutor(1) as pool:
        other = options.previous and pool.submit(measure, options.previous, options.preload, options.rows, options.output / "previous")
        table = measure(options.raftd, options.preload, options.rows, options.output / "current")
    previous = other.result() if other else {}
    if previous:
        show("previous release", previous, {})
    show("this tree", table, {row: {name: table[row][name] / previous[row][name] for name in GATED} for row in previous})
    return 0


if __name__ == "__main__":
    sys.exit(main())
