"""A live copy of the keys with a prefix."""

import asyncio
import math
import threading
import time
import weakref
from collections.abc import AsyncIterator, Callable, Coroutine, ItemsView, Iterator, KeysView, Mapping, ValuesView
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from ._arguments import check_seconds
from ._errors import Rejected, Unavailable
from ._runtime import run_blocking
from ._scope import Scope
from ._stream import Stream
from ._types import Delete, Event, Put, Reset


@dataclass
class Cursor:
    version: int = 0  # The last version of a replica that one reader was notified of.


class Replica:
    """Follows a stream in the background, and publishes its changes at each `Synced`."""

    def __init__(self, stream: Stream[Event], timeout: float) -> None:
        self._stream = stream
        self._transport = stream.transport
        self._timeout = timeout
        self._mutex = threading.RLock()  # Guards `entries`.
        self.entries: dict[str, Put] = {}
        self._pending: dict[str, Put | None] = {}  # The changes since the last `Synced`. None deletes a key.
        self.version = 0  # Counts the changes after the first load.
        self._synced_connection = 0  # The number of the connection that delivered the last `Synced`.
        self._ended = False
        self._error: Exception | None = None  # The reason for the end, unless the replica was closed.
        self._waiters = Scope()  # Cancelled and replaced at each `Synced`, and at the end.
        self._join = self._transport.runtime.start(self._run, "raftd-mirror")

    @property
    def connected(self) -> bool:
        return self._stream.connected and not self._ended

    @contextmanager
    def read_entries(self) -> Iterator[dict[str, Put]]:
        self._transport.raise_if_inherited()
        self._raise_if_failed()
        with self._mutex:
            yield self.entries

    async def load(self) -> None:
        try:
            self._transport.cleanups.add(self.close)
            await self._wait_synced(0, self._timeout)
        except BaseException as error:
            await self.close()
            if isinstance(error, Unavailable):
                self._stream.leave_silent_node()
            raise

    async def sync(self, timeout: float | None) -> None:
        await self._wait_synced(self._stream.connection_number, self._timeout if timeout is None else check_seconds("timeout", timeout))

    async def wait_changed(self, cursor: Cursor, timeout: float | None = None) -> bool:
        if not await self._wait_until(lambda: self.version > cursor.version, math.inf if timeout is None else timeout):
            return False
        cursor.version = self.version
        return True

    async def close(self) -> None:
        if not self._transport.inherited:
            self._transport.cleanups.discard(self.close)
            self._stream.close()
            self._end(None)
            await self._join()

    def _raise_if_failed(self) -> None:
        if error := self._error:
            raise error.with_traceback(None)

    async def _wait_until(self, condition: Callable[[], bool], timeout: float) -> bool:
        """Checks a condition now and after each `Synced`. Returns False after the timeout, or if the replica is closed."""
        self._transport.raise_if_inherited()
        deadline = time.monotonic() + timeout
        while True:
            waiters = self._waiters
            if self._ended:
                self._raise_if_failed()
                return False
            if condition():
                return True
            if time.monotonic() >= deadline:
                return False
            await self._transport.runtime.wait(deadline - time.monotonic(), waiters)

    async def _wait_synced(self, after_connection: int, timeout: float) -> None:
        """Waits for a `Synced` of a later connection, since only the first one of a connection is linearizable."""
        def poll() -> bool:
            if (synced := self._synced_connection) > after_connection:
                return True
            # A connection may first reach its `Synced`. Otherwise, frequent calls would starve each other.
            self._stream.reconnect(synced)
            return False

        if await self._wait_until(poll, timeout):
            return
        if self._ended:
            raise Rejected("closed", "the mirror is closed")
        if failure := self._stream.failure:
            raise Unavailable(failure.code, failure.detail, failure.status)
        raise Unavailable("timeout", f"the mirror was not up to date within {timeout} s")

    async def _run(self) -> None:
        reason = None
        try:
            await self._follow_stream()
        except Exception as error:
            reason = error
        finally:
            self._end(reason)

    def _end(self, error: Exception | None) -> None:
        self._error, self._ended = error, True
        self._waiters.cancel()

    async def _follow_stream(self) -> None:
        while event := await self._stream.read_event(self._record_change):
            if not self._record_change(event):
                self._stream.end_stale_reads()  # A node that is cut off would serve them forever.
                self._publish()

    def _record_change(self, event: Event) -> bool:
        """Returns False for a `Synced`, which changes nothing."""
        if isinstance(event, Put):
            self._pending[event.key] = event
        elif isinstance(event, Delete):
            self._pending[event.key] = None
        elif isinstance(event, Reset):
            self._pending = dict.fromkeys(self.entries)
        else:
            return False
        return True

    def _publish(self) -> None:
        pending, self._pending = self._pending, {}
        old = self.entries  # Comparing a `Put` with None is slow, and a first load has only new keys.
        changes = {key: entry for key, entry in pending.items() if (entry != old[key] if key in old else entry is not None)}
        with self._mutex:
            for key, entry in changes.items():
                if entry is None:
                    del self.entries[key]
                else:
                    self.entries[key] = entry
            if changes and self._synced_connection:
                self.version += 1
        self._synced_connection = self._stream.connection_number
        waiters, self._waiters = self._waiters, Scope()
        waiters.cancel()


