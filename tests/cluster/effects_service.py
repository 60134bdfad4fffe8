"""A service without a library. Each command is the object of its own changes. It cannot run timers, so those that are due stay."""

import json
import pathlib
import sys

ARGUMENT = f"exec:env -u LD_PRELOAD {sys.executable} -B {pathlib.Path(__file__).resolve()}"


def serve() -> None:
    while size := sys.stdin.buffer.readline():
        request = json.loads(sys.stdin.buffer.read(int(size) + 1))
        outcomes = [{"result": None, **changes} for changes in request.get("commands", [{}])]
        response = json.dumps({"name": "effects", "version": 2} if request["do"] == "hello" else {"outcomes": outcomes})
        print(len(response), response, sep="\n", flush=True)


if __name__ == "__main__":
    serve()
