"""Sends a request until it succeeds, and decides the outcome of a write."""

import json
import os
import re
import secrets
import ssl
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from http.client import HTTPException, HTTPResponse
from typing import Any, get_args
from urllib.parse import urlencode

from ._arguments import check_header, check_write_timeout, encode_json
from ._connection import Connection, Pool
from ._errors import Rejected, ResultOmitted, UnknownOutcome
from ._retry import Attempt, Failure, Retry, Rotation
from ._scope import Scope
from ._settings import Node
from ._types import Consistency, Response


@dataclass
class Cluster:
    """The cluster that responds at the client's URLs. After a restore from a backup, it is another one."""

    id: str | None = None
    index: int = 0  # The highest log index seen.


@dataclass(frozen=True)
class Request:
    path: str
    body: bytes | None = None
    parameters: Mapping[str, str] = field(default_factory=dict)
    headers: Mapping[str, str] = field(default_factory=dict)


class Transport:
    """The state of one client in one process. All threads share it."""

    def __init__(self, nodes: list[Node], headers: Mapping[str, str], context: ssl.SSLContext | None) -> None:
        self.rotation = Rotation(nodes)
        self.cluster = Cluster()
        self.scope = Scope()
        self.locks = Scope()  # Cancelled after `scope`, because a release takes a request.
        self.streams: dict[Connection, Node] = {}  # The connections that have delivered an event.
        self._headers = headers
        self._context = context
        self._pool = Pool(nodes, context)
        self._mutex = threading.RLock()  # Guards changes of `cluster`.
        self._pid = os.getpid()

    def close(self) -> None:
        self._pool.close()
        self.scope.cancel()
        self.locks.cancel()

    @property
    def inherited(self) -> bool:
        """True in a forked child. It must use none of the parent's sockets, and none of its mutexes, which may stay locked."""
        return self._pid != os.getpid()

    def raise_if_inherited(self) -> None:
        if self.inherited:
            raise Rejected("closed", "a watch or mirror does not survive a fork; create it in the child process")

    def replace_in_child(self) -> "Transport":
        """Closes the inherited descriptors, and returns a transport for this process."""
        self._pool.disown()
        successor = Transport(self.rotation.nodes, self._headers, self._context)
        successor.rotation, successor.cluster = self.rotation, replace(self.cluster)
        if self.scope.cancelled:
            successor.close()
        return successor

    def query(self, query: object, timeout: float, consistency: Consistency = "linearizable", cluster: Cluster | None = None) -> Response:
        request = Request("/v1/query", encode_json(query), self.encode_consistency(consistency))
        return self.call(request, Retry(self.rotation, timeout), self.scope, cluster)

    def propose(self, command: object, timeout: float, idempotency_key: str | None = None, cluster: Cluster | None = None) -> Response:
        return self.call(build_write(command, idempotency_key), Retry(self.rotation, check_write_timeout(timeout)), self.scope, cluster)

    def encode_consistency(self, consistency: Consistency) -> dict[str, str]:
        """Returns the parameters of a read. Even a stale one includes all that this client has seen."""
        if consistency not in get_args(Consistency):
            raise ValueError(f"consistency must be one of {get_args(Consistency)}, not {consistency!r}")
        if consistency == "stale" and self.cluster.index:
            return {"consistency": consistency, "min_index": str(self.cluster.index)}
        return {"consistency": consistency}

    def record_index(self, cluster: Cluster, index: int) -> None:
        with self._mutex:
            cluster.index = max(cluster.index, index)

    def call(self, request: Request, retry: Retry, scope: Scope, cluster: Cluster | None = None) -> Response:
        """Retries a request until it succeeds. One that depends on an earlier response passes the `cluster` of that."""
        cluster = cluster or self.cluster  # All attempts go to the same cluster, since another would not have the idempotency key.
        unknown = False
        try:
            while True:
                scope.raise_if_cancelled()
                attempt = retry.begin_attempt()
                try:
                    return self._exchange(request, cluster, attempt, scope)
                except Failure as error:
                    failure = error
                unknown |= failure.unknown  # The rejection of a later attempt does not undo this one.
                scope.raise_if_cancelled()
                if failure.code == "unreachable":
                    self._abort_streams(attempt.node)
                retry.raise_if_final(failure)
                retry.back_off(failure, scope)
        except Rejected as error:
            if unknown and "Idempotency-Key" in request.headers:
                raise UnknownOutcome(request.headers["Idempotency-Key"], str(error)) from None
            raise

    def _abort_streams(self, failed: Node) -> None:
        """Makes the streams of a node resume on the next. By themselves, they take much longer to detect its silence."""
        for connection, node in self.streams.copy().items():
            if node == failed:
                connection.abort()

    def _exchange(self, request: Request, cluster: Cluster, attempt: Attempt, scope: Scope) -> Response:
        with self.send(request, cluster, attempt, scope) as connection:
            body = parse_object(connection.read_body(attempt.deadline))
        match body:
            case {"index": int(index), "result_omitted": True}:
                self.record_index(cluster, index)
                raise ResultOmitted(index)
            case {"index": int(index), "term": int(term), "result": result}:
                self.record_index(cluster, index)
                return Response(index, term, result)
        raise Failure("bad_response", f"{attempt.node.url}: the response is not from raftd", unknown=True)

    @contextmanager
    def send(self, request: Request, cluster: Cluster, attempt: Attempt, scope: Scope) -> Iterator[Connection]:
        """Makes one attempt, and provides the connection to read the body of a 200. Raises Failure otherwise, or if a read fails."""
        target = request.path + "?" + urlencode({**request.parameters, "timeout": f"{attempt.timeout_ms}ms"})
        headers = {**self._headers, **request.headers}
        if request.body is not None:
            headers["Content-Type"] = "application/json"
        if cluster.id is not None:
            headers["Raft-Cluster"] = cluster.id
        connected = False
        try:
            with self._pool.borrow(attempt.node, scope, attempt.deadline) as connection:
                connected = True
                response = connection.request(target, headers, request.body, attempt.deadline)
                if response.status != 200:
                    failure = _parse_failure(attempt.node, response, connection.read_body(attempt.deadline))
                    with self._mutex:
                        if failure.code == "wrong_cluster" and self.cluster is cluster:
                            self.cluster = Cluster()
                    raise failure
                # A head that breaks off looks complete to `http.client`, and may end within this header.
                if cluster.id is None and re.fullmatch("[0-9a-f]{32}", response.headers.get("Raft-Cluster", "")):
                    cluster.id = response.headers["Raft-Cluster"]
                yield connection
        except (OSError, HTTPException) as error:
            raise Failure.from_exception(attempt.node, error, connected=connected) from error


def build_write(command: object, idempotency_key: str | None = None) -> Request:
    """Returns a request that is applied once, however often it is sent."""
    key = secrets.token_hex(16) if idempotency_key is None else check_header("idempotency_key", idempotency_key)
    return Request("/v1/propose", encode_json(command), headers={"Idempotency-Key": key})


def parse_object(text: bytes) -> dict[str, Any]:
    """Returns the members of a JSON object, and none for any other text."""
    try:
        value = json.loads(text)
    except (json.JSONDecodeError, UnicodeDecodeError):
        return {}
    return value if isinstance(value, dict) else {}


def _parse_failure(node: Node, response: HTTPResponse, body: bytes) -> Failure:
    problem = parse_object(body)
    retry_after = response.headers.get("Retry-After", "")
    # An error without an outcome may come from a proxy, which may have passed the request on.
    outcome = problem.get("outcome", "rejected" if 300 <= response.status < 500 else "unknown")
    return Failure(
        problem.get("code", "bad_response"),
        problem.get("detail", f"{node.url} responded with {response.status} {response.reason}"),
        response.status,
        unknown=outcome != "rejected",
        retry_after=int(retry_after) if re.fullmatch("[0-9]{1,6}", retry_after) else 0,
    )
