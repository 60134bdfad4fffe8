"""Prints the cost of what users call, divided by that of a peer or a floor in the same run, worst first. Fails if a row misses its goal.
BENCH_ONLY selects the modules of wide_rows."""

import importlib
import os
import pkgutil
import re
import statistics
import sys
import traceback

import wide_rows
from releases import format_ratio
from wide_rows import Row

ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 5)


def misses_goal(row: Row) -> bool:
    return row.goal is not None and row.ratio > row.goal


def format_cost(costs: list[float], unit: str) -> str:
    median = statistics.median(costs)
    return f"{median * 1000:,.3f} ms" if unit == "s" else f"{median:,.2f} {unit}"


def format_table(rows: list[Row]) -> str:
    lines = [["", "beside", "cost", "its cost", "ratio", "goal"], ["---"] * 6]
    for row in sorted(rows, key=lambda row: row.ratio, reverse=True):
        goal = "" if row.goal is None else f"{row.goal:g}{', missed' if misses_goal(row) else ''}"
        lines.append([row.name, row.beside, format_cost(row.costs, row.unit), format_cost(row.baseline, row.unit),
                      format_ratio(row.costs, row.baseline), goal])
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def main() -> int:
    modules = [module.name for module in pkgutil.iter_modules(wide_rows.__path__)]
    selected = list(filter(re.compile(os.environ.get("BENCH_ONLY", "")).search, modules))
    if not selected:
        sys.exit(f"BENCH_ONLY matches none of {', '.join(modules)}")
    rows: list[Row] = []
    failed = []
    for name in selected:
        print(f"measuring {name}", file=sys.stderr, flush=True)
        try:
            rows.extend(importlib.import_module(f"wide_rows.{name}").measure(ROUNDS))
        except Exception:  # A missing compiler or browser must not cost the rows of the other modules.
            traceback.print_exc()
            failed.append(name)
    print(format_table(rows), flush=True)
    if failed:
        sys.exit(f"failed: {', '.join(failed)}")
    return int(any(map(misses_goal, rows)))


if __name__ == "__main__":
    sys.exit(main())
