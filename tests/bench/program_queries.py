"""Measures a service's queries, and what they cost its writes."""

import time
from concurrent.futures import ThreadPoolExecutor

from program_maps import KEYS, Figures, RaftdMap, start_service
from program_systems import System
from servers import fill, load
from steady_writes import SteadyWrites, find_percentile

WRITES_PER_SECOND = 200
REPORT_SECONDS = 2


def time_writes(cluster: RaftdMap, seconds: float) -> float:
    """Returns the 99th percentile, in ms."""
    with SteadyWrites(cluster.cluster.leader().port, WRITES_PER_SECOND) as steady:
        time.sleep(seconds)
    return find_percentile((write.milliseconds for write in steady.writes), 99)


def measure_writes_beside(system: System, seconds: float, query: dict[str, object], status: int) -> Figures:
    """One client repeats the query at the leader."""
    def repeat_query(end: float) -> None:
        while time.monotonic() < end:
            response = leader.query(query, "?timeout=60s", timeout=70)
            assert response.status == status, response

    with start_service(system, seconds) as cluster, ThreadPoolExecutor(1) as pool:
        leader = cluster.cluster.leader()
        alone = time_writes(cluster, seconds)
        queries = pool.submit(repeat_query, time.monotonic() + seconds)
        disturbed = time_writes(cluster, seconds)
        queries.result()
    return {"99th percentile undisturbed, ms": alone, "99th percentile, ms": disturbed, "ratio": disturbed / alone}


def measure_report(system: System, seconds: float) -> Figures:
    return measure_writes_beside(system, seconds, {"op": "report", "seconds": min(REPORT_SECONDS, seconds)}, 200)


def measure_crash(system: System, seconds: float) -> Figures:
    return measure_writes_beside(system, seconds, {"op": "crash"}, 422)


def measure_quick_queries(system: System, seconds: float) -> Figures:
    def measure_rate(clients: int, duration: float) -> float:
        result = load(cluster, [cluster.leader()], "--connections", clients, "--reads", 100, "--keys", KEYS, seconds=duration)
        assert result["failed"] == 0, result
        return result["per_second"]

    with start_service(system, seconds) as cluster:
        fill(cluster, KEYS, value=100)
        measure_rate(64, seconds / 4)
        return {"1 client, a second": measure_rate(1, seconds / 2), "64 clients, a second": measure_rate(64, seconds / 2)}
