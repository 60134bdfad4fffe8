"""Measures a service's timers: their lateness, their cost while they wait, and their rate."""

import os
import time
from pathlib import Path

from bench import wait_for
from program_maps import FILL_KEYS, Figures, RaftdMap, Workload, start_service
from program_systems import System
from servers import memory_mib
from steady_writes import SteadyWrites, find_percentile

WAITING = int(os.environ.get("BENCH_KEYS") or 1_000_000)
DUE = int(os.environ.get("BENCH_DUE") or 100_000)
PERIODS = 10_000
ALARM_GAP_MS = 37  # The cluster is idle again by then, and heartbeats have another period.
LEAD_MS = 500
DAY_MS = 86_400_000
WRITES_PER_SECOND = 100


def read_clock_ms() -> int:
    return time.time_ns() // 1_000_000


def sleep_until(at_ms: int) -> None:
    time.sleep(max(0, at_ms - read_clock_ms()) / 1000)


def fill_keys(cluster: RaftdMap, op: str, count: int, **members: int) -> None:
    """Each value is a command that puts 100 bytes."""
    for start in range(0, count, FILL_KEYS):
        cluster.propose({"op": op, "start": start, "end": min(start + FILL_KEYS, count), "value": os.urandom(45).hex()[1:], **members})


def list_values(cluster: RaftdMap, prefix: str) -> list[float]:
    return cluster.cluster.leader().query({"op": "values", "prefix": prefix}).json()["result"]


def wait_for_alarm(cluster: RaftdMap, at_ms: int) -> None:
    leader = cluster.cluster.leader()
    sleep_until(at_ms)
    wait_for(lambda: leader.ask("GET", f"/v1/kv/late/{at_ms}").status == 200, "the last timer has run", 120)


def measure_lateness(system: System, seconds: float) -> Figures:
    with start_service(system, seconds) as cluster:
        first_ms = read_clock_ms() + LEAD_MS
        times_ms = list(range(first_ms, first_ms + int(1000 * seconds), ALARM_GAP_MS))
        cluster.propose({"op": "set_alarms", "times_ms": times_ms})
        wait_for_alarm(cluster, times_ms[-1])
        lateness = list_values(cluster, "late/")
    assert len(lateness) == len(times_ms), lateness
    return {"median, ms": find_percentile(lateness, 50), "99th percentile, ms": find_percentile(lateness, 99)}


def read_cpu_ms(cluster: RaftdMap) -> float:
    files = [file for pid in cluster.list_processes() for file in Path(f"/proc/{pid}/task").glob("*/schedstat")]
    return sum(int(file.read_text().split()[0]) for file in files) / 1e6


def measure_idle(system: System, seconds: float, op: str, count: int, **members: int) -> tuple[float, float]:
    """Returns the CPU time of all nodes and programs in ms a second, and the anonymous MiB of a node."""
    with start_service(system, seconds) as cluster:
        fill_keys(cluster, op, count, **members)
        cluster.wait_equal()
        cluster.wait_until_idle()
        before = read_cpu_ms(cluster)
        time.sleep(seconds)
        return (read_cpu_ms(cluster) - before) / seconds, memory_mib(cluster)[0] / len(cluster.pids())


def measure_waiting(system: System, seconds: float, count: int = WAITING) -> Figures:
    keys_cpu, keys_mib = measure_idle(system, seconds, "fill_expiring", count)
    cpu, mib = measure_idle(system, seconds, "fill_timers", count, at_ms=read_clock_ms() + DAY_MS)
    return {"idle CPU with expiring keys, ms a second": keys_cpu, "idle CPU, ms a second": cpu,
            "MiB of a node with expiring keys": keys_mib, "MiB of a node": mib, "memory, ratio": mib / keys_mib}


def measure_due(system: System, seconds: float, count: int = DUE, recurs: bool = False) -> Figures:
    """An alarm that is due just after all other timers runs last, so its lateness is their duration."""
    op = "fill_recurring" if recurs else "fill_timers"
    with start_service(system, seconds) as cluster:
        batches = cluster.measure(Workload("batches", 4, batch=1000), seconds / 4)["per_second"]
        begin_ms = read_clock_ms()
        fill_keys(cluster, op, count, at_ms=begin_ms + DAY_MS)  # This shows how long it takes.
        due_ms = read_clock_ms() + 2 * (read_clock_ms() - begin_ms) + LEAD_MS
        fill_keys(cluster, op, count, at_ms=due_ms)
        cluster.propose({"op": "set_alarms", "times_ms": [due_ms + 1]})
        port = cluster.cluster.leader().port
        sleep_until(due_ms)
        with SteadyWrites(port, WRITES_PER_SECOND) as steady:
            wait_for_alarm(cluster, due_ms + 1)
        if recurs:
            assert cluster.cluster.leader().ask("GET", f"/v1/kv/t{count - 1:011}").json()["at_ms"] == due_ms + DAY_MS
        else:
            assert list_values(cluster, "t") == []
        rate = 1000 * count / (1 + list_values(cluster, "late/")[0])
    return {"batches, commands a second": batches, "timers a second": rate, "ratio": rate / batches,
            "longest wait of a client, ms": max(write.milliseconds for write in steady.writes)}


def measure_catch_up(system: System, seconds: float, periods: int = PERIODS) -> Figures:
    """One timer recurs every second from its planned time, and begins that many periods late."""
    with start_service(system, seconds) as cluster:
        begin_ms = read_clock_ms()
        cluster.propose({"op": "tick", "at_ms": begin_ms - 1000 * periods, "left": periods, "begin_ms": begin_ms})
        wait_for_alarm(cluster, begin_ms)
        return {"seconds": list_values(cluster, "late/")[0] / 1000}
