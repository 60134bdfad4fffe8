"""Measures values of the size that Kubernetes stores, on clusters with default options: writes, and a restart with a large state."""

import base64
import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from bench import cpu_seconds, wait_for
from servers import Etcd, Raftd, get, load, now, written_bytes

CLIENTS = 128
KEYS = 1024
SIZES = {"4 KB": 4096, "64 KB": 65536}
CALLS = {"Put": ["--binary"], "Txn": ["--binary", "--compare"], "HTTP": ["--text"]}
# Kubernetes compacts every five minutes, to the revision that it saw the time before. At these rates, five minutes would exceed
# etcd's quota, so the interval is a number of bytes written. The history then stays within raftd's own limit of 256 MiB.
COMPACTION_BYTES = 128 << 20
STATE_VALUE_BYTES = 4096
POLL_SECONDS = 0.1
LONGEST_SECONDS = 3600
LONGEST_RESTART_SECONDS = 300

Figures = dict[str, float]


class RaftdGrpc(Raftd):
    flags = ["--grpc"]

    def __init__(self, count: int = 3) -> None:
        super().__init__(count, flags=["--machine", "etcd"])


class DefaultEtcd(Etcd):
    flags = ["--grpc"]
    options: list[str] = []


@contextmanager
def running(kind: Any) -> Iterator[Any]:
    server = kind()
    try:
        yield server.start()
    finally:
        server.stop()


def read_revision(port: int) -> int:
    request = json.dumps({"key": "AA==", "serializable": True})
    return int(json.loads(get(port, "/v3/kv/range", request, timeout=60))["header"]["revision"])


def compact_during(process: "subprocess.Popen[str]", port: int, interval: int) -> None:
    """Compacts the history every `interval` revisions until the process ends."""
    previous, due = None, interval
    while True:
        try:
            process.wait(POLL_SECONDS)
            return
        except subprocess.TimeoutExpired:
            revision = read_revision(port)
        if revision < due:
            continue
        if previous:
            response = json.loads(get(port, "/v3/kv/compaction", json.dumps({"revision": previous}), timeout=60))
            assert "header" in response or "compacted" in response["message"], f"the compaction failed: {response}"
        previous, due = revision, due + interval


def measure_writes(server: Any, call: str, size: int, total_bytes: int, *options: object) -> Figures:
    """Writes `total_bytes` of values to the leader of a new cluster. CPU time and disk bytes count until all nodes have applied them."""
    leader = server.leader()
    cpu, written = sum(map(cpu_seconds, server.pids())), written_bytes(server)
    process = load(server, [leader], *CALLS[call], "--connections", CLIENTS, "--keys", KEYS, "--value", size,
                   "--operations", total_bytes // size, *options, seconds=LONGEST_SECONDS, background=True)
    try:
        if call != "HTTP":
            compact_during(process, server.ports()[leader], COMPACTION_BYTES // size)
        result = json.loads(process.communicate()[0])
    finally:
        process.kill()
    assert result["operations"], f"{server.name} accepted no {call}"
    server.wait_equal()
    value_bytes = result["operations"] * size
    return {
        "per_second": result["per_second"],
        "p99_ms": result["all"]["p99_us"] / 1e3,
        "rejected": result["failed"] + result.get("conflicts", 0),
        "cpu_us": (sum(map(cpu_seconds, server.pids())) - cpu) / result["operations"] * 1e6,
        "disk_per_byte": (written_bytes(server) - written) / len(server.pids()) / value_bytes,
        "megabytes": value_bytes / 1e6,
    }


def fill_state(server: Any, total_bytes: int) -> int:
    """Puts new keys, one in each call, until their values have `total_bytes`. Returns the number of keys."""
    keys = total_bytes // STATE_VALUE_BYTES
    result = load(server, [server.leader()], "--binary", "--connections", CLIENTS, "--sequential", "--value", STATE_VALUE_BYTES,
                  "--operations", keys, seconds=LONGEST_SECONDS)
    assert result["operations"] == keys, f"{server.name} accepted only {result['operations']} of {keys} keys"
    server.wait_equal()
    return keys


def encode_key(number: int) -> str:
    """Returns the load generator's key with this number, in base64."""
    return base64.b64encode(b"k%011d" % number).decode()


def has_key(port: int, number: int) -> bool:
    """Returns whether a linearizable read finds the key with this number."""
    request = json.dumps({"key": encode_key(number), "keys_only": True})
    return "kvs" in json.loads(get(port, "/v3/kv/range", request, timeout=0.5))


def measure_restart(server: Any, keys: int) -> Figures:
    """Kills all nodes and starts them again. The restart ends when each of them returns the last of `keys`."""
    numbers = range(len(server.ports()))
    for number in numbers:
        server.kill(number)
    begin = now()
    for number in numbers:
        server.restart(number)
    for port in server.ports():
        wait_for(lambda port=port: has_key(port, keys - 1), f"{server.name} returns the last key", LONGEST_RESTART_SECONDS)
    return {"ready_s": now() - begin, "cpu_s": sum(map(cpu_seconds, server.pids()))}
