"""Workloads that read and watch. Each raises a Failure unless it is served. None retries, because a rejection is a result."""

import base64
import json
import re
import socket

from growth.wire import Client, Grpc, Http1
from permissions.transports import varint
from small_cluster import MIB, CutOff, Failure, Rejected, check_status, require
from writes import DOCUMENT

CLIENTS = 1000
LISTED_KEYS = 100_000
PREFIX, PREFIX_END = b"key/000", b"key/001"  # The first LISTED_KEYS keys.
RANGE, WATCH, SNAPSHOT = "/etcdserverpb.KV/Range", "/etcdserverpb.Watch/Watch", "/etcdserverpb.Maintenance/Snapshot"
CHANGED = b"has-changed"


def encode_field(number, data):
    return bytes([number << 3 | 2]) + varint(len(data)) + data


def encode_watch(key):
    return encode_field(1, encode_field(1, key))


def check_call(call, is_complete):
    if call.headers.get("grpc-status", "0") != "0":
        raise {"8": Rejected, "14": CutOff}.get(call.headers["grpc-status"], Failure)(str(call.headers))
    check_status(int(call.headers.get(":status", 200)), call.body)
    if not is_complete:
        raise CutOff(f"the {'call' if call.connection.is_open else 'connection'} ended after {len(call.body)} bytes: {bytes(call.body[-100:])!r}")


def finish_calls(client, calls, is_complete):
    """Reads until all calls are complete or have ended. Raises the worst of their failures."""
    failures = []
    for call in calls:
        client.wait(lambda: call.ended or is_complete(call))
        try:
            check_call(call, is_complete(call))
        except Failure as failure:
            failures.append(failure)
    if failures:
        worst = min(failures, key=lambda failure: isinstance(failure, Rejected))
        raise type(worst)(f"{len(failures)} of {len(calls)} calls: {worst}")


def has_response(call):
    if isinstance(call.connection, Grpc):
        return "grpc-status" in call.headers
    return len(call.body) == int(call.headers.get("content-length", -1)) or call.body.endswith(b"\r\n0\r\n\r\n")


def notify_watches(cluster, client, calls, keys):
    cluster.put(keys, cluster.commands.encode(CHANGED))
    finish_calls(client, calls, lambda call: call.body.count(CHANGED) >= len(keys) // len(calls))


def read_in_parallel(cluster):
    value = cluster.make_value(750_000)  # In base64, it still fits into a command.
    cluster.put([DOCUMENT], value)
    with Client(cluster.node.port) as client:
        connections = [Http1(client) for _ in range(100)]
        calls = [connection.start("POST", "/v1/query?timeout=60s", {}, cluster.commands.get(DOCUMENT)) for connection in connections]
        finish_calls(client, calls, has_response)
        require(all(len(call.body) > len(value) for call in calls), "a response lacks the value")


def read_in_parallel_by_grpc(cluster):
    cluster.put([DOCUMENT], cluster.make_value(1_000_000))
    with Client(cluster.node.port) as client:
        connection = Grpc(client)
        watch = connection.start(WATCH, encode_watch(b"bystander"), keep_open=True)
        finish_calls(client, [watch], lambda call: call.body)
        try:
            calls = [connection.start(RANGE, encode_field(1, DOCUMENT), keep_open=False) for _ in range(100)]
            finish_calls(client, calls, has_response)
            require(all(len(call.body) > 1_000_000 for call in calls), "a response lacks the value")
        finally:  # The watch must outlast rejected calls, too.
            notify_watches(cluster, client, [watch], [b"bystander"])


def read_slowly(cluster, client, call, is_complete):
    """Reads steadily. For each MiB, another client changes 100 unrelated keys 30 times, and that sets the pace."""
    call.connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 256 * 1024)
    changes = cluster.commands.put_all([b"counter/%d" % number for number in range(100)], cluster.make_value(4)) * 30
    while True:
        goal = len(call.body) + MIB
        client.wait(lambda: call.ended or is_complete(call) or len(call.body) >= goal)
        if call.ended or is_complete(call):
            return check_call(call, is_complete(call))
        cluster.propose_batch(changes)


def check_count(cluster, count):
    require(count == min(cluster.keys, LISTED_KEYS), f"{count} of {min(cluster.keys, LISTED_KEYS)} keys were listed")


def remove_framing(body):
    return re.sub(rb"\r\n[0-9a-fA-F]+\r\n", b"", b"\r\n" + body)


