"""Sends a request until it succeeds, and decides the outcome of a write."""

import errno
import json
import math
import os
import re
import secrets
import ssl
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, Literal, TypeAlias, get_args
from urllib.parse import urlencode

from ._arguments import check_header, check_write_timeout, encode_json
from ._connection import Connection, Pool
from ._errors import Rejected, ResultOmitted, Unavailable, UnknownOutcome
from ._hedge import Outcome, Race, FinalRejection
from ._http import Exchange
from ._monitor import PROBE_TIMEOUT, Health, Monitor
from ._queue import Queues, Ticket
from ._retry import Attempt, Failure, Retry, Rotation, read_clock
from ._runtime import Job, Runtime
from ._scope import Scope
from ._settings import Node
from ._trust import Trust
from ._types import Consistency, Response
from ._window import LARGE_WRITE, WINDOW, Place

# Stale reads have their own queue, because they work while other calls wait for a leader. Large writes have the window, because they
# may wait for a slow link. Renewals have none.
Queue: TypeAlias = Literal["calls", "large writes", "stale reads", "releases", None]
MAX_CALLS = 32  # Calls of each queue that are in progress at once.
MAX_WAITERS = 4  # Waiters for each lock that wait at the cluster. Each has a connection.

# On a slow link, a queue drains too slowly for its calls' timeouts. So a call that has waited for this share of its timeout moves
# to a wider queue. With its hedge, a call has two sockets, and those of both queues must fit into the usual 1,024 descriptors.
OVERFLOW_AFTER = 0.25
MAX_OVERFLOW = 384

# If hundreds of streams reconnect at once, the process is so busy that they and all calls time out, and begin again. So they take turns.
# A turn is a pause, which grows with the load of the process. It does not include the attempt, so a slow query or node blocks no other.
# It takes several iterations of an event loop, so with few streams in a turn, a busy application would wait long for the last.
MAX_RECONNECTS = 48
RECONNECT_TURN = 0.06  # Seconds.

# These errors of a probe count as silence. Others do not: a full node closes a new connection, but still serves its streams.
CONNECT_ERRORS = errno.ECONNREFUSED, errno.EHOSTUNREACH, errno.EHOSTDOWN, errno.ENETUNREACH


@dataclass
class Cluster:
    """The cluster that responds at the client's URLs. After a restore from a backup, it is another one."""

    id: str | None = None
    index: int = 0  # The highest log index seen.
    parent_id: str | None = None  # The ID in the process that forked this one. It may be long out of date.


class OutdatedParent(Failure):
    """The cluster was replaced before this process first reached it."""


@dataclass(frozen=True)
class Request:
    path: str
    body: bytes | None = None
    parameters: Mapping[str, str] = field(default_factory=dict)
    headers: Mapping[str, str] = field(default_factory=dict)
    queue: Queue = "calls"
    takes_timeout: bool = True  # False if the path does not have the parameter `timeout`.
    is_query: bool = False
    parse_float: Callable[[str], float] | None = None  # As in json.loads, for a successful response.


@dataclass
class Call:
    """The state that all attempts of a request share."""

    request: Request
    cluster: Cluster
    race: Race
    place: Place | None = None  # Only a large write has one.
    awaited: Node | None = None  # The node whose response has not begun yet. Only the start of the hedge reads it.
    hedged: bool = False
    overdue: bool = False  # True once an attempt of a query has stayed open beyond its usual timeout.
    unknown: bool = False  # True if an attempt may have applied a write. Only a success or a recorded rejection settles that.
    began: float = 0  # The start of the first attempt that may have applied a write, by `read_clock`.

    def begin_attempt(self) -> Request:
        """Returns the request of the next attempt. That of a write states its age, since the cluster may have dropped the idempotency key."""
        if "Idempotency-Key" not in self.request.headers:
            return self.request
        if not (self.unknown or self.hedged):
            self.began = read_clock()
            return self.request
        age_ms = math.ceil((read_clock() - self.began) * 1000)
        return replace(self.request, headers={**self.request.headers, "Raft-Retry-Age": str(age_ms)})


@dataclass
class SharedRead:
    """Equal reads that overlap. They take turns until one has the response for all."""

    turns: Queues
    response: Response | None = None


