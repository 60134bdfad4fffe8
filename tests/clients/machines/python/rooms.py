"""A service with queries that wait, crash and count their runs. ../javascript has its twin."""

import os
import pathlib
import socket
import time
from itertools import islice
from typing import Any

from raftd.machine import Service, State

listener = socket.create_server(("127.0.0.1", int(os.environ.get("ROOMS_PORT", "0"))))
service = Service("rooms")


@service.command
def put(state: State, values: dict[str, Any]) -> None:
    for key, value in values.items():
        state[key] = value


@service.command
@service.query
def pid(state: State) -> int:
    return os.getpid()


@service.query
def held(state: State, gate: str, prefix: str) -> dict[str, Any]:
    """Creates the file, and reads once it is deleted."""
    pathlib.Path(gate).touch()
    while os.path.exists(gate):
        time.sleep(0.005)
    return dict(state.items(prefix))


@service.query
def crash(state: State) -> None:
    os._exit(7)


@service.query
def room(state: State, name: str, tally: str) -> list[Any]:
    """Adds a byte to the file."""
    with open(tally, "a", encoding="ascii") as file:
        file.write("x")
    return [state.get(name), *state.values(name + "/")]


@service.command
@service.query
def newest(state: State, prefix: str, start: str, limit: int) -> list[Any]:
    return list(islice(state.items(prefix, start, reverse=True), limit))


service.run()
