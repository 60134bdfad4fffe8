"""The time of the Java client to get a large value, beside that of HttpURLConnection to read it into a string."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from servers import Raftd
from wide_rows import Row, alternate

HERE = Path(__file__).resolve().parent
VALUE_BYTES = 1_000_000
WARM_UP_ROUNDS = 8
FIXED_HEAP = ["-Xms256m", "-Xmx256m", "-XX:+AlwaysPreTouch"]  # Otherwise the side during which the heap grows pays for its page faults.
# The row's name, the part that its value repeats, and its goal. A plain read decodes no escapes and builds no maps.
VALUES = [
    ("a get of 1 MB", "lorem ipsum ", 1.5),
    ("a get of 1 MB of non-ASCII text", "Grüße, 世界 😀 ", None),
    ("a get of 1 MB with many escapes", 'a "line"\n', None),
    ("a get of a nested document of 1 MB", [{"name": "user 1", "tags": ["a", "b"], "account": {"balance": 1250, "open": True}}], None),
]


def encode(value: object) -> bytes:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()


def time_read(reader: subprocess.Popen[str], method: str) -> float:
    assert reader.stdout is not None
    print(method, file=reader.stdin, flush=True)
    return float(reader.stdout.readline())


def measure(rounds: int) -> Iterator[Row]:
    classes = subprocess.check_output([HERE.parents[1] / "clients/java/compile", HERE / "java_reader"], text=True).strip()
    with ExitStack() as stack:
        server = Raftd(1)
        stack.callback(server.stop)
        node, = server.start().cluster.nodes
        command = ["java", *FIXED_HEAP, "-cp", classes, "LargeReads", f"http://127.0.0.1:{node.port}", "large"]
        reader = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        for name, part, goal in VALUES:
            value = part * (VALUE_BYTES // (len(encode(part * 2)) - len(encode(part))))
            assert node.ask("POST", "/v1/propose", encode({"op": "set", "key": "large", "value": value})).status == 200
            costs = alternate(rounds, partial(time_read, reader, "client"), partial(time_read, reader, "plain"), warm_up=WARM_UP_ROUNDS)
            yield Row(f"Java: {name}", "a plain read", goal, *costs)
