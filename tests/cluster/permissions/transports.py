"""The ways into a node: the transports, and the ways to present a token. Each is a row of a table.

The clients work on plain sockets, because a test must be able to withhold a body and to leave many streams open."""

import ctypes
import socket
import ssl
from collections import namedtuple

from harness import DEADLINE

# `kind` is "http" or "grpc": the calls that the transport carries. `alpn` is its offer under TLS.
Transport = namedtuple("Transport", "name kind client alpn needs_etcd")
# `apis` names the APIs that accept a token in this way: "raftd" (/v1, /raft), "etcd" (JSON) and "grpc".
Presentation = namedtuple("Presentation", "headers apis")

PRESENTATIONS = [
    Presentation({"authorization": "Bearer {}"}, {"raftd", "etcd", "grpc"}),
    Presentation({"authorization": "{}"}, {"etcd", "grpc"}),
    Presentation({"token": "{}"}, {"grpc"}),
    Presentation({"raft-token": "{}"}, {"raftd", "etcd"}),
    Presentation({"raft-token": "{}", "authorization": "Basic cHJveHk6cGFzc3dvcmQ="}, {"raftd", "etcd"}),
]


class Exchange:
    """One request, and what has arrived of its response."""

    def __init__(self, connection):
        self.connection = connection
        self.headers = {}  # With ":status", and with the trailers.
        self.body = b""
        self.ended = False
        self.send = None  # Sends the withheld body, or a further message of a gRPC stream.

    def wait(self, condition=lambda: False):
        """Reads until the condition holds or the response has ended."""
        while not self.ended and not condition():
            self.connection.read()

    def status(self):
        return int(self.headers.get(":status", 0))

    def is_stream(self):
        return self.status() == 200 and "content-length" not in self.headers

    def received(self):
        return repr(self.headers).encode() + self.body


class Connection:
    def __init__(self, port, context):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=DEADLINE)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.input = b""
        self.closed = False

    def write(self, data):
        try:
            self.socket.sendall(data)
        except (ConnectionError, ssl.SSLError):
            pass  # The node has closed the connection. Its response may still be readable.

    def receive(self):
        try:
            data = self.socket.recv(1 << 16)
        except (ConnectionError, ssl.SSLError):
            data = b""
        self.input += data
        self.closed = not data


class Http1(Connection):
    """An HTTP/1.1 connection, with one exchange at a time."""

    exchange = None
    bodiless = False

    def is_free(self):
        return not self.closed and self.exchange.ended and self.exchange.headers.get("connection") != "close"

    def start(self, method, path, headers, body, withhold=False):
        self.exchange, self.bodiless = Exchange(self), method == "HEAD"
        self.exchange.send = self.write
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers)
        head = f"{method} {path} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: {len(body)}\r\n{lines}\r\n".encode()
        self.write(head if withhold else head + body)
        return self.exchange

    def read(self):
        self.receive()
        exchange = self.exchange
        if not exchange.headers and b"\r\n\r\n" in self.input:
            head, self.input = self.input.split(b"\r\n\r\n", 1)
            first, *lines = head.decode("latin-1").split("\r\n")
            fields = (line.partition(": ") for line in lines)
            exchange.headers = {":status": first.split()[1], **{name.lower(): value for name, _, value in fields}}
        if exchange.headers:
            self.read_body(exchange)
        exchange.ended = exchange.ended or self.closed

    def read_body(self, exchange):
        if self.bodiless or exchange.status() in (204, 304):
            exchange.ended = True
        elif "transfer-encoding" not in exchange.headers:
            exchange.body, self.input = exchange.body + self.input, b""
            exchange.ended = len(exchange.body) == int(exchange.headers.get("content-length", -1))
        while not exchange.ended and b"\r\n" in self.input:
            line, rest = self.input.split(b"\r\n", 1)
            size = int(line, 16)
            if len(rest) < size + 2:
                break
            exchange.body, self.input, exchange.ended = exchange.body + rest[:size], rest[size + 2:], size == 0


class HeaderField(ctypes.Structure):
    _fields_ = [("name", ctypes.c_void_p), ("value", ctypes.c_void_p), ("name_size", ctypes.c_size_t), ("value_size", ctypes.c_size_t),
                ("flags", ctypes.c_uint8)]


