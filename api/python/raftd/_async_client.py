"""The client for asyncio."""

import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Generator, Iterable, Mapping
from contextlib import AbstractAsyncContextManager
from datetime import datetime
from ssl import SSLContext
from types import EllipsisType
from typing import Any, TypeVar, overload

from ._async_runtime import AsyncRuntime
from ._commands import build_get, parse_entry
from ._core import Core
from ._history import History, Reverted
from ._lock import AsyncLock
from ._mirror import AsyncMirror
from ._registration import AsyncRegistration
from ._types import Consistency, Entry, Keys, Response
from ._watch import AsyncQueryWatch, AsyncWatch
from ._writer import Writer

T = TypeVar("T")
Resource = TypeVar("Resource", bound=AbstractAsyncContextManager[Any])


class Opening(Coroutine[Any, Any, Resource]):
    """A coroutine that `async with` accepts, too. The block then closes its result."""

    def __init__(self, coroutine: Coroutine[Any, Any, Resource]) -> None:
        self._coroutine = coroutine

    def __await__(self) -> Generator[Any, None, Resource]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._coroutine.throw(*exception)

    def close(self) -> None:
        self._coroutine.close()

    async def __aenter__(self) -> Resource:
        self._resource = await self._coroutine
        await self._resource.__aenter__()
        return self._resource

    async def __aexit__(self, *exception: Any) -> None:
        await self._resource.__aexit__(*exception)


async def _wrap_result(wrap: Callable[[T], Resource], call: Callable[[], Awaitable[T]]) -> Resource:
    return wrap(await call())


