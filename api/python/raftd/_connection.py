"""Connections that another thread or task can abort, and their pool. Deadlines are times of `time.monotonic`."""

import socket
import ssl
import struct
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, TypeVar

from ._runtime import Runtime
from ._scope import Scope
from ._settings import Node

T = TypeVar("T")

MAX_IDLE = 32  # Idle connections that the pool keeps for each node.
READ_SIZE = 65536
LINGER = struct.Struct("HH" if sys.platform == "win32" else "ii")  # The value of SO_LINGER: enabled, and seconds.


class Connection:
    """A TCP or TLS connection to one node. It has one user at a time, but any other may call `abort`."""

    def __init__(self, runtime: Runtime, node: Node) -> None:
        self.node = node
        self.idle = False  # True once a whole response was read, if the node keeps the connection open.
        self.retired = False  # True if no further request may use the connection.
        self._runtime = runtime
        self._socket: socket.socket | None = None
        self._tls: ssl.SSLObject | None = None
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._mutex = threading.RLock()  # Keeps `abort` from using a descriptor that is being closed.
        self._scope = Scope()

    async def resolve(self, deadline: float) -> list[Any]:
        """Returns the node's addresses. With threads, that can be after the deadline."""
        return await self._runtime.resolve(self.node.host, self.node.port, self._compute_timeout(deadline), self._scope)

    async def connect(self, addresses: list[Any], context: ssl.SSLContext | None, deadline: float) -> None:
        await self._connect_tcp(addresses, deadline)
        if context is not None:
            self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=self.node.host)
            await self._run_tls(self._tls.do_handshake, deadline)

    async def send(self, data: bytes, deadline: float) -> None:
        if self._tls is not None:
            self._tls.write(data)
            data = self._outgoing.read()
        await self._send_tcp(data, deadline)

    async def receive(self, deadline: float) -> bytes:
        """Returns the next bytes, or none at the end of the connection."""
        if self._tls is None:
            return await self._receive_tcp(deadline)
        read = self._tls.read
        try:
            return await self._run_tls(lambda: read(READ_SIZE), deadline)
        except ssl.SSLEOFError:
            return b""

    def set_reset_on_close(self, enabled: bool) -> None:
        """Chooses whether closing discards the unsent bytes. Otherwise the kernel keeps sending them, even after the process has ended."""
        assert self._socket is not None
        with suppress(OSError):  # macOS rejects options once the peer has reset the connection.
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, LINGER.pack(enabled, 0))

    def is_alive(self) -> bool:
        """Returns False if the node has closed this idle connection. A write on it would have an unknown outcome."""
        assert self._socket is not None
        try:
            self._socket.setblocking(False)
            self._socket.recv(1)
        except OSError as error:
            return isinstance(error, BlockingIOError) and not self._incoming.pending
        return False

    def abort(self) -> None:
        """Wakes the user of the socket, which closing it would not do."""
        self.retired = True
        self._scope.cancel()
        with self._mutex, suppress(OSError):
            if self._socket is not None:
                self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        with self._mutex:
            if self._socket is not None:
                self._socket.close()
                self._socket = None

    def disown(self) -> None:
        """Closes a forked child's descriptor. The connection stays open in the parent."""
        self._mutex = threading.RLock()
        self.retired = True
        with suppress(OSError):
            self.close()

    async def _connect_tcp(self, addresses: list[Any], deadline: float) -> None:
        for tried, (family, kind, protocol, _, address) in enumerate(addresses):
            untried = len(addresses) - tried
            try:
                self._socket = socket.socket(family, kind, protocol)
                self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                await self._runtime.connect(self._socket, address, self._compute_timeout(deadline) / untried, self._scope)
                return
            except OSError:
                self.close()
                if untried == 1:
                    raise

    async def _send_tcp(self, data: bytes, deadline: float) -> None:
        assert self._socket is not None
        await self._runtime.send(self._socket, data, self._compute_timeout(deadline), self._scope)

    async def _receive_tcp(self, deadline: float) -> bytes:
        assert self._socket is not None
        return await self._runtime.receive(self._socket, READ_SIZE, self._compute_timeout(deadline), self._scope)

    async def _run_tls(self, operation: Callable[[], T], deadline: float) -> T:
        """Repeats an operation of TLS until it has the bytes that it needs, and returns its result."""
        while True:
            with suppress(ssl.SSLWantReadError):
                return operation()
            if self._outgoing.pending:
                await self._send_tcp(self._outgoing.read(), deadline)
            if data := await self._receive_tcp(deadline):
                self._incoming.write(data)
            else:
                self._incoming.write_eof()

    def _compute_timeout(self, deadline: float) -> float:
        if self._scope.cancelled:
            raise ConnectionAbortedError("the connection was closed")
        left = deadline - time.monotonic()
        if left <= 0:
            raise TimeoutError("timed out")
        return left


class Pool:
    """The connections of one client in one process. Like `Scope`, it relies on atomic operations instead of a mutex."""

    def __init__(self, runtime: Runtime, nodes: list[Node]) -> None:
        self._runtime = runtime
        self._idle: dict[Node, list[Connection]] = {node: [] for node in nodes}
        self._open: set[Connection] = set()
        self._unretired: dict[Node, set[Connection]] = {node: set() for node in nodes}  # Each stream of a failed node calls `retire`.
        self._closed = False

    @contextmanager
    def borrow(self, node: Node, scope: Scope, *, once: bool = False) -> Iterator[Connection]:
        """Provides an idle connection, or a new one for the caller to connect. Aborts it if the scope is cancelled.

        With `once`, it is always a new one, and is closed afterwards.
        """
        connection = (None if once else self._take_idle(node)) or Connection(self._runtime, node)
        self._open.add(connection)
        self._unretired[node].add(connection)
        try:
            with scope.on_cancel(connection.abort):
                yield connection
        finally:
            if connection.idle and not (once or connection.retired) and len(self._idle[node]) < MAX_IDLE:
                self._idle[node].append(connection)
            else:
                self._discard(connection)
            if self._closed:
                self.close()

    def retire(self, node: Node) -> None:
        """Makes later requests use new connections. Behind a load balancer, the present ones may all lead to a failed node."""
        for connection in self._unretired[node].copy():
            connection.retired = True
            self._unretired[node].discard(connection)
        while idle := self._take_idle(node):
            self._discard(idle)

    def close(self) -> None:
        """Closes the idle connections, and from now on each one that is returned."""
        self._closed = True
        for node in self._idle:
            self.retire(node)

    def disown(self) -> None:
        for idle in self._idle.values():
            idle.clear()
        for connection in self._open.copy():
            connection.disown()

    def _take_idle(self, node: Node) -> Connection | None:
        while True:
            try:
                connection = self._idle[node].pop()
            except IndexError:
                return None
            if not connection.retired and connection.is_alive():
                return connection
            self._discard(connection)

    def _discard(self, connection: Connection) -> None:
        connection.close()
        self._open.discard(connection)
        self._unretired[connection.node].discard(connection)
