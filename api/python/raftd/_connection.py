"""HTTP connections that another thread can abort, and their pool. Deadlines are times of `time.monotonic`."""

import socket
import ssl
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from http.client import HTTPConnection, HTTPResponse

from ._scope import Scope
from ._settings import Node

MAX_IDLE = 16  # Idle connections that the pool keeps for each node.
READ_SIZE = 65536


class Connection:
    """A connection to one node. One thread uses it at a time, but any thread may call `abort`."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._http = HTTPConnection(node.host, node.port)
        self._response: HTTPResponse | None = None
        self._socket: socket.socket | None = None
        self._files = ExitStack()
        self._mutex = threading.RLock()  # Keeps `abort` from using a descriptor that is being closed.
        self._aborted = False
        self.idle = False  # True once a whole response was read, if the node keeps the connection open.

    def connect(self, context: ssl.SSLContext | None, deadline: float) -> None:
        """Opens the socket here, because `abort` could not reach one that `http.client` is still connecting."""
        sock = self._connect_tcp(deadline)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if context is not None:
            with self._mutex:
                sock = self._socket = context.wrap_socket(sock, server_hostname=self._node.host, do_handshake_on_connect=False)
            self._set_deadline(deadline)
            sock.do_handshake()
        # An open file keeps the descriptor valid until `close`, even if `http.client` closes the socket before.
        self._files.enter_context(sock.makefile("rb", buffering=0))
        self._http.sock = sock

    def _connect_tcp(self, deadline: float) -> socket.socket:
        addresses = socket.getaddrinfo(self._node.host, self._node.port, type=socket.SOCK_STREAM)
        while True:
            now = time.monotonic()
            share = (deadline - now) / len(addresses)
            family, kind, protocol, _, address = addresses.pop(0)
            try:
                self._socket = socket.socket(family, kind, protocol)
                self._set_deadline(now + share)
                self._socket.connect(address)
                return self._socket
            except OSError:
                self.close()
                if not addresses:
                    raise

    def _set_deadline(self, deadline: float) -> None:
        if self._aborted or self._socket is None:
            raise ConnectionAbortedError("the connection was closed")
        left = deadline - time.monotonic()
        if left <= 0:
            raise TimeoutError("timed out")
        self._socket.settimeout(left)

    def request(self, target: str, headers: Mapping[str, str], body: bytes | None, deadline: float) -> HTTPResponse:
        """Sends a POST, or a GET if there is no body. Returns when the head of the response has arrived."""
        self.idle = False
        self._set_deadline(deadline)
        # A node or proxy may reject a large body and close the connection without reading it. Its response has the reason.
        with suppress(ConnectionError, ssl.SSLEOFError):
            self._http.request("GET" if body is None else "POST", self._node.path + target, body, headers)
        self._set_deadline(deadline)
        self._response = self._http.getresponse()
        return self._response

    def read_chunk(self, deadline: float) -> bytes:
        """Returns the next bytes of the response's body, or none at its end."""
        assert self._response is not None
        self._set_deadline(deadline)
        return self._response.read1(READ_SIZE)

    def read_body(self, deadline: float) -> bytes:
        assert self._response is not None
        body = b"".join(iter(lambda: self.read_chunk(deadline), b""))
        # `read1` accepts a body that ends early, and `getresponse` a head that does. The outcome of a write may be in the rest.
        if self._response.length or (not body and self._response.length is None and not self._response.chunked):
            raise ConnectionError("the response is incomplete")
        self._response.close()
        self.idle = self._http.sock is not None
        return body

    def is_alive(self) -> bool:
        """Returns False if the node has closed this idle connection. A write on it would have an unknown outcome."""
        assert self._socket is not None
        try:
            self._socket.setblocking(False)
            self._socket.recv(1)
        except OSError as error:
            return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
        return False

    def abort(self) -> None:
        """Wakes a thread that is blocked on the socket, which closing it would not do."""
        with self._mutex, suppress(OSError):
            self._aborted = True
            if self._socket is not None:
                # The override in SSLSocket would turn off TLS while the other thread may still send.
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)

    def close(self) -> None:
        with self._mutex:
            if self._socket is None:
                return
            if self._response is not None:
                self._response.close()
            self._files.close()
            self._socket.close()
            self._socket = None

    def disown(self) -> None:
        """Closes a forked child's descriptor. The connection stays open in the parent."""
        self._mutex = threading.RLock()
        if self._socket is not None:
            with suppress(OSError):
                socket.close(self._socket.detach())
        self._socket = None


class Pool:
    """The connections of one client in one process. Like `Scope`, it relies on atomic operations instead of a mutex."""

    def __init__(self, nodes: list[Node], context: ssl.SSLContext | None) -> None:
        self._context = context
        self._idle: dict[Node, list[Connection]] = {node: [] for node in nodes}
        self._open: set[Connection] = set()
        self._closed = False

    @contextmanager
    def borrow(self, node: Node, scope: Scope, deadline: float) -> Iterator[Connection]:
        """Provides an established connection, which is aborted if the scope is cancelled."""
        connection = self._take_idle(node) or Connection(node)
        self._open.add(connection)
        try:
            with scope.on_cancel(connection.abort):
                if not connection.idle:
                    connection.connect(self._load_context() if node.tls else None, deadline)
                yield connection
        finally:
            if connection.idle and len(self._idle[node]) < MAX_IDLE:
                self._idle[node].append(connection)
            else:
                self._discard(connection)
            if self._closed:
                self.close()

    def close(self) -> None:
        """Closes the idle connections, and from now on each one that is returned."""
        self._closed = True
        for node in self._idle:
            while connection := self._take_idle(node):
                self._discard(connection)

    def disown(self) -> None:
        for idle in self._idle.values():
            idle.clear()
        for connection in self._open.copy():
            connection.disown()

    def _load_context(self) -> ssl.SSLContext:
        if self._context is None:
            self._context = ssl.create_default_context()
        return self._context

    def _take_idle(self, node: Node) -> Connection | None:
        while True:
            try:
                connection = self._idle[node].pop()
            except IndexError:
                return None
            if connection.is_alive():
                return connection
            self._discard(connection)

    def _discard(self, connection: Connection) -> None:
        connection.close()
        self._open.discard(connection)
