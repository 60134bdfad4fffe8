"""A cluster of three real nodes that run one at a time, a turn each. lockstep.c is the nodes' side."""

import os
import resource
import socket
import subprocess
import time
from pathlib import Path

from harness import free_ports

STEP, TICK, INSTRUMENT, DUMP = b"s", b"t", b"i", b"d"
RAN = b"1"
ROLES = ["leader", "follower"]  # Of the nodes that run under valgrind.
TIMEOUT_SECONDS = 300
TURNS_MAX = 10000
OPEN_FILES = 4096  # Valgrind does not start with the limit of 2^30 that some container engines set.
# Valgrind counts `rep movsb` and `rep stosb` once for each byte. With these settings, glibc uses vector loops instead.
TUNABLES = "glibc.cpu.x86_rep_movsb_threshold=0x40000000:glibc.cpu.x86_rep_stosb_threshold=0x40000000"
# SQLite allocates and frees the same sizes for each row. With malloc's default cache, the heap's layout decides whether all rows
# take the slow path, so an unrelated change moves a count by 4 %.
SQLITE_TUNABLES = f"{TUNABLES}:glibc.malloc.tcache_count=65535"
CALLGRIND = ["valgrind", "-q", "--tool=callgrind", "--instr-atstart=no", "--separate-threads=yes", "--collect-systime=yes",
             "--vgdb=no", "--callgrind-out-file=profile"]


class Node:
    def __init__(self, command: list[str], environment: dict[str, str], directory: Path) -> None:
        directory.mkdir()
        self.directory = directory
        self.control, theirs = socket.socketpair()
        self.control.settimeout(TIMEOUT_SECONDS)
        with theirs, open(directory / "log", "wb") as log:
            self.process = subprocess.Popen(command, env=environment, cwd=directory, stdin=theirs, stdout=log, stderr=log)

    def request(self, request: bytes) -> bool:
        self.control.sendall(request)
        return self.await_response()

    def await_response(self) -> bool:
        """Returns whether the node has run a turn."""
        response = self.control.recv(1)
        if not response:
            raise RuntimeError(f"a node has exited:\n{(self.directory / 'log').read_text()}")
        if response == RAN:
            self.await_threads()
        return response == RAN

    def read_threads(self) -> list[bytes]:
        """Returns each thread's state and its numbers of context switches."""
        tasks = f"/proc/{self.process.pid}/task"
        threads = []
        for task in os.listdir(tasks):
            try:
                with open(f"{tasks}/{task}/status", "rb", buffering=0) as file:
                    status = file.read()
            except (FileNotFoundError, ProcessLookupError):
                return [b"exiting"]
            threads.append(status.partition(b"State:\t")[2][:1] + status.partition(b"voluntary_ctxt_switches")[2])
        return threads

    def await_threads(self) -> None:
        """Waits until all threads sleep. A second look rules out that one has woken another during the first."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while time.monotonic() < deadline:
            threads = self.read_threads()
            if all(thread.startswith(b"S") for thread in threads) and threads == self.read_threads():
                return
            time.sleep(0.002)
        raise RuntimeError("a thread of a node never sleeps")

    def dump(self, prefix: Path) -> list[Path]:
        """Writes a profile for each thread, and returns the paths. The first is the main thread's."""
        for stale in prefix.parent.glob(f"{prefix.name}.*"):
            stale.unlink()
        self.request(DUMP)
        return [path.replace(f"{prefix}.{path.name.partition('-')[2]}") for path in sorted(self.directory.glob("profile.*-*"))]


class Cluster:
    def __init__(self) -> None:
        self.ports: list[int] = free_ports(3)
        self.nodes: list[Node] = []

    def start(self, raftd: Path, preload: Path, machine: str, directory: Path) -> None:
        hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(OPEN_FILES, hard_limit),) * 2)
        members = ",".join(f"{number}=http://127.0.0.1:{port}" for number, port in enumerate(self.ports, 1))
        tunables = SQLITE_TUNABLES if machine == "sqlite" else TUNABLES
        for number, port in enumerate(self.ports, 1):
            command = [*(CALLGRIND if number <= len(ROLES) else []), str(raftd), "--listen", f"127.0.0.1:{port}", "--cluster", members,
                       "--machine", machine]
            environment = {"PATH": os.environ["PATH"], "LD_PRELOAD": str(preload), "GLIBC_TUNABLES": tunables, "RAFTD_ID": str(number)}
            self.nodes.append(Node(command, environment, directory / str(number)))
            self.nodes[-1].await_response()

    def broadcast(self, request: bytes) -> None:
        for node in self.nodes:
            node.request(request)

    def reset_counts(self) -> None:
        """Discards a dump, because callgrind's "zero" keeps the counts of system calls."""
        for node in self.nodes:
            node.dump(node.directory / "discarded")

    def advance(self, milliseconds: int) -> None:
        for node in self.nodes:
            node.control.sendall(TICK * milliseconds)

    def settle(self) -> None:
        """Runs the nodes until all are idle."""
        for _ in range(TURNS_MAX):
            if not sum(node.request(STEP) for node in self.nodes):
                return
        raise RuntimeError("the nodes are never idle")

    def close(self) -> None:
        for node in self.nodes:
            node.process.kill()
            node.process.wait()
            node.control.close()
