#!/usr/bin/env python3
"""A state machine as a program of its own: raftd --machine exec:./tags.py. It keeps things with their tags.

propose {"tag": "red", "thing": "apple"}    the result is how many tags the thing has
propose {"untag": "red", "thing": "apple"}  the same
query   {"tag": "red"}                      the things that have it, in order
query   {"thing": "apple"}                  its tags, in order

docs/machine-interface.md defines the requests. The same commands must do the
same on every node: so nothing here looks at a clock, and what has no order of its own (a set) is sorted before it is told."""

import dataclasses
import json
import math
import signal
import sys
from typing import Any, Union

responses = sys.stdout.buffer
sys.stdout = sys.stderr  # print() goes to the node's log.
for stop_signal in (signal.SIGINT, signal.SIGTERM):
    signal.signal(stop_signal, signal.SIG_IGN)  # The node needs the program for its last snapshot, and then ends it.

things = {}  # The name of each thing that has tags: a set of them.


class Refused(Exception):
    """Not understood, or not possible; nothing has changed."""


def text(command, name):
    if not isinstance(command, dict) or not isinstance(command.get(name), str):
        raise Refused(f"{name} must be a string")
    return command[name]


def apply(command):
    thing = text(command, "thing")
    tags = things.get(thing, set())
    changed = tags | {text(command, "tag")} if "tag" in command else tags - {text(command, "untag")}
    things[thing] = changed
    if not changed:
        del things[thing]
    return len(changed)


def query(question):
    if isinstance(question, dict) and "tag" in question:
        return sorted(thing for thing, tags in things.items() if text(question, "tag") in tags)
    return sorted(things.get(text(question, "thing"), ()))


def restore(snapshot):
    things.update((thing, set(tags)) for thing, tags in snapshot.items())


def run_query(request: Any) -> dict[str, Any]:
    """Turns an exception into a rejection. That would be wrong for a command, which may have changed a part of the state."""
    try:
        return {"result": query(request)}
    except Refused:
        raise
    except Exception as error:
        return {"refused": repr(error)}


def answer(question):
    try:
        if question["do"] == "hello":
            return {"name": "tags", "version": 1}
        if question["do"] == "apply":
            return {"result": apply(question["command"])}
        if question["do"] == "query":
            return run_query(question["query"])
        if question["do"] == "snapshot":
            return {"snapshot": {thing: sorted(things[thing]) for thing in sorted(things)}}
        if question["do"] == "restore":
            restore(question["snapshot"])
            return {"restored": True}
        return {"refused": "that is none of the questions"}
    except Refused as refused:
        return {"refused": str(refused)}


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


# A frame is a number of bytes, a line feed, so many bytes of JSON, and a line feed. Nothing that is JSON may end the program: that would halt
# every node.
sys.setrecursionlimit(2000)  # A command may have 512 levels.
while line := sys.stdin.buffer.readline():
    frame = sys.stdin.buffer.read(int(line) + 1)
    outcome = answer(json.loads(frame, parse_int=parse_number, parse_float=parse_number))
    try:
        reply = json.dumps(outcome).encode()  # Much faster than encode.
    except TypeError:
        reply = encode(outcome).encode()
    responses.write(b"%d\n%s\n" % (len(reply), reply))
    responses.flush()
