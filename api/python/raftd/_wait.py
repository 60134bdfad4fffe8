"""Waits for a result of a query that the caller accepts."""

import json
import math
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from copy import deepcopy
from typing import Any

from ._arguments import encode_json
from ._errors import Rejected, Unavailable
from ._queue import Queues, Ticket
from ._runtime import Job
from ._scope import Scope
from ._stream import Stream
from ._topics import QueryTopic
from ._transport import SharedRead, Transport
from ._types import Response

Accept = Callable[[Any], Awaitable[object]]

LAST_READ_LEAD = 2.0  # Seconds before the deadline, or half of a short wait. The read's hedge needs time to pass a frozen node.
MIN_LAST_READ_LEAD = 0.5  # In a shorter wait, the first read is recent enough.


class Wait:
    """One call of `wait_for`. A dead stream resembles an unchanged result, so it reads again shortly before its deadline."""

    def __init__(self, transport: Transport, query: object, timeout: float) -> None:
        self._transport = transport
        self._query = json.loads(encode_json(query))  # The caller may modify its own object later.
        self._deadline = time.monotonic() + timeout
        self._stream = self._create_stream()
        self._scope = Scope()
        self._seen: Response  # The last result that the caller has got.
        self._missed: Response | None = None  # A newer one that the stream has not delivered.

    async def run(self, accept: Accept, read_timeout: float) -> Response:
        """Reads first, which needs no new connection. The stream begins with the present result, so no change falls between the two."""
        join = None
        try:
            self._seen = await self._transport.query(self._query, read_timeout)
            while not await accept(self._seen.result):
                join = join or self._schedule_last_read()
                self._seen = await self._read_next()
            return self._seen
        finally:
            self._scope.cancel()
            self._stream.close()
            if join is not None:
                await join()

    def _create_stream(self) -> Stream[Response]:
        return Stream(self._transport, QueryTopic(self._query), deadline=self._deadline)

    async def _read_next(self) -> Response:
        try:
            if response := await self._stream.read_event():
                return response
        except Unavailable:
            raise Unavailable("timeout", "the query has had no accepted result in time") from None
        self._stream = self._create_stream()  # Raises Rejected if the stream has ended with its client.
        assert self._missed is not None
        return self._missed

    def _schedule_last_read(self) -> Job | None:
        left = self._deadline - time.monotonic()
        lead = min(left / 2, LAST_READ_LEAD)
        if left < math.inf and lead >= MIN_LAST_READ_LEAD:
            with suppress(RuntimeError):  # No thread can start.
                return self._transport.runtime.start(lambda: self._read_last(lead), "raftd-wait")
        return None

    async def _read_last(self, lead: float) -> None:
        # The stream stays open meanwhile, and reports any persistent error.
        with self._transport.scope.on_cancel(self._scope.cancel), suppress(Rejected):
            await self._transport.runtime.wait(self._deadline - lead - time.monotonic(), self._scope)
            response = await self._read_shared()
            if response.index >= self._seen.index and repr(response.result) != repr(self._seen.result):  # 1 equals True.
                self._missed = deepcopy(response)  # Each caller may modify its result.
                self._stream.close()

    async def _read_shared(self) -> Response:
        """Many waits may have the same query and deadline. A request for each would delay all other reads."""
        reads, key = self._transport.last_reads, encode_json(self._query)
        read = reads.setdefault(key, SharedRead(Queues(self._transport.runtime, 1)))
        try:
            with Ticket(read.turns, key) as ticket:
                await ticket.wait(math.inf, self._scope)
                if read.response is None:
                    read.response = await self._transport.query(self._query, self._deadline - time.monotonic(), scope=self._scope)
                return read.response
        finally:
            if reads.get(key) is read:
                reads.pop(key, None)
