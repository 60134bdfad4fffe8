"""The calls of both clients, as coroutines. `Client` documents them."""

import json
import math
import os
import weakref
from collections.abc import Iterable, Iterator, Mapping, Sequence
from ssl import SSLContext
from typing import Any

from ._arguments import check_integer, check_key, check_prefix, check_seconds, check_write_timeout, encode_json
from ._commands import parse_list
from ._history import History, read_history
from ._lock import LockLease
from ._mirror import Replica
from ._registration import RegistrationLease
from ._retry import Retry
from ._runtime import Runtime
from ._settings import build_headers, parse_nodes
from ._stream import Stream
from ._topics import E, KeyTopic, QueryTopic, Topic
from ._transport import Transport, build_read
from ._trust import Trust
from ._types import Consistency, Entry, Event, Response
from ._update import Function, Update
from ._wait import Accept, Wait


class Core:
    def __init__(self, runtime: Runtime, urls: str | Iterable[str] | None, token: str | None, ssl: SSLContext | None,
                 headers: Mapping[str, str] | None, timeout: float) -> None:
        if ssl is not None and not isinstance(ssl, SSLContext):
            raise TypeError("ssl must be an SSLContext, such as ssl.create_default_context(cafile=...)")
        self._timeout = check_seconds("timeout", timeout)
        self._transport = Transport(runtime, parse_nodes(urls), build_headers(token, headers or {}), Trust(ssl), self._timeout)
        self.urls = [node.url for node in self._transport.rotation.nodes]
        _cores.add(self)

    @property
    def transport(self) -> Transport:
        """The transport of this process. Each use checks for a fork, because a server that forks in C runs no hooks."""
        self.detect_fork()
        return self._transport

    def detect_fork(self) -> None:
        if (transport := self._transport).inherited:
            self._transport = transport.replace_in_child()

    def resolve_timeout(self, timeout: float | None) -> float:
        return self._timeout if timeout is None else check_seconds("timeout", timeout)

    async def propose(self, command: object, idempotency_key: str | None, timeout: float | None) -> Response:
        return await self.transport.propose(command, self.resolve_timeout(timeout), idempotency_key)

    async def query(self, query: object, consistency: Consistency, timeout: float | None) -> Response:
        return await self.transport.query(query, self.resolve_timeout(timeout), consistency)

    async def list(self, prefix: str, limit: int | None, consistency: Consistency, timeout: float | None) -> Iterator[Entry]:
        if limit is not None and check_integer("limit", limit) < 0:
            raise ValueError(f"limit must not be negative, but is {limit}")
        first = {} if limit is None else {"first": str(limit)}
        request = build_read("/v1/kv/", None, consistency, key=check_prefix(prefix), prefix="", whole="", **first)
        transport = self.transport
        retry = Retry(transport.rotation, self.resolve_timeout(timeout))
        return parse_list([] if limit == 0 else (await transport.call(request, retry, transport.scope)).result)

    async def history(self, key: str, consistency: Consistency, timeout: float | None) -> History:
        return await read_history(self.transport, {"key": check_key(key)}, consistency, self.resolve_timeout(timeout))

    async def history_prefix(self, prefix: str, consistency: Consistency, timeout: float | None) -> History:
        return await read_history(self.transport, {"prefix": check_prefix(prefix)}, consistency, self.resolve_timeout(timeout))

    async def update(self, key: str | Sequence[str], function: Function, default: Any, ttl: float | None, timeout: float | None) -> Any:
        return await Update(self.transport, key, default, ttl, self.resolve_timeout(timeout)).run(function)

    def watch(self, key: str, consistency: Consistency, timeout: float | None) -> Stream[Event]:
        return self._create_stream(KeyTopic(check_key(key), prefix=False), consistency, timeout)

    def watch_prefix(self, prefix: str, consistency: Consistency, timeout: float | None) -> Stream[Event]:
        return self._create_stream(KeyTopic(check_prefix(prefix), prefix=True), consistency, timeout)

    def watch_query(self, query: object, consistency: Consistency, timeout: float | None) -> Stream[Response]:
        return self._create_stream(QueryTopic(query), consistency, timeout)

    async def wait_for(self, query: object, accept: Accept, timeout: float | None) -> Response:
        timeout = math.inf if timeout is None else check_seconds("timeout", timeout)
        return await Wait(self.transport, query, timeout).run(accept, self._timeout if timeout == math.inf else timeout)

    def _create_stream(self, topic: Topic[E], consistency: Consistency, timeout: float | None) -> Stream[E]:
        return Stream(self.transport, topic, consistency=consistency, timeout=self.resolve_timeout(timeout))

    async def mirror(self, prefix: str, consistency: Consistency, timeout: float | None) -> Replica:
        timeout = self.resolve_timeout(timeout)
        replica = Replica(Stream(self.transport, KeyTopic(check_prefix(prefix), prefix=True), consistency=consistency), timeout)
        await replica.load()
        return replica

    async def lock(self, name: str, ttl: float, wait: float | None, timeout: float | None) -> LockLease:
        timeout = check_write_timeout(self.resolve_timeout(timeout))
        lease = LockLease(self.transport, check_key(name), check_seconds("ttl", ttl, minimum=1), timeout)
        await lease.acquire(math.inf if wait is None else check_seconds("wait", wait, minimum=0))
        return lease

    async def register(self, key: str, value: object, ttl: float, timeout: float | None) -> RegistrationLease:
        timeout = check_write_timeout(self.resolve_timeout(timeout))
        value = json.loads(encode_json(value))  # The caller may modify its own object later.
        lease = RegistrationLease(self.transport, check_key(key), value, check_seconds("ttl", ttl, minimum=1), timeout)
        await lease.register()
        return lease


def _on_fork() -> None:
    """Closes the inherited descriptors at once, so that an idle child keeps none of its parent's connections open."""
    for core in _cores:
        core.detect_fork()


_cores: "weakref.WeakSet[Core]" = weakref.WeakSet()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_on_fork)
