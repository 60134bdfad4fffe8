"""The lock of `raftctl lock`: a key with a unique value, which expires unless its holder renews it."""

import math
import os
import secrets
import socket
import threading
import time
from contextlib import closing, suppress

from ._arguments import encode_json, encode_ttl
from ._errors import Conflict, LockLost, RaftdError, Rejected, Unavailable
from ._retry import FIRST_TIMEOUT, Retry, read_clock
from ._scope import Scope
from ._stream import Stream
from ._transport import Request, Transport, build_write
from ._types import Put, Synced

# Fractions of the time to live. Attempts are short, so that a frozen node leaves time to try the others.
RENEW_AFTER = 1 / 3
ATTEMPT_TIMEOUT = 1 / 6
LOST_AFTER = 4 / 5

POLL_INTERVAL = 0.05  # Seconds. The timeouts of `threading` stand still while the machine is suspended.
JOIN_TIMEOUT = 1.0  # Seconds. The thread can be stuck in a DNS lookup.


class _Loss(threading.Event):
    """An event that reads the clock itself. So it is right even if the renewing thread is stuck, or the process was frozen."""

    def __init__(self, transport: Transport) -> None:
        super().__init__()
        self._transport = transport
        self.cluster = transport.cluster
        self.deadline = math.inf

    def is_set(self) -> bool:
        if self._transport.inherited:
            return True
        if read_clock() >= self.deadline or self._transport.cluster is not self.cluster or self._transport.scope.cancelled:
            self.set()
        return super().is_set()

    def wait(self, timeout: float | None = None) -> bool:
        end = math.inf if timeout is None else time.monotonic() + timeout
        while not self.is_set() and (left := end - time.monotonic()) > 0:
            super().wait(min(left, POLL_INTERVAL))
        return self.is_set()


