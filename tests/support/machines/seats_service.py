"""A service that books seats, and has a handler for each way to fail."""

import os
from typing import Any
from uuid import uuid4

from raftd.machine import Refused, Service, State

seats = Service("seats")


@seats.command
def book(state: State, seat: str, seconds: float = 0) -> Any:
    if seat in state:
        raise Refused("the seat is taken", code="taken", data={"seat": seat})
    state[seat] = str(uuid4())
    state.expire(seat, seconds or None)
    return state[seat]


@seats.command
def renew(state: State, seat: str, seconds: float) -> None:
    state.expire(seat, seconds)


@seats.command
def free(state: State, seat: str) -> None:
    del state[seat]


@seats.command
def fill(state: State, seat: str, size: int) -> None:
    state[seat] = "x" * size


@seats.command
def fail(state: State, how: str, size: int = 0) -> None:
    state["failed"] = True
    misbehave(how, size)


@seats.command
def fail_too(state: State, how: str, size: int = 0) -> None:
    misbehave(how, size)


@seats.query
def ticket(state: State, seat: str) -> Any:
    if seat not in state:
        raise Refused("the seat is free", code="free")
    return state[seat]


@seats.query
def sizes(state: State) -> dict[str, int]:
    return {seat: len(value) for seat, value in state.items()}


@seats.query
def fail_query(state: State, how: str, size: int = 0) -> None:
    misbehave(how, size)


def misbehave(how: str, size: int) -> None:
    if how == "refuse":
        raise Refused("no", data="x" * size) if size else Refused("no")
    if how == "exit":
        os._exit(7)
    if how == "hang":
        sum(range(10 ** 15))  # No signal handler runs during this call.
    while how == "loop":
        pass
    raise ValueError(how)


seats.run()
