"""Iterators over the events of a stream."""

import asyncio
import weakref
from collections.abc import AsyncIterator, Iterator

from ._runtime import run_blocking
from ._stream import Stream
from ._types import Event


class Watch(Iterator[Event]):
    """The result of `Client.watch`. It connects at the first `next`, and reads only as fast as the caller does.

    It ends when it or its client is closed, or when the last reference to it is dropped.
    """

    def __init__(self, stream: Stream) -> None:
        self._stream = stream
        weakref.finalize(self, stream.close).atexit = False

    def __next__(self) -> Event:
        if event := run_blocking(self._stream.read_event()):
            return event
        raise StopIteration

    def close(self) -> None:
        """Ends the iteration, also if another thread is waiting in it."""
        self._stream.close()

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class AsyncWatch(AsyncIterator[Event]):
    """The result of `AsyncClient.watch`: a `Watch` for `async for`. After a cancelled wait, it resumes on a new connection."""

    def __init__(self, stream: Stream) -> None:
        self._stream = stream
        self._reading = asyncio.Lock()
        weakref.finalize(self, stream.close).atexit = False

    async def __anext__(self) -> Event:
        async with self._reading:
            if event := await self._stream.read_event():
                return event
        raise StopAsyncIteration

    async def close(self) -> None:
        """Ends the iteration, also if another task is waiting in it."""
        self._stream.close()

    async def __aenter__(self) -> "AsyncWatch":
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()