class Lock:
    """The result of `Client.lock`: a held lock, which a background thread renews. It serves one `with` block."""

    name: str
    fence: int  # Higher for each later holder. It is the key's `modified`.

    def __init__(self, transport: Transport, name: str, ttl: float, wait: float, timeout: float) -> None:
        self.name = name
        self._transport = transport
        self._ttl = ttl
        self._timeout = timeout
        self._holder = {"host": socket.gethostname(), "pid": os.getpid(), "id": secrets.token_hex(16)}
        self._loss = _Loss(transport)
        self._renewed = -math.inf  # When the last successful renewal was sent.
        self._renewals = Scope()
        self._thread = threading.Thread(target=self._keep_renewing, name="raftd-lock", daemon=True)
        self._entered = threading.Lock()
        self._mutex = threading.RLock()  # Held during a release.
        self._may_own_key = False
        self._held_throughout: bool | None = None  # None until the release.
        try:
            self._acquire(time.monotonic() + wait)
            self._thread.start()
            transport.locks.add(self._end)
        except BaseException:
            self._end()
            raise

    @property
    def lost(self) -> threading.Event:
        """An event that is set once the lock can no longer be relied on, and after its release."""
        return self._loss

    def release(self) -> None:
        """Releases the lock, from any thread. Raises LockLost if it was lost before."""
        self._end()
        if not self._held_throughout:
            raise LockLost(f"the lock {self.name!r} was lost before its release")

    def __enter__(self) -> "Lock":
        if not self._entered.acquire(blocking=False):
            raise RuntimeError("a Lock serves one block; call Client.lock for each")
        if self.lost.is_set():
            self._end()
            raise LockLost(f"the lock {self.name!r} is no longer held")
        return self

    def __exit__(self, kind: type[BaseException] | None, *exception: object) -> None:
        if kind is None:
            self.release()
        else:
            self._end()

    def _acquire(self, deadline: float) -> None:
        while not (self._create_key() and self._confirm()):
            other = self._transport.query({"op": "get", "key": self.name, "meta": True}, self._timeout).result
            if other["found"]:
                if "expires_ms" not in other:
                    raise Rejected("not_a_lock", f"the key {self.name!r} never expires, so it is not a lock; choose another name")
                self._wait_for_change(other["modified"], deadline)
            if time.monotonic() >= deadline:
                raise Conflict("locked", f"the lock {self.name!r} is held by {other.get('value', 'another client')}")

    def _create_key(self) -> bool:
        create = {"op": "set", "key": self.name, "value": self._holder, **encode_ttl(self._ttl)}
        self._loss.cluster = self._transport.cluster
        self._may_own_key = True  # It stays so if the call is interrupted, or its outcome is unknown.
        try:
            response = self._transport.propose({"op": "txn", "if": [{"key": self.name, "absent": True}], "then": [create]}, self._timeout)
        except Rejected:
            self._may_own_key = False
            raise
        self.fence = response.index
        self._may_own_key = response.result["succeeded"]
        return self._may_own_key

    def _confirm(self) -> bool:
        """Renews a new lock until it is fresh. The response to a retry reports success even if the key has expired since."""
        deadline = time.monotonic() + self._timeout
        while self._is_due():
            if not self._renew(deadline - time.monotonic(), self._transport.scope):
                return False
        return True

    def _wait_for_change(self, modified: int, deadline: float) -> None:
        """Returns when the key no longer has this version, or at the deadline. A stream begins with the state, so it misses no release."""
        stream = Stream(self._transport, self.name, prefix=False)
        unchanged = False
        with self._transport.scope.on_cancel(stream.cancel), closing(stream.read_events(math.inf, deadline)) as events, suppress(Unavailable):
            for event in events:
                if not isinstance(event, Synced):
                    unchanged = isinstance(event, Put) and event.modified == modified
                elif not unchanged:
                    return

    def _is_due(self) -> bool:
        return read_clock() >= self._renewed + self._ttl * RENEW_AFTER

    def _build_if_held(self, command: object) -> object:
        return {"op": "txn", "if": [{"key": self.name, "equals": self._holder}], "then": [command]}

    def _renew(self, timeout: float, scope: Scope) -> bool:
        """Returns whether the lock was still held. Sends no idempotency key, so that a retry renews it again."""
        request = Request("/v1/propose", encode_json(self._build_if_held({"op": "touch", "key": self.name, **encode_ttl(self._ttl)})))
        retry = Retry(self._transport.rotation, timeout, self._ttl * ATTEMPT_TIMEOUT)
        sent = read_clock()
        if not self._transport.call(request, retry, scope).result["succeeded"]:
            return False
        self._renewed = sent
        self._loss.deadline = sent + self._ttl * LOST_AFTER
        return True

    def _keep_renewing(self) -> None:
        with suppress(RaftdError):
            while not self.lost.is_set():
                if self._is_due() and not self._renew(self._loss.deadline - read_clock(), self._renewals):
                    break
                self.lost.wait(POLL_INTERVAL)
        self.lost.set()

    def _end(self) -> None:
        """Signals the loss, stops the renewals, and deletes the key. Only the first call has an effect."""
        if self._transport.inherited:
            return
        with self._mutex:
            if self._held_throughout is not None:
                return
            self._held_throughout = not self.lost.is_set()
            self.lost.set()
            self._renewals.cancel()
            if self._may_own_key:
                with suppress(RaftdError):
                    if not self._delete_key() and read_clock() < self._renewed + self._ttl:
                        self._held_throughout = False  # The key cannot have expired yet, so another client has changed it.
            if self._thread.is_alive():
                self._thread.join(JOIN_TIMEOUT)
            self._transport.locks.remove(self._end)

    def _delete_key(self) -> bool:
        """Returns whether the lock was still held. Has its own scope, because it also runs while the client closes."""
        request = build_write(self._build_if_held({"op": "delete", "key": self.name, "quiet": True}))
        timeout = min(self._ttl, self._timeout)  # A lock that is not released expires.
        retry = Retry(self._transport.rotation, timeout, min(self._ttl * ATTEMPT_TIMEOUT, FIRST_TIMEOUT))
        return bool(self._transport.call(request, retry, Scope()).result["succeeded"])
