"""A state machine that tests copy and edit: they replace the constants below. It sums amounts by name."""

import json
import os
import sys
import time

VERSION = None
FEE = 0  # Changes the state, but no result.
LIMIT = 1000  # Changes which commands are rejected.
ACCEPTS_TEXT = False  # Otherwise an amount as a string crashes the program.
RESTORE = "all"  # Or "nothing", "crash" or "refuse".
SNAPSHOT = "all"  # Or "crash".
SECONDS = 0  # The duration of a command.
HELLO = {}
SEPARATORS = (", ", ": ")
REVERSES = False  # Writes the snapshot in another order.

state = {}


def respond(request):
    action = request["do"]
    if action == "hello":
        return {"name": "shop", "version": 1, **({"machine_version": VERSION} if VERSION else {}), **HELLO}
    if action == "apply":
        time.sleep(SECONDS)
        name, amount = request["command"]
        amount = int(amount) if ACCEPTS_TEXT else amount
        if amount > LIMIT:
            return {"refused": "too much"}
        state[name] = state.get(name, 0) + amount - FEE
        return {"result": "booked", "digest": str(state[name]), "size_bytes": 100}
    if action == "growth":
        return {"growth_bytes": len(request["command"][0])}
    if action == "query":
        return {"result": {None: state, "pid": os.getpid(), **state}[request["query"]]}
    if action == "snapshot":
        assert SNAPSHOT != "crash"
        return {"snapshot": dict(sorted(state.items(), reverse=REVERSES))}
    assert RESTORE != "crash"
    state.update(request["snapshot"] if RESTORE == "all" else {})
    return {"refused": "not written"} if RESTORE == "refuse" else {"restored": True}


while line := sys.stdin.buffer.readline():
    text = json.dumps(respond(json.loads(sys.stdin.buffer.read(int(line) + 1))), separators=SEPARATORS)
    print(len(text), text, sep="\n", flush=True)
