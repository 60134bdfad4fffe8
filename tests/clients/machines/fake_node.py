"""Plays the node for a Python service, in the test's own process."""

import json
from bisect import bisect_left
from collections.abc import Callable
from typing import Any

from raftd.machine import Service
from raftd.machine._service_protocol import ServiceProtocol
from raftd.machine._sources import Sources


class Keys:
    def __init__(self) -> None:
        self.values: dict[str, Any] = {}
        self.delays: dict[str, int] = {}
        self._sorted: list[str] | None = None

    def apply(self, outcome: dict[str, Any]) -> None:
        self._sorted = None
        for key in outcome.get("delete", ()):
            del self.values[key]
            self.delays.pop(key, None)
        self.values.update(outcome.get("put", {}))
        for key, delay in outcome.get("expire", {}).items():
            assert key in self.values
            self.delays[key] = delay
            if delay is None:
                del self.delays[key]

    def get_text(self, key: str) -> str | None:
        return json.dumps(self.values[key], separators=(",", ":"), ensure_ascii=False) if key in self.values else None

    def scan(self, prefix: str, start: str, limit: int) -> dict[str, Any]:
        self._sorted = self._sorted or sorted(self.values)
        slot = bisect_left(self._sorted, max(prefix, start))
        keys = [key for key in self._sorted[slot:slot + limit + 1] if key.startswith(prefix)]
        return {"entries": [[key, text if len(text := self.get_text(key)) <= 4096 else None] for key in keys[:limit]], "more": len(keys) > limit}


class FakeNode:
    def __init__(self, service: Service) -> None:
        self.keys = Keys()  # The next request reads and changes these.
        self.reads = 0
        self.max_items = 1 << 20  # A list ends early after these.
        self.on_read: Callable[[], None] = lambda: None
        service._enforce_annotations()
        sources = Sources(handler.function for handler in service._list_handlers())
        self._protocol = ServiceProtocol("test", service._commands, service._queries, sources, self._exchange)

    def send(self, request: str) -> list[Any]:
        """Returns the outcomes of one request."""
        self._request = request.encode()
        self._outcomes: list[Any] = []
        self._protocol.serve()
        return self._outcomes

    def prepare(self, commands: list[Any], **members: Any) -> list[Any]:
        outcomes: list[Any] = []
        while rest := commands[len(outcomes):]:
            outcomes += self.send(json.dumps({"do": "prepare", "index": 1 + len(outcomes), "cached": True, "commands": rest, **members}))
            members = {}
        return outcomes

    def query(self, query: Any, cached: bool = False) -> Any:
        [outcome] = self.send(json.dumps({"do": "query", "cached": cached, "query": query}))
        return outcome

    def _exchange(self, text: bytes) -> bytes:
        if not text:
            return self._request
        response = json.loads(text)
        for outcome in response.get("outcomes", ()):
            self._outcomes.append(outcome)
            self.keys.apply(outcome)
        if "get" in response:
            members = {"values": [self.keys.get_text(key) for key in response["get"][:self.max_items]]}
        elif scan := response.get("scan"):
            members = self.keys.scan(scan["prefix"], scan["start"], min(scan["limit"], self.max_items))
        else:
            return b""
        self.reads += 1
        self.on_read()
        return json.dumps({"do": "continue", "count": len(self.keys.values), **members}).encode()
