"""Sends random gRPC watches to two servers, which must respond alike: watch_calls.py SEED STEPS PORT PORT. Runs with Debian's own
Python, whose grpcio has an HTTP/2 implementation that is independent of Go's and raftd's."""

import queue
import random
import sys
import threading
import time

import grpc

KEYS = [b"a", b"ab", b"b", b"c", b"d/1"]
STREAMS = 2
COMPACTED = 5
SECONDS = 10  # etcd serves watches that start in the past only every 100 ms.


def varint(value):
    out = bytearray()
    while value > 127:
        out.append(value & 127 | 128)
        value >>= 7
    return bytes([*out, value])


def field(field_number, value):
    """Encodes a protobuf field: a varint or bytes. Omits a zero or empty value."""
    if isinstance(value, int):
        return varint(field_number << 3) + varint(value) if value else b""
    return varint(field_number << 3 | 2) + varint(len(value)) + value if value else b""


def fields(message):
    """Decodes a protobuf message into a list of (field number, integer or bytes)."""
    found, at = [], 0

    def read():
        nonlocal at
        value, shift = 0, 0
        while True:
            at += 1
            value |= (message[at - 1] & 127) << shift
            shift += 7
            if message[at - 1] < 128:
                return value

    while at < len(message):
        field_number, kind = divmod(read(), 8)
        if kind == 0:
            found.append((field_number, read()))
        else:
            size = read()
            at += size
            found.append((field_number, message[at - size:at]))
    return found


def wait_until(condition, missing):
    until = time.monotonic() + SECONDS
    while not condition():
        assert time.monotonic() < until, missing()
        time.sleep(0.002)


class Stream(threading.Thread):
    """One watch stream. `received` maps each watch ID to its notices and events, regardless of how they were batched."""

    def __init__(self, channel):
        super().__init__(daemon=True)
        self.requests, self.received, self.live, self.end, self.created = queue.Queue(), {}, set(), None, 0
        self.responses = channel.stream_stream("/etcdserverpb.Watch/Watch")(iter(self.requests.get, None))
        self.start()

    def create(self, watch):
        before = self.created
        self.requests.put(field(1, watch))
        wait_until(lambda: self.created > before, lambda: f"no answer to {watch}")

    def run(self):
        try:
            for response in self.responses:
                self.record(fields(response))
            self.end = "ended"
        except grpc.RpcError as error:
            self.end = str(error.code())

    def record(self, response):
        message = dict(response)
        watch = self.received.setdefault(message.get(2, 0), [])
        if 3 in message and 4 not in message:
            self.live.add(message.get(2, 0))
        elif 4 in message:
            self.live.discard(message.get(2, 0))
        watch += [("told", field_number, value) for field_number, value in response if field_number in (3, 4, 5, 6)]
        events = [fields(event) for field_number, event in response if field_number == 11]
        watch += [tuple(value if isinstance(value, int) else tuple(fields(value)) for _, value in event) for event in events]
        self.created += 3 in message


class Server:
    def __init__(self, port):
        self.channel = grpc.insecure_channel(f"127.0.0.1:{port}")
        self.streams = [Stream(self.channel) for _ in range(STREAMS)]

    def call(self, method, message):
        """Calls a KV method. Returns the status code and the revision."""
        try:
            return "OK", dict(fields(dict(fields(self.channel.unary_unary("/etcdserverpb.KV/" + method)(message, timeout=SECONDS)))[1]))[3]
        except grpc.RpcError as error:
            return str(error.code()), None


def draw_watch(draw, stream, revision):
    begin = draw.choice([0, 0, 0, COMPACTED - 1, revision, revision + 1, max(COMPACTED, revision - 3)])
    wanted = draw.choice([0, 0, 0, 1, 2, 50])
    if begin == COMPACTED - 1 or wanted not in stream.live and wanted in stream.received:
        wanted = 0  # Versions of etcd differ in whether the ID of a cancelled watch can be reused.
    return (field(1, draw.choice([*KEYS, b"\0"])) + field(2, draw.choice([b"", b"", b"\0", b"a", b"c"])) + field(3, begin)
            + field(5, draw.choice([0, 0, 1])) + field(6, draw.choice([0, 1])) + field(7, wanted) + field(8, draw.choice([0, 1])))


def step(draw, servers, revision):
    """Performs one random step on both servers. Returns the revision after it."""
    kind = draw.choice(["Put"] * 6 + ["DeleteRange", "DeleteRange", "Txn"] + ["create"] * 3)
    messages = {
        "Put": lambda: field(1, draw.choice(KEYS)) + field(2, b"%d" % revision),
        "DeleteRange": lambda: field(1, draw.choice(KEYS)) + field(2, draw.choice([b"", b"c"])),
        "Txn": lambda: b"".join(field(2, field(2, field(1, key) + field(2, b"t"))) for key in draw.sample(KEYS, 2)),
    }
    if kind in messages:
        message = messages[kind]()
        results = [server.call(kind, message) for server in servers]
        assert results[0] == results[1], f"{kind} {message}: {results}"
        return results[0][1] or revision
    at = draw.randrange(STREAMS)
    watch = draw_watch(draw, servers[0].streams[at], revision)
    for server in servers:
        server.streams[at].create(watch)
    return revision


def wait_until_equal(servers, after):
    for one, other in zip(*(server.streams for server in servers)):
        wait_until(lambda: (one.received, one.end) == (other.received, other.end), lambda: f"after {after}: {one.end}, {other.end}: " + str(
            [(watch, stream.received.get(watch, [])[-3:]) for watch in {*one.received, *other.received} for stream in (one, other)
             if one.received.get(watch) != other.received.get(watch)]))


def main():
    seed, steps, *ports = map(int, sys.argv[1:])
    draw, revision = random.Random(seed), 1
    servers = [Server(port) for port in ports]
    for server in servers:
        for key in KEYS:
            server.call("Put", field(1, key))
        server.call("Compact", field(1, COMPACTED))
    revision += len(KEYS)
    for number_of_step in range(steps):
        revision = step(draw, servers, revision)
        wait_until_equal(servers, f"step {number_of_step}")
    for server in servers:  # A half-closed stream still receives events.
        stream = server.streams[0]
        stream.create(field(1, b"last"))
        stream.requests.put(None)
        server.call("Put", field(1, b"last"))
        wait_until(lambda: "b'last'" in str(stream.received), lambda: f"the last watch heard nothing: {stream.end}")
    wait_until_equal(servers, "the last change")
    print("both said the same")


if __name__ == "__main__":
    main()