class Transport:
    """The state of one client in one process. All threads or tasks share it."""

    def __init__(self, runtime: Runtime, nodes: list[Node], headers: Mapping[str, str], trust: Trust, timeout: float) -> None:
        self.runtime = runtime
        self.timeout = timeout  # The default of the client's calls.
        self.rotation = Rotation(nodes)
        self.cluster = Cluster()
        self.scope = Scope()
        self.cleanups: set[Job] = set()  # The parts of closing that wait, such as the release of a lock.
        self.monitor = Monitor(runtime, nodes, self._probe)
        self.pool = Pool(runtime, nodes)
        self.contenders = Queues(runtime, 1)  # Updates that have met a conflict, by their keys.
        self.waiters = Queues(runtime, MAX_WAITERS)  # By the names of their locks.
        self.last_reads: dict[bytes, SharedRead] = {}  # Those of `wait_for`, by their queries.
        self._calls = Queues(runtime, MAX_CALLS)
        self._overflow = Queues(runtime, MAX_OVERFLOW)
        self._reconnects = Queues(runtime, MAX_RECONNECTS)
        self._window = Queues(runtime, WINDOW)
        self._headers = headers
        self._trust = trust
        self._mutex = threading.RLock()  # Guards changes of `cluster`.
        self._pid = os.getpid()

    async def close(self) -> None:
        self.pool.close()
        self.scope.cancel()
        await self.runtime.protect(self._run_cleanups)()

    async def _run_cleanups(self) -> None:
        for cleanup in self.cleanups.copy():
            await cleanup()
        await self.monitor.close()

    @property
    def inherited(self) -> bool:
        """True in a forked child. It must use none of the parent's sockets, and none of its mutexes, which may stay locked."""
        return self._pid != os.getpid()

    def raise_if_inherited(self) -> None:
        if self.inherited:
            raise Rejected("closed", "a watch or mirror does not survive a fork; create it in the child process")

    def replace_in_child(self) -> "Transport":
        """Closes the inherited descriptors, and returns a transport for this process."""
        self.pool.disown()
        successor = Transport(self.runtime, self.rotation.nodes, self._headers, self._trust, self.timeout)
        successor.rotation = self.rotation
        successor.cluster = Cluster(index=self.cluster.index, parent_id=self.cluster.id or self.cluster.parent_id)
        if self.scope.cancelled:
            successor.scope.cancel()
        return successor

    async def query(self, query: object, timeout: float, consistency: Consistency = "linearizable", cluster: Cluster | None = None,
                    scope: Scope | None = None) -> Response:
        request = build_read("/v1/query", encode_json(query), consistency)
        return await self.call(request, Retry(self.rotation, timeout), scope or self.scope, cluster)

    async def propose(self, command: object, timeout: float, idempotency_key: str | None = None, cluster: Cluster | None = None) -> Response:
        return await self.call(build_write(command, idempotency_key), Retry(self.rotation, check_write_timeout(timeout)), self.scope, cluster)

    def record_index(self, cluster: Cluster, index: int) -> None:
        with self._mutex:
            cluster.index = max(cluster.index, index)

    async def call(self, request: Request, retry: Retry, scope: Scope, cluster: Cluster | None = None) -> Response:
        """Retries a request until it succeeds. One that depends on an earlier response passes the `cluster` of that."""
        cluster = cluster or self.cluster  # All attempts go to the same cluster, since another would not have the idempotency key.
        if request.queue == "large writes":
            with Place(self._window, len(request.body or b"")) as place:
                if await place.wait(retry, scope):
                    return await self._run_call(Call(request, cluster, Race(self.runtime), place), retry, scope)
        else:
            for queues, share in (self._calls, OVERFLOW_AFTER), (self._overflow, 1.0):
                with Ticket(queues, request.queue) as ticket:
                    if not request.queue or await ticket.wait(retry.left * share, scope):
                        return await self._run_call(Call(request, cluster, Race(self.runtime)), retry, scope)
        raise Unavailable("timeout", "the call has timed out behind other calls of this client")

    async def back_off(self, retry: Retry, node: Node, failure: Failure, scope: Scope) -> None:
        """Leaves a node that has failed, and pauses."""
        self.pool.retire(node)
        await self.runtime.back_off(retry.advance(failure), scope)

    async def wait_to_reconnect(self, timeout: float, scope: Scope) -> None:
        """Returns after a stream's turn, after the timeout, or when the scope is cancelled."""
        with Ticket(self._reconnects, "streams") as ticket, suppress(Rejected):
            if await ticket.wait(timeout, scope):
                await self.runtime.wait(RECONNECT_TURN, scope)

    async def _run_call(self, call: Call, retry: Retry, scope: Scope) -> Response:
        try:
            with scope.on_cancel(call.race.abort):
                outcome = await call.race.run(lambda: self._repeat(call, retry, call.place), lambda: self._hedge(call, retry.left),
                                              retry.choose_hedge_delay())
        except Rejected as error:
            if call.unknown and "Idempotency-Key" in call.request.headers:
                raise UnknownOutcome(call.request.headers["Idempotency-Key"], str(error)) from None
            raise
        if isinstance(outcome, FinalRejection):
            raise outcome.error
        return outcome

    async def _repeat(self, call: Call, retry: Retry, place: Place | None = None) -> Outcome:
        def on_overdue() -> bool:
            call.overdue = True
            return call.race.start_hedge(lambda: self._hedge(call, retry.left))

        scope = call.race.retries
        suspects: set[Node] = set()  # A query may just be slow, so their streams move only once another node has served it.
        while True:
            scope.raise_if_cancelled()
            attempt = retry.begin_attempt(place.upload_time if place else 0)
            # A slow query and a dead node look alike. So the first attempt that is overdue stays open, and the hedge does the retries.
            extended = call.request.is_query and not call.overdue and attempt.extended_ms > attempt.timeout_ms
            try:
                response = await self._exchange(call, attempt, on_overdue if extended else None)
                for node in suspects - {attempt.node}:
                    self.monitor.abort_streams(node)
                return response
            except Failure as error:
                failure = error
            if failure.recorded:
                return FinalRejection(failure.build_error())
            if failure.unknown:
                call.unknown = True
            scope.raise_if_cancelled()
            if isinstance(failure, OutdatedParent) and not ((call.unknown or call.hedged) and "Idempotency-Key" in call.request.headers):
                continue
            if call.request.is_query and not failure.transient:
                return FinalRejection(failure.build_error())
            if failure.code == "unreachable":
                if call.request.is_query and self.monitor.has_choice:
                    suspects.add(attempt.node)
                else:
                    self.monitor.abort_streams(attempt.node)
            retry.raise_if_final(failure)
            await self.back_off(retry, attempt.node, failure, scope)
            if place:
                await place.wait(retry, scope)

    async def _hedge(self, call: Call, timeout: float) -> Outcome | None:
        """Tries the other nodes if the call is waiting for one. That counts as failed only if another responds first."""
        if (silent := call.awaited) is None:
            return None
        call.hedged = True
        rotation = self.rotation.start_after(silent, include=call.overdue)  # Perhaps only the connection is dead.
        retry = Retry(rotation, timeout)
        if silent in rotation.nodes:
            self.pool.retire(silent)
        outcome = await self._repeat(call, retry)
        if retry.node != silent:
            self.rotation.position = self.rotation.nodes.index(retry.node)
            self.pool.retire(silent)
        self.monitor.abort_streams(silent)
        return outcome

    async def _probe(self, node: Node, scope: Scope) -> Health:
        """Needs no permission or leader. Keeps no connection open, because a proxy may allow only one per client."""
        attempt = Attempt(node, timeout_ms=0, extended_ms=0, silence=PROBE_TIMEOUT, deadline=math.inf)
        try:
            with self.pool.borrow(node, scope, once=True) as connection:
                response = await self.send(Request("/healthz", takes_timeout=False), Cluster(), attempt, connection)
                await response.read_body()
            return "alive"
        except (Failure, OSError) as error:
            cause = error.__cause__ or error
            return "silent" if isinstance(cause, TimeoutError) or getattr(cause, "errno", None) in CONNECT_ERRORS else "error"

    async def _exchange(self, call: Call, attempt: Attempt, on_overdue: Callable[[], bool] | None) -> Response:
        cluster = call.cluster
        try:
            with self.pool.borrow(attempt.node, call.race.attempts) as connection:
                request = call.begin_attempt()
                call.awaited = attempt.node
                try:
                    response = await self.send(request, cluster, attempt, connection, on_overdue)
                finally:
                    call.awaited = None
                body = parse_object(await response.read_body(), call.request.parse_float)
        except OSError as error:
            raise Failure("unreachable", f"{attempt.node.url}: {error}", unknown=True) from error
        match body:
            case {"index": int(index), "result_omitted": True}:
                self.record_index(cluster, index)
                raise ResultOmitted(index)
            case {"index": int(index), "term": int(term), "result": result}:
                self.record_index(cluster, index)
                return Response(index, term, result)
            case {"index": int(index), "entries": list(entries)} if call.request.path == "/v1/kv/":
                self.record_index(cluster, index)
                return Response(index, 0, entries)
        raise Failure("bad_response", f"{attempt.node.url}: the response is not from raftd", unknown=True)

    async def send(self, request: Request, cluster: Cluster, attempt: Attempt, connection: Connection,
                   on_overdue: Callable[[], bool] | None = None) -> Exchange:
        """Makes one attempt, and returns a 200 with its body unread. Raises OSError if the connection breaks, and else Failure.

        Calls `on_overdue` if no response has begun within the attempt's timeout. If that returns True, waits until the call's deadline.
        """
        deadline = _compute_deadline(attempt) if connection.idle else await self._connect(connection, attempt)
        with self._mutex:
            own_id, parent_id, index = cluster.id, cluster.parent_id, cluster.index
        parameters = dict(request.parameters)
        if parameters.get("consistency") == "stale" and index:  # Even a stale read includes all that this client has seen.
            parameters["min_index"] = str(index)
        if request.takes_timeout:
            parameters["timeout"] = f"{attempt.extended_ms if on_overdue else attempt.timeout_ms}ms"
        headers = {**self._headers, **request.headers}
        if request.body is not None:
            headers["Content-Type"] = "application/json"
        if expected_id := own_id or parent_id:
            headers["Raft-Cluster"] = expected_id

        response = Exchange(connection, attempt.silence, attempt.deadline)
        await response.send_request(f"{request.path}?{urlencode(parameters)}".removesuffix("?"), headers, request.body, deadline)
        if on_overdue is not None:
            due = min(time.monotonic() + attempt.timeout_ms / 1000, deadline)
            if not await response.wait_response(due) and on_overdue():
                deadline = attempt.deadline
        await response.begin_response(deadline)
        if response.status == 200:
            if cluster.id is None and re.fullmatch("[0-9a-f]{32}", response.headers.get("raft-cluster", "")):
                cluster.id = response.headers["raft-cluster"]
            return response
        failure = _parse_failure(attempt.node, response, await response.read_body())
        if failure.code == "wrong_cluster":
            with self._mutex:
                if parent_id and not own_id:
                    if cluster.id is None:
                        cluster.parent_id, cluster.index = None, 0
                    raise OutdatedParent(failure.code, failure.detail, failure.status)
                if self.cluster is cluster:
                    self.cluster = Cluster()
        raise failure

    async def _connect(self, connection: Connection, attempt: Attempt) -> float:
        """Returns the deadline for the response. It counts from the end of the lookup, which a dead name server delays by 5 s."""
        node = connection.node
        try:
            context = self._trust.load_context() if node.tls else None
            addresses = await connection.resolve(_compute_deadline(attempt))
            deadline = _compute_deadline(attempt)
            await connection.connect(addresses, context, deadline)
            return deadline
        except ssl.SSLCertVerificationError as error:
            raise Failure("bad_certificate", f"{node.url}: {self._trust.explain(error)}") from error
        except OSError as error:
            raise Failure("unreachable", f"{node.url}: {error}") from error


