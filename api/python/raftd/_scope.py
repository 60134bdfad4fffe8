"""Cancellation of work that waits in other threads or tasks."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager

from ._errors import Rejected

Callback = Callable[[], object]


class Scope:
    """The lifetime of a client, stream, lock or wait. Cancelling it runs its callbacks.

    Finalizers and forked children remove callbacks, so there is no mutex; each operation on the set is atomic.
    In return, a callback must tolerate a late or second call.
    """

    def __init__(self) -> None:
        self.cancelled = False
        self._callbacks: set[Callback] = set()

    def cancel(self) -> None:
        self.cancelled = True
        for callback in self._callbacks.copy():
            callback()

    def raise_if_cancelled(self) -> None:
        if self.cancelled:
            raise Rejected("closed", "the client is closed")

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


@contextmanager
def on_any_cancel(scopes: Iterable[Scope], callback: Callback) -> Iterator[None]:
    with ExitStack() as stack:
        for scope in scopes:
            stack.enter_context(scope.on_cancel(callback))
        yield
