"""The client: turns calls into the commands and queries of the state machine `hashmap`."""

import copy
import math
import os
import time
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from ssl import SSLContext
from typing import Any, TypeVar

from ._arguments import check_integer, check_key, check_prefix, check_seconds, check_write_timeout, encode_ttl
from ._errors import Conflict, Rejected, ResultOmitted
from ._lock import Lock
from ._mirror import Mirror
from ._retry import FIRST_TIMEOUT, choose_pause
from ._settings import build_headers, parse_nodes
from ._stream import Stream
from ._transport import Transport
from ._types import Consistency, Entry, Response
from ._watch import Watch

T = TypeVar("T")

PAGE_SIZE = 1000


class Client:
    """A client for one cluster. Threads may share it, and a forked child may keep using it. All times are in seconds.

    `urls` and `token` default to the variables RAFTD_URLS and RAFTD_TOKEN. Creating a client does no I/O.

    A call tries the nodes in turn until its timeout. A write that returns was applied once. If it raises Rejected,
    it had no effect. If it raises UnknownOutcome, it may have.
    """

    def __init__(self, urls: str | Iterable[str] | None = None, *, token: str | None = None, ssl: SSLContext | None = None,
                 headers: Mapping[str, str] | None = None, timeout: float = 30) -> None:
        if ssl is not None and not isinstance(ssl, SSLContext):
            raise TypeError("ssl must be an SSLContext, such as ssl.create_default_context(cafile=...)")
        self._timeout = check_seconds("timeout", timeout)
        self._transport = Transport(parse_nodes(urls), build_headers(token, headers or {}), ssl)
        _clients.add(self)

    def close(self) -> None:
        """Releases all locks, and ends all watches, mirrors and calls. It may be repeated."""
        self._get_transport().close()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"raftd.Client({[node.url for node in self._transport.rotation.nodes]})"

    # -- Any state machine --

    def propose(self, command: object, *, idempotency_key: str | None = None, timeout: float | None = None) -> Response:
        """Applies a command once, and returns its result."""
        return self._get_transport().propose(command, self._resolve_timeout(timeout), idempotency_key)

    def query(self, query: object, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Response:
        """Runs a query, and returns its result."""
        return self._get_transport().query(query, self._resolve_timeout(timeout), consistency)

    # -- Reads --

    def get(self, key: str, default: Any = None, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Any:
        """Returns the key's value, or `default` if the key is absent."""
        entry = self.entry(key, consistency=consistency, timeout=timeout)
        return default if entry is None else entry.value

    def entry(self, key: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Entry | None:
        """Returns the key's value and version, or None if the key is absent."""
        result = self.query(_build_get(key), consistency=consistency, timeout=timeout).result
        return Entry(key, result["value"], result["modified"]) if result["found"] else None

    def list(self, prefix: str = "", *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Iterator[Entry]:
        """Yields the entries with this prefix, in byte order. Each page is a read of its own, with the whole timeout."""
        query = {"op": "list", "prefix": check_prefix(prefix), "limit": PAGE_SIZE, "meta": True}
        cluster = self._get_transport().cluster
        while True:
            page = self._get_transport().query(query, self._resolve_timeout(timeout), consistency, cluster).result
            for entry in page["entries"]:
                yield Entry(entry["key"], entry["value"], entry["modified"])
            if not page["more"]:
                return
            query["after"] = page["entries"][-1]["key"]

    # -- Writes --

    def put(self, key: str, value: object, *, ttl: float | None = None, if_modified: int | None = None,
            idempotency_key: str | None = None, timeout: float | None = None) -> int:
        """Stores a value, and returns its `modified`. With `if_modified`, raises Conflict unless the key has that version."""
        command = _build_set(key, value, ttl)
        if if_modified is not None:
            return self._propose_if(key, if_modified, command, idempotency_key, timeout)
        try:
            return self.propose(command, idempotency_key=idempotency_key, timeout=timeout).index
        except ResultOmitted as applied:
            return applied.index

    def create(self, key: str, value: object, *, ttl: float | None = None,
               idempotency_key: str | None = None, timeout: float | None = None) -> int:
        """Stores a value, and returns its `modified`. Raises Conflict if the key exists."""
        return self._propose_if(key, None, _build_set(key, value, ttl), idempotency_key, timeout)

    def delete(self, key: str, *, if_modified: int | None = None, idempotency_key: str | None = None, timeout: float | None = None) -> bool:
        """Deletes a key, and returns whether it existed. With `if_modified`, raises Conflict unless the key has that version."""
        command = {"op": "delete", "key": check_key(key), "quiet": True}
        if if_modified is not None:
            self._propose_if(key, if_modified, command, idempotency_key, timeout)
            return True
        return bool(self.propose(command, idempotency_key=idempotency_key, timeout=timeout).result["deleted"])

    def delete_prefix(self, prefix: str, *, idempotency_key: str | None = None, timeout: float | None = None) -> int:
        """Deletes all keys with this prefix atomically, and returns their number."""
        if not check_prefix(prefix):
            raise ValueError("the empty prefix would delete all keys")
        return int(self.propose({"op": "delete", "prefix": prefix}, idempotency_key=idempotency_key, timeout=timeout).result["deleted"])

    def touch(self, key: str, ttl: float, *, idempotency_key: str | None = None, timeout: float | None = None) -> bool:
        """Lets the key expire `ttl` from now, and returns whether it exists."""
        command = {"op": "touch", "key": check_key(key), **encode_ttl(check_seconds("ttl", ttl))}
        return bool(self.propose(command, idempotency_key=idempotency_key, timeout=timeout).result["found"])

    def add(self, key: str, by: int = 1, *, idempotency_key: str | None = None, timeout: float | None = None) -> int:
        """Adds to a counter, and returns the sum. An absent key counts as 0."""
        command = {"op": "add", "key": check_key(key), "by": check_integer("by", by)}
        return int(self.propose(command, idempotency_key=idempotency_key, timeout=timeout).result["value"])

    def update(self, key: str, function: Callable[[Any], T], *, default: Any = None, ttl: float | None = None,
               timeout: float | None = None) -> T:
        """Replaces the value with `function(value)` atomically, and returns the new one. An absent key counts as `default`.

        If another client writes the key meanwhile, the function runs again, so it should have no side effects.
        """
        transport = self._get_transport()
        timeout = check_write_timeout(self._resolve_timeout(timeout))
        deadline = time.monotonic() + timeout
        # Even the last write gets a whole attempt, so that mere contention does not end in an unknown outcome.
        min_timeout = min(timeout, FIRST_TIMEOUT)
        cluster = transport.cluster
        conflicts = 0
        while True:
            old = transport.query(_build_get(key), max(deadline - time.monotonic(), min_timeout), cluster=cluster).result
            if "expires_ms" in old and ttl is None:
                raise Rejected("ttl_required", f"the key {key!r} expires, and a write would make it permanent; pass ttl=")
            value = function(old["value"] if old["found"] else copy.deepcopy(default))
            if value is None:
                raise TypeError("the function must return the new value; to store None, use put with if_modified=")
            command = _build_txn(key, old.get("modified"), _build_set(key, value, ttl))
            if transport.propose(command, max(deadline - time.monotonic(), min_timeout), cluster=cluster).result["succeeded"]:
                return value
            pause = choose_pause(conflicts // 4)  # Long pauses would let busier writers starve this one.
            if time.monotonic() + pause >= deadline:
                raise Conflict("condition_failed", f"other clients kept changing the key {key!r} for {timeout} s")
            transport.scope.sleep(pause)
            conflicts += 1

    # -- Streams and locks --

    def watch(self, key: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Watch:
        """Returns an iterator over the key's state, and then its changes. The timeout covers only the first event."""
        return Watch(Stream(self._get_transport(), check_key(key), prefix=False, consistency=consistency), self._resolve_timeout(timeout))

    def watch_prefix(self, prefix: str, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Watch:
        """Returns an iterator like that of `watch`, for all keys with this prefix."""
        return Watch(Stream(self._get_transport(), check_prefix(prefix), prefix=True, consistency=consistency), self._resolve_timeout(timeout))

    def mirror(self, prefix: str, *, timeout: float | None = None) -> Mirror:
        """Loads all keys with this prefix, and returns a map that follows their changes."""
        return Mirror(Stream(self._get_transport(), check_prefix(prefix), prefix=True), self._resolve_timeout(timeout))

    def lock(self, name: str, ttl: float = 10, wait: float | None = None, *, timeout: float | None = None) -> Lock:
        """Acquires a lock, and returns it for a `with` block. It is neither reentrant nor fair.

        Raises Conflict if another holder still has it after `wait`; None waits forever. The timeout covers each request.
        """
        wait = math.inf if wait is None else check_seconds("wait", wait, minimum=0)
        timeout = check_write_timeout(self._resolve_timeout(timeout))
        return Lock(self._get_transport(), check_key(name), check_seconds("ttl", ttl, minimum=1), wait, timeout)

    def _propose_if(self, key: str, modified: int | None, command: object, idempotency_key: str | None, timeout: float | None) -> int:
        response = self.propose(_build_txn(key, modified, command), idempotency_key=idempotency_key, timeout=timeout)
        if not response.result["succeeded"]:
            reason = "exists" if modified is None else f"does not have the version {modified}"
            raise Conflict("condition_failed", f"the key {key!r} {reason}")
        return response.index

    def _resolve_timeout(self, timeout: float | None) -> float:
        return self._timeout if timeout is None else check_seconds("timeout", timeout)

    def _get_transport(self) -> Transport:
        """Returns the transport of this process. Checks on each call, because a server that forks in C runs no hooks."""
        if (transport := self._transport).inherited:
            self._transport = transport.replace_in_child()
        return self._transport


def _build_get(key: str) -> object:
    return {"op": "get", "key": check_key(key), "meta": True}


def _build_set(key: str, value: object, ttl: float | None) -> object:
    return {"op": "set", "key": check_key(key), "value": value, **encode_ttl(ttl)}


def _build_txn(key: str, modified: int | None, command: object) -> object:
    """Makes a command depend on the key's version, or with None on its absence.

    A failed condition of `set` itself would return the old value, and the cluster does not keep large results for a retry.
    """
    condition: dict[str, Any] = {"absent": True} if modified is None else {"modified": check_integer("if_modified", modified)}
    return {"op": "txn", "if": [{"key": key, **condition}], "then": [command]}


def _on_fork() -> None:
    """Closes the inherited descriptors at once, so that an idle child keeps none of its parent's connections open."""
    for client in _clients:
        client._get_transport()


_clients: "weakref.WeakSet[Client]" = weakref.WeakSet()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_on_fork)
