"""Limits the bytes of large writes in flight. If more shared a slow link, all would time out together, and begin again.

The other clients have the same rules.
"""

from ._queue import Queues, Ticket
from ._retry import Retry
from ._scope import Scope

LARGE_WRITE = 16 * 1024  # Bytes. A write up to this size is not limited.
WINDOW = 2 * 1024 * 1024  # Bytes.
SLOW_LINK = 250_000  # Bytes a second. An attempt gets the time that such a link needs for the writes in flight.


class Place:
    """A large write's place in the window, from the first `wait` to the end of the `with` block."""

    def __init__(self, window: Queues, size: int) -> None:
        self._window = window
        self._ticket = Ticket(window, "large writes", min(size, WINDOW // 2))  # So any write fits, and none fills the window.

    @property
    def upload_time(self) -> float:
        return self._ticket.load / SLOW_LINK

    async def wait(self, retry: Retry, scope: Scope) -> bool:
        """Returns whether an attempt may begin. Each joins the end of the queue, so that other writes pass one that keeps failing."""
        self._window.remove(self._ticket)
        self._ticket = Ticket(self._window, self._ticket.name, self._ticket.size)
        while retry.left > 0:
            if await self._ticket.wait(retry.left, scope):
                return True
        return False

    def __enter__(self) -> "Place":
        return self

    def __exit__(self, *exception: object) -> None:
        self._window.remove(self._ticket)
