"""Clients that count in a state machine, so that a write shows if it fails, gets lost or is applied twice."""

import base64
import itertools
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from harness import Answer, Node, wait_for

CLIENTS = ["plain", "other", "keyed"]  # Only the last one sends idempotency keys, which would hide a write that a node repeats.
TIMEOUT = "?timeout=15s"


class Counter(NamedTuple):
    """The requests for a counter with a name."""

    make_increment: Callable[[str], Any]
    make_query: Callable[[str], Any]
    parse_count: Callable[[Any], int]  # Takes the result of the query.
    setup: Any = None


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


COUNTERS = {
    "hashmap": Counter(lambda name: {"op": "add", "key": name, "by": 1},
                       lambda name: {"op": "get", "key": name},
                       lambda result: result["value"]),
    "etcd": Counter(lambda name: {"put": {"key": encode(name)}},
                    lambda name: {"range": {"key": encode(name)}},
                    lambda result: int(result["kvs"][0]["version"])),
    "sqlite": Counter(lambda name: {"sql": "INSERT INTO counted VALUES (?)", "args": [name]},
                      lambda name: {"sql": "SELECT count(*) FROM counted WHERE name = ?", "args": [name]},
                      lambda result: result["rows"][0][0],
                      {"sql": "CREATE TABLE counted (name)"}),
    "service": Counter(lambda name: {"op": "count", "key": name},  # tests/stored/programs/store.py
                       lambda name: {"op": "dump", "prefix": name},
                       lambda result: sum(result.values())),
}


class Load:
    """Each client increments its counter and reads it back, at one node after the other.

    A client skips a node that does not listen, and repeats a request once after a 503 that rules out an effect. It fails on any other error."""

    def __init__(self, nodes: list[Node], machine: str) -> None:
        self.nodes, self.counter = nodes, COUNTERS[machine]
        if self.counter.setup:
            response = nodes[0].propose(self.counter.setup, TIMEOUT)
            assert response.status == 200, response
        self.counts = dict.fromkeys(CLIENTS, 0)
        self.start()

    def start(self) -> None:
        """Continues after `stop`."""
        self.stopping = threading.Event()
        self.pool = ThreadPoolExecutor(len(CLIENTS))
        self.futures = [self.pool.submit(self.run_client, name) for name in CLIENTS]

    def run_client(self, name: str) -> None:
        nodes = itertools.cycle(self.nodes)

        def send(request: Callable[[Node], Answer]) -> Answer:
            try:
                return request(next(nodes))
            except ConnectionRefusedError:
                return request(next(nodes))

        def get_result(request: Callable[[Node], Answer]) -> Any:
            response = send(request)
            if response.status == 503 and response.json().get("outcome") != "unknown":
                response = send(request)
            assert response.status == 200, (name, response)
            return response.json()["result"]

        while not self.stopping.is_set():
            count = self.counts[name] + 1
            headers = {"Idempotency-Key": f"count-{count}"} if name == "keyed" else {}
            get_result(lambda node: node.propose(self.counter.make_increment(name), TIMEOUT, headers=headers))
            stored = self.counter.parse_count(get_result(lambda node: node.query(self.counter.make_query(name), TIMEOUT)))
            assert stored == count, f"{name} has written {count} times, but its counter is {stored}"
            self.counts[name] = count

    def wait_for(self, condition: Callable[[], Any], what: str) -> None:
        """Raises the error of a client as soon as one has failed."""
        wait_for(lambda: any(future.done() for future in self.futures) or condition(), what)
        if any(future.done() for future in self.futures):
            self.stop()

    def wait_for_writes(self) -> None:
        before = self.counts.copy()
        self.wait_for(lambda: all(self.counts[name] > count + 5 for name, count in before.items()), "each client writes")

    def stop(self) -> None:
        """Raises the error of a client that has failed."""
        self.stopping.set()
        self.pool.shutdown()
        for future in self.futures:
            future.result()

    def read_counts(self, node: Node) -> dict[str, int]:
        """Returns the counters in the node's own state."""
        return {name: self.counter.parse_count(node.query(self.counter.make_query(name), "?consistency=stale").json()["result"]) for name in CLIENTS}
