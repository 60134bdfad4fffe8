"""Sums callgrind's profiles."""

import re
from collections import Counter
from pathlib import Path

ALLOCATORS = {"malloc", "calloc", "realloc", "posix_memalign", "aligned_alloc", "memalign"}
IGNORED = {"syscall", "__lll_lock_wait", "__lll_lock_wake"}  # The calls of lockstep.c, and contention, which depends on timing.
NAME = re.compile(r"(c?)(ob|fn)=\((\d+)\)(?: (.*))?")


def read_profile(path: Path) -> Counter[str]:
    """Returns a thread's counts. "instructions" excludes "clearing", which is libmicrohttpd's calls of memset."""
    counts: Counter[str] = Counter()
    names: dict[tuple[str, str], str] = {}
    current: dict[str, str] = {}
    calls = None  # If set, the next line has the inclusive cost of so many calls.
    for line in path.read_text().splitlines():
        if match := NAME.match(line):
            called, kind, number, name = match.groups()
            current[called + kind] = names.setdefault((kind, number), re.split("['@]", name or "")[0])
        elif line.startswith("calls="):
            calls = int(line.removeprefix("calls=").split()[0])
        elif line and line[0] in "0123456789+-*":
            instructions, syscalls = map(int, [*line.split(), "0", "0"][1:3])
            if calls is None:
                counts["instructions"] += instructions
                counts["syscalls"] += syscalls
            elif current["cfn"] in IGNORED:
                counts["instructions"] -= instructions
                counts["syscalls"] -= calls  # Callgrind may charge a blocking call to another thread's function.
            elif current["cfn"] in ALLOCATORS and current["fn"] not in ALLOCATORS:
                counts["allocations"] += calls
            elif "memset" in current["cfn"] and "libmicrohttpd" in current["ob"]:
                counts["clearing"] += instructions
                counts["instructions"] -= instructions
            calls = None
    return counts


def per_operation(paths: list[Path], operations: int) -> dict[str, float]:
    """Returns the counts of all threads together, and as "main" the instructions of the first."""
    threads = [read_profile(path) for path in paths]
    threads[0]["main"] = threads[0]["instructions"]
    return {name: sum(thread[name] for thread in threads) / operations for name in ("instructions", "main", "clearing", "allocations", "syscalls")}
