"""Watches by gRPC, drawn from a seed, to two servers that must say the same: watch_calls.py SEED STEPS PORT PORT. Runs with Debian's own Python,
whose grpcio is neither Go's HTTP/2 nor ours."""

import queue
import random
import sys
import threading
import time

import grpc

KEYS = [b"a", b"ab", b"b", b"c", b"d/1"]
STREAMS = 2
COMPACTED = 5
SECONDS = 10  # etcd looks every 100 ms for watches that begin in the past.


def number(value):
    out = bytearray()
    while value > 127:
        out.append(value & 127 | 128)
        value >>= 7
    return bytes([*out, value])


def field(place, value):
    """Of a message: a number, or bytes. What is 0 or empty is left out."""
    if isinstance(value, int):
        return number(place << 3) + number(value) if value else b""
    return number(place << 3 | 2) + number(len(value)) + value if value else b""


def fields(message):
    """(place, number or bytes) of each."""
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
        place, kind = divmod(read(), 8)
        if kind == 0:
            found.append((place, read()))
        else:
            size = read()
            at += size
            found.append((place, message[at - size:at]))
    return found


def wait_until(condition, missing):
    until = time.monotonic() + SECONDS
    while not condition():
        assert time.monotonic() < until, missing()
        time.sleep(0.002)


class Stream(threading.Thread):
    """What its watches were told: {id: [...]}; messages of several revisions count as one each."""

    def __init__(self, channel):
        super().__init__(daemon=True)
        self.requests, self.told, self.live, self.end, self.created = queue.Queue(), {}, set(), None, 0
        self.answers = channel.stream_stream("/etcdserverpb.Watch/Watch")(iter(self.requests.get, None))
        self.start()

    def create(self, watch):
        before = self.created
        self.requests.put(field(1, watch))
        wait_until(lambda: self.created > before, lambda: f"no answer to {watch}")

    def run(self):
        try:
            for answer in self.answers:
                self.hear(fields(answer))
            self.end = "ended"
        except grpc.RpcError as error:
            self.end = str(error.code())

    def hear(self, answer):
        message = dict(answer)
        watch = self.told.setdefault(message.get(2, 0), [])
        if 3 in message and 4 not in message:
            self.live.add(message.get(2, 0))
        elif 4 in message:
            self.live.discard(message.get(2, 0))
        watch += [("told", place, value) for place, value in answer if place in (3, 4, 5, 6)]
        events = [fields(event) for place, event in answer if place == 11]
        watch += [tuple(value if isinstance(value, int) else tuple(fields(value)) for _, value in event) for event in events]
        self.created += 3 in message


class Server:
    def __init__(self, port):
        self.channel = grpc.insecure_channel(f"127.0.0.1:{port}")
        self.streams = [Stream(self.channel) for _ in range(STREAMS)]

    def call(self, method, message):
        """The code, and the revision."""
        try:
            return "OK", dict(fields(dict(fields(self.channel.unary_unary("/etcdserverpb.KV/" + method)(message, timeout=SECONDS)))[1]))[3]
        except grpc.RpcError as error:
            return str(error.code()), None


def draw_watch(draw, stream, revision):
    begin = draw.choice([0, 0, 0, COMPACTED - 1, revision, revision + 1, max(COMPACTED, revision - 3)])
    wanted = draw.choice([0, 0, 0, 1, 2, 50])
    if begin == COMPACTED - 1 or wanted not in stream.live and wanted in stream.told:
        wanted = 0  # What becomes of the number of a watch that is told so differs between versions of etcd.
    return (field(1, draw.choice([*KEYS, b"\0"])) + field(2, draw.choice([b"", b"", b"\0", b"a", b"c"])) + field(3, begin)
            + field(5, draw.choice([0, 0, 1])) + field(6, draw.choice([0, 1])) + field(7, wanted) + field(8, draw.choice([0, 1])))


def step(draw, servers, revision):
    """The next revision."""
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


def await_the_same(servers, after):
    for one, other in zip(*(server.streams for server in servers)):
        wait_until(lambda: (one.told, one.end) == (other.told, other.end), lambda: f"after {after}: {one.end}, {other.end}: " + str(
            [(watch, stream.told.get(watch, [])[-3:]) for watch in {*one.told, *other.told} for stream in (one, other)
             if one.told.get(watch) != other.told.get(watch)]))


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
        await_the_same(servers, f"step {number_of_step}")
    for server in servers:  # Whoever has said all still hears.
        stream = server.streams[0]
        stream.create(field(1, b"last"))
        stream.requests.put(None)
        server.call("Put", field(1, b"last"))
        wait_until(lambda: "b'last'" in str(stream.told), lambda: f"the last watch heard nothing: {stream.end}")
    await_the_same(servers, "the last change")
    print("both said the same")


if __name__ == "__main__":
    main()
