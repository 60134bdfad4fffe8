"""Runs handlers without a node."""

import json
from typing import Any

from ._handlers import Handlers
from ._json import decode, limit_digits
from ._state import Message
from ._store import Changes, Store

START_UTC_MS = 1_893_456_000_000  # 2030-01-01.


class Sandbox:
    """A state for unit tests, from `sandbox()`. Its times and random numbers are the same in every run."""

    def __init__(self, commands: Handlers, queries: Handlers) -> None:
        limit_digits()
        self._commands = commands
        self._queries = queries
        self._store = Store()
        self._index = 0
        self._time_ms = 0

    def propose(self, command: object) -> Any:
        """Applies a command, and returns its result. Where a client would get 422, raises Refused or the handler's exception."""
        self._index += 1
        result, changes = self._call(self._commands, json.dumps(command), self._make_stamp(self._index))
        self._store.commit(changes)
        return decode(result)

    def query(self, query: object) -> Any:
        """Returns the result of a query, or raises as `propose` does."""
        result, _ = self._call(self._queries, json.dumps(query), {"do": "query", "time_ms": self._time_ms})
        return decode(result)

    def advance(self, seconds: float) -> None:
        """Lets time pass. Deletes the keys that expire meanwhile, and runs each timer that falls due at its own time.

        A timer that fails stays until the next call, and lets the others pass. The first such exception is raised at the end.
        """
        if seconds < 0:
            raise ValueError("seconds must not be negative")
        self._advance_to(self._time_ms + round(seconds * 1000))

    def _advance_to(self, time_ms: int) -> None:
        self._time_ms = time_ms
        while self._store.delete_expired(self._time_ms):
            pass

    def _make_stamp(self, index: int) -> Message:
        return {"do": "apply", "index": index, "time_ms": self._time_ms, "utc_ms": START_UTC_MS + self._time_ms, "seed": f"{index:032x}"}

    def _call(self, handlers: Handlers, request: str, stamp: Message) -> tuple[str, Changes]:
        return handlers.call(self._store, stamp | {handlers.kind: decode(request)})
