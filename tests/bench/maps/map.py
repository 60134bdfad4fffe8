"""The `put` of hashmap as a program: map.py Machine|Service write|read|work."""

import sys
import time

from raftd.machine import Machine, Service, State

KIND, HANDLER = sys.argv[1:]
program = Service("map") if KIND == "Service" else Machine("map")


@program.command
def put(state: State, key: str, value: str) -> None:
    if HANDLER == "read":
        # A service would omit the write of an unchanged value.
        value = state[key][1:] + value[state.index % len(value)]
    elif HANDLER == "work":
        end = time.thread_time() + 0.001
        while time.thread_time() < end:
            pass
    state[key] = value


@program.command
def fill(state: State, start: int, end: int, value: str) -> None:
    for number in range(start, end):
        state[f"k{number:011}"] = value


if __name__ == "__main__":
    program.run()