class HeaderDecoder:
    """Decodes HPACK with libnghttp2, which raftd needs anyway."""

    nghttp2 = ctypes.CDLL("libnghttp2.so.14")
    nghttp2.nghttp2_hd_inflate_hd2.restype = ctypes.c_ssize_t
    FINAL, EMIT = 1, 2

    def __init__(self):
        self.inflater = ctypes.c_void_p()
        assert self.nghttp2.nghttp2_hd_inflate_new(ctypes.byref(self.inflater)) == 0

    def __del__(self):
        self.nghttp2.nghttp2_hd_inflate_del(self.inflater)

    def decode(self, block):
        fields, field, flags = {}, HeaderField(), ctypes.c_int()
        while not flags.value & self.FINAL:
            used = self.nghttp2.nghttp2_hd_inflate_hd2(self.inflater, ctypes.byref(field), ctypes.byref(flags), block,
                                                       ctypes.c_size_t(len(block)), 1)
            assert used >= 0, f"invalid header block: {used}"
            block = block[used:]
            if flags.value & self.EMIT:
                fields[ctypes.string_at(field.name, field.name_size).decode()] = ctypes.string_at(field.value, field.value_size).decode("latin-1")
        self.nghttp2.nghttp2_hd_inflate_end_headers(self.inflater)
        return fields


def varint(number):
    number &= (1 << 64) - 1
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def hpack_string(text):
    size = len(text)
    return (bytes([size]) if size < 127 else b"\x7f" + varint(size - 127)) + text.encode("ascii")


DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
WINDOW = (1 << 30).to_bytes(4, "big")


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


class Http2(Connection):
    """An HTTP/2 connection. It ignores the node's flow control, so requests must be small."""

    def __init__(self, port, context):
        super().__init__(port, context)
        self.scheme = "https" if context else "http"
        self.decoder = HeaderDecoder()
        self.exchanges = {}
        self.going_away = False
        self.write(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, b"\x00\x04" + WINDOW) + frame(WINDOW_UPDATE, 0, 0, WINDOW))

    def is_free(self):
        return not self.closed and not self.going_away

    def start(self, method, path, headers, body, withhold=False, keep_open=False):
        stream = 2 * len(self.exchanges) + 1
        exchange = self.exchanges[stream] = Exchange(self)
        fields = [(":method", method), (":scheme", self.scheme), (":authority", "127.0.0.1"), (":path", path), *headers]
        head = frame(HEADERS, END_HEADERS, stream, b"".join(b"\0" + hpack_string(name) + hpack_string(value) for name, value in fields))

        def data(message):
            return frame(DATA, 0 if keep_open else END_STREAM, stream, self.wrap(message))
        exchange.send = lambda message: self.write(data(message))
        self.write(head if withhold else head + data(body))
        return exchange

    def wrap(self, message):
        return message

    def read(self):
        self.receive()
        while len(self.input) >= 9 and len(self.input) >= (end := 9 + int.from_bytes(self.input[:3], "big")):
            head, payload, self.input = self.input[:9], self.input[9:end], self.input[end:]
            self.handle_frame(head[3], head[4], int.from_bytes(head[5:], "big"), payload)
        if self.closed:
            for exchange in self.exchanges.values():
                exchange.ended = True

    def handle_frame(self, kind, flags, stream, payload):
        if kind in (SETTINGS, PING) and not flags & ACK:
            self.write(frame(kind, ACK, 0, payload if kind == PING else b""))
        elif kind == GOAWAY:
            self.going_away = True
        elif kind in (HEADERS, DATA, RST_STREAM):
            exchange = self.exchanges[stream]
            exchange.headers.update(self.decoder.decode(payload) if kind == HEADERS else {})
            exchange.body += payload if kind == DATA else b""
            exchange.ended = exchange.ended or kind == RST_STREAM or bool(flags & END_STREAM)


class Grpc(Http2):
    def start(self, method, path, headers, body, **options):
        return super().start(method, path, [("content-type", "application/grpc"), ("te", "trailers"), *headers], body, **options)

    def wrap(self, message):
        return b"\0" + len(message).to_bytes(4, "big") + message


TRANSPORTS = [
    Transport("HTTP/1", "http", Http1, "http/1.1", needs_etcd=False),
    Transport("HTTP/2", "http", Http2, "h2", needs_etcd=True),
    Transport("gRPC", "grpc", Grpc, "h2", needs_etcd=True),
]
HTTP1 = TRANSPORTS[0]


class Connections:
    """A pool of connections. `make_context(certificate, alpn)` returns a TLS context, or None without TLS."""

    def __init__(self, make_context):
        self.make_context = make_context
        self.latest = {}
        self.all = []

    def get(self, transport, node, certificate=None):
        key = (transport.name, node.port, certificate)
        connection = self.latest.get(key)
        if connection is None or not connection.is_free():
            if isinstance(connection, Http1) and connection.exchange.ended:
                connection.socket.close()
            connection = self.latest[key] = transport.client(node.port, self.make_context(certificate, transport.alpn))
            self.all.append(connection)
        return connection

    def close(self):
        for connection in self.all:
            connection.socket.close()
        self.latest, self.all = {}, []
