"""The lock of `raftctl lock`: a key with a unique value, which expires unless its holder renews it."""

import asyncio
import math
import os
import secrets
import socket
import threading
import time
from dataclasses import replace
from typing import Literal

from ._arguments import encode_json
from ._commands import build_get
from ._errors import Conflict, LockLost, RaftdError, Rejected, Unavailable, UnknownOutcome
from ._lease import RENEW_AFTER, Lease
from ._queue import Ticket
from ._retry import FIRST_TIMEOUT, Retry
from ._runtime import run_blocking
from ._transport import Queue, Transport, build_read

# A waiter keeps its place at the leader from one round to the next. A round is shorter than RENEW_AFTER, so the new key needs no renewal.
ROUND = 1 / 4  # A fraction of the time to live.
MAX_ROUND = 2.5  # Seconds. A frozen node is noticed after a round.
FIRST_ROUND = 0.25  # Seconds. It fits into the grace of an ordinary attempt.
ROUND_PAUSE = 0.05  # Seconds. It follows a round that has ended early, and doubles with each further one.

LOST_AFTER = 4 / 5  # A fraction of the time to live.
POLL_INTERVAL = 0.05  # Seconds. Timeouts stand still while the machine is suspended.
KEY_IS_GONE = "its key has expired, or another client has changed it"
REPLACED = "another cluster has replaced the one that granted it"
TOO_LATE = "it was not renewed in time"


class LockLease(Lease):
    """One use of a lock, from the wait to the release."""

    def __init__(self, transport: Transport, name: str, ttl: float, timeout: float) -> None:
        super().__init__(transport, name, {"host": socket.gethostname(), "pid": os.getpid(), "id": secrets.token_hex(16)}, ttl, timeout)
        self.fence = 0
        self._is_checked = False  # True once a read has found that the key is a lock.
        self._outage: RaftdError | None = None  # The error of the last round.
        self._pause = ROUND_PAUSE
        self._cluster = transport.cluster
        self._entered = threading.Lock()
        self._held_until_release = False
        self._reason = "this process has given it up, or closed its client"  # Applies unless `_lose` ends the renewals.

    async def acquire(self, wait: float) -> None:
        try:
            await self._start(self._compete(time.monotonic() + wait))
        except (Conflict, Unavailable) as error:
            if self._unsettled:  # The cleanup has failed, too.
                raise UnknownOutcome(self._unsettled, str(error)) from None
            raise

    def is_lost(self) -> bool:
        """Reads the clock, so it is right even if the renewals are stuck, or the process was frozen."""
        if self._transport.inherited:
            self._reason = "it belongs to the parent process"
            return True
        if self.renewals.cancelled:
            return True
        if self._transport.cluster is not self._cluster:
            self._lose(REPLACED)
        elif self._transport.scope.cancelled:
            self.renewals.cancel()
        elif self._measure_age() >= LOST_AFTER:
            renewal = self._renewal
            self._lose(f"{TOO_LATE}: {renewal.cause}" if renewal else TOO_LATE)
        return self.renewals.cancelled

    async def wait_lost(self, timeout: float) -> bool:
        end = time.monotonic() + timeout
        while not self.is_lost() and (left := end - time.monotonic()) > 0:
            await self._transport.runtime.wait(min(left, POLL_INTERVAL), self.renewals)
        return self.is_lost()

    async def enter_block(self) -> None:
        if not self._entered.acquire(blocking=False):
            raise RuntimeError("a Lock serves one block; call the client's lock() for each")
        if self.is_lost():
            await self.close()
            raise LockLost(f"the lock {self.key!r} is no longer held: {self._reason}")

    async def release(self, *, report_loss: bool = True) -> None:
        if held := not self.is_lost():
            self._held_until_release = True
        await self.close()
        if (held or self._taken_away) and self._transport.cluster is not self._cluster:
            self._reason, self._held_until_release = REPLACED, False
        elif self._taken_away:
            self._reason, self._held_until_release = KEY_IS_GONE, False
        if report_loss and not self._held_until_release:
            raise LockLost(f"the lock {self.key!r} was lost before its release: {self._reason}")

    def _lose(self, reason: str) -> None:
        """Ends the renewals. Only the first reason counts."""
        if not self.renewals.cancelled:
            self._reason = reason
            self.renewals.cancel()

    async def _compete(self, deadline: float) -> None:
        """Waits in rounds. Only the first fails in an outage, and none keeps other calls waiting."""
        scope = self._transport.scope
        with Ticket(self._transport.waiters, None) as ticket:  # If the client has many first rounds, this one only tries.
            if await ticket.wait(0, scope):
                fence = await self._create_key(scope, queue=None, wait=min(deadline - time.monotonic(), self._timeout / 4, FIRST_ROUND))
            else:
                fence = await self._create_key(scope, wait=0)
        if await self._confirm(fence):
            return
        with Ticket(self._transport.waiters, self.key) as ticket:
            while await ticket.wait(deadline - time.monotonic(), scope) and (left := deadline - time.monotonic()) > 0:
                if await self._confirm(await self._wait_round(min(left, self._ttl * ROUND, MAX_ROUND))):
                    return
        raise self._outage or Conflict("locked", f"the lock {self.key!r} is held by {await self._read_holder(self._timeout, 'calls')}")

    async def _wait_round(self, wait: float) -> int | None:
        """Returns the fence if the waiter's turn has come. An outage only ends the round."""
        transport, end = self._transport, time.monotonic() + wait
        self._cluster = transport.cluster
        self._undo_timeout = FIRST_TIMEOUT  # A wait ends quickly, even in an outage.
        self._outage = None
        try:
            if not self._is_checked:  # Only once, since the waiter can be passed over meanwhile.
                await self._read_holder(FIRST_TIMEOUT, None)
                self._is_checked = True
            retry = Retry(transport.rotation, wait + FIRST_TIMEOUT, wait + FIRST_TIMEOUT)
            if (fence := await self._create_key(transport.scope, queue=None, wait=wait, retry=retry)) is not None:
                return fence
        except (Rejected, UnknownOutcome) as error:
            if not isinstance(error, (Unavailable, UnknownOutcome)) and error.code != "wrong_cluster":
                raise
            self._outage = error
        left = end - time.monotonic()
        await transport.runtime.back_off(min(left, self._pause), transport.scope)
        self._pause = min(2 * self._pause, MAX_ROUND) if left > 0 else ROUND_PAUSE
        return None

    async def _confirm(self, fence: int | None) -> bool:
        """Returns whether a creation has acquired the lock. Renews an old key: a retry reports success even if it has expired since."""
        if fence is None:
            return False
        self.fence = fence
        deadline = time.monotonic() + self._timeout
        while self._measure_age() >= RENEW_AFTER:
            if not await self._renew(deadline - time.monotonic(), self._transport.scope, fence=fence, foreground=True):
                return False
        return True

    async def _read_holder(self, timeout: float, queue: Queue) -> object:
        request = replace(build_read("/v1/query", encode_json(build_get(self.key)), "linearizable"), queue=queue)
        other = (await self._transport.call(request, Retry(self._transport.rotation, timeout), self._transport.scope)).result
        if other["found"] and "expires_ms" not in other:
            raise Rejected("not_a_lock", f"the key {self.key!r} never expires, so it is not a lock; choose another name")
        return other.get("value", "another client")

    async def _keep_renewing(self) -> None:
        try:
            while not await self.wait_lost(POLL_INTERVAL):
                age = self._measure_age()
                if age >= RENEW_AFTER and not await self._renew((LOST_AFTER - age) * self._ttl, self.renewals, fence=self.fence):
                    self._lose(KEY_IS_GONE)
        except RaftdError as error:
            if not self.is_lost():
                self._lose(f"{TOO_LATE if isinstance(error, Unavailable) else 'its renewal has failed'}: {error}")


