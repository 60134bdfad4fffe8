"""A state machine that exposes each feature of the library, and makes each mistake. ../javascript has its twin."""

import itertools
import os
from typing import Any

import helper
from raftd.machine import Machine, Refused, State

print("probe: imported", flush=True)
probe = Machine("probe", version=os.environ.get("PROBE_VERSION"))
calls = itertools.count()


@probe.command
def put(state: State, key: Any, value: Any) -> Any:
    state[key] = value
    return value


@probe.query
def get(state: State, key: str) -> Any:
    return state.get(key)


@probe.command
def increment(state: State) -> Any:
    state["counter"] = state.get("counter", 0) + helper.STEP
    return state["counter"]


@probe.command
@probe.query
def script(state: State, steps: list[list[Any]]) -> list[Any]:
    """Runs steps such as ["set", KEY, VALUE] in one transaction. Returns the result of each, or null."""
    return [STEPS[name](state, *arguments) for name, *arguments in steps]


def fill(state: State, prefix: str, count: int, value: Any) -> None:
    for number in range(count):
        state[f"{prefix}{number}"] = value


def move(state: State, prefix: str, target: str) -> None:
    for key, value in state.items(prefix):
        del state[key]
        state[target + key] = value


def drain(state: State, prefix: str, count: int) -> None:
    for _ in range(count):
        del state[next(state.keys(prefix))]


def refuse(state: State, text: str) -> None:
    raise Refused(text)


def fail(state: State, text: str) -> None:
    raise TypeError(text)  # The failing line.


def recurse(state: State) -> None:
    state[f"depth/{len(state)}"] = 1
    recurse(state)


def make_invalid(kind: str) -> Any:
    cycle: list[Any] = []
    cycle.append(cycle)
    deep: list[Any] = []
    for _ in range(512):
        deep = [deep]
    return {"nan": float("nan"), "set": {1}, "cycle": cycle, "deep": deep}[kind]


STEPS: dict[str, Any] = {
    "get": State.get,
    "set": State.__setitem__,
    "delete": State.__delitem__,
    "has": State.__contains__,
    "size": len,
    "keys": lambda state, prefix, start: list(state.keys(prefix, start)),
    "entries": lambda state, prefix: list(state.items(prefix)),
    "push": lambda state, key, item: state[key].append(item),
    "set_joined": lambda state, first, second, value: state.__setitem__(first + second, value),
    "fill": fill,
    "move": move,
    "drain": drain,
    "count_calls": lambda state: next(calls),
    "expire": lambda state, key, ms: state.expire(key, None if ms is None else ms / 1000),
    "stamp": lambda state: [state.index, round(state.now * 1000), state.random(), state.random()],
    "unique": lambda state, words: list(set(words)),
    "print": lambda state, text: print(text),
    "pid": lambda state: os.getpid(),
    "set_from_environment": lambda state, key, name: state.__setitem__(key, os.environ.get(name)),
    "refuse": refuse,
    "fail": fail,
    "recurse": recurse,
    "exhaust_memory": lambda state: bytes(2**60),
    "return_invalid": lambda state, kind: make_invalid(kind),
    "set_invalid": lambda state, key, kind: state.__setitem__(key, make_invalid(kind)),
}

if __name__ == "__main__":
    probe.run()
