"""Queues that limit how many calls of one client do the same thing at once."""

import threading
from collections import OrderedDict
from collections.abc import Hashable

from ._runtime import Runtime
from ._scope import Scope


class Queues:
    """A queue for each name. The first tickets of each are admitted, as long as their sizes fit into `width`."""

    def __init__(self, runtime: Runtime, width: int) -> None:
        self.runtime = runtime
        self._width = width
        self._queues: dict[Hashable, OrderedDict[Ticket, None]] = {}
        self._mutex = threading.RLock()

    def add(self, ticket: "Ticket") -> None:
        with self._mutex:
            queue = self._queues.setdefault(ticket.name, OrderedDict())
            queue[ticket] = None
            self._admit(queue)

    def remove(self, ticket: "Ticket") -> None:
        with self._mutex:
            queue = self._queues.get(ticket.name, OrderedDict())
            queue.pop(ticket, None)
            if not queue:
                self._queues.pop(ticket.name, None)
            self._admit(queue)

    def _admit(self, queue: "OrderedDict[Ticket, None]") -> None:
        load = 0
        for ticket in queue:
            load += ticket.size
            if load > self._width:
                return
            if not ticket.waiting.cancelled:
                ticket.load = load
                ticket.waiting.cancel()


class Ticket:
    """A place in a queue, from the first `wait` to the end of the `with` block."""

    def __init__(self, queues: Queues, name: Hashable, size: int = 1) -> None:
        self._queues = queues
        self.name = name
        self.size = size
        self.load = 0  # The sum of the admitted tickets' sizes, at the admission of this one.
        self.waiting = Scope()  # Cancelled at the admission.

    async def wait(self, timeout: float, scope: Scope) -> bool:
        """Returns whether the ticket was admitted within the timeout."""
        self._queues.add(self)
        if not self.waiting.cancelled:
            await self._queues.runtime.wait(timeout, self.waiting, scope)
        scope.raise_if_cancelled()
        return self.waiting.cancelled

    def __enter__(self) -> "Ticket":
        return self

    def __exit__(self, *exception: object) -> None:
        self._queues.remove(self)