class _Loss(threading.Event):
    def __init__(self, lease: LockLease) -> None:
        super().__init__()
        self._lease = lease

    def set(self) -> None:
        self._lease.renewals.cancel()

    def is_set(self) -> bool:
        return self._lease.is_lost()

    def wait(self, timeout: float | None = None) -> bool:
        return run_blocking(self._lease.wait_lost(math.inf if timeout is None else timeout))


class Lock:
    """The result of `Client.lock`: a held lock, which a background thread renews. It serves one `with` block."""

    name: str
    fence: int  # Higher for each later holder. It is the key's `modified`.

    def __init__(self, lease: LockLease) -> None:
        self.name, self.fence = lease.key, lease.fence
        self._lease = lease
        self._loss = _Loss(lease)

    @property
    def lost(self) -> threading.Event:
        """An event that is set once the lock can no longer be relied on, and after its release."""
        return self._loss

    def release(self) -> None:
        """Releases the lock, from any thread. Raises LockLost if it was lost before."""
        run_blocking(self._lease.release())

    def __enter__(self) -> "Lock":
        run_blocking(self._lease.enter_block())
        return self

    def __exit__(self, kind: type[BaseException] | None, *exception: object) -> None:
        run_blocking(self._lease.release(report_loss=kind is None))


class _AsyncLoss(asyncio.Event):
    def __init__(self, lease: LockLease) -> None:
        super().__init__()
        self._lease = lease

    def set(self) -> None:
        self._lease.renewals.cancel()

    def is_set(self) -> bool:
        return self._lease.is_lost()

    async def wait(self) -> Literal[True]:
        await self._lease.wait_lost(math.inf)
        return True


class AsyncLock:
    """The result of `AsyncClient.lock`: a held lock, which a background task renews. It serves one `async with` block."""

    name: str
    fence: int  # Higher for each later holder. It is the key's `modified`.

    def __init__(self, lease: LockLease) -> None:
        self.name, self.fence = lease.key, lease.fence
        self._lease = lease
        self._loss = _AsyncLoss(lease)

    @property
    def lost(self) -> asyncio.Event:
        """An event that is set once the lock can no longer be relied on, and after its release."""
        return self._loss

    async def release(self) -> None:
        """Releases the lock, even if the caller is cancelled meanwhile. Raises LockLost if it was lost before."""
        await self._lease.release()

    async def __aenter__(self) -> "AsyncLock":
        await self._lease.enter_block()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *exception: object) -> None:
        await self._lease.release(report_loss=kind is None)
