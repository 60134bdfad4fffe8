"""The service whose queries and timers are measured. service.mjs is its twin."""

import os
import time

from raftd.machine import Service, State

DAY_SECONDS = 86400
service = Service("bench")


def make_put(number: int, value: str) -> dict[str, str]:
    return {"op": "put", "key": f"k{number % 1000:011}", "value": f"{number:011}{value}"}


@service.command
def put(state: State, key: str, value: str) -> None:
    state[key] = value


@service.command
def fill_expiring(state: State, start: int, end: int, value: str) -> None:
    for number in range(start, end):
        state[f"t{number:011}"] = make_put(number, value)
        state.expire(f"t{number:011}", DAY_SECONDS)


@service.command
def fill_timers(state: State, start: int, end: int, value: str, at_ms: int) -> None:
    for number in range(start, end):
        state.schedule(f"t{number:011}", make_put(number, value), at=at_ms / 1000)


@service.command
def fill_recurring(state: State, start: int, end: int, value: str, at_ms: int) -> None:
    for number in range(start, end):
        state.schedule(f"t{number:011}", {"op": "recur", "number": number, "value": value, "at_ms": at_ms}, at=at_ms / 1000)


@service.command
def recur(state: State, number: int, value: str, at_ms: int) -> None:
    state[f"k{number % 1000:011}"] = f"{number:011}{value}"
    fill_recurring(state, number, number + 1, value, at_ms + 1000 * DAY_SECONDS)


@service.command
def tick(state: State, at_ms: int, left: int, begin_ms: int) -> None:
    if left:
        state.schedule("tick", {"op": "tick", "at_ms": at_ms + 1000, "left": left - 1, "begin_ms": begin_ms}, at=at_ms / 1000)
    else:
        ring(state, begin_ms)


@service.command
def set_alarms(state: State, times_ms: list[int]) -> None:
    for at_ms in times_ms:
        state.schedule(f"alarm/{at_ms}", {"op": "ring", "at_ms": at_ms}, at=at_ms / 1000)


@service.command
def ring(state: State, at_ms: int) -> None:
    state[f"late/{at_ms}"] = state.now * 1000 - at_ms


@service.command
@service.query
def pid(state: State) -> int:
    return os.getpid()


@service.query
def get(state: State, key: str) -> object:
    return state.get(key)


@service.query
def values(state: State, prefix: str) -> list[object]:
    return list(state.values(prefix))


@service.query
def report(state: State, seconds: float) -> None:
    time.sleep(seconds)


@service.query
def crash(state: State) -> None:
    os._exit(1)


if __name__ == "__main__":
    service.run()
