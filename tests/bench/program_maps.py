"""The clusters that programs.py compares: the same map in raftd and in PySyncObj."""

import json
import os
import re
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bench import cpu_seconds, free_ports, wait_for
from delay_proxy import DelayProxies
from large import running
from program_systems import MAPS, PYTHON, ROOT, System
from servers import Raftd, load

KEYS = 1000
FILL_KEYS = 5000
IDLE_SECONDS = 0.1

Figures = dict[str, float]  # The results of one measurement, by their titles.


@dataclass(frozen=True)
class Setup:
    """Workloads with the same setup share their clusters."""

    handler: str = "write"
    stored_keys: int = 0
    delay_ms: int = 0
    is_keyed: bool = False
    program: str = "map"


@dataclass(frozen=True)
class Workload:
    title: str
    clients: int
    setup: Setup = Setup()
    batch: int = 1
    keys: int = KEYS


class RaftdMap(Raftd):
    def __init__(self, system: System, setup: Setup, *flags: str, **options: Any) -> None:
        self.setup = setup
        self.proxies = DelayProxies(setup.delay_ms / 1000)
        if setup.delay_ms:
            options["urls"] = lambda ports: [f"http://127.0.0.1:{self.proxies.to(port)}" for port in ports]
        super().__init__(flags=["--machine", system.format_machine(setup.program, setup.handler), *flags], **options)
        for node in self.cluster.nodes:
            node.program = system.build.raftd
            node.environment["PYTHONPATH"] = str(system.build.root / "api/python")

    def start(self) -> "RaftdMap":
        super().start()
        for start in range(0, self.setup.stored_keys, FILL_KEYS):
            self.propose({"op": "fill", "start": start, "end": min(start + FILL_KEYS, self.setup.stored_keys), "value": os.urandom(50).hex()})
        return self

    def stop(self) -> None:
        super().stop()
        self.proxies.close()

    def propose(self, command: dict[str, object]) -> None:
        response = self.cluster.leader().ask("POST", "/v1/propose?timeout=60s", json.dumps(command), timeout=70)
        assert response.status == 200, response

    def list_processes(self) -> list[int]:
        """Returns the nodes and their programs."""
        files = [file for pid in self.pids() for file in Path(f"/proc/{pid}/task").glob("*/children")]
        return self.pids() + [int(child) for file in files for child in file.read_text().split()]

    def is_idle(self) -> bool:
        processes = self.list_processes()
        before = sum(map(cpu_seconds, processes))
        time.sleep(IDLE_SECONDS)
        return sum(map(cpu_seconds, processes)) - before < IDLE_SECONDS / 4

    def wait_until_idle(self) -> None:
        wait_for(self.is_idle, "the background work is done", 120)

    def measure(self, workload: Workload, seconds: float) -> dict[str, float]:
        options = ["--connections", workload.clients, "--batch", workload.batch, "--keys", self.setup.stored_keys or workload.keys,
                   "--scattered", *(["--keyed"] if self.setup.is_keyed else [])]
        leader = self.leader()
        begin = time.monotonic()
        result = load(self, [leader], *options, seconds=seconds)
        # As with PySyncObj, the rate includes the requests that were in progress at the end, and the wait for them.
        rate = (result["all"]["count"] * workload.batch - result["refused"]) / (time.monotonic() - begin)
        self.wait_until_idle()
        return {"per_second": rate, "failed": result["failed"] + result["refused"]}

    def measure_restart(self) -> tuple[float, float]:
        """Restarts the only node. Returns the milliseconds until it applies a command, and the peak MiB of node and program."""
        self.kill(0)
        begin = time.monotonic()
        self.restart(0)
        self.propose({"op": "put", "key": "restarted", "value": ""})
        elapsed = time.monotonic() - begin
        statuses = "".join(Path(f"/proc/{pid}/status").read_text() for pid in self.list_processes())
        return 1000 * elapsed, sum(map(int, re.findall(r"VmHWM:\s*(\d+)", statuses))) / 1024


@contextmanager
def start_service(system: System, seconds: float, *flags: str) -> Iterator[RaftdMap]:
    """Runs maps/service.*, and warms it up for a measurement of that length."""
    with running(lambda: RaftdMap(system, Setup(program="service"), *flags)) as cluster:
        leader = cluster.cluster.leader()
        if not system.build.version:
            wait_for(lambda: len({send({"op": "pid"}).json()["result"] for send in (leader.propose, leader.query)}) == 2,
                     "queries have their own process")
        load(cluster, [cluster.leader()], "--connections", 64, "--reads", 50, seconds=seconds / 4)
        cluster.wait_until_idle()
        yield cluster


class SyncObjMap:
    def __init__(self, **settings: float) -> None:
        self.settings = {"connectionRetryTime": 0.1, **settings}  # This only shortens the start.
        self.processes: list[subprocess.Popen[str]] = []

    def start(self) -> "SyncObjMap":
        addresses = {f"127.0.0.1:{port}" for port in free_ports(3)}
        for address in addresses:
            command = [PYTHON, f"{ROOT}/{MAPS}/syncobj.py", json.dumps(self.settings), address, *(addresses - {address})]
            self.processes.append(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        return self

    def measure(self, workload: Workload, seconds: float) -> dict[str, float]:
        leaders = wait_for(lambda: [process for process in self.processes if call_node(process, "is_leader")], "PySyncObj has a leader")
        return call_node(leaders[0], "measure", workload.clients * workload.batch, seconds)

    def stop(self) -> None:
        for process in self.processes:
            process.kill()
            process.communicate()


def call_node(process: subprocess.Popen[str], *request: Any) -> Any:
    print(json.dumps(request), file=process.stdin, flush=True)
    return json.loads(process.stdout.readline())
