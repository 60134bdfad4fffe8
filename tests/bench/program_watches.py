"""Measures how soon a write reaches the watch of its room, with one watched room and with many."""

import json
import os
import random
import re
import selectors
import socket
import time
import urllib.parse
from collections.abc import Callable
from contextlib import closing

from bench import Node
from program_maps import Figures, start_service
from program_systems import System
from steady_writes import SteadyWrites, Write, find_percentile

ROOMS = int(os.environ.get("BENCH_FOLLOWERS") or 1000)
ROOM_KEYS = 50
WRITES_PER_SECOND = 100
RESULT = re.compile(rb'^data: \{"index":(\d+)', re.MULTILINE)


class RoomWatches:
    """Watches each room, and records the index and the arrival of each result."""

    def __init__(self, node: Node, rooms: list[str]) -> None:
        self.selector = selectors.DefaultSelector()
        self.results: dict[str, list[tuple[int, float]]] = {room: [] for room in rooms}
        self.partial_lines = dict.fromkeys(rooms, b"")
        for room in rooms:
            connection = socket.create_connection((node.host, node.port))
            parameters = urllib.parse.urlencode({"q": json.dumps({"op": "values", "prefix": room + "/"})})
            connection.sendall(f"GET /v1/query/watch?{parameters} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode())
            self.selector.register(connection, selectors.EVENT_READ, room)
        self.read_until(lambda: all(self.results.values()))

    def read_until(self, is_done: Callable[[], bool], seconds: float = 0) -> None:
        deadline = time.monotonic() + seconds + 60
        while not is_done():
            assert time.monotonic() < deadline, "a result is missing"
            for key, _ in self.selector.select(0.05):
                chunk, room = key.fileobj.recv(1 << 16), key.data
                assert chunk, f"the watch of {room} has ended"
                lines, _, self.partial_lines[room] = (self.partial_lines[room] + chunk).rpartition(b"\n")
                self.results[room] += [(int(index), time.monotonic()) for index in RESULT.findall(lines)]

    def find_arrival(self, write: Write) -> float | None:
        return next((arrival for index, arrival in self.results[write.key.rpartition("/")[0]] if index >= write.index), None)

    def close(self) -> None:
        for key in list(self.selector.get_map().values()):
            key.fileobj.close()
        self.selector.close()


def time_updates(node: Node, rooms: list[str], seconds: float) -> list[float]:
    """Returns the delay of each write, in ms."""
    with closing(RoomWatches(node, rooms)) as watches:
        with SteadyWrites(node.port, WRITES_PER_SECOND, lambda: f"{random.choice(rooms)}/{random.randrange(ROOM_KEYS)}") as steady:
            steady.end = steady.begin + seconds
            watches.read_until(steady.has_ended, seconds)
        watches.read_until(lambda: all(map(watches.find_arrival, reversed(steady.writes))))
        return [1000 * (watches.find_arrival(write) - write.due) for write in steady.writes]


def measure_watches(system: System, seconds: float, count: int = ROOMS) -> Figures:
    rooms = [f"room/{number}" for number in range(count)]
    lines = "\n".join(json.dumps({"op": "put", "key": f"{room}/{key}", "value": "x" * 100}) for room in rooms for key in range(ROOM_KEYS))
    with start_service(system, seconds, "--max-connections", str(1024 + count)) as cluster:
        leader = cluster.cluster.leader()
        response = leader.ask("POST", "/v1/propose?timeout=60s", lines, {"Content-Type": "application/x-ndjson"}, timeout=70)
        assert response.body.count(b'"result"') == count * ROOM_KEYS, response
        cluster.wait_until_idle()
        time_updates(leader, rooms[:1], seconds / 4)
        one, many = time_updates(leader, rooms[:1], seconds), time_updates(leader, rooms, seconds)
    figures = {}
    for name, percent in ("median", 50), ("99th percentile", 99):
        alone, among = find_percentile(one, percent), find_percentile(many, percent)
        figures |= {f"{name} with one, ms": alone, f"{name} among {count:,}, ms": among, f"{name}, ratio": among / alone}
    return figures
