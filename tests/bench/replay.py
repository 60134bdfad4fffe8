"""Compares `raftd replay` with a node's start on the same log, by CPU time and peak memory."""

import json
import os
import pathlib
import re
import statistics
import sys
from typing import NamedTuple

from bench import cpu_seconds
from servers import Raftd, get

BATCH = 5000
START = "a node's start"


class Cost(NamedTuple):
    cpu_seconds: float
    peak_mib: float


def fill_log(server: Raftd, entries: int) -> None:
    for first in range(0, entries, BATCH):
        numbers = range(first, min(first + BATCH, entries))
        body = "".join(f'{{"op":"put","key":"key-{number:09}","value":"{os.urandom(50).hex()}"}}\n' for number in numbers)
        response = server.cluster.nodes[0].ask("POST", "/v1/propose?timeout=60s", body, {"Content-Type": "application/x-ndjson"}, timeout=70)
        assert response.status == 200, response


def measure_start(server: Raftd, entries: int) -> Cost:
    """Measures the node until it serves all keys."""
    server.start()
    assert json.loads(get(server.ports()[0], "/v1/query", '{"op":"count"}', timeout=60))["result"]["count"] == entries
    pid = server.pids()[0]
    peak_kib = re.findall(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text("ascii"))[0]
    cost = Cost(cpu_seconds(pid), int(peak_kib) / 1024)
    server.cluster.nodes[0].stop()
    return cost


def measure_replay(server: Raftd, *options: str) -> Cost:
    node = server.cluster.nodes[0]
    pid = os.posix_spawn(node.program, [node.program, "replay", "--data-dir", node.directory, *options], os.environ,
                         file_actions=[(os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0)])
    _, status, usage = os.wait4(pid, 0)
    assert status == 0, status
    return Cost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)


def measure(entries: int, rounds: int) -> dict[str, Cost]:
    """Returns the medians."""
    server = Raftd(count=1, keep_log=True).start()
    try:
        fill_log(server, entries)
        server.cluster.nodes[0].stop()
        samples = [{START: measure_start(server, entries),
                    "replay": measure_replay(server),
                    "replay --output": measure_replay(server, "--output", os.path.join(server.directory, "backup"))} for _ in range(rounds)]
    finally:
        server.stop()
    return {name: Cost(statistics.median(sample[name].cpu_seconds for sample in samples),
                       statistics.median(sample[name].peak_mib for sample in samples)) for name in samples[0]}


def main() -> None:
    entries = int(os.environ.get("BENCH_KEYS", "1000000"))
    costs = measure(entries, int(os.environ.get("BENCH_ROUNDS", "3")))
    print(f"{entries:,} entries, each a new key with 100 bytes")
    for name, cost in costs.items():
        print(f"{name:16} {cost.cpu_seconds:6.2f} s of CPU {cost.peak_mib:6.0f} MiB at the peak")
    if any(cost.cpu_seconds > 2 * costs[START].cpu_seconds or cost.peak_mib > costs[START].peak_mib for cost in costs.values()):
        sys.exit("a replay takes more than twice the time of a start, or more memory")


if __name__ == "__main__":
    main()
