"""The quantities that the soak samples, and how much each may rise."""

import collections
import contextlib
import os
import re
import socket

from trend import SAMPLES_MIN, Tolerance, find_rise

KIB, MIB = 1 << 10, 1 << 20
PROBE_TIMEOUT_S = 300

# `scale` converts a sample to `unit`. A series that stays below `bound` may rise.
Gauge = collections.namedtuple("Gauge", "unit scale tolerance bound", defaults=[0])
FILE = Gauge("KiB", 1 / KIB, Tolerance(4 * KIB, 0.01))
GAUGES = {
    "heap": Gauge("MiB", 1 / MIB, Tolerance(128 * KIB, 0.01)),
    # malloc keeps the pages of its highest peak, and a busy machine causes new peaks.
    "resident memory": Gauge("MiB", 1 / MIB, Tolerance(4 * MIB, 0.05)),
    "mapped memory": Gauge("MiB", 1 / MIB, Tolerance(16 * MIB, 0.02)),
    "mappings": Gauge("count", 1, Tolerance(2, 0)),
    "descriptors": Gauge("count", 1, Tolerance(2, 0)),
    "threads": Gauge("count", 1, Tolerance(0.5, 0)),
    "restart": Gauge("ms of CPU", 1000, Tolerance(0.02, 0.2)),
    # The store spares up to 8 tables and 1 MiB of deleted entries, which may gather slowly.
    "files": Gauge("count", 1, Tolerance(0.5, 0), bound=28),
    "log.db/*.ldb": FILE._replace(bound=3 * MIB),
    # The store begins these files anew when LOG has 1 MiB. That takes a quarter of an hour, so a short run sees only a rise.
    "log.db/LOG": FILE._replace(bound=1100 * KIB),
    "log.db/LOG.old": FILE._replace(bound=1100 * KIB),
    "log.db/MANIFEST-*": FILE._replace(bound=300 * KIB),
    # A node that is killed during a backup leaves the file until its next one.
    ".raftd-*-*-*.writing": FILE._replace(bound=8 * MIB),
}


def find_gauge(name):
    """Returns the gauge of a series. Any name that is not in GAUGES is that of a file."""
    return GAUGES.get(name, FILE)


def judge_series(name, values):
    """Returns by how much the series has risen in its second half, or 0 if it passes. A run that ends early gets no verdict."""
    gauge = find_gauge(name)
    return find_rise(values, gauge.tolerance) if len(values) >= SAMPLES_MIN and max(values) > gauge.bound else 0


def heap_socket(node):
    """Returns the name of the abstract socket of heap_probe.c."""
    return f"raftd-soak-heap-{node.port}"


def read_proc(node, name):
    with open(f"/proc/{node.process.pid}/{name}", encoding="utf-8", errors="replace") as file:
        return file.read()


def read_heap_bytes(node):
    with socket.socket(socket.AF_UNIX) as probe:
        probe.settimeout(PROBE_TIMEOUT_S)
        probe.connect("\0" + heap_socket(node))
        return int(probe.recv(32))


def read_cpu_seconds(node):
    """Returns the CPU time of the node's threads. Unlike the elapsed time, it hardly depends on the machine's load."""
    nanoseconds = 0
    for thread in os.listdir(f"/proc/{node.process.pid}/task"):
        with contextlib.suppress(OSError):  # The thread has ended.
            nanoseconds += int(read_proc(node, f"task/{thread}/schedstat").split()[0])
    return nanoseconds / 1e9


def sample_process(node):
    status = {name: int(value) for name, value in re.findall(r"(\w+):\s+(\d+)", read_proc(node, "status"))}
    return {"heap": read_heap_bytes(node), "resident memory": status["VmRSS"] * KIB, "mapped memory": status["VmSize"] * KIB,
            "mappings": read_proc(node, "maps").count("\n"), "descriptors": len(os.listdir(f"/proc/{node.process.pid}/fd")),
            "threads": status["Threads"]}


def sample_files(directory):
    """Returns the number of files, and their sizes by name. Names that differ only in their numbers count together."""
    sample = collections.Counter()
    for folder, _, names in os.walk(directory):
        for name in names:
            path = os.path.join(folder, name)
            with contextlib.suppress(FileNotFoundError):
                sample[re.sub(r"[0-9a-f]{8,}|\d+", "*", os.path.relpath(path, directory))] += os.stat(path).st_size
                sample["files"] += 1
    return sample
