"""The CPU time of the JavaScript client, beside node:http with JSON.parse and JSON.stringify."""

import subprocess
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from servers import Raftd
from wide_rows import Row, alternate

PROGRAM = Path(__file__).parent / "programs/calls.mjs"
# The load, its title, its goal, and the rounds of its warm-up. V8 compiles during the first 2,000 calls or so, and the CPU time of that
# would count. A round has 6,400 gets, 60 reads or 100 writes.
LOADS = [
    ("get", "a get among 64", 1.5, 2),
    ("read", "reading a document with fractions", 1.3, 34),
    ("write", "writing a document with fractions", 1.3, 20),
]


def run_load(program: subprocess.Popen[str], load: str, side: str) -> float:
    print(load, side, file=program.stdin, flush=True)
    return float(program.stdout.readline())


def measure(rounds: int) -> Iterator[Row]:
    server = Raftd(1)
    try:
        server.start().leader()
        command = ["node", PROGRAM, f"http://127.0.0.1:{server.ports()[0]}"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
            for load, name, goal, warm_up in LOADS:
                sides = [partial(run_load, program, load, side) for side in ("client", "http")]
                yield Row(f"JavaScript: {name}, CPU", "node:http", goal, *alternate(rounds, *sides, warm_up=warm_up))
    finally:
        server.stop()
