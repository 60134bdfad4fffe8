"""HTTP/1 and gRPC clients that never block on a response, since the nodes run only when they are stepped."""

import contextlib
import re
import socket
import struct

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
FRAME_HEADER_BYTES = 9


class Connection:
    def __init__(self, port: int) -> None:
        self.host = f"127.0.0.1:{port}"
        self.socket = socket.socket()
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"reno")  # As in lockstep.c.
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.connect(("127.0.0.1", port))
        self.input = b""

    def read(self) -> None:
        with contextlib.suppress(BlockingIOError):
            while data := self.socket.recv(1 << 16, socket.MSG_DONTWAIT):
                self.input += data
            raise RuntimeError(f"the node has closed a connection: {self.input[:500]!r}")

    def send(self, target: str, headers: dict[str, str], body: bytes) -> None:
        raise NotImplementedError

    def receive(self) -> bytes | None:
        """Returns the body of the response, or None if it is incomplete. Raises an error if the request has failed."""
        raise NotImplementedError


class Http(Connection):
    def send(self, target: str, headers: dict[str, str], body: bytes) -> None:
        headers = {"Host": self.host, "User-Agent": "cost/1.0", "Accept": "*/*", **headers}
        if body:
            headers["Content-Length"] = str(len(body))
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        self.socket.sendall(f"{target} HTTP/1.1\r\n{lines}\r\n".encode() + body)

    def receive(self) -> bytes | None:
        self.read()
        head, _, body = self.input.partition(b"\r\n\r\n")
        length = re.search(rb"(?i)\ncontent-length: (\d+)", head)
        if not (len(body) == int(length[1]) if length else body.endswith(b"0\r\n\r\n")):
            return None
        if not head.startswith(b"HTTP/1.1 20"):
            raise RuntimeError(f"a request has failed: {self.input[:1000]!r}")
        self.input = b""
        return body if length else b"".join(body.split(b"\r\n")[1::2])


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


class Grpc(Connection):
    """Calls a single method. raftd sends no message with an error, so the response's headers need no decoding."""

    def __init__(self, port: int) -> None:
        super().__init__(port)
        self.stream = -1
        self.message = b""
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, b"") +
                            frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))

    def send(self, target: str, headers: dict[str, str], body: bytes) -> None:
        self.stream += 2
        self.message = b""
        headers = {":path": target, ":authority": self.host, "content-type": "application/grpc", "user-agent": "cost/1.0",
                   "te": "trailers", **headers}
        block = b"\x83\x86"  # POST and http. The first call adds the other fields to HPACK's dynamic table, and later ones refer to it.
        for position, (name, value) in enumerate(headers.items()):
            literal = f"\x40{len(name):c}{name}{len(value):c}{value}".encode()
            block += literal if self.stream == 1 else bytes([0x80 + 61 + len(headers) - position])
        self.socket.sendall(frame(HEADERS, END_HEADERS, self.stream, block) +
                            frame(DATA, END_STREAM, self.stream, struct.pack(">BI", 0, len(body)) + body))

    def receive(self) -> bytes | None:
        self.read()
        while len(self.input) >= (end := FRAME_HEADER_BYTES + int.from_bytes(self.input[:3], "big")):
            kind, flags, payload, self.input = self.input[3], self.input[4], self.input[FRAME_HEADER_BYTES:end], self.input[end:]
            if kind == DATA:
                self.message += payload
            elif kind in (SETTINGS, PING) and not flags & ACK:
                self.socket.sendall(frame(kind, ACK, 0, payload if kind == PING else b""))
            elif kind in (RST_STREAM, GOAWAY) or (kind == HEADERS and flags & END_STREAM):
                if kind != HEADERS or not self.message:
                    raise RuntimeError(f"a call has failed with a frame of type {kind}: {payload!r}")
                return self.message
        return None
