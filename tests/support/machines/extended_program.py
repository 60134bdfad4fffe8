#!/usr/bin/env python3
"""A program for tests of the protocol's optional parts. Its state is the list of its commands, and each command is one chunk.

TEST_HELLO holds further members of its response to hello. TEST_RESPONSES maps a kind of request to a response that replaces the usual one.
The result of a command is the text of its request. These commands and queries are special:

"exit"      exits with 7
"hold"      responds only together with the next request
"mute"      responds with an empty object
"reject"    is rejected
"requests"  returns the kinds of all requests so far"""

import json
import os
import sys
from typing import Any

HELLO = {"name": "extended", "version": 1, **json.loads(os.environ.get("TEST_HELLO", "{}"))}
RESPONSES: dict[str, dict[str, Any]] = json.loads(os.environ.get("TEST_RESPONSES", "{}"))

state: list[Any] = []
view: list[Any] = []
requests: list[str] = []


def apply(command: Any, text: str) -> dict[str, Any]:
    if command == "exit":
        sys.exit(7)
    if command == "mute":
        return {}
    if command == "reject":
        return {"refused": "rejected"}
    state.append(command)
    response = {"result": text.replace('"', "'"), "size_bytes": len(state), "due_ms": 1000 + len(state)}
    return response if command is None else {**response, "digest": str(command)}


def handle_snapshot_request(request: dict[str, Any]) -> dict[str, Any]:
    kind = request["do"]
    if kind == "snapshot":
        return {"snapshot": state}
    if kind == "freeze":
        view[:] = state
        return {"frozen": True}
    if kind == "chunk":
        return {"chunk": view.pop(0)} if view else {"done": True}
    if kind == "release":
        return {"released": True}
    if kind == "restore_chunk":
        state.append(request["chunk"])
        return {"restored": True}
    state.extend(request.get("snapshot", []))
    return {"restored": True, "size_bytes": len(state), "due_ms": 1000 + len(state)}


def handle_request(request: dict[str, Any], text: str) -> dict[str, Any]:
    kind = request["do"]
    requests.append(kind)
    if kind in RESPONSES:
        return RESPONSES[kind]
    if kind == "hello":
        return HELLO
    if kind == "apply":
        return apply(request["command"], text)
    if kind == "query":
        return {"result": " ".join(requests) if request["query"] == "requests" else state}
    return handle_snapshot_request(request)


def main() -> None:
    output = b""
    while line := sys.stdin.buffer.readline():
        text = sys.stdin.buffer.read(int(line) + 1).decode().strip()
        request = json.loads(text)
        response = json.dumps(handle_request(request, text)).encode()
        output += b"%d\n%s\n" % (len(response), response)
        if request.get("command") != "hold":
            sys.stdout.buffer.write(output)
            sys.stdout.buffer.flush()
            output = b""


main()
