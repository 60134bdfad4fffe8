"""Measures the CPU time of state machines on a single node: a command in `hashmap` and in a program, and the deletion of many keys."""

import json
import os
import statistics
import time

from bench import Client, cpu_seconds
from large import running
from servers import Raftd, load, wait_until_idle

KEYS = int(os.environ.get("BENCH_KEYS") or 1000000)
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 3)
BATCH = 1000
PROGRAM = "exec:" + os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", "server", "machine", "examples", "tags.py"))
COMMANDS = {"hashmap": '{"op":"put","key":"k%d","value":"red"}', PROGRAM: '{"tag":"red","thing":"k%d"}'}


def sum_cpu_seconds(pid: int) -> float:
    """Returns the CPU time of a node and of the program that it runs."""
    children = []
    for thread in os.listdir(f"/proc/{pid}/task"):
        with open(f"/proc/{pid}/task/{thread}/children", encoding="ascii") as file:
            children += file.read().split()
    return float(sum(cpu_seconds(process) for process in [pid, *children]))


def measure_command_us(machine: str, batches: int) -> float:
    """Returns the CPU time for each command of a batch."""
    body = "".join(COMMANDS[machine] % number + "\n" for number in range(BATCH))
    with running(lambda: Raftd(1, flags=["--machine", machine])) as server:
        client = Client(server.ports()[0], timeout=60)
        before = sum_cpu_seconds(server.pids()[0])
        for _ in range(batches):
            response = client.ask("POST", "/v1/propose", body, {"Content-Type": "application/x-ndjson"})
            assert response.body.count(b'"result"') == BATCH, response
        client.close()
        return (sum_cpu_seconds(server.pids()[0]) - before) * 1e6 / (batches * BATCH)


def measure_deletion_s(machine: str, keys: int) -> float:
    """Returns the time until the response to one deletion of all keys."""
    with running(lambda: Raftd(1, flags=["--machine", machine])) as server:
        dialect = ["--etcd"] if machine == "etcd" else []
        load(server, [0], *dialect, "--connections", 8, "--batch", 100, "--sequential", "--keys", keys, "--operations", keys, seconds=600)
        wait_until_idle(server)
        client = Client(server.ports()[0], timeout=60)
        begin = time.monotonic()
        response = client.ask("DELETE", "/v1/kv/k?prefix")
        taken = time.monotonic() - begin
        client.close()
        assert json.loads(response.body)["deleted"] == keys, response
        return taken


def main() -> None:
    for machine in COMMANDS:
        taken = statistics.median(measure_command_us(machine, 100) for _ in range(ROUNDS))
        print(f"{os.path.basename(machine)}: {taken:.1f} µs of CPU time for a command", flush=True)
    for machine in ("hashmap", "etcd"):
        taken = statistics.median(measure_deletion_s(machine, KEYS) for _ in range(ROUNDS))
        print(f"{machine}: {taken:.2f} s to delete {KEYS:,} keys", flush=True)


if __name__ == "__main__":
    main()
