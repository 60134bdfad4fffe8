"""An atomic update of one or several keys: reads them, calls a function, and writes if none has changed."""

import copy
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from typing import Any

from ._arguments import check_keys, check_write_timeout, encode_json
from ._commands import Versions, build_get, build_set, build_txn
from ._decimals import RoundedNumber, parse_exact_float
from ._errors import Conflict, Rejected
from ._queue import Ticket
from ._retry import FIRST_TIMEOUT, Retry, choose_pause
from ._transport import Transport, build_read
from ._types import Response

Function = Callable[[Any], Awaitable[Any]]


class Update:
    def __init__(self, transport: Transport, key: str | Sequence[str], default: Any, ttl: float | None, timeout: float) -> None:
        self._transport = transport
        self._cluster = transport.cluster
        self._single = isinstance(key, str)
        self._keys = check_keys(key)
        self._default = default
        self._ttl = ttl
        self._timeout = check_write_timeout(timeout)
        self._deadline = time.monotonic() + timeout

    async def run(self, function: Function) -> Any:
        """Returns the function's last result. After a conflict, a client's updates of the same keys take turns."""
        conflicts = 0
        while True:
            with Ticket(self._transport.contenders, frozenset(self._keys)) as ticket:
                if conflicts:  # The function ahead may be stuck, or wait for this caller, so half of the time remains to go out of turn.
                    await ticket.wait((self._deadline - time.monotonic()) / 2, self._transport.scope)
                if reads := await self._read_snapshot():
                    values = [self._extract_value(key, read.result) for key, read in reads.items()]
                    result = await function(values[0] if self._single else values)
                    if await self._write(_extract_versions(reads), [result] if self._single else result):
                        return result
            pause = choose_pause(min(conflicts // 4, 3))  # Long pauses would let busier writers starve this one.
            if time.monotonic() + pause >= self._deadline:
                break
            await self._transport.runtime.back_off(pause, self._transport.scope)
            conflicts += 1
        raise Conflict("condition_failed", f"other calls kept changing {', '.join(map(repr, self._keys))} for {self._timeout} s")

    async def _read_snapshot(self) -> dict[str, Response] | None:
        """Returns the keys in one state, so that the function never sees half of a transaction. Returns None after a conflict."""
        reads = await self._read_keys()
        first = min(read.index for read in reads.values())
        if all(read.result.get("modified", read.index) <= first for read in reads.values()):
            return reads
        return reads if _extract_versions(reads) == _extract_versions(await self._read_keys()) else None

    async def _read_keys(self) -> dict[str, Response]:
        return {key: await self._read_key(key) for key in self._keys}

    async def _read_key(self, key: str) -> Response:
        request = replace(build_read("/v1/query", encode_json(build_get(key)), "linearizable"), parse_float=parse_exact_float)
        retry = Retry(self._transport.rotation, self._compute_timeout())
        try:
            return await self._transport.call(request, retry, self._transport.scope, self._cluster)
        except RoundedNumber:
            raise Rejected("lossy_update", f"the key {key!r} has a number that a float would round; store that as a string") from None

    def _extract_value(self, key: str, result: dict[str, Any]) -> Any:
        if "expires_ms" in result and self._ttl is None:
            raise Rejected("ttl_required", f"the key {key!r} expires, and a write would make it permanent; pass ttl=")
        return result["value"] if result["found"] else copy.deepcopy(self._default)

    async def _write(self, versions: Versions, values: object) -> bool:
        if not isinstance(values, (list, tuple)) or len(values) != len(self._keys):
            raise TypeError(f"the function must return a list of {len(self._keys)} values, one for each key")
        if any(value is None for value in values):
            raise TypeError("the function must return the new value; to store None, use put with if_unchanged=")
        command = build_txn(versions, [build_set(key, value, self._ttl) for key, value in zip(self._keys, values)])
        return bool((await self._transport.propose(command, self._compute_timeout(), cluster=self._cluster)).result["succeeded"])

    def _compute_timeout(self) -> float:
        """Gives even the last write a whole attempt, so that mere contention does not end in an unknown outcome."""
        return max(self._deadline - time.monotonic(), min(self._timeout, FIRST_TIMEOUT))


def _extract_versions(reads: dict[str, Response]) -> Versions:
    return {key: read.result.get("modified") for key, read in reads.items()}
