"""The clients of latency.py, one for each API. They send a request without waiting for its response, so that one thread can drive two."""

import json
import ssl
import time
import urllib.parse
from abc import ABC, abstractmethod

import bench  # noqa: F401 (puts tests/cluster on the path)
from permissions.transports import Connection, Exchange, Grpc, Http1, varint


class TimedConnection(Connection):
    """Takes the times at the socket, so that they exclude the encoding and decoding in Python."""

    sent_at = received_at = 0.0

    def write(self, data: bytes) -> None:
        self.sent_at = time.perf_counter()
        super().write(data)

    def receive(self) -> None:
        super().receive()
        self.received_at = time.perf_counter()


class TimedHttp1(TimedConnection, Http1):
    pass


class TimedGrpc(TimedConnection, Grpc):
    pass


class Client(ABC):
    """One connection to one node."""

    transport: type[TimedConnection] = TimedHttp1
    alpn = "http/1.1"

    def __init__(self, port: int, context: ssl.SSLContext | None) -> None:
        if context:
            context.set_alpn_protocols([self.alpn])
        self.connection = self.transport(port, context)

    @abstractmethod
    def start_write(self, key: str, value: str) -> Exchange: ...

    @abstractmethod
    def start_read(self, key: str) -> Exchange: ...

    @abstractmethod
    def start_watch(self, key: str) -> Exchange: ...

    def close(self) -> None:
        self.connection.socket.close()


def encode_field(number: int, content: bytes) -> bytes:
    """Returns a protobuf field of bytes, or of a nested message."""
    return varint(number << 3 | 2) + varint(len(content)) + content


class EtcdClient(Client):
    transport = TimedGrpc
    alpn = "h2"

    def start_call(self, method: str, message: bytes, keep_open: bool = False) -> Exchange:
        return self.connection.start("POST", f"/etcdserverpb.{method}", [], message, keep_open=keep_open)

    def start_write(self, key: str, value: str) -> Exchange:
        return self.start_call("KV/Put", encode_field(1, key.encode()) + encode_field(2, value.encode()))

    def start_read(self, key: str) -> Exchange:
        return self.start_call("KV/Range", encode_field(1, key.encode()))

    def start_watch(self, key: str) -> Exchange:
        return self.start_call("Watch/Watch", encode_field(1, encode_field(1, key.encode())), keep_open=True)


class HashmapClient(Client):
    def start_write(self, key: str, value: str) -> Exchange:
        return self.connection.start("PUT", f"/v1/kv/{key}", [], value.encode())

    def start_read(self, key: str) -> Exchange:
        return self.connection.start("GET", f"/v1/kv/{key}", [], b"")

    def start_watch(self, key: str) -> Exchange:
        return self.connection.start("GET", f"/v1/kv/{key}?watch", [], b"")


class ServiceClient(Client):
    """Calls maps/service.py."""

    def start_write(self, key: str, value: str) -> Exchange:
        return self.connection.start("POST", "/v1/propose", [], json.dumps({"op": "put", "key": key, "value": value}).encode())

    def start_read(self, key: str) -> Exchange:
        return self.connection.start("POST", "/v1/query", [], json.dumps({"op": "get", "key": key}).encode())

    def start_watch(self, key: str) -> Exchange:
        parameters = urllib.parse.urlencode({"q": json.dumps({"op": "get", "key": key})})
        return self.connection.start("GET", f"/v1/query/watch?{parameters}", [], b"")
