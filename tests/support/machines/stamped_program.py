#!/usr/bin/env python3
"""A state machine that keeps the stamps of its commands. The request "wait" blocks while the file TEST_GATE exists."""

import json
import os
import sys
import time

stamps = []
while line := sys.stdin.buffer.readline():
    request = json.loads(sys.stdin.buffer.read(int(line) + 1))
    while request.get("command", request.get("query")) == "wait" and os.path.exists(os.environ["TEST_GATE"]):
        time.sleep(0.01)
    if request["do"] == "apply":
        stamps.append([request["utc_ms"], request["seed"]])
    elif request["do"] == "restore":
        stamps = request["snapshot"]
    response = {
        "hello": {"name": "stamped", "version": 1, "stamp": True, "deadline_ms": 60000},
        "snapshot": {"snapshot": stamps},
        "restore": {"restored": True},
    }.get(request["do"], {"result": stamps})
    text = json.dumps(response).encode()
    sys.stdout.buffer.write(b"%d\n%s\n" % (len(text), text))
    sys.stdout.buffer.flush()
