"""Limits the bytes of large writes in progress to what the link carries in about a second.

If more shared a slow link, all would time out together, and begin again. The other clients have the same rules.

A late response resembles a full link until more is sent. So as long as a higher limit makes no attempt slower than the shortest recent
one, the limit rises on trial. If an attempt then fails, the limit falls back, and trials pause.
"""

import math
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

from ._retry import Retry
from ._runtime import Runtime
from ._scope import Scope

LARGE_WRITE = 16 * 1024  # Bytes. A write up to this size is not limited.
INITIAL_LIMIT = 1024 * 1024  # Bytes.
TARGET_DURATION = 1.0  # Seconds: half of a first attempt.
FIRST_SILENCE = 2.5  # Seconds after which the client abandons a first attempt.
TOLERANCE = 0.25  # Seconds by which an attempt may exceed the shortest, and still count as no slower.
SHORTEST_LIFETIME = 5.0  # Seconds for which an attempt is recent.
TRIAL_PAUSE = 60.0  # Seconds.


def _compute_change(size: int, duration: float, target: float) -> float:
    """A window of such attempts scales the limit towards the target duration, but at most doubles it."""
    return size * (target / max(duration, target / 2) - 1)


class Window:
    """The large writes of a client, oldest first. The first may begin an attempt, and so may those that end within the limit."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._limit: float = INITIAL_LIMIT
        self._shortest = 0.0  # The duration of the shortest recent success.
        self._shortest_ended = -math.inf
        self._fallback: float | None = None  # The limit before the trial, if one has begun.
        self._trial_failed = -math.inf
        self._places: list[Place] = []
        self._mutex = threading.RLock()

    def add(self, place: "Place") -> None:
        with self._mutex:
            if place not in self._places:
                self._places.append(place)

    def remove(self, place: "Place") -> None:
        with self._mutex:
            if place in self._places:
                self._places.remove(place)
            self._wake_admitted()

    async def wait(self, place: "Place", timeout: float, scope: Scope) -> bool:
        """Returns whether the write was admitted within the timeout."""
        with self._mutex:
            waiting = place.waiting = Scope()
            self.add(place)
            self._wake_admitted()
        if not waiting.cancelled:
            await self._runtime.wait(timeout, waiting, scope)
        scope.raise_if_cancelled()
        return waiting.cancelled

    def adjust_limit(self, size: int, duration: float, succeeded: bool, now: float) -> None:
        """Records an attempt that has just ended."""
        with self._mutex:
            demand = sum(place.size for place in self._places)
            if succeeded:
                self._record_success(size, duration, demand, now)
            elif duration >= TARGET_DURATION:
                self._record_slow_failure(size, duration, demand, now)
            self._wake_admitted()

    def _record_success(self, size: int, duration: float, demand: int, now: float) -> None:
        """Only failures lead below the initial limit. From there it recovers as long as writes take less than a whole first attempt.

        If only retries last long enough for a response, doubling would be too slow. So that trial admits all writes at once.
        """
        if duration < self._shortest or now - self._shortest_ended > SHORTEST_LIFETIME:
            self._shortest, self._shortest_ended = duration, now
        recovering = self._limit < INITIAL_LIMIT
        late = duration >= (FIRST_SILENCE if recovering else TARGET_DURATION / 2)
        no_slower = duration < self._shortest + TOLERANCE
        if late and no_slower and demand > self._limit and now - self._trial_failed > TRIAL_PAUSE:
            if self._fallback is None:
                self._fallback = self._limit
            self._limit = demand if recovering else self._limit + size
        elif recovering:
            self._limit += max(_compute_change(size, duration, 2 * TARGET_DURATION), 0)
        elif duration >= TARGET_DURATION or demand > self._limit:
            self._limit = max(self._limit + _compute_change(size, duration, TARGET_DURATION), INITIAL_LIMIT)

    def _record_slow_failure(self, size: int, duration: float, demand: int, now: float) -> None:
        """Ignores an attempt that was too short for any response, and the other attempts of a trial that has failed."""
        if duration < self._shortest or now - duration < self._trial_failed:
            return
        self._shortest, self._shortest_ended = 0, -math.inf
        if self._fallback is None:
            self._limit = max(min(self._limit, demand) - size, 0)
        else:
            self._limit = min(self._limit, self._fallback)
            self._fallback, self._trial_failed = None, now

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

    def __init__(self, window: Window, size: int) -> None:
        self.size = size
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
            now = time.monotonic()
            duration = now - began
            self._window.adjust_limit(self.size, duration, succeeded, now)
            if not succeeded and duration < TARGET_DURATION:
                self._window.remove(self)

    def __enter__(self) -> "Place":
        self._window.add(self)
        return self

    def __exit__(self, *exception: object) -> None:
        self._window.remove(self)
