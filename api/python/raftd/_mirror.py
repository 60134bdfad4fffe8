"""A live copy of the keys with a prefix."""

import math
import threading
from collections.abc import ItemsView, Iterator, KeysView, Mapping, ValuesView
from contextlib import contextmanager
from typing import Any

from ._arguments import check_seconds
from ._errors import Rejected, Unavailable
from ._stream import Stream
from ._types import Delete, Put, Reset, Synced

JOIN_TIMEOUT = 1.0  # Seconds. The thread can be stuck in a DNS lookup, or behind a read that a signal handler has interrupted.


class Mirror(Mapping[str, Any]):
    """The result of `Client.mirror`: a read-only map that a background thread keeps up to date.

    Each read sees the state at one log index. Readers share the values, and must not modify them.
    """

    def __init__(self, stream: Stream, timeout: float) -> None:
        self._stream = stream
        self._timeout = timeout
        self._condition = threading.Condition()  # Guards the following members.
        self._entries: dict[str, Put] = {}
        self._version = 0  # Counts the changes after the first load.
        self._synced_connection = 0  # The number of the connection that delivered the last `Synced`.
        self._error: Exception | None = None  # The reason why the thread has ended.
        self._seen = threading.local()  # Each thread's `version` at its last call of `changed`.
        self._thread = threading.Thread(target=self._run, name="raftd-mirror", daemon=True)
        self._thread.start()
        try:
            stream.transport.scope.add(self.close)
            self._wait_synced(0, timeout)
        except BaseException:
            self.close()
            raise

    def __getitem__(self, key: str) -> Any:
        with self._reading():
            return self._entries[key].value

    def __len__(self) -> int:
        with self._reading():
            return len(self._entries)

    def __iter__(self) -> Iterator[str]:
        return iter(self.copy())

    def __repr__(self) -> str:
        return f"<raftd.Mirror of {len(self._entries)} keys, connected={self.connected}>"

    def keys(self) -> KeysView[str]:
        return self.copy().keys()

    def values(self) -> ValuesView[Any]:
        return self.copy().values()

    def items(self) -> ItemsView[str, Any]:
        return self.copy().items()

    def copy(self) -> dict[str, Any]:
        """Returns all keys and values at one log index. `dict(mirror)` would read them one by one."""
        with self._reading():
            return {key: entry.value for key, entry in self._entries.items()}

    @property
    def connected(self) -> bool:
        """False while the mirror reconnects. It then keeps its last state."""
        return self._stream.connected and self._error is None and not self._stream.transport.inherited

    def sync(self, *, timeout: float | None = None) -> None:
        """Waits until the mirror has every write that any client completed before this call."""
        timeout = self._timeout if timeout is None else check_seconds("timeout", timeout)
        self._stream.transport.raise_if_inherited()
        self._wait_synced(self._stream.connection_number, timeout)

    def changed(self, timeout: float | None = None) -> bool:
        """Waits for a change since this thread's last call. Returns False after the timeout, or if the mirror is closed."""
        self._stream.transport.raise_if_inherited()
        seen: int = getattr(self._seen, "version", 0)
        with self._condition:
            self._condition.wait_for(lambda: self._version > seen or self._error is not None, timeout)
            if self._stream.cancelled:
                return False
            self._raise_if_ended()
            self._seen.version = self._version
            return self._version > seen

    def close(self) -> None:
        """Stops the updates. The last state stays readable."""
        if not self._stream.transport.inherited:
            self._stream.transport.scope.remove(self.close)
            self._stream.cancel()
            self._thread.join(JOIN_TIMEOUT)

    def __enter__(self) -> "Mirror":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    @contextmanager
    def _reading(self) -> Iterator[None]:
        self._stream.transport.raise_if_inherited()
        with self._condition:
            if not self._stream.cancelled:
                self._raise_if_ended()
            yield

    def _raise_if_ended(self) -> None:
        if self._error is not None:
            raise self._error.with_traceback(None)

    def _wait_synced(self, after_connection: int, timeout: float) -> None:
        """Waits for a `Synced` of a later connection, since only the first one of a connection is linearizable."""
        def poll() -> bool:
            if self._synced_connection > after_connection or self._error is not None:
                return True
            # A connection may first reach its `Synced`. Otherwise, frequent calls would starve each other.
            self._stream.reconnect(self._synced_connection)
            return False

        with self._condition:
            if not self._condition.wait_for(poll, timeout):
                if failure := self._stream.failure:
                    raise Unavailable(failure.code, failure.detail, failure.status)
                raise Unavailable("timeout", f"the mirror was not up to date within {timeout} s")
            self._raise_if_ended()

    def _run(self) -> None:
        reason: Exception = Rejected("closed", "the mirror is closed")
        try:
            self._follow_stream()
        except Exception as error:
            reason = error
        with self._condition:
            self._error = reason
            self._condition.notify_all()

    def _follow_stream(self) -> None:
        pending: dict[str, Put | None] = {}  # The changes since the last `Synced`. None deletes a key.
        for event in self._stream.read_events(math.inf):
            match event:
                case Reset():
                    pending = dict.fromkeys(self._entries)
                case Put():
                    pending[event.key] = event
                case Delete():
                    pending[event.key] = None
                case Synced():
                    self._publish(pending)
                    pending = {}

    def _publish(self, pending: dict[str, Put | None]) -> None:
        changes = {key: entry for key, entry in pending.items() if entry != self._entries.get(key)}
        with self._condition:
            for key, entry in changes.items():
                if entry is None:
                    del self._entries[key]
                else:
                    self._entries[key] = entry
            if changes and self._synced_connection:
                self._version += 1
            self._synced_connection = self._stream.connection_number
            self._condition.notify_all()
