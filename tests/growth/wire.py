"""Clients that never block, so that one thread can keep thousands of calls open, and leave their responses unread."""

import collections
import selectors
import socket
import struct

from harness import DEADLINE
from permissions.transports import (ACK, DATA, END_HEADERS, END_STREAM, HEADERS, PING, RST_STREAM, SETTINGS, WINDOW_UPDATE, HeaderDecoder, frame,
                                    hpack_string)

CANCEL, INITIAL_WINDOW_SIZE, DEFAULT_WINDOW, LARGEST_WINDOW, FRAME_BYTES = 8, 4, 65535, 2 ** 31 - 1, 16384


class Call:
    def __init__(self, connection):
        self.connection = connection
        self.headers = {}  # With ":status", and with the trailers.
        self.body = bytearray()  # With the framing of chunks or gRPC messages.
        self.ended = False

    def has_failed(self):
        status = self.headers.get(":status", "0" if self.ended else "200")
        return status not in ("200", "201", "204", "304") or self.headers.get("grpc-status", "0") != "0"

    def __str__(self):
        return f"{self.headers} {bytes(self.body[:300])!r}"


class Connection:
    def __init__(self, client):
        self.client, self.output, self.input = client, bytearray(), bytearray()
        self.socket = socket.socket()
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # A closed port is free at once.
        if not client.reads:  # The kernel's buffers stay small on both sides, so that the response remains in the node.
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1000)
        self.socket.connect(("127.0.0.1", client.port))
        self.socket.setblocking(False)
        self.calls, self.events, self.is_open = {}, 0, True
        client.connections.add(self)

    def flush(self):
        if not self.is_open:
            return
        try:
            del self.output[:self.socket.send(self.output) if self.output else 0]
        except BlockingIOError:
            pass
        except ConnectionError:
            self.output.clear()  # The node has closed the connection. Its response may still be readable.
        self.select(selectors.EVENT_READ * self.is_reading() | selectors.EVENT_WRITE * bool(self.output))

    def select(self, events):
        if events != self.events and self.events:
            self.client.selector.unregister(self.socket)
        if events != self.events and events:
            self.client.selector.register(self.socket, events, self)
        self.events = events

    def receive(self):
        try:
            data = self.socket.recv(1 << 18 if self.client.reads else 4096)
        except ConnectionError:
            data = b""
        self.input += data
        self.parse()
        if not data:
            self.close()

    def close(self):
        self.select(0)
        self.socket.close()
        self.is_open = False
        for call in self.calls.values():
            call.ended = True


class Http1(Connection):
    def start(self, method, path, headers, body):
        self.calls = {1: Call(self)}
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        self.output += f"{method} {path} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: {len(body)}\r\n{lines}\r\n".encode() + body
        self.flush()
        return self.calls[1]

    def is_reading(self):
        return self.client.reads or not self.calls[1].headers

    def is_free(self):
        call = self.calls[1]
        return self.is_open and call.ended and "content-length" in call.headers and not call.has_failed()

    def cancel(self, call):
        self.close()

    def parse(self):
        call = self.calls[1]
        if not call.headers and b"\r\n\r\n" in self.input:
            head, self.input = self.input.split(b"\r\n\r\n", 1)
            first, *lines = head.decode("latin-1").lower().split("\r\n")
            call.headers = {":status": first.split()[1], **dict(line.partition(": ")[::2] for line in lines)}
        if call.headers:
            call.body += self.input
            self.input.clear()
            is_chunked = "transfer-encoding" in call.headers
            call.ended = call.body.endswith(b"\r\n0\r\n\r\n") if is_chunked else len(call.body) >= int(call.headers.get("content-length", 0))


