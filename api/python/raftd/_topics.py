"""The subjects of streams: keys, or the result of a query. Each builds its requests, and parses its events."""

from typing import Any, Protocol, TypeVar

from ._arguments import encode_json
from ._errors import Rejected
from ._transport import Request
from ._types import Delete, Event, Put, Reset, Response, Synced

E = TypeVar("E", covariant=True)


class Topic(Protocol[E]):
    def build_request(self, last_id: str | None, seen_index: int) -> Request:
        """Returns the request of the next connection. A healthy node must respond to it with an event."""

    def parse_event(self, name: bytes | None, data: dict[str, Any]) -> E | None:
        """Returns None for a block without an event, or with one of a later version. Raises KeyError if a member is missing."""

    def accept_event(self, event_id: str | None) -> bool:
        """Records that an event has arrived. Returns false if the caller has it already."""


class KeyTopic(Topic[Event]):
    def __init__(self, key: str, *, prefix: bool) -> None:
        self._parameters = {"key": key, "watch": "", **({"prefix": ""} if prefix else {})}

    def build_request(self, last_id: str | None, seen_index: int) -> Request:
        return Request("/v1/kv/", None, self._parameters, {"Last-Event-ID": last_id} if last_id else {})

    def parse_event(self, name: bytes | None, data: dict[str, Any]) -> Event | None:
        match name:
            case b"reset":
                return Reset()
            case b"put" | b"delete" if "key_base64" in data or "value_base64" in data:
                raise Rejected("wrong_type", "the watch has a key or value that is not text; read the bytes of etcd with one of its clients")
            case b"put":
                return Put(data["key"], data["value"], data["modified"])
            case b"delete":
                return Delete(data["key"])
            case b"synced":
                return Synced(data["index"])
        return None

    def accept_event(self, event_id: str | None) -> bool:
        return True


class QueryTopic(Topic[Response]):
    """Resumes with `min_index`, and drops a repeated result itself.

    With Last-Event-ID, a node would omit that result, and be as silent as one that cannot serve.
    """

    def __init__(self, query: object) -> None:
        self._query = encode_json(query).decode()
        self._fingerprint: str | None = None

    def build_request(self, last_id: str | None, seen_index: int) -> Request:
        return Request("/v1/query/watch", None, {"q": self._query, "min_index": str(seen_index)}, takes_timeout=False)

    def parse_event(self, name: bytes | None, data: dict[str, Any]) -> Response | None:
        return Response(data["index"], data["term"], data["result"]) if name == b"result" else None

    def accept_event(self, event_id: str | None) -> bool:
        previous = self._fingerprint
        self._fingerprint = (event_id or "").split("-", 1)[-1]  # The ID is INDEX-HASH-CLUSTER.
        return self._fingerprint != previous
