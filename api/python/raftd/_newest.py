"""Reads the results of a watched query ahead of the caller, so that a slow loop has no backlog."""

import math
from collections import deque
from contextlib import suppress

from ._runtime import Job
from ._scope import Scope
from ._stream import Stream
from ._types import Response


class NewestResult:
    """Reads a stream in the background, and keeps only its newest result. One thread or task calls `read_event` at a time.

    That result may equal the one before, as after 1, 0, 1. The caller still gets it, since it may be waiting for the second 1.
    """

    def __init__(self, stream: Stream[Response]) -> None:
        self._stream = stream
        self._transport = stream.transport
        self._unread: deque[Response] = deque(maxlen=1)  # Its operations are atomic.
        self._error: Exception | None = None  # The error that has ended the stream.
        self._closed = False
        self._waiter = Scope()  # Cancelled at each result, and when the reader ends.
        self._running = False
        self._join: Job | None = None

    @property
    def connected(self) -> bool:
        return self._stream.connected

    async def read_event(self) -> Response | None:
        """Returns the newest unread result, or None once closed. Raises the stream's error after its last result."""
        self._transport.raise_if_inherited()
        while True:
            self._waiter = Scope()
            running = self._running  # Read first, because the reader stores its result and error before it ends.
            if self._closed or self._transport.scope.cancelled:
                return None
            if self._unread:
                return self._unread.pop()
            if not running:
                if self._error is not None:
                    self.close()
                    raise self._error
                if not self._start_reader():
                    return await self._stream.read_event()
            await self._transport.runtime.wait(math.inf, self._waiter)

    def close(self) -> None:
        """Never waits, so that finalizers and signal handlers may call it."""
        self._closed = True
        self._stream.close()

    async def join_reader(self) -> None:
        if self._join is not None:
            await self._join()

    def _start_reader(self) -> bool:
        """Returns False if no thread can start. Runs again if the end of `asyncio.run` has cancelled the reader."""
        self._running = True
        self._transport.cleanups.add(self.join_reader)
        with suppress(RuntimeError):
            self._join = self._transport.runtime.start(self._read_ahead, "raftd-watch")
            return True
        self._on_reader_ended()
        return False

    async def _read_ahead(self) -> None:
        try:
            while response := await self._stream.read_event():
                self._unread.append(response)
                self._waiter.cancel()
        except Exception as error:
            self._error = error
        finally:
            self._on_reader_ended()

    def _on_reader_ended(self) -> None:
        self._transport.cleanups.discard(self.join_reader)
        self._running = False
        self._waiter.cancel()
