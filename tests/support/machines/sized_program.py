#!/usr/bin/env python3
"""A state machine that reports its size. The state is a number of bytes, and each command is a number to add."""

import json
import sys

size = 0
while line := sys.stdin.buffer.readline():
    request = json.loads(sys.stdin.buffer.read(int(line) + 1))
    if request["do"] == "apply":
        size += request["command"]
    elif request["do"] == "restore":
        size = request["snapshot"]
    response = {
        "hello": {"name": "sized", "version": 1, "size": True, "growth": True},
        "growth": {"growth_bytes": max(request.get("command", 0), 0)},
        "snapshot": {"snapshot": size},
        "restore": {"restored": True, "size_bytes": size},
    }.get(request["do"], {"result": size, "size_bytes": size})
    text = json.dumps(response).encode()
    sys.stdout.buffer.write(b"%d\n%s\n" % (len(text), text))
    sys.stdout.buffer.flush()
