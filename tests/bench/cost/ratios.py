"""The recorded ratios between this tree's counts and a release's, and the check against them."""

import platform
import re
from pathlib import Path

Table = dict[tuple[str, str], dict[str, float]]  # By workload and role, then by the name of the count.
COUNTS = ["instructions", "allocations", "syscalls"]
TOLERANCE = 1.02
SLACK = 0.01  # For one operation. Where a count is near 0, a single call in the whole run would exceed the tolerance.


def find_toolchain(program: Path) -> str:
    """Returns the architecture and the major versions of the compilers that built the program."""
    compilers = set(re.findall(rb"(GCC|clang)(?:: \([^)]*\)| version) (\d+)", program.read_bytes()))
    return " ".join([platform.machine(), *sorted(b" ".join(compiler).decode() for compiler in compilers)])


def divide(current: Table, previous: Table) -> Table:
    return {row: {count: current[row][count] / counts[count] for count in COUNTS} for row, counts in previous.items()}


def write(path: Path, release: str, toolchain: str, ratios: Table) -> None:
    lines = [f"# Written by make cost-record. This tree divided by the release: {', '.join(COUNTS)}.",
             f"release {release}", f"toolchain {toolchain}"]
    lines += [f"{name:11} {role:9}" + " ".join(f"{row[count]:.4f}" for count in COUNTS) for (name, role), row in ratios.items()]
    path.write_text("\n".join(lines) + "\n")


def read(path: Path) -> tuple[str, Table]:
    """Returns the toolchain and the ratios."""
    _, _, toolchain, *lines = path.read_text().splitlines()
    ratios = {(name, role): dict(zip(COUNTS, map(float, row))) for name, role, *row in map(str.split, lines)}
    return toolchain.removeprefix("toolchain "), ratios


def check(current: Table, previous: Table, recorded: Table) -> list[str]:
    """Returns a message for each count that is too high, and for each row that only one side has."""
    failures = [f"{' '.join(row)}: not both measured and recorded" for row in sorted(current.keys() ^ recorded.keys())]
    for row, counts in current.items():
        for count, ratio in recorded.get(row, {}).items():
            expected = ratio * previous[row][count]
            if counts[count] > expected * TOLERANCE + SLACK:
                failures.append(f"{' '.join(row)}: {counts[count]:,.2f} {count}, but the recorded ratio gives {expected:,.2f}")
    return failures
