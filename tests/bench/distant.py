"""Benchmarks members that are far from each other, beside etcd. README.md defines the rows."""

import bisect
import itertools
import json
import os
import re
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from bench import RAFTD, wait_for
from distant_cluster import (CONGESTION_CONTROL, LOGS, SNAPSHOT_ENTRIES, DistantCluster, call, create_network, encode, format_put,
                             read_revision)
from harness import Client, Member
from network import INSIDE, go_inside, why_not
from servers import etcd_program, etcd_version

ROUND_TRIP_MS = float(os.environ.get("BENCH_ROUND_TRIP_MS") or 40)
LEARNER_MS = float(os.environ.get("BENCH_LEARNER_MS") or 150)
SNAPSHOT_MEGABYTES = float(os.environ.get("BENCH_STATE_MEGABYTES") or 200)
SECONDS = float(os.environ.get("BENCH_SECONDS") or 0)  # 0: each row has its own duration.

SMALL_BYTES, LARGE_BYTES = 100, 65536
WRITES_PER_SECOND = 55  # 3.6 MB/s.
WRITERS = 16
WARM_UP_SHARE = 0.2  # Of a measurement's duration.
POLL_SECONDS = 0.02
PAUSE_SECONDS = 1  # Above TCP's retransmission timeout, after which a connection counts as idle.
ETCD_RETAINED_ENTRIES = 5000
SNAPSHOT_DEADLINE_SECONDS = 3600

LAG, LAG_GOAL_SECONDS = "lag of the learner, median, s", 0.3
SNAPSHOT, SNAPSHOT_GOAL_RATIO = "time until a new member has the snapshot, s", 1.5

Figures = dict[str, float]


def write_steadily(cluster: DistantCluster, member: Member, seconds: float) -> list[tuple[int, float]]:
    """Writes large values at a fixed rate. Returns the revision of each write and the time of its response, in order."""
    begin, numbers = time.monotonic(), itertools.count()

    def run_writer(writer: int) -> list[tuple[int, float]]:
        client, writes = cluster.connect(member), []
        while (due := begin + next(numbers) / WRITES_PER_SECOND) < begin + seconds:
            body = format_put(b"steady%d" % writer, LARGE_BYTES)
            time.sleep(max(0.0, due - time.monotonic()))
            revision = int(call(client, "kv/put", body)["header"]["revision"])
            writes.append((revision, time.monotonic()))
        return writes

    with ThreadPoolExecutor(WRITERS) as pool:
        return sorted(itertools.chain.from_iterable(pool.map(run_writer, range(WRITERS))))


def compute_lags(writes: list[tuple[int, float]], samples: list[tuple[int, float]]) -> list[float]:
    """Returns for each write the time from its response to the learner's first sample with its revision."""
    return [max(0.0, samples[bisect.bisect_left(samples, (revision, 0.0))][1] - responded) for revision, responded in writes]


def read_warnings(member: Member) -> dict[str, str]:
    """Returns the doctor's warnings and problems by their codes."""
    findings = member.ask("GET", "/v1/doctor").json()["findings"]
    return {finding["code"]: json.dumps(finding) for finding in findings if finding["severity"] != "hint"}


def collect_warnings(member: Member, is_done: Callable[[], bool]) -> dict[str, str]:
    warnings: dict[str, str] = {}
    while not is_done():
        warnings |= read_warnings(member)
        time.sleep(1)
    return warnings


def measure_lag(cluster: DistantCluster) -> Figures:
    leader, _ = cluster.start_voters(3)
    unrelated = read_warnings(leader) if cluster.is_raftd else {}
    learner = cluster.add_learner(leader).start()
    if cluster.is_raftd:  # Requests before that would fail, which the doctor reports. etcd's learners are never ready.
        learner.wait_ready()
    client = cluster.connect(learner)
    first = int(call(cluster.connect(leader), "kv/put", format_put(b"first", SMALL_BYTES))["header"]["revision"])
    wait_for(lambda: read_revision(client) >= first, "the learner has caught up")

    samples = [(first, time.monotonic())]
    with ThreadPoolExecutor() as pool:
        writing = pool.submit(write_steadily, cluster, leader, SECONDS or 20)
        doctor = pool.submit(collect_warnings, leader, writing.done) if cluster.is_raftd else None
        while not writing.done() or samples[-1][0] < writing.result()[-1][0]:
            time.sleep(POLL_SECONDS)
            samples.append((read_revision(client), time.monotonic()))
    writes = writing.result()
    lags = compute_lags(writes[int(len(writes) * WARM_UP_SHARE):], samples)
    figures = {LAG: statistics.median(lags), "lag of the learner, 99th percentile, s": statistics.quantiles(lags, n=100, method="inclusive")[-1],
               "rate of its writes, MB/s": len(writes) * LARGE_BYTES / 1e6 / (writes[-1][1] - samples[0][1])}
    if doctor:
        warnings = [text for code, text in doctor.result().items() if code not in unrelated]
        for text in warnings:
            print(f"the doctor warns: {text}")
        figures["warnings of the doctor"] = len(warnings)
    return figures


