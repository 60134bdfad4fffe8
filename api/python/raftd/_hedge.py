"""Hedged requests: a call also tries the other nodes, without leaving a silent one.

That node would otherwise use up a short timeout. Or it is running a slow query, which would be no faster on the next.
"""

import math
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass

from ._errors import RaftdError, Rejected, ResultOmitted, Unavailable
from ._runtime import Job, Runtime
from ._scope import Scope
from ._types import Response


@dataclass(frozen=True)
class FinalRejection:
    """A rejection of a query, or one that is in the log. Like a success, it settles all attempts of its call."""

    error: Rejected


Outcome = Response | FinalRejection


class Race:
    """The regular attempts of one call, and its hedge: a second series of attempts, which begins after a delay or on demand."""

    def __init__(self, runtime: Runtime) -> None:
        self.retries = Scope()  # Cancelled when no further attempt may begin.
        self.attempts = Scope()  # Cancelled to abort those in progress.
        self._runtime = runtime
        self._join: Job | None = None  # Waits for the hedge, if it was started.
        self._hedging = Scope()  # Cancelled when the hedge has ended.
        self._outcome: Outcome | Exception | None = None  # The outcome of the hedge, if it has sent anything.

    def abort(self) -> None:
        self.retries.cancel()
        self.attempts.cancel()

    async def run(self, regular: Callable[[], Awaitable[Outcome]], hedge: Callable[[], Awaitable[Outcome | None]], delay: float) -> Outcome:
        """Returns the first outcome. Fails only after all attempts have ended, since any of them may apply a write."""
        try:
            if delay < math.inf:
                self.start_hedge(hedge, delay)
            return await regular()
        except RaftdError as error:
            self.retries.cancel()
            if self._join is not None:
                await self._runtime.wait(math.inf, self._hedging)
            if isinstance(self._outcome, (Response, FinalRejection)):
                return self._outcome
            if self._outcome is not None and _explains_more(self._outcome, error):
                raise self._outcome from None
            raise
        finally:
            self.abort()
            if self._join is not None:
                await self._join()

    def start_hedge(self, hedge: Callable[[], Awaitable[Outcome | None]], delay: float = 0) -> bool:
        """Starts the hedge at most once. Returns False if no thread can start, for example while the interpreter exits."""
        async def run_hedge() -> None:
            try:
                await self._runtime.wait(delay, self.retries)
                if not self.retries.cancelled and (outcome := await hedge()) is not None:
                    self._outcome = outcome
                    self.abort()
            except Exception as error:
                self._outcome = error
            finally:
                self._hedging.cancel()

        if self._join is None:
            with suppress(RuntimeError):
                self._join = self._runtime.start(run_hedge, "raftd-hedge")
        return self._join is not None


def _explains_more(hedge_error: Exception, error: RaftdError) -> bool:
    if isinstance(hedge_error, Rejected):
        return hedge_error.status is not None and isinstance(error, Unavailable) and error.status is None
    return not isinstance(error, ResultOmitted)