class _View(Mapping[str, Any]):
    """The members of a mirror that never wait."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica

    def __getitem__(self, key: str) -> Any:
        with self._replica.read_entries() as entries:
            return entries[key].value

    def __len__(self) -> int:
        with self._replica.read_entries() as entries:
            return len(entries)

    def __iter__(self) -> Iterator[str]:
        return iter(self.copy())

    def __repr__(self) -> str:
        return f"<raftd.{type(self).__name__} of {len(self._replica.entries)} keys, connected={self.connected}>"

    def keys(self) -> KeysView[str]:
        return self.copy().keys()

    def values(self) -> ValuesView[Any]:
        return self.copy().values()

    def items(self) -> ItemsView[str, Any]:
        return self.copy().items()

    def copy(self) -> dict[str, Any]:
        """Returns all keys and values at one log index. `dict(mirror)` would read them one by one."""
        with self._replica.read_entries() as entries:
            return {key: entry.value for key, entry in entries.items()}

    @property
    def connected(self) -> bool:
        """False while the mirror reconnects, and until a majority confirms a stale start. It then keeps its last state."""
        return self._replica.connected


class Mirror(_View):
    """The result of `Client.mirror`: a read-only map that a background thread keeps up to date.

    Each read sees the state at one log index. Readers share the values, and must not modify them.
    """

    def __init__(self, replica: Replica) -> None:
        super().__init__(replica)
        self._per_thread = threading.local()

    def sync(self, *, timeout: float | None = None) -> None:
        """Waits until the mirror has every write that any client completed before this call."""
        run_blocking(self._replica.sync(timeout))

    def changed(self, timeout: float | None = None) -> bool:
        """Waits for a change since this thread's last call. Returns False after the timeout, or if the mirror is closed."""
        return run_blocking(self._replica.wait_changed(vars(self._per_thread).setdefault("cursor", Cursor()), timeout))

    def changes(self) -> Iterator["Mirror"]:
        """Returns an iterator that yields the mirror whenever it has changed, from now until it is closed."""
        def iterate(cursor: Cursor) -> Iterator[Mirror]:
            while run_blocking(self._replica.wait_changed(cursor)):
                yield self
        return iterate(Cursor(self._replica.version))

    def close(self) -> None:
        """Stops the updates. The last state stays readable."""
        run_blocking(self._replica.close())

    def __enter__(self) -> "Mirror":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class AsyncMirror(_View):
    """The result of `AsyncClient.mirror`: a `Mirror` that a background task keeps up to date. Reading it needs no `await`."""

    def __init__(self, replica: Replica) -> None:
        super().__init__(replica)
        self._cursors: weakref.WeakKeyDictionary[object, Cursor] = weakref.WeakKeyDictionary()

    async def sync(self, *, timeout: float | None = None) -> None:
        """Waits until the mirror has every write that any client completed before this call."""
        await self._replica.sync(timeout)

    def changed(self, timeout: float | None = None) -> Coroutine[Any, Any, bool]:
        """Waits for a change since this task's last call. Returns False after the timeout, or if the mirror is closed."""
        # This is no `async def`, because `wait_for` may run the coroutine in another task than the caller's.
        return self._replica.wait_changed(self._cursors.setdefault(asyncio.current_task(), Cursor()), timeout)

    def changes(self) -> AsyncIterator["AsyncMirror"]:
        """Returns an iterator that yields the mirror whenever it has changed, from now until it is closed."""
        return _AsyncChanges(self, self._replica)

    async def close(self) -> None:
        """Stops the updates. The last state stays readable."""
        await self._replica.close()

    async def __aenter__(self) -> "AsyncMirror":
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class _AsyncChanges(AsyncIterator[AsyncMirror]):
    """An iterator that, unlike a generator, survives a cancelled wait."""

    def __init__(self, mirror: AsyncMirror, replica: Replica) -> None:
        self._mirror = mirror
        self._replica = replica
        self._cursor = Cursor(replica.version)

    async def __anext__(self) -> AsyncMirror:
        if await self._replica.wait_changed(self._cursor):
            return self._mirror
        raise StopAsyncIteration
