"""An iterator over the events of a stream."""

import threading
import weakref
from collections.abc import Iterator
from contextlib import suppress

from ._stream import Stream
from ._types import Event


class Watch(Iterator[Event]):
    """The result of `Client.watch`. It connects at the first `next`, and reads only as fast as the caller does.

    It ends when it or its client is closed, or when the last reference to it is dropped.
    """

    def __init__(self, stream: Stream, timeout: float) -> None:
        self._reader = _Reader(stream, timeout)
        weakref.finalize(self, self._reader.close).atexit = False

    def __next__(self) -> Event:
        return self._reader.read_event()

    def close(self) -> None:
        """Ends the iteration, also if another thread is waiting in it."""
        self._reader.close()

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class _Reader:
    """The part of a watch that the client refers to, so that the `Watch` itself can be collected."""

    def __init__(self, stream: Stream, timeout: float) -> None:
        self._stream = stream
        self._events = stream.read_events(timeout)
        self._mutex = threading.RLock()  # Held while the generator runs.
        stream.transport.scope.add(self.close)

    def read_event(self) -> Event:
        self._stream.transport.raise_if_inherited()
        with self._mutex:
            if self._stream.cancelled:
                self._events.close()
            return next(self._events)

    def close(self) -> None:
        if self._stream.transport.inherited:
            return
        self._stream.transport.scope.remove(self.close)
        self._stream.cancel()
        # A signal handler cannot close the generator that it has interrupted. That one ends by itself.
        with self._mutex, suppress(ValueError):
            self._events.close()
