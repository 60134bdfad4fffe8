"""The CPU time of the Python client to start a mirror, beside that of http.client to read the same keys into a dict."""

import http.client
import json
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

from servers import Raftd
from wide_rows import Row, alternate, timed

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "api/python"))
import raftd  # noqa: E402

KEYS = 100_000
KEYS_PER_WRITE = 1000


def read_plainly(port: int) -> None:
    with closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        connection.request("GET", "/v1/kv/users/?prefix&whole")
        values = {entry["key"]: entry["value"] for entry in json.load(connection.getresponse())["entries"]}
    assert len(values) == KEYS


def start_mirror(db: raftd.Client) -> None:
    with db.mirror("users/", timeout=60) as mirror:
        assert len(mirror) == KEYS


def measure(rounds: int) -> Iterator[Row]:
    with ExitStack() as stack:
        server = Raftd(1)
        stack.callback(server.stop)
        port, = server.start().ports()
        db = stack.enter_context(raftd.Client(f"http://127.0.0.1:{port}"))
        for first in range(0, KEYS, KEYS_PER_WRITE):
            db.propose({"op": "txn", "then": [{"op": "set", "key": f"users/{number:07}", "value": {"name": f"user {number}", "balance": number}}
                                              for number in range(first, first + KEYS_PER_WRITE)]})
        costs = alternate(rounds, timed(lambda: start_mirror(db), time.process_time), timed(lambda: read_plainly(port), time.process_time))
    yield Row(f"Python: starting a mirror of {KEYS:,} keys, CPU", "the same keys by `http.client`", 3, *costs)