def list_pages(cluster):
    count, after, more = 0, "", True
    with Client(cluster.node.port) as client:
        while more:
            limit = 100 if cluster.scenario.data == "large" else 1000
            call = client.connect(Http1).start("GET", f"/v1/kv/{PREFIX.decode()}?prefix&timeout=60s&limit={limit}{after}", {}, b"")
            read_slowly(cluster, client, call, has_response)
            page = json.loads(remove_framing(call.body))
            count, after, more = count + len(page["entries"]), "&after=" + page["entries"][-1]["key"], page["more"]
    check_count(cluster, count)


def list_by_stream(cluster):
    with Client(cluster.node.port) as client:
        call = Http1(client).start("GET", f"/v1/kv/{PREFIX.decode()}?prefix&watch&timeout=60s", {}, b"")
        read_slowly(cluster, client, call, lambda call: b"event: synced\n" in remove_framing(call.body[-16384:]))
        check_count(cluster, remove_framing(call.body).count(b"event: put\n"))


def list_by_grpc(cluster):
    with Client(cluster.node.port) as client:
        call = Grpc(client).start(RANGE, encode_field(1, PREFIX) + encode_field(2, PREFIX_END), keep_open=False)
        read_slowly(cluster, client, call, has_response)
        check_count(cluster, call.body.count(PREFIX))


def download_backup_by_grpc(cluster):
    with Client(cluster.node.port) as client:
        read_slowly(cluster, client, Grpc(client).start(SNAPSHOT, b"", keep_open=False), has_response)


def read_in_writing_txns(cluster):
    """Concurrent txns may lose their results, but a single one must not."""
    put = encode_field(2, encode_field(1, b"marker"))
    read = encode_field(1, encode_field(1, PREFIX) + encode_field(2, b"key/00000110"))
    txn = encode_field(2, put) + encode_field(2, read)
    for node in cluster.node, cluster.followers()[0]:
        for count in 1, 3:
            with Client(node.port) as client:
                connection = Grpc(client)
                calls = [connection.start("/etcdserverpb.KV/Txn", txn, keep_open=False) for _ in range(count)]
                client.wait(lambda: all(call.ended for call in calls))
                served = [call for call in calls if count == 1 or not re.search("it is done|timed out", call.headers.get("grpc-message", ""))]
                finish_calls(client, served, has_response)
                require(all(call.body.count(PREFIX) == 110 for call in served), "a result is incomplete")


def sort_in_txn(cluster):
    txn = b'{"success":[{"request_range":{"key":"%s","range_end":"%s","sort_target":"VALUE","sort_order":"DESCEND"}}]}'
    response = cluster.connect().ask("POST", "/v3/kv/txn", txn % (base64.b64encode(PREFIX), base64.b64encode(PREFIX_END)))
    check_status(response.status, response.body)
    values = [base64.b64decode(pair["value"]) for pair in response.json()["responses"][0]["response_range"]["kvs"]]
    check_count(cluster, len(values))
    require(values == sorted(values, reverse=True), "the values are not sorted")


def open_clients(client, start, is_complete):
    """Calls `start` with the number of each client, 50 at a time. Returns the calls."""
    calls = []
    for first in range(0, CLIENTS, 50):
        calls += map(start, range(first, first + 50))
        try:
            finish_calls(client, calls[first:], is_complete)
        except Failure as failure:
            raise type(failure)(f"after {first} clients, {failure}") from None
    return calls


def watch_keys(cluster):
    with Client(cluster.node.port) as client:
        calls = open_clients(client, lambda number: Http1(client).start("GET", f"/v1/kv/watched/{number}?watch&timeout=60s", {}, b""),
                             lambda call: b"event: synced" in call.body)
        notify_watches(cluster, client, calls, [b"watched/%d" % number for number in range(CLIENTS)])


def watch_keys_by_grpc(cluster):
    keys = [b"observed/%d" % number for number in range(CLIENTS)]
    with Client(cluster.node.port) as client:
        calls = open_clients(client, lambda number: Grpc(client).start(WATCH, encode_watch(keys[number]), keep_open=True), lambda call: call.body)
        notify_watches(cluster, client, calls, keys)


def keep_idle_connections(cluster):
    def query(connection):
        if not connection.is_open:
            raise Rejected(f"{sum(not other.is_open for other in client.connections)} idle connections were closed")
        return connection.start("POST", "/v1/query?timeout=60s", {}, cluster.commands.get(b"absent"))
    with Client(cluster.node.port) as client:
        calls = open_clients(client, lambda _: query(Http1(client)), has_response)
        while client.pump():  # Notices the connections that the node has closed.
            pass
        try:
            open_clients(client, lambda number: query(calls[number].connection), has_response)
        except CutOff as failure:
            if "connection ended after 0 bytes" not in str(failure):
                raise
            raise Rejected(f"idle connections were closed as they were used again: {failure}") from None
