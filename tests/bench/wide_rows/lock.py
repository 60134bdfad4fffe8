"""The handover of one lock among many processes, beside etcd's. The processes are spread over three nodes, and release the lock at once."""

import base64
import json
import multiprocessing
import tempfile
import time
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager
from functools import partial
from itertools import pairwise
from operator import attrgetter
from pathlib import Path
from threading import Barrier
from typing import NamedTuple

from bench import Client
from key_node import raftd
from servers import Etcd, Raftd, etcd_version
from wide_rows import Row, alternate

PROCESSES = 48
FEW, MANY = 4, 64
TURNS = 400
TIMEOUT = 120

Hold = Callable[[str], AbstractContextManager[int]]  # Holds the lock with this name, and yields the log index or revision that took it.
Connect = Callable[[int, ExitStack], Hold]  # Takes the number of the process, and the stack that closes its client.


class Turn(NamedTuple):
    acquired: float
    released: float
    requested: float
    process: int
    index: int


def connect_python(ports: list[int], number: int, stack: ExitStack) -> Hold:
    first = number % len(ports)
    client = stack.enter_context(raftd.Client([f"http://127.0.0.1:{port}" for port in ports[first:] + ports[:first]]))

    @contextmanager
    def hold(name: str) -> Iterator[int]:
        with client.lock(name) as lock:
            yield lock.fence
    return hold


def connect_http(ports: list[int], number: int, stack: ExitStack) -> Hold:
    """Sends the two requests of a lock with curl."""
    client = stack.enter_context(closing(Client(ports[number % len(ports)], timeout=TIMEOUT)))

    @contextmanager
    def hold(name: str) -> Iterator[int]:
        taken = client.ask("PUT", f"/v1/kv/{name}?ttl=10s&wait=60s", str(number), {"If-None-Match": "*"})
        assert taken.status in (200, 201), taken
        yield taken.json()["index"]
        released = client.ask("DELETE", f"/v1/kv/{name}", None, {"If-Match": taken.headers["ETag"]})
        assert released.status == 200, released
    return hold


def connect_etcd(ports: list[int], number: int, stack: ExitStack) -> Hold:
    """Each process has one lease, as a session of etcd's own client does."""
    client = stack.enter_context(closing(Client(ports[number % len(ports)], timeout=TIMEOUT)))

    def call(path: str, **request: object) -> dict:
        response = client.ask("POST", f"/v3/{path}", json.dumps(request))
        assert response.status == 200, response
        return dict(response.json())
    lease = call("lease/grant", TTL=10 * TIMEOUT)["ID"]

    @contextmanager
    def hold(name: str) -> Iterator[int]:
        lock = call("lock/lock", name=base64.b64encode(name.encode()).decode(), lease=lease)
        yield int(lock["header"]["revision"])
        call("lock/unlock", key=lock["key"])
    return hold


def take_turns(connect: Connect, number: int, total: int, start: Barrier, tally: Path) -> list[Turn]:
    """Takes turns until all processes together have had `total`. The file `tally` gets a byte for each."""
    turns = []
    with ExitStack() as stack, tally.open("ab", buffering=0) as file:
        hold = connect(number, stack)
        with hold(f"warm-up/{number}"):
            pass
        start.wait(TIMEOUT)
        while file.tell() < total:
            requested = time.monotonic()
            with hold("locks/shared") as index:
                acquired = time.monotonic()
                file.write(b".")
                turns.append(Turn(acquired, time.monotonic(), requested, number, index))
    return turns


def contend(connect: Connect, processes: int, total: int) -> list[Turn]:
    """Returns the turns of all processes, in order."""
    context = multiprocessing.get_context("fork")
    with context.Manager() as manager, context.Pool(processes) as pool, tempfile.NamedTemporaryFile() as tally:
        start = manager.Barrier(processes)
        parts = pool.starmap(take_turns, [(connect, number, total, start, Path(tally.name)) for number in range(processes)], chunksize=1)
    turns = sorted(turn for part in parts for turn in part)
    assert all(one.released <= other.acquired for one, other in pairwise(turns)), "two processes held the lock"
    return turns


def average_handover(turns: list[Turn], figure: Callable[[Turn], float]) -> float:
    """Leaves out the turns after the last request, for which ever fewer processes contend."""
    end = max(turn.requested for turn in turns)
    contended = [turn for turn in turns if turn.acquired <= end]
    return (figure(contended[-1]) - figure(contended[0])) / (len(contended) - 1)


def count_passes(turns: list[Turn]) -> int:
    """Returns the most times that one process took the lock again while another one kept waiting. In a queue, that is 0."""
    times = [turn.acquired for turn in turns]
    waits = (turns[bisect_left(times, turn.requested):position] for position, turn in enumerate(turns))
    return max(max(Counter(other.process for other in others).values(), default=1) for others in waits) - 1


def time_handovers(connects: dict[str, Connect], processes: int, total: int, rounds: int) -> list[list[float]]:
    """Returns the seconds of a handover in each round, for each lock. Prints how fair they were."""
    passes = dict.fromkeys(connects, 0)

    def time_handover(name: str) -> float:
        turns = contend(connects[name], processes, total)
        passes[name] = max(passes[name], count_passes(turns))
        return average_handover(turns, attrgetter("acquired"))
    costs = alternate(rounds, *(partial(time_handover, name) for name in connects), warm_up=0)
    print(f"times that one process passed over the unluckiest of {processes} waiters:",
          ", ".join(f"{name} {count}" for name, count in passes.items()), flush=True)
    return costs


def compare_entries(connect: Connect, few: int, many: int, total: int) -> Row:
    """A count varies so little that one round is enough."""
    entries = ([average_handover(contend(connect, processes, total), attrgetter("index"))] for processes in (many, few))
    return Row(f"log entries for a handover among {many} processes", f"among {few}", 1.1, *entries, "entries")


def measure(rounds: int) -> Iterator[Row]:
    with ExitStack() as stack:
        def start(server: Raftd | Etcd) -> list[int]:
            stack.callback(server.stop)
            return list(server.start().ports())
        ports = start(Raftd())
        connects: dict[str, Connect] = {"Python": partial(connect_python, ports), "HTTP": partial(connect_http, ports)}
        yield compare_entries(connects["Python"], FEW, MANY, TURNS)
        if etcd_version():
            *costs, baseline = time_handovers({**connects, "etcd": partial(connect_etcd, start(Etcd()))}, PROCESSES, TURNS, rounds)
            for name, cost in zip(connects, costs):
                yield Row(f"{name}: a lock's handover among {PROCESSES} processes", "etcd's lock", 1, cost, baseline)
