"""The client for threads."""

import inspect
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime
from ssl import SSLContext
from types import EllipsisType
from typing import Any, TypeVar, cast

from ._commands import build_get, parse_entry
from ._core import Core
from ._history import History, Reverted
from ._lock import Lock
from ._mirror import Mirror
from ._registration import Registration
from ._runtime import ThreadRuntime, run_blocking
from ._types import Consistency, Entry, Keys, Response
from ._watch import QueryWatch, Watch
from ._writer import Writer

T = TypeVar("T")


class _Stopped(Exception):
    """Carries the caller's StopIteration through coroutines, which would turn it into a RuntimeError."""


class Client:
    """A client for one cluster. Threads may share it, and a forked child may keep using it. All times are in seconds.

    `urls` and `token` default to the variables RAFTD_URLS and RAFTD_TOKEN. Creating a client does no I/O.

    A call tries the nodes in turn until its timeout. A write that returns was applied once. If it raises Rejected,
    it had no effect. If it raises UnknownOutcome, it may have.
    """

    def __init__(self, urls: str | Iterable[str] | None = None, *, token: str | None = None, ssl: SSLContext | None = None,
                 headers: Mapping[str, str] | None = None, timeout: float = 30) -> None:
        self._core = Core(ThreadRuntime(), urls, token, ssl, headers, timeout)

    def close(self) -> None:
        """Releases all locks and registrations, and ends all watches, mirrors and calls. It may be repeated."""
        run_blocking(self._core.transport.close())

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"raftd.Client({self._core.urls})"

    # -- Any state machine --

    def propose(self, command: object, *, idempotency_key: str | None = None, timeout: float | None = None) -> Response:
        """Applies a command once, and returns its result."""
        return run_blocking(self._core.propose(command, idempotency_key, timeout))

    def query(self, query: object, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Response:
        """Runs a query, and returns its result."""
        return run_blocking(self._core.query(query, consistency, timeout))

    def watch_query(self, query: object, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> QueryWatch:
        """Returns an iterator over what `query` returns: now, and whenever the result changes. The timeout covers only the first."""
        return QueryWatch(self._core.watch_query(query, consistency, timeout))

    def wait_for(self, query: object, until: Callable[[Any], object] | None = None, timeout: float | None = None) -> Response:
        """Returns what `query` returns, as soon as the result is truthy, or `until(result)` is. Starts from a linearizable read.

        Raises Unavailable after the timeout. None waits forever, provided that the first read succeeds within the client's timeout.
        """
        if inspect.iscoroutinefunction(until):  # Its coroutine would count as true.
            raise TypeError("until must not be async: use AsyncClient")

        async def accept(result: Any) -> object:
            return result if until is None else until(result)

        return run_blocking(self._core.wait_for(query, accept, timeout))

    # -- Reads --

    def get(self, key: str, default: Any = None, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Any:
        """Returns the key's value, or `default` if the key is absent."""
        entry = self.entry(key, consistency=consistency, timeout=timeout)
        return default if entry is None else entry.value

    def entry(self, key: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Entry | None:
        """Returns the key's value and version, or None if the key is absent."""
        return parse_entry(key, self.query(build_get(key), consistency=consistency, timeout=timeout))

    def list(self, prefix: str = "", *, limit: int | None = None, consistency: Consistency = "linearizable",
             timeout: float | None = None) -> Iterator[Entry]:
        """Yields up to `limit` entries with this prefix, in byte order. They are one state, which it reads before it yields the first."""
        yield from run_blocking(self._core.list(prefix, limit, consistency, timeout))

    # -- Writes --

    def put(self, key: str, value: object, *, ttl: float | None = None, if_unchanged: Entry | None | EllipsisType = ...,
            if_modified: int | None = None, idempotency_key: str | None = None, timeout: float | None = None) -> int:
        """Stores a value, and returns its `modified`. Raises Conflict if `entry` would no longer return `if_unchanged`."""
        return run_blocking(self._create_writer(idempotency_key, timeout).put(key, value, ttl, if_unchanged, if_modified))

    def create(self, key: str, value: object, *, ttl: float | None = None,
               idempotency_key: str | None = None, timeout: float | None = None) -> int:
        """Stores a value, and returns its `modified`. Raises Conflict if the key exists."""
        return run_blocking(self._create_writer(idempotency_key, timeout).create(key, value, ttl))

    def delete(self, key: str, *, if_unchanged: Entry | None | EllipsisType = ..., if_modified: int | None = None,
               idempotency_key: str | None = None, timeout: float | None = None) -> bool:
        """Deletes a key, and returns whether it existed. Raises Conflict if `entry` would no longer return `if_unchanged`."""
        return run_blocking(self._create_writer(idempotency_key, timeout).delete(key, if_unchanged, if_modified))

    def delete_prefix(self, prefix: str, *, idempotency_key: str | None = None, timeout: float | None = None) -> int:
        """Deletes all keys with this prefix atomically, and returns their number."""
        return run_blocking(self._create_writer(idempotency_key, timeout).delete_prefix(prefix))

    def touch(self, key: str, ttl: float, *, idempotency_key: str | None = None, timeout: float | None = None) -> bool:
        """Lets the key expire `ttl` from now, and returns whether it exists."""
        return run_blocking(self._create_writer(idempotency_key, timeout).touch(key, ttl))

    def add(self, key: str, by: int = 1, *, ttl: float | None = None, idempotency_key: str | None = None, timeout: float | None = None) -> int:
        """Adds to a counter, and returns the sum. An absent key counts as 0. `ttl` applies only if the key has no expiry yet."""
        return run_blocking(self._create_writer(idempotency_key, timeout).add(key, by, ttl))

    def update(self, key: str | Keys, function: Callable[[Any], T], *, default: Any = None, ttl: float | None = None,
               timeout: float | None = None) -> T:
        """Replaces the value with `function(value)` atomically, and returns the new one. An absent key counts as `default`.

        With a list of keys, the function takes and returns a list of their values.
        If another client writes a key meanwhile, the function runs again, so it should have no side effects.
        Raises Rejected if the old value has a number that a float would round.
        """
        async def call_function(value: Any) -> T:
            try:
                return function(value)
            except StopIteration as error:
                raise _Stopped(error) from None

        try:
            return cast(T, run_blocking(self._core.update(key, call_function, default, ttl, timeout)))
        except _Stopped as stopped:
            raise stopped.args[0] from None

    # -- History --

    def history(self, key: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> History:
        """Returns all recorded changes of a key, newest first."""
        return run_blocking(self._core.history(key, consistency, timeout))

    def history_prefix(self, prefix: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> History:
        """Returns all recorded changes of the keys with this prefix, also of those that are deleted by now."""
        return run_blocking(self._core.history_prefix(prefix, consistency, timeout))

    def revert(self, key: str, before: int | datetime, *, dry_run: bool = False,
               idempotency_key: str | None = None, timeout: float | None = None) -> Reverted:
        """Atomically undoes the key's recorded changes from a log index on, or from a time with a zone. A dry run only returns the result.

        Raises Rejected if the history does not reach back that far.
        """
        return run_blocking(self._create_writer(idempotency_key, timeout).revert(key, before, dry_run))

    def revert_prefix(self, prefix: str, before: int | datetime, *, except_keys: Keys = (), dry_run: bool = False,
                      idempotency_key: str | None = None, timeout: float | None = None) -> Reverted:
        """Does what `revert` does for all keys with this prefix, except for up to 100 keys. The prefix must not be empty."""
        return run_blocking(self._create_writer(idempotency_key, timeout).revert_prefix(prefix, before, except_keys, dry_run))

    # -- Streams, locks and registrations --

    def watch(self, key: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Watch:
        """Returns an iterator over the key's state, and then its changes. The timeout covers only the first event."""
        return Watch(self._core.watch(key, consistency, timeout))

    def watch_prefix(self, prefix: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Watch:
        """Returns an iterator like that of `watch`, for all keys with this prefix."""
        return Watch(self._core.watch_prefix(prefix, consistency, timeout))

    def mirror(self, prefix: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Mirror:
        """Loads all keys with this prefix, and returns a map that follows their changes. With "stale", the loading needs no majority."""
        return Mirror(run_blocking(self._core.mirror(prefix, consistency, timeout)))

    def lock(self, name: str, ttl: float = 10, wait: float | None = None, *, timeout: float | None = None) -> Lock:
        """Acquires a lock, and returns it for a `with` block. Waiters get it in order of arrival. It is not reentrant.

        Raises Conflict if another holder still has it after `wait`; None waits forever. The timeout covers each request.
        """
        return Lock(run_blocking(self._core.lock(name, ttl, wait, timeout)))

    def register(self, key: str, value: object, ttl: float = 10, *, timeout: float | None = None) -> Registration:
        """Stores a key, and renews it until the result or the client is closed. If it has expired in an outage, creates it again."""
        return Registration(run_blocking(self._core.register(key, value, ttl, timeout)))

    def _create_writer(self, idempotency_key: str | None, timeout: float | None) -> Writer:
        async def propose(command: object) -> Response:
            return self.propose(command, idempotency_key=idempotency_key, timeout=timeout)
        return Writer(propose)
