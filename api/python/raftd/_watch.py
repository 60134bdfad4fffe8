"""Iterators over the events of a stream."""

import asyncio
import threading
import weakref
from collections.abc import AsyncIterator, Iterator
from typing import Any, Generic, Protocol, TypeVar

from ._newest import NewestResult
from ._runtime import run_blocking
from ._stream import Stream
from ._topics import E
from ._types import Event, Response

Self = TypeVar("Self", bound="_Watch[Any]")
AsyncSelf = TypeVar("AsyncSelf", bound="_AsyncWatch[Any]")


class _Source(Protocol[E]):
    @property
    def connected(self) -> bool:
        """True if the present connection has caught up."""

    async def read_event(self) -> E | None:
        """Returns the next event, or None once closed."""

    def close(self) -> None:
        """Ends the events without waiting."""


class _Handle(Generic[E]):
    """The members of a watch that never wait."""

    def __init__(self, stream: _Source[E]) -> None:
        self._stream = stream
        weakref.finalize(self, stream.close).atexit = False

    @property
    def connected(self) -> bool:
        """True from the first result or `synced` of a connection until the watch notices its end.

        A watch of keys notices that only while it is being read.
        """
        return self._stream.connected


class _Watch(_Handle[E], Iterator[E]):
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
    """The result of `Client.watch_query`. It connects and ends as a `Watch` does, but a thread reads ahead of the caller."""

    def __init__(self, stream: Stream[Response]) -> None:
        super().__init__(NewestResult(stream))
        self._transport = stream.transport
        self._reading = threading.Lock()

    def __next__(self) -> Response:
        self._transport.raise_if_inherited()  # In a forked child, the mutex may stay locked.
        with self._reading:
            return super().__next__()


class _AsyncWatch(_Handle[E], AsyncIterator[E]):
    def __init__(self, stream: _Source[E]) -> None:
        super().__init__(stream)
        self._reading = asyncio.Lock()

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
    """The result of `AsyncClient.watch_query`. It connects and ends as an `AsyncWatch` does, but a task reads ahead of the caller."""

    def __init__(self, stream: Stream[Response]) -> None:
        self._newest = NewestResult(stream)
        super().__init__(self._newest)

    async def close(self) -> None:
        await super().close()
        await self._newest.join_reader()
