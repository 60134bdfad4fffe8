"""Hedged requests. One silent node would use up a short timeout, so the call also tries the others, without leaving that node."""

import math
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from ._errors import RaftdError, Rejected, ResultOmitted, Unavailable
from ._runtime import Job, Runtime
from ._scope import Scope
from ._types import Response


@dataclass(frozen=True)
class RecordedRejection:
    """A rejection that is in the log. Like a success, it settles all attempts of its call."""

    error: Rejected


Outcome = Response | RecordedRejection


class Race:
    """The regular attempts of one call, and its hedge: a second series of attempts, which begins after a delay."""

    def __init__(self, runtime: Runtime) -> None:
        self.retries = Scope()  # Cancelled when no further attempt may begin.
        self.attempts = Scope()  # Cancelled to abort those in progress.
        self._runtime = runtime
        self._hedging = Scope()  # Cancelled when the hedge has ended.
        self._outcome: Outcome | Exception | None = None  # The outcome of the hedge, if it has sent anything.

    def abort(self) -> None:
        self.retries.cancel()
        self.attempts.cancel()

    async def run(self, regular: Callable[[], Awaitable[Outcome]], hedge: Callable[[], Awaitable[Outcome | None]], delay: float) -> Outcome:
        """Returns the first outcome. Fails only after all attempts have ended, since any of them may apply a write."""
        join = None
        try:
            join = self._start_hedge(hedge, delay)
            return await regular()
        except RaftdError as error:
            self.retries.cancel()
            if join is not None:
                await self._runtime.wait(math.inf, self._hedging)
            if isinstance(self._outcome, (Response, RecordedRejection)):
                return self._outcome
            if self._outcome is not None and _explains_more(self._outcome, error):
                raise self._outcome from None
            raise
        finally:
            self.abort()
            if join is not None:
                await join()

    def _start_hedge(self, hedge: Callable[[], Awaitable[Outcome | None]], delay: float) -> Job | None:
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

        try:
            return self._runtime.start(run_hedge, "raftd-hedge") if delay < math.inf else None
        except RuntimeError:  # No thread can start, for example while the interpreter exits.
            return None


def _explains_more(hedge_error: Exception, error: RaftdError) -> bool:
    if isinstance(hedge_error, Rejected):
        return hedge_error.status is not None and isinstance(error, Unavailable) and error.status is None
    return not isinstance(error, ResultOmitted)