def measure_snapshot(cluster: DistantCluster) -> Figures:
    leader, _ = cluster.start_voters(1)
    cluster.write(leader, int(SNAPSHOT_MEGABYTES * 1e6 / LARGE_BYTES), "--binary", "--value", str(LARGE_BYTES), "--sequential", "--first", "1")
    # Both stores then have all large values in a snapshot, and no longer in the log.
    cluster.write(leader, 2 * SNAPSHOT_ENTRIES + ETCD_RETAINED_ENTRIES, "--streams", "16", "--keys", "1")
    if cluster.is_raftd:  # With a large state, its regular snapshots are further apart.
        assert leader.ask("POST", "/v1/snapshot").status == 200
    revision = read_revision(cluster.connect(leader))
    learner = cluster.add_learner(leader)
    client, begin = cluster.connect(learner), time.monotonic()
    learner.start()
    if cluster.is_raftd:
        wait_for(lambda: read_revision(client) >= revision, "the new member has caught up", SNAPSHOT_DEADLINE_SECONDS)
    else:  # etcd may serve clients only seconds later, once it has retried to publish its URLs.
        wait_for(lambda: "applied snapshot" in Path(learner.log_path).read_text(), "etcd has applied a snapshot", SNAPSHOT_DEADLINE_SECONDS)
    seconds = time.monotonic() - begin
    assert re.search("installs a snapshot|applied snapshot", learner.log()), "the new member got the log instead of a snapshot"
    return {SNAPSHOT: seconds}


def count_round_trips(action: Callable[[], object]) -> float:
    begin = time.monotonic()
    action()
    return (time.monotonic() - begin) * 1000 / ROUND_TRIP_MS


