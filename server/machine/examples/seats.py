#!/usr/bin/env python3
"""A state machine as a program that uses cluster time: raftd --machine exec:./seats.py. A reservation expires unless it is paid for.

propose {"reserve": "4A", "by": "Ada", "ms": 60000}   the result is true, or false if the seat is taken
propose {"pay": "4A", "by": "Ada"}                    makes the reservation permanent; false if Ada does not hold the seat
query   null                                          {seat: holder}

The program enables cluster time with "time": true in its response to hello. Requests then carry "time_ms", which is the same on every node.
Responses report the next expiry time in "due_ms". Reservations expire only in an "expire" request. See tags.py for the rest of the protocol."""

import dataclasses
import json
import math
import signal
import sys
from typing import Any, Optional, Union

responses = sys.stdout.buffer
sys.stdout = sys.stderr  # print() goes to the node's log.
for stop_signal in (signal.SIGINT, signal.SIGTERM):
    signal.signal(stop_signal, signal.SIG_IGN)  # The node needs the program for its last snapshot, and then ends it.

seats: dict[str, Any] = {}  # Maps each taken seat to (holder, expiry time). The time is None once the seat is paid for.
EXPIRE_MAX = 1000  # Reservations that one request expires. The node blocks until the program responds.


def next_expiry() -> Optional[int]:
    return min((until for _, until in seats.values() if until is not None), default=None)


def apply(command: Any, now: int) -> dict[str, Any]:
    if not isinstance(command, dict) or not isinstance(command.get("by"), str):
        return {"refused": "by must be a string"}
    customer, seat = command["by"], command.get("reserve", command.get("pay"))
    if not isinstance(seat, str):
        return {"refused": "reserve or pay must be a seat"}
    holder = seats[seat][0] if seat in seats else None
    if "pay" in command:
        if holder == customer:
            seats[seat] = (customer, None)
        return {"result": holder == customer}
    period = command.get("ms")
    if isinstance(period, bool) or not isinstance(period, (int, float)) or not 1 <= period <= 86400000:
        return {"refused": "ms must be a number from 1 to 86400000"}
    if holder is None:
        seats[seat] = (customer, now + int(period))
    return {"result": holder is None}


def query(_request: Any) -> Any:
    return {seat: seats[seat][0] for seat in sorted(seats)}


def expire(now: int) -> list[str]:
    expired = sorted((until, seat) for seat, (_, until) in seats.items() if until is not None and until <= now)[:EXPIRE_MAX]
    for _, seat in expired:
        del seats[seat]
    return [seat for _, seat in expired]


def run_query(request: Any) -> dict[str, Any]:
    """Turns an exception into a rejection. That would be wrong for a command, which may have changed a part of the state."""
    try:
        return {"result": query(request)}
    except Exception as error:
        return {"refused": repr(error)}


def handle_request(request: dict[str, Any]) -> dict[str, Any]:
    now = request.get("time_ms", 0)
    if request["do"] == "hello":
        return {"name": "seats", "version": 1, "time": True}
    if request["do"] == "query":
        return run_query(request["query"])
    if request["do"] == "snapshot":
        return {"snapshot": {seat: seats[seat] for seat in sorted(seats)}}
    if request["do"] == "apply":
        response = apply(request["command"], now)
    elif request["do"] == "expire":
        response = {"result": expire(now)}
    else:
        seats.update(request["snapshot"])
        response = {"restored": True}
    return response if next_expiry() is None else {**response, "due_ms": next_expiry()}


@dataclasses.dataclass(frozen=True)
class HugeNumber:
    """A number beyond the range of a float, such as 1e999. It can be stored and returned, but has no arithmetic."""
    text: str


def parse_number(text: str) -> Union[int, float, HugeNumber]:
    """Returns integers exactly. Python's default would fail on 5,000 digits, and turn 1e999 into Infinity, which is not JSON."""
    if math.isinf(float(text)):
        return HugeNumber(text)
    return int(text) if text.lstrip("-").isdigit() else float(text)


def encode(value: object) -> str:
    """Returns the same as json.dumps, but also accepts a HugeNumber."""
    if isinstance(value, dict):
        return "{" + ", ".join([f"{json.dumps(str(name))}: {encode(member)}" for name, member in value.items()]) + "}"
    if isinstance(value, (list, tuple)):
        return "[" + ", ".join([encode(element) for element in value]) + "]"
    return value.text if isinstance(value, HugeNumber) else json.dumps(value)


sys.setrecursionlimit(2000)  # A command may have 512 levels.
while line := sys.stdin.buffer.readline():
    frame = sys.stdin.buffer.read(int(line) + 1)
    outcome = handle_request(json.loads(frame, parse_int=parse_number, parse_float=parse_number))
    try:
        reply = json.dumps(outcome).encode()  # Much faster than encode.
    except TypeError:
        reply = encode(outcome).encode()
    responses.write(b"%d\n%s\n" % (len(reply), reply))
    responses.flush()
