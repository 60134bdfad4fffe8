"""Measures how long one client waits in a quiet cluster, at the leader and at a follower: for a write, a read and an event."""

import os
import random
import ssl
import statistics
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack, closing
from functools import partial
from typing import Any, NamedTuple

from gateway import Gateway
from large import running
from latency_clients import Client, EtcdClient, HashmapClient, ServiceClient
from program_maps import RaftdMap, Setup
from program_systems import System
from servers import Etcd, Raftd, etcd_version
from steady_writes import find_percentile
from tls import SecureRaftd, SplitEtcd

from credentials import context_with
from permissions.transports import Exchange

SECONDS = float(os.environ.get("BENCH_SECONDS") or 4)
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 4)
PAUSE_SECONDS = 0.025  # The pause before each operation. It outlasts the 20 ms between two runs of a watched query.
TRIAL_WRITES = 5  # The writes that estimate a write's duration.
VALUE_PREFIX = "stored"
GOAL = 0.8  # The largest ratio of raftd's median to etcd's.

Samples = dict[str, list[float]]  # The milliseconds of each row.


class Store(NamedTuple):
    title: str
    client: type[Client]
    make_plain: Callable[[], Any]  # Returns a cluster without TLS.
    make_secure: Callable[[], Any]  # Returns a cluster with TLS.


make_service = partial(RaftdMap, System("Python", "Service"), Setup(program="service"))
RAFTD = Store("raftd", EtcdClient, Gateway, SecureRaftd)
ETCD = Store("etcd", EtcdClient, Etcd, SplitEtcd)
OWN_API = [Store("`hashmap`", HashmapClient, Raftd, partial(Raftd, tls=True)),
           Store("Python `Service`", ServiceClient, make_service, partial(make_service, tls=True))]


def make_value() -> str:
    """Returns 100 bytes that no other write has."""
    return VALUE_PREFIX + os.urandom(47).hex()


def wait_for_success(exchange: Exchange) -> None:
    exchange.wait()
    assert exchange.status() in (200, 201) and exchange.headers.get("grpc-status", "0") == "0", exchange.received()


def time_put(client: Client, key: str) -> float:
    time.sleep(PAUSE_SECONDS)
    write = client.start_write(key, make_value())
    begin = client.connection.sent_at
    wait_for_success(write)
    return client.connection.received_at - begin


class Probe:
    """Times operations at one node, in seconds. `writer` is the other client, which calls the leader."""

    def __init__(self, name: str, client: Client, watcher: Client, writer: Client) -> None:
        self.client, self.watcher, self.writer = client, watcher, writer
        self.key, self.watched_key = f"{name}/plain", f"{name}/watched"
        self.events = watcher.start_watch(self.watched_key)
        self.events.wait(lambda: self.events.body)
        self.write_seconds = statistics.median(time_put(writer, self.key) for _ in range(TRIAL_WRITES))

    def time_write(self) -> float:
        return time_put(self.client, self.key)

    def time_read(self) -> float:
        """Reads at a random moment of the write. A read that began with the write would mostly overtake it."""
        time.sleep(PAUSE_SECONDS)
        write = self.writer.start_write(self.key, make_value())
        time.sleep(random.uniform(0, self.write_seconds))
        read = self.client.start_read(self.key)
        begin = self.client.connection.sent_at
        wait_for_success(read)
        wait_for_success(write)
        assert VALUE_PREFIX.encode() in read.body, read.received()
        return self.client.connection.received_at - begin

    def time_event(self) -> float:
        time.sleep(PAUSE_SECONDS)
        value = make_value()
        self.events.body = b""
        write = self.writer.start_write(self.watched_key, value)
        begin = self.writer.connection.sent_at
        self.events.wait(lambda: value.encode() in self.events.body)
        assert not self.events.ended, self.events.received()
        wait_for_success(write)
        return self.watcher.connection.received_at - begin


def make_context(server: Any) -> ssl.SSLContext:
    return context_with(server.cluster.certificates if isinstance(server, Raftd) else server.directory, "node1")


def run_cycle(probes: dict[str, Probe]) -> dict[str, float]:
    """Times each operation once at each place. Returns the milliseconds by row."""
    operations = {"a write": Probe.time_write, "a read during a write": Probe.time_read, "an event": Probe.time_event}
    return {f"{operation}, at {place}": 1000 * time_operation(probe)
            for operation, time_operation in operations.items() for place, probe in probes.items()}


def measure_cluster(store: Store, tls: bool, seconds: float) -> list[dict[str, float]]:
    """Returns the cycles on a new cluster."""
    with running(store.make_secure if tls else store.make_plain) as server, ExitStack() as clients:
        def connect(number: int) -> Client:
            return clients.enter_context(closing(store.client(server.ports()[number], make_context(server) if tls else None)))

        leader = server.leader()
        places = {"the leader": leader, "a follower": (leader + 1) % len(server.ports())}
        probes = {place: Probe(f"node{number}", connect(number), connect(number), connect(leader)) for place, number in places.items()}
        run_cycle(probes)  # The warm-up.
        end = time.monotonic() + seconds
        cycles = [run_cycle(probes)]
        while time.monotonic() < end:
            cycles.append(run_cycle(probes))
        assert server.leader() == leader, "the leader has changed"
    return cycles


def measure(stores: list[Store], rounds: int, seconds: float) -> list[Samples]:
    """Returns each store's samples of all rounds. Every other round reverses the order of the stores, so that none always runs first."""
    results: dict[Store, Samples] = {store: defaultdict(list) for store in stores}
    for number in range(rounds):
        for tls in False, True:
            for store in reversed(stores) if number % 2 else stores:
                for cycle in measure_cluster(store, tls, seconds):
                    for row, milliseconds in cycle.items():
                        results[store][f"with TLS: {row}" if tls else row].append(milliseconds)
    return list(results.values())


def format_latency(samples: list[float]) -> str:
    return f"{find_percentile(samples, 50):.2f} ({find_percentile(samples, 99):.2f})"


def format_comparison(raftd: list[float], etcd: list[float]) -> list[str]:
    """Returns the cells for the ratios and for the goal."""
    median, tail = (find_percentile(raftd, percent) / find_percentile(etcd, percent) for percent in (50, 99))
    return [f"{median:.2f} ({tail:.2f})", "met" if median <= GOAL else "**missed**"]


def format_table(titles: list[str], rows: dict[str, list[str]]) -> str:
    lines = [["median (99th percentile), ms", *titles], ["---"] * (len(titles) + 1), *([row, *cells] for row, cells in rows.items())]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def format_beside_etcd(raftd: Samples, etcd: Samples, version: str) -> str:
    rows = {row: [format_latency(raftd[row]), format_latency(etcd[row]), *format_comparison(raftd[row], etcd[row])] for row in raftd}
    return format_table(["raftd", f"etcd {version}", "ratio", f"goal: a median of at most {GOAL}"], rows)


def format_alone(stores: list[Store], results: list[Samples]) -> str:
    return format_table([store.title for store in stores], {row: [format_latency(samples[row]) for samples in results] for row in results[0]})


def main() -> None:
    if version := etcd_version():
        print(format_beside_etcd(*measure([RAFTD, ETCD], ROUNDS, SECONDS), version), end="\n\n", flush=True)
    alone = OWN_API if version else [RAFTD, *OWN_API]
    print(format_alone(alone, measure(alone, ROUNDS, SECONDS)))


if __name__ == "__main__":
    main()