class Grpc(Connection):
    """A client that does not read still takes all frames, but never opens its window."""

    def __init__(self, client):
        super().__init__(client)
        self.decoder = HeaderDecoder()
        self.unsent = collections.deque()  # The stream, the bytes and the flags of each message that waits for the node's window.
        self.initial_window, self.credit = DEFAULT_WINDOW, collections.Counter({0: DEFAULT_WINDOW})
        self.output += b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, LARGEST_WINDOW))
        if client.reads:
            self.output += frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", LARGEST_WINDOW - DEFAULT_WINDOW))

    def open_stream(self, fields, flags=0):
        call = Call(self)
        call.stream = 2 * len(self.calls) + 1
        self.calls[call.stream] = call
        fields = {":scheme": "http", ":authority": "127.0.0.1", **fields}
        block = b"".join(b"\0" + hpack_string(name) + hpack_string(value) for name, value in fields.items())
        self.output += frame(HEADERS, END_HEADERS | flags, call.stream, block)
        return call

    def start_http(self, method, path, headers, body):
        call = self.open_stream({":method": method, ":path": path, **headers}, 0 if body else END_STREAM)
        self.unsent.append((call.stream, bytearray(body), END_STREAM))
        self.send_data()
        return call

    def start(self, path, message, keep_open):
        call = self.open_stream({":method": "POST", ":path": path, "content-type": "application/grpc"})
        self.send(call, [message], 0 if keep_open else END_STREAM)
        return call

    def send(self, call, messages, flags=0):
        self.unsent.append((call.stream, bytearray().join(struct.pack(">BI", 0, len(message)) + message for message in messages), flags))
        self.send_data()

    def send_data(self):
        while self.unsent:
            stream, data, flags = self.unsent[0]
            size = min(len(data), FRAME_BYTES, self.credit[0], self.initial_window + self.credit[stream])
            if not data or self.calls[stream].ended:
                self.unsent.popleft()
            elif size <= 0:
                break
            else:
                self.output += frame(DATA, flags if size == len(data) else 0, stream, data[:size])
                self.credit.subtract({0: size, stream: size})
                del data[:size]
        self.flush()

    def is_reading(self):
        return True

    def is_free(self):
        return self.is_open

    def cancel(self, call):
        call.ended = True
        self.output += frame(RST_STREAM, 0, call.stream, struct.pack(">I", CANCEL))
        self.flush()

    def parse(self):
        while len(self.input) >= 9 and len(self.input) >= (end := 9 + int.from_bytes(self.input[:3], "big")):
            kind, flags, stream = struct.unpack_from(">BBI", self.input, 3)
            self.handle_frame(kind, flags, stream, bytes(self.input[9:end]))
            del self.input[:end]
        self.send_data()

    def handle_frame(self, kind, flags, stream, payload):
        if kind == SETTINGS:
            self.initial_window = dict(struct.iter_unpack(">HI", payload)).get(INITIAL_WINDOW_SIZE, self.initial_window)
        if kind in (SETTINGS, PING) and not flags & ACK:
            self.output += frame(kind, ACK, 0, payload if kind == PING else b"")
        elif kind == WINDOW_UPDATE:
            self.credit[stream] += int.from_bytes(payload, "big")
        elif kind in (HEADERS, DATA, RST_STREAM):
            call = self.calls[stream]
            call.headers.update(self.decoder.decode(payload) if kind == HEADERS else {})
            call.body += payload if kind == DATA else b""
            call.ended = call.ended or kind == RST_STREAM or bool(flags & END_STREAM)


class Client:
    """The connections of one client. Unless it `reads`, it takes only the start of its responses."""

    def __init__(self, port, reads=True):
        self.port, self.reads = port, reads
        self.selector = selectors.DefaultSelector()
        self.connections, self.latest = set(), {}

    def connect(self, kind):
        if kind not in self.latest or not self.latest[kind].is_free():
            self.latest[kind] = kind(self)
        return self.latest[kind]

    def pump(self, seconds=0):
        """Sends and receives what the sockets allow. Returns false if none was ready."""
        ready = self.selector.select(seconds)
        for key, events in ready:
            if events & selectors.EVENT_READ:
                key.data.receive()
            key.data.flush()
        return bool(ready)

    def wait(self, condition):
        while not condition():
            assert self.pump(10 * DEADLINE), "the node does not respond"

    def close(self):
        for connection in self.connections:
            connection.close()
        self.selector.close()

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self.close()
