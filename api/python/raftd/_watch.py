"""Iterators over the events of a stream."""

import asyncio
import weakref
from collections.abc import AsyncIterator, Iterator
from typing import Any, TypeVar

from ._runtime import run_blocking
from ._stream import Stream
from ._topics import E
from ._types import Event, Response

Self = TypeVar("Self", bound="_Watch[Any]")
AsyncSelf = TypeVar("AsyncSelf", bound="_AsyncWatch[Any]")


class _Watch(Iterator[E]):
    def __init__(self, stream: Stream[E]) -> None:
        self._stream = stream
        weakref.finalize(self, stream.close).atexit = False

    def __next__(self) -> E:
        if event := run_blocking(self._stream.read_event()):
            return event
        raise StopIteration

    def close(self) -> None:
        """Ends the iteration, also if another thread is waiting in it."""
        self._stream.close()

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class Watch(_Watch[Event]):
    """The result of `Client.watch`. It connects at the first `next`, and reads only as fast as the caller does.

    It ends when it or its client is closed, or when the last reference to it is dropped.
    """


class QueryWatch(_Watch[Response]):
    """The result of `Client.watch_query`. It connects and ends as a `Watch` does."""


class _AsyncWatch(AsyncIterator[E]):
    def __init__(self, stream: Stream[E]) -> None:
        self._stream = stream
        self._reading = asyncio.Lock()
        weakref.finalize(self, stream.close).atexit = False

    async def __anext__(self) -> E:
        async with self._reading:
            if event := await self._stream.read_event():
                return event
        raise StopAsyncIteration

    async def close(self) -> None:
        """Ends the iteration, also if another task is waiting in it."""
        self._stream.close()

    async def __aenter__(self: AsyncSelf) -> AsyncSelf:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class AsyncWatch(_AsyncWatch[Event]):
    """The result of `AsyncClient.watch`: a `Watch` for `async for`. After a cancelled wait, it resumes on a new connection."""


class AsyncQueryWatch(_AsyncWatch[Response]):
    """The result of `AsyncClient.watch_query`. It connects, resumes and ends as an `AsyncWatch` does."""