def repeat(action: Callable[[], object], seconds: float, pause: float) -> list[float]:
    """Returns the round trips that each call took, except for the first calls, which open connections."""
    end = time.monotonic() + seconds
    counts: list[float] = []
    while time.monotonic() < end or len(counts) < 2:
        time.sleep(pause)
        counts.append(count_round_trips(action))
    return counts[min(5, len(counts) // 2):]


def make_put(client: Client, size: int) -> Callable[[], object]:
    return partial(call, client, "kv/put", format_put(b"key", size))


def measure_slowest_write(cluster: DistantCluster) -> Figures:
    _, followers = cluster.start_voters(3)
    counts = repeat(make_put(cluster.connect(followers[0]), SMALL_BYTES), SECONDS or 150, POLL_SECONDS)
    return {"slowest small write at a follower, round trips": max(counts)}


def measure_events(watcher: Client, put: Callable[[], object], seconds: float) -> list[float]:
    """Returns the round trips from the start of each `put` until the watcher has its event."""
    watcher.connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": encode(b"key")}}))
    with watcher.connection.getresponse() as stream, ThreadPoolExecutor(1) as pool:
        def put_and_receive() -> None:
            pool.submit(put)
            while "events" not in json.loads(stream.readline())["result"]:
                pass

        stream.readline()  # The watch is created.
        return repeat(put_and_receive, seconds, ROUND_TRIP_MS / 1000)


def measure_calls(cluster: DistantCluster) -> Figures:
    leader, followers = cluster.start_voters(3)
    seconds, figures = SECONDS or 3, {}
    for place, member in (("the leader", leader), ("a follower", followers[0])):
        client = cluster.connect(member)
        read = partial(call, client, "kv/range", json.dumps({"key": encode(b"key")}).encode())
        counts = {"write": repeat(make_put(client, SMALL_BYTES), seconds, POLL_SECONDS),
                  "linearizable read": repeat(read, seconds, POLL_SECONDS),
                  "event of a write at the leader": measure_events(cluster.connect(member), make_put(cluster.connect(leader), SMALL_BYTES), seconds)}
        figures |= {f"{name}, at {place}, round trips": statistics.median(values) for name, values in counts.items()}
    return figures


def measure_large_writes(cluster: DistantCluster, restarts_slow_start: bool) -> Figures:
    cluster.set_slow_start_after_idle(restarts_slow_start)
    _, followers = cluster.start_voters(3)
    client, figures = cluster.connect(followers[0]), {}
    for kilobytes in (64, 1024):
        counts = repeat(make_put(client, kilobytes * 1024), SECONDS or 15, PAUSE_SECONDS)
        name = f"write of {kilobytes} KB at a follower after a pause, tcp_slow_start_after_idle={restarts_slow_start:d}, round trips"
        figures[name] = statistics.median(counts)
    return figures


@dataclass(frozen=True)
class Row:
    name: str
    measure: Callable[[DistantCluster], Figures]
    rounds: int


ROWS = [Row("lag", measure_lag, 10),
        Row("snapshot", measure_snapshot, 3),
        Row("slowest", measure_slowest_write, 1),
        Row("calls", measure_calls, 1),
        Row("large", partial(measure_large_writes, restarts_slow_start=True), 1),
        Row("large-tuned", partial(measure_large_writes, restarts_slow_start=False), 1)]


def find_programs() -> dict[str, str]:
    """Returns the programs that BENCH_SYSTEMS selects, by name."""
    selection = os.environ.get("BENCH_SYSTEMS", "")
    programs = {"raftd": RAFTD} if re.search(selection, "raftd") else {}
    if re.search(selection, "etcd") and etcd_version():
        programs["etcd"] = etcd_program()
    return programs


def print_results(results: dict[str, dict[str, list[float]]], systems: list[str]) -> None:
    """Prints the medians of the rounds, and the figures that have a goal."""
    print("\n| | " + " | ".join(systems) + " |\n" + "| --- " * (len(systems) + 1) + "|")
    for name, rounds in results.items():
        cells = [f"{statistics.median(rounds[system]):.2f}" if system in rounds else "-" for system in systems]
        print(f"| {name} | " + " | ".join(cells) + " |")
    print()
    if lags := results[LAG].get("raftd"):
        count = sum(lag < LAG_GOAL_SECONDS for lag in lags)
        print(f"The learner's median lag was under {LAG_GOAL_SECONDS} s in {count} of {len(lags)} rounds; the goal is nine of ten.")
    if len(results[SNAPSHOT]) == 2:
        ratio = statistics.median(results[SNAPSHOT]["raftd"]) / statistics.median(results[SNAPSHOT]["etcd"])
        print(f"The snapshot took {ratio:.2f} times as long as etcd's; the goal is at most {SNAPSHOT_GOAL_RATIO}.")


def main() -> None:
    if not os.environ.get(INSIDE):
        if reason := why_not():
            sys.exit(f"distant members cannot be measured here: {reason}")
        etcd_program()  # The sandbox has no network for the download.
        go_inside(__file__, [])
    create_network()
    programs = find_programs()
    print(f"{ROUND_TRIP_MS:g} ms between the members, {CONGESTION_CONTROL}; their logs are in {LOGS}", flush=True)
    results: dict[str, dict[str, list[float]]] = defaultdict(dict)
    for row in ROWS:
        if not re.search(os.environ.get("BENCH_ONLY", ""), row.name):
            continue
        for number in range(1, int(os.environ.get("BENCH_ROUNDS") or row.rounds) + 1):
            for system, program in programs.items():
                with DistantCluster(program, f"{row.name}-{system}-{number}", [ROUND_TRIP_MS] * 3 + [LEARNER_MS]) as cluster:
                    figures = row.measure(cluster)
                for name, value in figures.items():
                    print(f"round {number}, {system}: {name}: {value:.2f}", flush=True)
                    results[name].setdefault(system, []).append(value)
    print_results(results, list(programs))


if __name__ == "__main__":
    main()
