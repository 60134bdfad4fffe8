"""A service with leases, and with handlers that take time."""

import os
import pathlib
import time

from raftd.machine import Service, State

service = Service("leases")


@service.command
def lease(state: State, name: str, seconds: float) -> bool:
    """Takes or renews the lease. Returns true if it existed."""
    existed = name in state
    state[name] = True
    state.expire(name, seconds)
    return existed


@service.command
def work(state: State, seconds: float) -> None:
    time.sleep(seconds)
    state["done"] = state.get("done", 0) + 1


@service.command
@service.query
def hold(state: State, gate: str) -> None:
    """Creates the file, and runs until it is deleted."""
    pathlib.Path(gate).touch()
    while os.path.exists(gate):
        time.sleep(0.005)


service.run()
