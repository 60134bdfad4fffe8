"""Limits the bytes of large writes in progress to what the link carries in about a second.

If more shared a slow link, all would time out together, and begin again. The other clients have the same rules.

A slow cluster resembles a full link, but sending less does not help there. So a write stops waiting once no attempt has been prompt for
a sixth of its timeout.
"""

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

from ._retry import Retry
from ._runtime import Runtime
from ._scope import Scope

LARGE_WRITE = 16 * 1024  # Bytes. A write up to this size is not limited.
INITIAL_LIMIT = 1024 * 1024  # Bytes.
PROMPT_DURATION = 1.0  # Seconds: half of a first attempt. A shorter success is prompt.
TARGET_DURATION = 0.75  # Seconds. Late successes scale the limit towards this, so that attempts become prompt again.
STALL_SHARE = 1 / 6  # A write's stall timeout, as a share of its whole timeout.


class Window:
    """The large writes of a client, oldest first. The first may begin an attempt, and so may those that end within the limit."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._limit: float = INITIAL_LIMIT
        self._stall_began = 0.0  # At the last prompt attempt, or when the window ceased to be empty.
        self._places: list[Place] = []
        self._mutex = threading.RLock()

    def add(self, place: "Place") -> None:
        with self._mutex:
            if not self._places:
                self._limit = max(self._limit, INITIAL_LIMIT)
                self._stall_began = time.monotonic()
            if place not in self._places:
                self._places.append(place)

    def remove(self, place: "Place") -> None:
        with self._mutex:
            if place in self._places:
                self._places.remove(place)
            self._wake_admitted()

    async def wait(self, place: "Place", timeout: float, scope: Scope) -> bool:
        """Returns whether the write may begin an attempt. Waits for at most the timeout."""
        with self._mutex:
            waiting = place.waiting = Scope()
            self.add(place)
            self._wake_admitted()
        if not waiting.cancelled:
            await self._runtime.wait(min(timeout, self._until_stall_timeout(place)), waiting, scope)
        scope.raise_if_cancelled()
        return waiting.cancelled or self._until_stall_timeout(place) <= 0

    def adjust_limit(self, size: int, duration: float, succeeded: bool) -> None:
        """Records an attempt that has just ended. A window of prompt attempts doubles the limit, if writes are waiting."""
        with self._mutex:
            demand = sum(place.size for place in self._places)
            if duration >= PROMPT_DURATION:
                excess = size * (1 - TARGET_DURATION / duration) if succeeded else size
                self._limit = max(min(self._limit, demand) - excess, 0)
            elif succeeded:
                self._stall_began = time.monotonic()
                if demand > self._limit:
                    self._limit += size
            self._wake_admitted()

    def _until_stall_timeout(self, place: "Place") -> float:
        with self._mutex:
            return self._stall_began + place.stall_timeout - time.monotonic()

    def _wake_admitted(self) -> None:
        end = 0
        for position, place in enumerate(self._places):
            end += place.size
            if position > 0 and end > self._limit:
                break
            if not place.waiting.cancelled:
                place.waiting.cancel()


class Place:
    """A write's place in the window for a `with` block. The write keeps it between its attempts.

    After a quick failure, which the link has not caused, it gives the place up, so that its retries hold up no other write.
    """

    def __init__(self, window: Window, size: int, timeout: float) -> None:
        self.size = size
        self.stall_timeout = timeout * STALL_SHARE
        self.waiting = Scope()  # Cancelled at the admission of the next attempt.
        self._window = window

    async def wait(self, retry: Retry, scope: Scope) -> bool:
        """Returns True when an attempt may begin, and False once the call has no time left."""
        while retry.left > 0:
            if await self._window.wait(self, retry.left, scope):
                return True
        return False

    @contextmanager
    def measure_attempt(self) -> Iterator[None]:
        began, succeeded = time.monotonic(), False
        try:
            yield
            succeeded = True
        finally:
            duration = time.monotonic() - began
            self._window.adjust_limit(self.size, duration, succeeded)
            if not succeeded and duration < PROMPT_DURATION:
                self._window.remove(self)

    def __enter__(self) -> "Place":
        self._window.add(self)
        return self

    def __exit__(self, *exception: object) -> None:
        self._window.remove(self)
