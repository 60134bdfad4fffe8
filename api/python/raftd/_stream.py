"""A stream of events, which resumes on the next node after any failure."""

import json
import logging
import math
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from itertools import filterfalse
from typing import Any, Generic

from ._http import Exchange
from ._retry import Attempt, Failure, LateEvent, Retry
from ._scope import Scope
from ._sse import Block, Parser
from ._topics import E, Topic
from ._transport import Request, Transport, encode_consistency, parse_object
from ._types import Consistency, Response, Synced

MAX_SILENCE = 20.0  # Seconds. A node sends at least a comment every 15 s.
FINAL_STATUSES = (401, 403, 422)  # The errors that end even a stream that has worked before.

_logger = logging.getLogger("raftd")
_decode_prefix = json.JSONDecoder().raw_decode


class Stream(Generic[E]):
    """One thread or task reads the events at a time. Any other may call `reconnect` and `close`.

    It is no asynchronous generator, because only an event loop could close that.
    """

    def __init__(self, transport: Transport, topic: Topic[E], *, consistency: Consistency = "linearizable",
                 timeout: float = math.inf, deadline: float = math.inf) -> None:
        transport.scope.raise_if_cancelled()
        self.transport = transport
        self.failure: Failure | None = None  # The reason for the last reconnect, until the stream is up to date again.
        self._topic = topic
        self._consistency = consistency
        self._timeout = timeout
        self._deadline = deadline
        self._retry: Retry | None = None
        self._established = False
        self._up_to_date = False  # True if the present connection has delivered a `Synced` or a result.
        self._warn_at: float | None = None  # Set by the first 429 since the last event. Infinite after the warning.
        self._last_id: str | None = None
        self._scope = Scope()
        self._connection = (0, Scope())  # The number and the scope of the present connection.
        self._reader: _Reader[E] | None = None
        self._reading = threading.Lock()  # Guards `_reader`.
        transport.scope.add(self.close)

    @property
    def connected(self) -> bool:
        return self._up_to_date and not self._scope.cancelled and not self.transport.inherited

    @property
    def connection_number(self) -> int:
        return self._connection[0]

    def close(self) -> None:
        """Never waits, so that finalizers and signal handlers may call it. A read in progress closes the connection itself."""
        if self.transport.inherited:
            return
        self.transport.scope.remove(self.close)
        self._scope.cancel()
        if self._reading.acquire(blocking=False):
            try:
                self._disconnect()
            finally:
                self._reading.release()

    def reconnect(self, number: int) -> None:
        """Replaces the connection with this number, unless it has ended already."""
        present, scope = self._connection
        if number == present:
            scope.cancel()

    def leave_silent_node(self) -> None:
        """Makes later calls start at the next node, if the first attempt has outlasted the caller's timeout. The stream must be closed."""
        if self._retry and not self._established and not self.failure:
            self._retry.advance(Failure("unreachable", "no response in time"))

    def end_stale_reads(self) -> None:
        """Makes a stale stream resume as a linearizable one. Only the reader of the events may call it."""
        if self._consistency == "stale":
            self._consistency = "linearizable"
            with self._reading:
                self._disconnect()

    async def read_event(self, consume: Callable[[E], bool] | None = None) -> E | None:
        """Returns the next event, or None once closed. Raises Unavailable if the first exceeds the timeout, and at the deadline.

        `consume` gets each event but the first of a connection, and returns True to have it skipped, which is much cheaper than a call
        of this method. It must not skip a `Synced` or a result.
        """
        self.transport.raise_if_inherited()
        try:
            with self._reading:
                return await self._read_with_retries(consume)
        except Exception:
            self._scope.cancel()
            raise
        finally:
            if self._scope.cancelled:
                self.close()

    async def _read_with_retries(self, consume: Callable[[E], bool] | None) -> E | None:
        retry = self._retry = self._retry or Retry(self.transport.rotation, min(self._timeout, self._deadline - time.monotonic()))
        while not self._scope.cancelled:
            reader = self._reader = self._reader or self._create_reader(retry)
            try:
                event = await reader.read_event(consume)
            except BaseException as error:
                self._disconnect()
                if not isinstance(error, Failure):
                    raise
                await self._recover(retry, reader.attempt, error)
                continue
            self._established, self._warn_at = True, None
            retry.renew(self._deadline - time.monotonic())
            if isinstance(event, (Synced, Response)):
                self._up_to_date, self.failure = True, None
            if self._topic.accept_event(reader.last_id):
                return event
        return None

    def _create_reader(self, retry: Retry) -> "_Reader[E]":
        attempt = retry.begin_attempt()
        request = self._topic.build_request(self._last_id, self.transport.cluster.index)
        request = replace(request, parameters={**request.parameters, **encode_consistency(self._consistency)})
        scope = Scope()
        self._connection = (self.connection_number + 1, scope)
        self._scope.add(scope.cancel)
        return _Reader(self.transport, self._topic, request, attempt, scope, self._deadline)

    def _disconnect(self) -> None:
        self._up_to_date = False
        if self._reader is not None:
            self._scope.remove(self._connection[1].cancel)
            self._last_id = self._reader.last_id
            self._reader.close()
            self._reader = None

    async def _recover(self, retry: Retry, attempt: Attempt, failure: Failure) -> None:
        """Prepares the next connection, or raises Rejected if the stream must end."""
        if self._connection[1].cancelled or time.monotonic() >= self._deadline:
            return  # The node has not failed.
        self.failure = failure
        if failure.code == "wrong_cluster":
            self._last_id = None
        elif not self._established or failure.status in FINAL_STATUSES:
            retry.raise_if_final(failure)
        if failure.status == 429:
            self._warn_if_overdue(attempt, failure)
        await self.transport.back_off(retry, attempt.node, failure, self._scope)
        await self.transport.wait_to_reconnect(retry.left, self._scope)

    def _warn_if_overdue(self, attempt: Attempt, failure: Failure) -> None:
        """Warns once if nodes have had no capacity for the client's timeout. Other failures may come between, as from a dead node."""
        if self._warn_at is None:
            self._warn_at = time.monotonic() + self.transport.timeout
        elif time.monotonic() >= self._warn_at:
            self._warn_at = math.inf
            _logger.warning("raftd: no node has accepted a watch for %g s; it gets no changes, and keeps retrying. %s responds with 429 %s",
                            self.transport.timeout, attempt.node.url, failure)


