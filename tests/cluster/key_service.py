"""A service for the tests that read its keys. Its operations look like those of `hashmap`, but reveal no value."""

import os
import pathlib
import sys
import time
from itertools import islice
from typing import Any

FILE = pathlib.Path(__file__).resolve()
sys.path.append(str(FILE.parents[2] / "api" / "python"))

from raftd.machine import Refused, Service, State  # noqa: E402

ARGUMENT = f"exec:env -u LD_PRELOAD {sys.executable} -B {FILE}"

service = Service("seats")


@service.command
def put(state: State, key: str, value: Any, seconds: float | None = None) -> None:
    state[key] = value
    state.expire(key, seconds)


@service.command
def put_reversed(state: State, key: str, value: str) -> None:
    """Stores texts that are not in the command."""
    state[key[::-1]] = value[::-1]


@service.command
def defer(state: State, key: str, command: dict[str, Any], at: int) -> None:
    state.schedule(key, command, at=at)


@service.command
def fill(state: State, first: int, end: int, value: str) -> None:
    for number in range(first, end):
        state[f"k/{number:07}"] = value


@service.command
def schedule(state: State, prefix: str, count: int, value: str, seconds: float) -> None:
    for number in range(count):
        state.schedule(f"{prefix}{number:07}", {"op": "put", "key": "rung", "value": value}, after=seconds)


@service.command
def delete(state: State, prefix: str) -> None:
    for key in list(state.keys(prefix)):
        del state[key]


@service.command
def refuse(state: State) -> None:
    raise Refused("the seat is taken", code="taken", data={"by": "<b>Ada</b>", "ticket": 12345678901234567890})


@service.command
def hold(state: State, path: str) -> None:
    """Creates the file, and runs until it is deleted."""
    pathlib.Path(path).touch()
    while os.path.exists(path):
        time.sleep(0.005)
    state["held"] = state.get("held", 0) + 1


@service.query
def get(state: State, key: str, meta: bool = False) -> bool:
    return key in state


@service.query
def count_present(state: State, prefix: str, count: int) -> int:
    return sum(f"{prefix}{number:07}" in state for number in range(count))


@service.query
def count_last(state: State, prefix: str, limit: int) -> int:
    return len(list(islice(state.keys(prefix, reverse=True), limit)))


@service.query
def pid(state: State) -> int:
    return os.getpid()


if __name__ == "__main__" and not os.path.exists(os.environ.get("BROKEN_IF_EXISTS", "")):
    service.run()
