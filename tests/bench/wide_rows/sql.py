"""SQL on one node: LIKE beside a range and beside SQLite itself, and a batch of inserts beside `executemany`."""

import http.client
import json
import sqlite3
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

from servers import Raftd
from wide_rows import Row, alternate, timed

ROWS = 200_000
BATCH_STATEMENTS = 1000
BATCHES = 20
SCHEMA = f"""
    CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, note TEXT);
    WITH RECURSIVE numbers(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < {ROWS})
    INSERT INTO people SELECT n, printf('name%06d', n), printf('the note of customer %d, who pays by invoice', n) FROM numbers;
    CREATE INDEX people_by_name ON people (name);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, customer TEXT, amount INTEGER);
"""
INSERT = "INSERT INTO orders (customer, amount) VALUES (?, ?)"


def post(node: http.client.HTTPConnection, path: str, body: bytes) -> bytes:
    node.request("POST", path, body)
    response = node.getresponse()
    result = response.read()
    assert response.status == 200, result
    return result


def query(node: http.client.HTTPConnection, sql: str, *args: str) -> list[list[Any]]:
    return json.loads(post(node, "/v1/query", json.dumps({"sql": sql, "args": args}).encode()))["result"]["rows"]


def read_cpu_seconds(pid: int) -> float:
    """Returns the CPU time of all threads, which is finer than the ticks of /proc/PID/stat."""
    return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9


def measure_prefix(rounds: int, node: http.client.HTTPConnection, pid: int) -> Row:
    like = ("SELECT id, name FROM people WHERE name LIKE ?", "name1234%")
    between = ("SELECT id, name FROM people WHERE name >= ? AND name < ?", "name1234", "name1235")
    assert query(node, *like) == query(node, *between) != []
    ours = timed(lambda: query(node, *like), lambda: read_cpu_seconds(pid), repeat=100)
    floor = timed(lambda: query(node, *between), lambda: read_cpu_seconds(pid), repeat=100)
    return Row("SQL: LIKE 'prefix%' on an index, CPU", "the same range", 1.2, *alternate(rounds, ours, floor))


def measure_search(rounds: int, node: http.client.HTTPConnection, pid: int, local: sqlite3.Connection) -> Row:
    sql, pattern = "SELECT count(*) FROM people WHERE note LIKE ?", "%customer 1234%"
    assert query(node, sql, pattern) == [list(local.execute(sql, [pattern]).fetchone())]
    ours = timed(lambda: query(node, sql, pattern), lambda: read_cpu_seconds(pid), repeat=3)
    floor = timed(lambda: local.execute(sql, [pattern]).fetchall(), time.process_time, repeat=3)
    return Row("SQL: LIKE '%text%', CPU", "SQLite itself", 1.3, *alternate(rounds, ours, floor))


def measure_batch(rounds: int, node: http.client.HTTPConnection, pid: int, local: sqlite3.Connection) -> Row:
    rows = [(f"customer {number}", number) for number in range(BATCH_STATEMENTS)]
    batch = json.dumps({"batch": [{"sql": INSERT, "args": row} for row in rows]}).encode()

    def insert_locally() -> None:
        with local:
            local.executemany(INSERT, rows)

    ours = timed(lambda: post(node, "/v1/propose", batch), lambda: read_cpu_seconds(pid), repeat=BATCHES)
    floor = timed(insert_locally, time.process_time, repeat=BATCHES)
    return Row("SQL: a batch of 1,000 inserts, CPU", "executemany", 3, *alternate(rounds, ours, floor))


def measure(rounds: int) -> Iterator[Row]:
    server = Raftd(1, flags=["--machine", "sqlite"])
    try:
        server.start()
        with closing(http.client.HTTPConnection("127.0.0.1", server.ports()[0])) as node, closing(sqlite3.connect(":memory:")) as local:
            post(node, "/v1/propose", json.dumps({"script": SCHEMA}).encode())
            local.executescript(SCHEMA)
            yield measure_prefix(rounds, node, server.pids()[0])
            yield measure_search(rounds, node, server.pids()[0], local)
            yield measure_batch(rounds, node, server.pids()[0], local)
    finally:
        server.stop()