class _Reader(Generic[E]):
    """The events of one connection."""

    def __init__(self, transport: Transport, topic: Topic[E], request: Request, attempt: Attempt, scope: Scope, deadline: float) -> None:
        self.attempt = replace(attempt, silence=min(attempt.silence, MAX_SILENCE), deadline=min(attempt.deadline, deadline))
        self._last_id: bytes | None = None
        self._transport = transport
        self._cluster = transport.cluster
        self._topic = topic
        self._request = request
        self._deadline = deadline
        self._response: Exchange | None = None
        self._parser = Parser()
        self._events: Iterator[E] = iter(())
        self._cleanup = ExitStack()
        self._connection = self._cleanup.enter_context(transport.pool.borrow(attempt.node, scope))

    @property
    def last_id(self) -> str | None:
        if self._last_id is None:
            return self._request.headers.get("Last-Event-ID")
        return self._last_id.decode("latin-1").replace("\r", "")  # It goes into a header.

    def close(self) -> None:
        self._transport.monitor.remove(self._connection)
        self._cleanup.close()

    async def read_event(self, consume: Callable[[E], bool] | None) -> E:
        """Returns the next event, or raises Failure."""
        first = self._response is None
        try:
            if self._response is None:
                self._response = await self._transport.send(self._request, self._cluster, self.attempt, self._connection)
            else:  # The attempt's limits last until the first event, because even a node without a leader responds with 200.
                self._response.silence, self._response.deadline = MAX_SILENCE, self._deadline
            while (event := next(self._events if first or consume is None else filterfalse(consume, self._events), None)) is None:
                if not (chunk := await self._response.read_chunk()):
                    raise ConnectionError("the stream has ended")
                self._transport.monitor.record_contact(self.attempt.node)
                self._events = self._decode(self._parser.feed(chunk))
        except OSError as error:
            late = first and self._response is not None and isinstance(error, TimeoutError)
            raise (LateEvent if late else Failure)("unreachable", f"{self.attempt.node.url}: {error}") from error
        self._transport.monitor.add(self._connection)
        self._record_index(event)
        return event

    def _record_index(self, event: object) -> None:
        if isinstance(event, (Synced, Response)):
            self._transport.record_index(self._cluster, event.index)

    def _decode(self, blocks: Iterator[Block]) -> Iterator[E]:
        for name, event_id, text in blocks:
            data = _parse_data(text or b"")
            try:
                if name == b"end":
                    raise Failure(data["code"], data.get("detail", "the node has ended the stream"), data.get("status"), refusal=data.get("refusal"))
                event = self._topic.parse_event(name, data)
            except KeyError as member:
                raise Failure("bad_response", f"an event lacks the member {member}") from None
            if event_id is not None:
                self._last_id = event_id
            if event is not None:
                yield event


def _parse_data(text: bytes) -> dict[str, Any]:
    """Returns the same as `parse_object`. For a small object, that takes longer to look for an encoding and for white space than to parse."""
    try:
        decoded = text.decode()
        value, end = _decode_prefix(decoded)
        if end == len(decoded) and isinstance(value, dict):
            return value
    except ValueError:
        pass
    return parse_object(text)
