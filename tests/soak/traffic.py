"""The clients of the soak. Every round sends the same requests on a fixed set of keys, to another node each time."""

import base64
import collections
import concurrent.futures
import json
import os
import socket
import struct
import subprocess
import urllib.parse

from permissions.bodies import TABLES, to_protobuf
from permissions.transports import RST_STREAM, Grpc, Http1, Http2, frame

LOAD = os.environ["LOAD"]
SMALL_WRITES = 6400  # In each round.
BATCH = 800
SMALL_KEYS = 2000
NAMES = 7  # Of each kind of key that expires.
CANCEL = (8).to_bytes(4, "big")
METHODS = {row["rpc"].rpartition("/")[2]: row for row in TABLES["methods"]}


class StepFailed(Exception):
    pass


def describe(exchange):
    return " ".join([*(exchange.headers.get(name, "-") for name in (":status", "grpc-status", "grpc-message")), repr(exchange.body[:300])])


def expect(exchange, *statuses):
    """Waits for the whole response, and returns it if it has one of the statuses: those of gRPC for a call, else those of HTTP."""
    exchange.wait()
    status = int(exchange.headers.get("grpc-status", -1)) if isinstance(exchange.connection, Grpc) else exchange.status()
    if status not in statuses:
        raise StepFailed(f"expected {statuses}, got {describe(exchange)}")
    return exchange


def expect_stream(exchange):
    """Waits for the first bytes of a stream."""
    exchange.wait(lambda: exchange.body)
    if exchange.ended or exchange.status() != 200:
        raise StepFailed(f"expected a stream, got {describe(exchange)}")
    return exchange


