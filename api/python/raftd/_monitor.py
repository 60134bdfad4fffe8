"""Moves streams off a frozen node. By itself, a stream takes 20 s to distinguish that from an idle one."""

import threading
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Literal, TypeAlias

from ._connection import Connection
from ._runtime import Job, Runtime
from ._scope import Scope
from ._settings import Node

Health: TypeAlias = Literal["alive", "silent", "error"]

PROBE_AFTER = 3.0  # Seconds without a byte on any stream of a node.
PROBE_TIMEOUT = 1.0
PAUSE_AFTER_ERROR = 60.0  # A proxy may reject and log every probe.
# A probe's TLS handshake costs a node 2 to 5 ms, so 1,000 clients would take a whole core. Only a few can each have this many streams.
MIN_TLS_STREAMS = 64


class Monitor:
    """The streams of one client. While there are any, one thread or task probes their nodes."""

    def __init__(self, runtime: Runtime, nodes: list[Node], probe: Callable[[Node, Scope], Awaitable[Health]]) -> None:
        self.streams: dict[Connection, Node] = {}  # The connections that have delivered an event.
        self.has_choice = len(set(nodes)) > 1  # A single URL gets no probes: its streams have nowhere to go.
        self._runtime = runtime
        self._probe = probe
        self._due = dict.fromkeys(nodes, 0.0)  # The time of each node's next probe.
        self._running = Scope()  # Cancelled while there is no thread or task.
        self._running.cancel()
        self._join: Job | None = None
        self._mutex = threading.RLock()  # Guards `_running`.

    def add(self, connection: Connection) -> None:
        self.streams[connection] = connection.node
        with self._mutex:
            if not (self.has_choice and self._running.cancelled):
                return
            scope = self._running = Scope()
        with suppress(RuntimeError):  # If no thread can start, the streams still have their own timeout.
            self._join = self._runtime.start(lambda: self._run(scope), "raftd-monitor")

    def remove(self, connection: Connection) -> None:
        self.streams.pop(connection, None)
        with self._mutex:
            if not self.streams:
                self._running.cancel()

    async def close(self) -> None:
        self._running.cancel()
        if self._join is not None:
            await self._join()

    def record_contact(self, node: Node) -> None:
        self._due[node] = max(self._due[node], time.monotonic() + PROBE_AFTER)

    def abort_streams(self, failed: Node) -> None:
        """Makes the streams of a node resume on the next."""
        for connection, node in self.streams.copy().items():
            if node == failed:
                self.remove(connection)
                connection.abort()

    async def _run(self, scope: Scope) -> None:
        try:
            while not scope.cancelled:
                node = min(self.streams.copy().values(), key=self._due.__getitem__, default=None)
                if node is None:
                    await self._runtime.wait(PROBE_AFTER, scope)
                elif (left := self._due[node] - time.monotonic()) > 0:
                    await self._runtime.wait(min(left, PROBE_AFTER), scope)
                elif node.tls and len(self.streams) < MIN_TLS_STREAMS:
                    self._due[node] = time.monotonic() + PROBE_AFTER
                else:
                    await self._check_node(node, scope)
        finally:
            scope.cancel()  # At its end, `asyncio.run` cancels every task. The next event starts another.

    async def _check_node(self, node: Node, scope: Scope) -> None:
        due = self._due[node]
        health = await self._probe(node, scope)
        if health == "silent" and await self._is_other_alive(node, scope):
            health = await self._probe(node, scope)  # The first may have met a pause of this process, or of its network.
            if health == "silent" and self._due[node] == due:
                self.abort_streams(node)
        if not scope.cancelled:
            self._due[node] = time.monotonic() + (PAUSE_AFTER_ERROR if health == "error" else PROBE_AFTER)

    async def _is_other_alive(self, silent: Node, scope: Scope) -> bool:
        for node in self._due:
            if node != silent and await self._probe(node, scope) == "alive":
                return True
        return False