def _compute_deadline(attempt: Attempt) -> float:
    return min(time.monotonic() + attempt.silence, attempt.deadline)


def encode_consistency(consistency: Consistency) -> dict[str, str]:
    if consistency not in get_args(Consistency):
        raise ValueError(f"consistency must be one of {get_args(Consistency)}, not {consistency!r}")
    return {"consistency": consistency}


def build_read(path: str, body: bytes | None, consistency: Consistency, **parameters: str) -> Request:
    queue: Queue = "stale reads" if consistency == "stale" else "calls"
    return Request(path, body, {**parameters, **encode_consistency(consistency)}, queue=queue, is_query=True)


def build_write(command: object, idempotency_key: str | None = None, queue: Queue = "calls") -> Request:
    """Returns a request that is applied once, however often it is sent."""
    key = secrets.token_hex(16) if idempotency_key is None else check_header("idempotency_key", idempotency_key)
    body = encode_json(command)
    if queue == "calls" and len(body) > LARGE_WRITE:
        queue = "large writes"
    return Request("/v1/propose", body, headers={"Idempotency-Key": key}, queue=queue)


def parse_object(text: bytes, parse_float: Callable[[str], float] | None = None) -> dict[str, Any]:
    """Returns the members of a JSON object, and none for any other text."""
    try:
        value = json.loads(text, parse_float=parse_float)
    except (json.JSONDecodeError, UnicodeDecodeError):
        return {}
    return value if isinstance(value, dict) else {}


def _parse_failure(node: Node, response: Exchange, body: bytes) -> Failure:
    problem = parse_object(body)
    retry_after = response.headers.get("retry-after", "")
    # An error without an outcome may come from a proxy, which may have passed the request on.
    outcome = problem.get("outcome", "rejected" if 300 <= response.status < 500 else "unknown")
    return Failure(
        problem.get("code", "bad_response"),
        problem.get("detail", f"{node.url} responded with {response.status} {response.reason}"),
        response.status,
        unknown=outcome != "rejected",
        retry_after=int(retry_after) if re.fullmatch("[0-9]{1,6}", retry_after) else 0,
        refusal=problem.get("refusal"),
        recorded=response.status == 422 and problem.get("recorded") is True,
    )
