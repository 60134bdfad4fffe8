"""A key that expires unless its owner renews it: the common part of locks and registrations."""

import math
from abc import ABC, abstractmethod
from collections.abc import Awaitable
from contextlib import suppress
from dataclasses import replace

from ._arguments import encode_json, encode_ttl
from ._errors import RaftdError, Rejected, UnknownOutcome
from ._retry import FIRST_TIMEOUT, Retry, read_clock
from ._runtime import Job
from ._scope import Scope
from ._transport import Queue, Request, Transport, build_write

# Fractions of the time to live. Attempts are short, so that a frozen node leaves time to try the others.
RENEW_AFTER = 1 / 3
ATTEMPT_TIMEOUT = 1 / 6


class Lease(ABC):
    """Renews and deletes its key only while that has its value."""

    def __init__(self, transport: Transport, key: str, value: object, ttl: float, timeout: float) -> None:
        self.key = key
        self.renewals = Scope()
        self._transport = transport
        self._value = value
        self._ttl = ttl
        self._timeout = timeout
        self._undo_timeout = timeout  # The timeout of the deletion after an unsettled creation.
        self._renewed = -math.inf  # When the successful creation or the last successful renewal was sent.
        self._renewal: Retry | None = None  # The attempts of a renewal that has not succeeded.
        self._may_own_key = False
        self._unsettled: str | None = None  # The idempotency key of a creation that may still arrive.
        self._creation_sent = -math.inf  # When the idempotency key of the last creation was first sent.
        self._taken_away = False  # True if the deletion found that another client had changed the key.
        self._join_renewals: Job | None = None
        self._clean_up_once = transport.runtime.protect(self._clean_up)

    @abstractmethod
    async def _keep_renewing(self) -> None:
        """Runs in the background until `renewals` is cancelled."""

    async def close(self) -> None:
        """Stops the renewals, and deletes the key. Only the first call has an effect."""
        if not self._transport.inherited:
            self.renewals.cancel()
            await self._clean_up_once()

    async def _start(self, acquisition: Awaitable[object]) -> None:
        try:
            self._transport.cleanups.add(self.close)
            await acquisition
            self._join_renewals = self._transport.runtime.start(self._keep_renewing, "raftd-lease")
        except BaseException:
            await self.close()
            raise

    def _measure_age(self) -> float:
        """Returns the time since the last successful renewal was sent, as a fraction of the time to live."""
        return (read_clock() - self._renewed) / self._ttl

    async def _create_key(self, scope: Scope, *, overwrite: bool = False, queue: Queue = "calls", wait: float | None = None,
                          retry: Retry | None = None) -> int | None:
        """Returns the key's `modified`, or None if it exists, and still does after the `wait` at the leader.

        With a wait, repeats an unsettled creation with its idempotency key, so that at most one can still arrive.
        """
        create = {"op": "set", "key": self.key, "value": self._value, **encode_ttl(self._ttl)}
        command = create if overwrite else {"op": "txn", "if": [{"key": self.key, "absent": True}], "then": [create]}
        earlier = self._unsettled
        repeated = None if wait is None else earlier
        request = build_write(command, repeated, queue)
        if wait is not None:
            request = replace(request, parameters={"wait": f"{max(math.ceil(wait * 1000), 1)}ms"})
        scope.raise_if_cancelled()
        if not repeated:
            self._creation_sent = read_clock()
        self._unsettled = request.headers["Idempotency-Key"]  # It stays if the call is interrupted, or its outcome is unknown.
        try:
            response = await self._transport.call(request, retry or Retry(self._transport.rotation, self._timeout), scope)
        except (Rejected, UnknownOutcome) as error:
            if isinstance(error, Rejected):
                self._unsettled = earlier
            last = error if isinstance(error, Rejected) else error.__context__  # The error of the last attempt.
            if isinstance(last, Rejected) and last.code == "condition_failed":
                return None
            raise
        created = overwrite or response.result["succeeded"]
        if created:
            self._may_own_key, self._renewed = True, self._creation_sent
        self._unsettled = None
        return response.index if created else None

    async def _renew(self, timeout: float, scope: Scope, *, fence: int | None = None, foreground: bool = False) -> bool:
        """Returns whether the key still had the value, and a lock's `fence`. Sends no idempotency key, so that a retry renews it again.

        In the `foreground`, it has the attempts of any other call, because a frozen node could use up the caller's timeout.
        """
        command = self._build_if_owned({"op": "touch", "key": self.key, **encode_ttl(self._ttl)}, fence)
        retry = self._renewal = Retry(self._transport.rotation, timeout, None if foreground else self._ttl * ATTEMPT_TIMEOUT)
        sent = read_clock()
        response = await self._transport.call(Request("/v1/propose", encode_json(command), queue=None), retry, scope)
        self._renewal = None
        if response.result["succeeded"]:
            self._renewed = sent
        return bool(response.result["succeeded"])

    async def _clean_up(self) -> None:
        if self._unsettled or self._may_own_key:
            with suppress(RaftdError):
                self._taken_away = not await self._delete_key() and self._measure_age() < 1
        if self._join_renewals is not None:
            await self._join_renewals()
        self._transport.cleanups.discard(self.close)

    async def _delete_key(self) -> bool:
        """Returns whether the key still had the value. Has its own scope, because it also runs while the client closes."""
        command = self._build_if_owned({"op": "delete", "key": self.key, "quiet": True})
        timeout = min(self._ttl, self._undo_timeout if self._unsettled else self._transport.timeout)  # A key that is not deleted expires.
        retry = Retry(self._transport.rotation, timeout, min(self._ttl * ATTEMPT_TIMEOUT, FIRST_TIMEOUT))

        async def send(idempotency_key: str | None) -> bool:
            response = await self._transport.call(build_write(command, idempotency_key, "releases"), retry, Scope())
            self._unsettled = None
            return bool(response.result["succeeded"])

        if self._unsettled:
            # The deletion may overtake the creation. With the same idempotency key, the cluster rejects the later of the two.
            with suppress(RaftdError):
                return await send(self._unsettled)
        return await send(None)

    def _build_if_owned(self, command: object, fence: int | None = None) -> object:
        version = {} if fence is None else {"modified": fence}
        return {"op": "txn", "if": [{"key": self.key, "equals": self._value, **version}], "then": [command]}
