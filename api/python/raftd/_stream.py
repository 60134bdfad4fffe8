"""A stream of the changes of keys, which resumes on the next node after any failure."""

import math
import time
from collections.abc import Generator, Iterator
from contextlib import ExitStack, closing
from dataclasses import replace

from ._retry import Attempt, Failure, Retry
from ._scope import Scope
from ._sse import Parser
from ._transport import Request, Transport, parse_object
from ._types import Consistency, Delete, Event, Put, Reset, Synced

MAX_SILENCE = 20.0  # Seconds. A node sends at least a comment every 15 s.


class Stream:
    """One thread reads the events. Any thread may call `reconnect` and `cancel`."""

    def __init__(self, transport: Transport, key: str, *, prefix: bool, consistency: Consistency = "linearizable") -> None:
        transport.scope.raise_if_cancelled()
        self.transport = transport
        self.connected = False  # True if the present connection has delivered a `Synced`.
        self.failure: Failure | None = None  # The reason for the last reconnect, until the next `Synced`.
        self._parameters = {"key": key, "watch": "", **({"prefix": ""} if prefix else {})}
        self._consistency = consistency
        self._last_id: str | None = None
        self._scope = Scope()
        self._connection = (0, Scope())  # The number and the scope of the present connection.

    @property
    def connection_number(self) -> int:
        return self._connection[0]

    @property
    def cancelled(self) -> bool:
        return self._scope.cancelled

    def cancel(self) -> None:
        self._scope.cancel()

    def reconnect(self, number: int) -> None:
        """Replaces the connection with this number, unless it has ended already."""
        present, scope = self._connection
        if number == present:
            scope.cancel()

    def read_events(self, timeout: float, deadline: float = math.inf) -> Generator[Event, None, None]:
        """Yields events until cancelled. Raises Unavailable if the first takes more than `timeout`, and at the deadline."""
        retry = Retry(self.transport.rotation, min(timeout, deadline - time.monotonic()))
        established = False
        while not self.cancelled:
            scope = Scope()
            self._connection = (self.connection_number + 1, scope)
            try:
                with self._scope.on_cancel(scope.cancel), closing(self._read_connection(retry.begin_attempt(), scope, deadline)) as events:
                    for event in events:
                        established = True
                        retry.renew(deadline - time.monotonic())
                        yield event
            except Failure as failure:
                self.connected = False
                if scope.cancelled or time.monotonic() >= deadline:
                    continue  # The node has not failed.
                self.failure = failure
                if failure.code == "wrong_cluster":
                    self._last_id = None
                elif not established or failure.status in (401, 403):
                    retry.raise_if_final(failure)
                retry.back_off(failure, self._scope)

    def _read_connection(self, attempt: Attempt, scope: Scope, deadline: float) -> Generator[Event, None, None]:
        """Yields the events of one connection, and then raises Failure."""
        cluster = self.transport.cluster
        parameters = {**self._parameters, **self.transport.encode_consistency(self._consistency)}
        request = Request("/v1/kv/", None, parameters, {"Last-Event-ID": self._last_id} if self._last_id else {})
        attempt = replace(attempt, deadline=min(attempt.deadline, deadline, time.monotonic() + MAX_SILENCE))
        limit = attempt.deadline  # It lasts until the first event, because even a node without a leader responds with 200.
        parser = Parser()
        with self.transport.send(request, cluster, attempt, scope) as connection, ExitStack() as cleanup:
            cleanup.callback(lambda: self.transport.streams.pop(connection, None))
            while chunk := connection.read_chunk(min(limit, time.monotonic() + MAX_SILENCE)):
                for event in self._decode(parser.feed(chunk)):
                    limit = deadline
                    self.transport.streams[connection] = attempt.node
                    if isinstance(event, Synced):
                        self.connected, self.failure = True, None
                        self.transport.record_index(cluster, event.index)
                    yield event
        raise Failure("unreachable", f"{attempt.node.url}: the stream has ended")

    def _decode(self, blocks: Iterator[dict[bytes, bytes]]) -> Iterator[Event]:
        for block in blocks:
            event = _parse_event(block)
            if b"id" in block:
                self._last_id = block[b"id"].decode("latin-1")
            if event is not None:
                yield event


def _parse_event(block: dict[bytes, bytes]) -> Event | None:
    """Returns None for a block without an event, or with one of a later version."""
    name = block.get(b"event")
    data = parse_object(block.get(b"data", b"{}"))
    try:
        match name:
            case b"reset":
                return Reset()
            case b"put":
                return Put(data["key"], data["value"], data["modified"])
            case b"delete":
                return Delete(data["key"])
            case b"synced":
                return Synced(data["index"])
            case b"end":
                raise Failure(data["code"], data.get("detail", "the node has ended the stream"), data.get("status"))
    except KeyError as member:
        raise Failure("bad_response", f"an event lacks the member {member}") from None
    return None
