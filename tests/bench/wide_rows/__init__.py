"""The rows of BENCH=wide. Each module of this package has `measure(rounds: int) -> Iterator[Row]`."""

import statistics
import time
from collections.abc import Callable
from typing import NamedTuple


class Row(NamedTuple):
    name: str
    beside: str  # The peer or floor.
    goal: float | None  # The highest ratio that passes.
    costs: list[float]  # One for each round.
    baseline: list[float]  # The costs of the peer or floor in the same rounds.
    unit: str = "s"  # Seconds are printed as milliseconds.

    @property
    def ratio(self) -> float:
        return statistics.median(cost / base for cost, base in zip(self.costs, self.baseline, strict=True))


def alternate(rounds: int, *sides: Callable[[], float], warm_up: int = 1) -> list[list[float]]:
    """Returns the costs that each side has returned, without those of the warm-up. Every other round reverses the order of the sides."""
    costs: list[list[float]] = [[] for _ in sides]
    order = list(zip(sides, costs))
    for _ in range(warm_up + rounds):
        for side, results in order:
            results.append(side())
        order.reverse()
    return [results[warm_up:] for results in costs]


def timed(action: Callable[[], object], clock: Callable[[], float] = time.perf_counter, repeat: int = 1) -> Callable[[], float]:
    """Returns a side for `alternate`, whose cost is the mean time of `repeat` calls of `action`."""
    def run() -> float:
        begun = clock()
        for _ in range(repeat):
            action()
        return (clock() - begun) / repeat
    return run