class AsyncClient:
    """A client with the arguments, calls and errors of `Client`. The tasks of one event loop may share it.

    A cancelled call leaves no lock, task or connection behind. A cancelled write may still take effect.
    """

    def __init__(self, urls: str | Iterable[str] | None = None, *, token: str | None = None, ssl: SSLContext | None = None,
                 headers: Mapping[str, str] | None = None, timeout: float = 30) -> None:
        self._core = Core(AsyncRuntime(), urls, token, ssl, headers, timeout)

    async def close(self) -> None:
        """Releases all locks and registrations, and ends all watches, mirrors and calls. It may be repeated."""
        await self._core.transport.close()

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()

    def __repr__(self) -> str:
        return f"raftd.AsyncClient({self._core.urls})"

    # -- Any state machine --

    async def propose(self, command: object, *, idempotency_key: str | None = None, timeout: float | None = None) -> Response:
        """Applies a command once, and returns its result."""
        return await self._core.propose(command, idempotency_key, timeout)

    async def query(self, query: object, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Response:
        """Runs a query, and returns its result."""
        return await self._core.query(query, consistency, timeout)

    def watch_query(self, query: object, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> AsyncQueryWatch:
        """Returns an iterator over what `query` returns: now, and whenever the result changes. The timeout covers only the first."""
        return AsyncQueryWatch(self._core.watch_query(query, consistency, timeout))

    async def wait_for(self, query: object, until: Callable[[Any], object] | None = None, timeout: float | None = None) -> Response:
        """Returns what `query` returns, as soon as the result is truthy, or `until(result)` is. Starts from a linearizable read.

        Raises Unavailable after the timeout. None waits forever, provided that the first read succeeds within the client's timeout.
        """
        async def accept(result: Any) -> object:
            verdict = result if until is None else until(result)
            return await verdict if inspect.isawaitable(verdict) else verdict

        return await self._core.wait_for(query, accept, timeout)

    # -- Reads --

    async def get(self, key: str, default: Any = None, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Any:
        """Returns the key's value, or `default` if the key is absent."""
        entry = await self.entry(key, consistency=consistency, timeout=timeout)
        return default if entry is None else entry.value

    async def entry(self, key: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Entry | None:
        """Returns the key's value and version, or None if the key is absent."""
        return parse_entry(key, await self.query(build_get(key), consistency=consistency, timeout=timeout))

    async def list(self, prefix: str = "", *, limit: int | None = None, consistency: Consistency = "linearizable",
                   timeout: float | None = None) -> AsyncIterator[Entry]:
        """Yields up to `limit` entries with this prefix, in byte order. They are one state, which it reads before it yields the first."""
        for entry in await self._core.list(prefix, limit, consistency, timeout):
            yield entry

    # -- Writes --

    async def put(self, key: str, value: object, *, ttl: float | None = None, if_unchanged: Entry | None | EllipsisType = ...,
                  if_modified: int | None = None, idempotency_key: str | None = None, timeout: float | None = None) -> int:
        """Stores a value, and returns its `modified`. Raises Conflict if `entry` would no longer return `if_unchanged`."""
        return await self._create_writer(idempotency_key, timeout).put(key, value, ttl, if_unchanged, if_modified)

    async def create(self, key: str, value: object, *, ttl: float | None = None,
                     idempotency_key: str | None = None, timeout: float | None = None) -> int:
        """Stores a value, and returns its `modified`. Raises Conflict if the key exists."""
        return await self._create_writer(idempotency_key, timeout).create(key, value, ttl)

    async def delete(self, key: str, *, if_unchanged: Entry | None | EllipsisType = ..., if_modified: int | None = None,
                     idempotency_key: str | None = None, timeout: float | None = None) -> bool:
        """Deletes a key, and returns whether it existed. Raises Conflict if `entry` would no longer return `if_unchanged`."""
        return await self._create_writer(idempotency_key, timeout).delete(key, if_unchanged, if_modified)

    async def delete_prefix(self, prefix: str, *, idempotency_key: str | None = None, timeout: float | None = None) -> int:
        """Deletes all keys with this prefix atomically, and returns their number."""
        return await self._create_writer(idempotency_key, timeout).delete_prefix(prefix)

    async def touch(self, key: str, ttl: float, *, idempotency_key: str | None = None, timeout: float | None = None) -> bool:
        """Lets the key expire `ttl` from now, and returns whether it exists."""
        return await self._create_writer(idempotency_key, timeout).touch(key, ttl)

    async def add(self, key: str, by: int = 1, *, ttl: float | None = None, idempotency_key: str | None = None, timeout: float | None = None) -> int:
        """Adds to a counter, and returns the sum. An absent key counts as 0. `ttl` applies only if the key has no expiry yet."""
        return await self._create_writer(idempotency_key, timeout).add(key, by, ttl)

    @overload
    async def update(self, key: str | Keys, function: Callable[[Any], Awaitable[T]], *, default: Any = None, ttl: float | None = None,
                     timeout: float | None = None) -> T:
        ...

    @overload
    async def update(self, key: str | Keys, function: Callable[[Any], T], *, default: Any = None, ttl: float | None = None,
                     timeout: float | None = None) -> T:
        ...

    async def update(self, key: str | Keys, function: Callable[[Any], Any], *, default: Any = None, ttl: float | None = None,
                     timeout: float | None = None) -> Any:
        """Replaces the value with `function(value)` atomically, and returns the new one. An absent key counts as `default`.

        With a list of keys, the function takes and returns a list of their values.
        If another client writes a key meanwhile, the function runs again, so it should have no side effects.
        """
        async def call_function(value: Any) -> Any:
            result = function(value)
            return await result if inspect.isawaitable(result) else result

        return await self._core.update(key, call_function, default, ttl, timeout)

    # -- History --

    async def history(self, key: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> History:
        """Returns all recorded changes of a key, newest first."""
        return await self._core.history(key, consistency, timeout)

    async def history_prefix(self, prefix: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> History:
        """Returns all recorded changes of the keys with this prefix, also of those that are deleted by now."""
        return await self._core.history_prefix(prefix, consistency, timeout)

    async def revert(self, key: str, before: int | datetime, *, dry_run: bool = False,
                     idempotency_key: str | None = None, timeout: float | None = None) -> Reverted:
        """Atomically undoes the key's recorded changes from a log index on, or from a time with a zone. A dry run only returns the result.

        Raises Rejected if the history does not reach back that far.
        """
        return await self._create_writer(idempotency_key, timeout).revert(key, before, dry_run)

    async def revert_prefix(self, prefix: str, before: int | datetime, *, except_keys: Keys = (), dry_run: bool = False,
                            idempotency_key: str | None = None, timeout: float | None = None) -> Reverted:
        """Does what `revert` does for all keys with this prefix, except for up to 100 keys. The prefix must not be empty."""
        return await self._create_writer(idempotency_key, timeout).revert_prefix(prefix, before, except_keys, dry_run)

    # -- Streams, locks and registrations --

    def watch(self, key: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> AsyncWatch:
        """Returns an iterator over the key's state, and then its changes. The timeout covers only the first event."""
        return AsyncWatch(self._core.watch(key, consistency, timeout))

    def watch_prefix(self, prefix: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> AsyncWatch:
        """Returns an iterator like that of `watch`, for all keys with this prefix."""
        return AsyncWatch(self._core.watch_prefix(prefix, consistency, timeout))

    def mirror(self, prefix: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Opening[AsyncMirror]:
        """Loads all keys with this prefix, and returns a map that follows their changes. With "stale", the loading needs no majority."""
        return Opening(_wrap_result(AsyncMirror, lambda: self._core.mirror(prefix, consistency, timeout)))

    def lock(self, name: str, ttl: float = 10, wait: float | None = None, *, timeout: float | None = None) -> Opening[AsyncLock]:
        """Acquires a lock, and returns it for an `async with` block. Waiters get it in order of arrival. It is not reentrant.

        Raises Conflict if another holder still has it after `wait`; None waits forever. The timeout covers each request.
        """
        return Opening(_wrap_result(AsyncLock, lambda: self._core.lock(name, ttl, wait, timeout)))

    def register(self, key: str, value: object, ttl: float = 10, *, timeout: float | None = None) -> Opening[AsyncRegistration]:
        """Stores a key, and renews it until the result or the client is closed. If it has expired in an outage, creates it again."""
        return Opening(_wrap_result(AsyncRegistration, lambda: self._core.register(key, value, ttl, timeout)))

    def _create_writer(self, idempotency_key: str | None, timeout: float | None) -> Writer:
        return Writer(lambda command: self.propose(command, idempotency_key=idempotency_key, timeout=timeout))
