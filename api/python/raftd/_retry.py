"""Chooses the node, the pause and the timeout of each attempt. All times are in seconds."""

import math
import random
import sys
import time
from dataclasses import dataclass
from typing import Any

from ._errors import Rejected, Unavailable
from ._settings import Node

MIN_PAUSE, MAX_PAUSE = 0.02, 1.0
FIRST_TIMEOUT, MAX_TIMEOUT = 2.0, 60.0
MIN_HEDGE_DELAY = 0.25  # Even a healthy node may take so long.
MIN_GRACE = 0.1  # Time for the response to a very short attempt, whose outcome would otherwise be unknown.

_random = random.SystemRandom()  # Leaves the application's seeded generator alone.


def read_clock() -> float:
    """Returns the seconds on a clock that keeps running while the machine is suspended."""
    if sys.platform == "linux":
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    elif sys.platform == "darwin":
        return time.clock_gettime(time.CLOCK_MONOTONIC)
    else:
        return time.monotonic()


def choose_pause(failures: int) -> float:
    longest = min(MAX_PAUSE, MIN_PAUSE * 2 ** min(failures, 10))
    return _random.uniform(longest / 2, longest)


class Failure(Exception):
    """The failure of one attempt. `unknown` is true if a write may have been applied nevertheless.

    `recorded` is true if the log holds the rejection, so that every attempt with the same idempotency key has this outcome.
    """

    def __init__(self, code: str, detail: str, status: int | None = None, *, unknown: bool = False, retry_after: float = 0,
                 refusal: dict[str, Any] | None = None, recorded: bool = False) -> None:
        super().__init__(f"{code}: {detail}")
        self.code = code
        self.detail = detail
        self.status = status
        self.unknown = unknown
        self.retry_after = retry_after
        self.refusal = refusal
        self.recorded = recorded

    def build_error(self) -> Rejected:
        return Rejected(self.code, self.detail, self.status, refusal=self.refusal)

    @property
    def rank(self) -> int:
        """A node's error explains a timeout better than a bad certificate, and that better than a dead node."""
        return 2 if self.status is not None else 1 if self.code == "bad_certificate" else 0

    @property
    def transient(self) -> bool:
        if self.code == "retry_too_late":
            return False
        return self.status is None or self.status == 429 or (self.status >= 500 and self.status != 507)


class LateEvent(Failure):
    """A node has opened a stream, but sent no event in time. The query may just be slow, so other calls stay at that node."""


@dataclass
class Rotation:
    """The nodes of a client, and the position of the one at which calls start."""

    nodes: list[Node]
    position: int = 0

    def start_after(self, node: Node, *, include: bool) -> "Rotation":
        """Returns a rotation of the other nodes, and with `include` then this one. A single URL stays, as it may lead to several nodes."""
        position = self.nodes.index(node)
        others = self.nodes[position + 1:] + self.nodes[:position]
        return Rotation([*others, node] if include or not others else others)


@dataclass(frozen=True)
class Attempt:
    node: Node
    timeout_ms: int  # How long the node may work on the request.
    extended_ms: int  # Replaces `timeout_ms` if the attempt stays open beside a hedge.
    silence: float  # How long the client waits for the response, and then for each further part of it.
    deadline: float  # When the client hangs up even on a response that is arriving.


class Retry:
    """The attempts of one call. Their timeout doubles with each round of the nodes.

    `attempt_timeout` fixes it instead, and also limits the pauses.
    """

    def __init__(self, rotation: Rotation, timeout: float, attempt_timeout: float | None = None) -> None:
        self._rotation = rotation
        self._position = rotation.position
        self._deadline = read_clock() + timeout  # After a long suspension, a retry could find its idempotency key expired.
        self._attempt_timeout = attempt_timeout
        self._started = False
        self._failures = 0
        self._retry_after = 0.0
        self._untrusted: set[int] = set()
        self.cause = Failure("timeout", "the call has timed out")

    @property
    def left(self) -> float:
        return self._deadline - read_clock()

    @property
    def node(self) -> Node:
        return self._rotation.nodes[self._position]

    def choose_hedge_delay(self) -> float:
        """Returns half of the time left, or infinity if the first attempt ends before that anyway."""
        left = self.left
        delay = max(left / 2, MIN_HEDGE_DELAY)
        return delay if self._attempt_timeout is None and delay < min(FIRST_TIMEOUT, left) else math.inf

    def begin_attempt(self, upload_time: float = 0) -> Attempt:
        """Returns the next attempt, or raises Unavailable if no time is left."""
        left = self.left
        if left <= 0:
            raise Unavailable(self.cause.code, self.cause.detail, self.cause.status)
        if not self._started:  # Other calls may have left a failed node while this one was queued.
            self._started, self._position = True, self._rotation.position
        rounds = min(self._failures // len(self._rotation.nodes), 10)
        timeout = min(self._attempt_timeout or FIRST_TIMEOUT * 2**rounds, MAX_TIMEOUT, left)
        grace = max(timeout / 4, MIN_GRACE)
        extended = min(MAX_TIMEOUT, left)
        spare = max(left - timeout - grace, 0)
        silence = timeout + grace + min(upload_time, spare / 2)  # The rest is for other nodes, if this one is frozen.
        return Attempt(self.node, math.ceil(timeout * 1000), math.ceil(extended * 1000), silence, time.monotonic() + left + grace)

    def raise_if_final(self, failure: Failure) -> None:
        """Raises Rejected if no other attempt can succeed."""
        if failure.code == "bad_certificate":
            self._untrusted.add(self._position)
        if not failure.transient or len(self._untrusted) == len(self._rotation.nodes):
            raise failure.build_error() from None

    def advance(self, failure: Failure) -> float:
        """Moves on to the next node, and returns the pause before its attempt."""
        if failure.rank >= self.cause.rank:
            self.cause = failure
        count = len(self._rotation.nodes)
        failed, self._position = self._position, (self._position + 1) % count
        if self._rotation.position == failed and not isinstance(failure, LateEvent):  # Another call may have moved on already.
            self._rotation.position = self._position
        self._failures += 1
        self._retry_after = max(self._retry_after, failure.retry_after)
        pause = choose_pause(self._failures)
        if self._failures % count == 0:
            pause, self._retry_after = max(pause, self._retry_after), 0
        return min(pause, self._attempt_timeout or math.inf, self.left)

    def renew(self, timeout: float) -> None:
        """Starts over at the present node, after a stream has worked there."""
        self._deadline = read_clock() + timeout
        self._failures = 0
