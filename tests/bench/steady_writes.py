"""Writes at a fixed rate. A write's time counts from when it was due, so a stall delays all writes that fall into it."""

import itertools
import json
import math
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from bench import Client

CONNECTIONS = 8


@dataclass(frozen=True)
class Write:
    key: str
    index: int
    due: float
    milliseconds: float


class SteadyWrites:
    """Runs during a `with` block, or until `end`. `writes` is complete after the block."""

    def __init__(self, port: int, per_second: int, choose_key: Callable[[], str] = lambda: "steady") -> None:
        self.port, self.per_second, self.choose_key = port, per_second, choose_key
        self.writes: list[Write] = []
        self.numbers = itertools.count()

    def __enter__(self) -> "SteadyWrites":
        self.begin, self.end = time.monotonic(), math.inf
        self.pool = ThreadPoolExecutor(CONNECTIONS)
        self.futures = [self.pool.submit(self.run_client) for _ in range(CONNECTIONS)]
        return self

    def __exit__(self, *_: object) -> None:
        self.end = min(self.end, time.monotonic())
        self.pool.shutdown()
        for future in self.futures:
            future.result()

    def has_ended(self) -> bool:
        return all(future.done() for future in self.futures)

    def run_client(self) -> None:
        client = Client(self.port, timeout=70)
        while (due := self.begin + next(self.numbers) / self.per_second) < self.end:
            key = self.choose_key()
            command = json.dumps({"op": "put", "key": key, "value": f"{due:0100f}"})
            time.sleep(max(0.0, due - time.monotonic()))
            response = client.ask("POST", "/v1/propose?timeout=60s", command)
            assert response.status == 200, response
            self.writes.append(Write(key, response.json()["index"], due, 1000 * (time.monotonic() - due)))
        client.close()


def find_percentile(values: Iterable[float], percent: int) -> float:
    ordered = sorted(values)
    return ordered[math.ceil(len(ordered) * percent / 100) - 1]