class Traffic:
    """The requests that `hashmap` and `etcd` have in common. A step may fail, as during an election; `failures` counts that."""

    load_options = []

    def __init__(self, nodes):
        self.nodes = nodes
        self.number = 0
        self.node = nodes[0]
        self.writes = 0  # Acknowledged writes of the load generator.
        self.small_writes_due = 0
        self.failures = collections.defaultdict(list)
        self.brief = []  # Connections that end with the round.
        self.lasting = {}  # Connections to the first node, by the name of their step. Each ends only if that step fails.
        self.silent = collections.deque()

    def list_sequences(self):
        """Returns sequences of steps that run concurrently: the load generator's, and those by HTTP/1."""
        return [[self.write_small_values, self.write_large_values, self.read_and_write_single_keys],
                [self.open_watches, self.set_ttl, self.contend_for_lock, self.use_session, self.send_failing_requests, self.read_keys,
                 self.drop_connections, self.monitor, self.download_backup]]

    def run_round(self, number):
        self.number, self.node = number, self.nodes[number % len(self.nodes)]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda steps: self.attempt(*steps), self.list_sequences()))
        while self.brief:
            self.brief.pop().socket.close()

    def attempt(self, *steps):
        for step in steps:
            try:
                step()
            except (StepFailed, OSError) as error:
                self.failures[step.__name__].append(str(error))
                if step.__name__ in self.lasting:
                    self.lasting.pop(step.__name__).socket.close()

    def connect(self, transport=Http1):
        connection = transport(self.node.port, None)
        self.brief.append(connection)
        return connection

    def keep_connection(self, transport, step):
        """Returns a connection that outlives the round, so that a leak for each of its requests adds up."""
        if step.__name__ not in self.lasting:
            self.lasting[step.__name__] = transport(self.nodes[0].port, None)
        return self.lasting[step.__name__]

    def start(self, method, path, body=b"", headers=()):
        return self.connect().start(method, path, headers, body)

    def request(self, method, path, body=b"", headers=(), statuses=(200,)):
        return expect(self.start(method, path, body, headers), *statuses)

    def generate_load(self, operations, *options):
        """Runs the load generator, and returns the number of operations that succeeded."""
        command = [LOAD, "--operations", str(operations), "--seconds", "60", *map(str, options), f"127.0.0.1:{self.node.port}"]
        done = subprocess.run(command, stdout=subprocess.PIPE, check=False)
        if done.returncode != 0:
            raise StepFailed(f"{command}: {done.stdout!r}")
        return json.loads(done.stdout)["operations"]

    def open_watches(self):
        query = urllib.parse.quote(json.dumps(self.query))
        for path in ("/v1/watch", "/v1/kv/k0000000001?prefix&watch", f"/v1/query/watch?q={query}", "/v1/cluster/watch"):
            expect_stream(self.start("GET", path))
        self.start("GET", "/v1/kv/absent?wait=60s", headers=[("if-none-match", '"0"')])

    def write_small_values(self):
        self.small_writes_due += SMALL_WRITES  # Writes that fail are made up for in the next round.
        written = self.generate_load(self.small_writes_due, *self.load_options, "--batch", BATCH, "--keys", SMALL_KEYS, "--connections", 2)
        self.small_writes_due -= written
        self.writes += written

    def write_large_values(self):
        self.writes += self.generate_load(4, "--paths", "--value", 6000, "--first", 100000, "--keys", 4, "--connections", 4)
        self.writes += self.generate_load(1, "--paths", "--value", 200000, "--first", 200000, "--keys", 1)

    def read_and_write_single_keys(self):
        self.generate_load(16, "--paths", "--reads", 75, "--keys", SMALL_KEYS, "--connections", 4)

    def read_keys(self):
        connection = self.keep_connection(Http1, self.read_keys)
        for path in ("k?prefix&limit=1000", "once?consistency=stale", "once?consistency=lease"):
            expect(connection.start("GET", "/v1/kv/" + path, [], b""), 200)

    def set_ttl(self):
        self.request("PUT", f"/v1/kv/ttl/{self.number % NAMES}?ttl=1s&trace=true", b"expires")

    def contend_for_lock(self):
        """Acquires a lock, and releases it in every other round. Otherwise it expires."""
        path, if_absent = f"/v1/kv/locks/{self.number % NAMES}", [("if-none-match", "*")]
        token = self.request("PUT", path + "?ttl=1s", b"first", if_absent, (200, 412)).headers.get("etag")
        self.request("PUT", path + "?ttl=1s", b"second", if_absent, (200, 412))
        if token and self.number % 2:
            self.request("DELETE", path, headers=[("if-match", token)], statuses=(200, 412))

    def use_session(self):
        """Sends each command twice. No option shortens the hour for which idempotency keys are kept, so their set is fixed, too."""
        session = json.loads(self.request("POST", "/v1/sessions", statuses=[201]).body)["session"]
        for _ in range(2):
            self.request("PUT", f"/v1/kv/once?session={session}&seq=1", b"1")
            self.request("PUT", "/v1/kv/once", b"2", [("idempotency-key", f"key-{self.number % NAMES}")])
        self.request("DELETE", f"/v1/sessions/{session}", statuses=(200, 204))
        self.request("PUT", f"/v1/kv/once?session={session}&seq=2", b"3", statuses=[410])

    def send_failing_requests(self):
        self.request("POST", "/v1/propose", b"{no json", statuses=[400])
        self.request("POST", "/v1/propose", b'{"op":"unknown"}', statuses=[422])
        self.request("GET", f"/v1/unknown/{self.number}", statuses=[404])
        self.request("PATCH", "/v1/status", statuses=[405])
        self.request("GET", "/v1/kv/once?min_index=9000000000000000&timeout=10ms", statuses=[504])
        self.request("GET", "/v1/status", headers=[("origin", f"http://site{self.number}.invalid")], statuses=[403])
        expect(self.connect().start("PUT", "/v1/kv/large", [], bytes(3 << 20), withhold=True), 413)

    def drop_connections(self):
        """Leaves in the middle of a header, in the middle of a body, and before the response. Another client stays silent."""
        self.connect().write(b"GET /v1/status HTTP/1.1\r\nhost")
        self.connect().start("PUT", "/v1/kv/once", [], bytes(100000), withhold=True)
        connection = self.start("PUT", "/v1/kv/once", b"4").connection
        connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.socket.close()
        self.silent.append(Http1(self.node.port, None))
        if len(self.silent) > 9:
            self.silent.popleft().socket.close()

    def monitor(self):
        for path in ("/metrics", "/v1/status", "/v1/cluster", "/v1/events", "/v1/log?limit=10", "/"):
            self.request("GET", path)
        self.start("GET", "/v1/doctor")  # It takes a second, so the client leaves before the response.

    def download_backup(self):
        if self.number % 4 == 0:
            self.request("GET", "/v1/snapshot")
        elif self.number % 4 == 2:
            self.start("GET", "/v1/snapshot")


class HashmapTraffic(Traffic):
    query = {"op": "get", "key": "once"}

    def list_sequences(self):
        return [*super().list_sequences(), [self.run_transaction]]

    def run_transaction(self):
        operations = [{"op": "set", "key": "txn/a", "value": 1, "ttl_ms": 500}, {"op": "touch", "key": "txn/a", "ttl_ms": 900},
                      {"op": "add", "key": "txn/count", "by": 1}]
        self.request("POST", "/v1/propose", json.dumps({"op": "txn", "then": operations}).encode())
        self.request("DELETE", "/v1/kv/txn/c?prefix")


