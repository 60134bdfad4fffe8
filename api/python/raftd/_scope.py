"""Cancellation of work that blocks in other threads."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from ._errors import Rejected

Callback = Callable[[], None]


class Scope:
    """The lifetime of a client, stream or lock. Cancelling it ends its pauses, and runs its callbacks.

    Finalizers and forked children remove callbacks, so there is no mutex; each operation on the set is atomic.
    In return, a callback must tolerate a late or second call.
    """

    def __init__(self) -> None:
        self._cancelled = threading.Event()
        self._callbacks: set[Callback] = set()

    @property
    def cancelled(self) -> bool:
        return self._cancelled.is_set()

    def cancel(self) -> None:
        self._cancelled.set()
        for callback in self._callbacks.copy():
            callback()

    def raise_if_cancelled(self) -> None:
        if self.cancelled:
            raise Rejected("closed", "the client is closed")

    def sleep(self, seconds: float) -> None:
        self._cancelled.wait(seconds)

    def add(self, callback: Callback) -> None:
        """Registers a callback. If the scope is already cancelled, runs it at once."""
        self._callbacks.add(callback)
        if self.cancelled:
            callback()

    def remove(self, callback: Callback) -> None:
        self._callbacks.discard(callback)

    @contextmanager
    def on_cancel(self, callback: Callback) -> Iterator[None]:
        """Registers a callback for the duration of a block."""
        try:
            self.add(callback)
            yield
        finally:
            self.remove(callback)