class EtcdTraffic(Traffic):
    load_options = ["--etcd"]
    query = {"range": {"key": base64.b64encode(b"once").decode()}}
    revision = 0  # The revision at the end of the previous round.

    def list_sequences(self):
        load, http = super().list_sequences()
        return [[*load, self.compare_and_put], http,
                [self.open_grpc_watches, self.use_lease, self.send_failing_calls, self.use_maintenance, self.compact_history]]

    def call(self, connection, rpc, keep_open=False, **message):
        method = METHODS[rpc]
        return connection.start("POST", method["rpc"], [], to_protobuf(message, method["schema"]), keep_open=keep_open)

    def cancel(self, exchange):
        connection = exchange.connection
        stream = next(stream for stream, other in reversed(connection.exchanges.items()) if other is exchange)
        connection.write(frame(RST_STREAM, 0, stream, CANCEL))

    def open_grpc_watches(self):
        """Opens a watch that ends with its connection, and replaces the watch on a stream that lasts."""
        watch = {"key": b"k0000000001", "range_end": b"k0000000002", "prev_kv": True}
        expect_stream(self.call(self.connect(Grpc), "Watch", keep_open=True, create_request={**watch, "start_revision": self.revision}))
        connection = self.keep_connection(Grpc, self.open_grpc_watches)
        stream = connection.exchanges.get(1) or self.call(connection, "Watch", keep_open=True, progress_request={})
        stream.body = b""
        for message in ({"cancel_request": {"watch_id": self.number}}, {"create_request": {**watch, "watch_id": self.number + 1}}):
            stream.send(to_protobuf(message, METHODS["Watch"]["schema"]))
        expect_stream(stream)

    def compare_and_put(self):
        self.writes += self.generate_load(8, "--grpc", "--compare", "--first", 300000, "--keys", 2, "--connections", 2)

    def use_lease(self):
        """One lease holds a key, a lock and an election, and is revoked. Another one waits for the lock, and expires."""
        connection, holder, waiter = self.keep_connection(Grpc, self.use_lease), 2 * self.number + 1, 2 * self.number + 2
        lock, election = (f"{kind}/{self.number % NAMES}".encode() for kind in ("mutex", "election"))
        expect(self.call(connection, "LeaseGrant", ID=holder, TTL=5), 0)
        expect(self.call(connection, "LeaseGrant", ID=waiter, TTL=2), 0)
        expect(self.call(connection, "Put", key=b"leased", value=b"1", lease=holder), 0)
        expect(self.call(connection, "Lock", name=lock, lease=holder), 0)
        waiting = self.call(connection, "Lock", name=lock, lease=waiter)
        observing = self.call(connection, "Observe", name=election)
        expect(self.call(connection, "Campaign", name=election, lease=holder, value=b"1"), 0)
        renewing = expect_stream(self.call(connection, "LeaseKeepAlive", keep_open=True, ID=holder))
        for exchange in (observing, renewing, waiting)[:2 + self.number % 2]:
            self.cancel(exchange)
        expect(self.call(connection, "LeaseRevoke", ID=holder), 0)

    def send_failing_calls(self):
        connection = self.keep_connection(Grpc, self.send_failing_calls)
        expect(self.call(connection, "Put", key=b"leased", lease=-1), 5)
        expect(self.call(connection, "Range", key=b"once", revision=1 << 60), 11)
        expect(self.call(connection, "Put"), 3)
        expect(connection.start("POST", f"/unknown.Service/Method{self.number}", [], b""), 12)
        expect(self.connect(Http2).start("GET", "/v1/kv/absent", [], b""), 404)

    def use_maintenance(self):
        connection = self.connect(Grpc)
        for name in ("Status", "MemberList", *(["Snapshot"] if self.number % 4 == 1 else [])):
            expect(self.call(connection, name), 0)
        expect(self.call(connection, "RangeStream", key=b"k", range_end=b"l", keys_only=True), 0)

    def compact_history(self):
        """Keeps one round of history. Without a client that compacts, as Kubernetes does, the node keeps an hour."""
        previous = self.revision
        self.revision = int(json.loads(self.request("POST", "/v3/kv/range", json.dumps(self.query["range"]).encode()).body)["header"]["revision"])
        if previous:
            expect(self.call(self.connect(Grpc), "Compact", revision=previous), 0)
