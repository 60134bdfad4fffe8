"""Responds to the node's messages, which docs/service-protocol.md describes."""

import os
from collections.abc import Callable
from contextlib import suppress
from time import monotonic
from typing import Any

from ._cache import Cache
from ._channel import UNDECODABLE, decode_request
from ._errors import Refused, Rejected, TracebackLog
from ._handlers import Handlers
from ._json import MAX_DIGITS, decode, encode, limit_digits
from ._lookahead import Lookahead
from ._outcome import encode_error, encode_refusal, run_handler
from ._service_state import ServiceState
from ._sources import Sources
from ._state import Message
from ._watchdog import Watchdog, describe_timeout

BATCH_SECONDS = 0.02
BATCH_BYTES = 4 << 20


class ServiceProtocol:
    def __init__(self, name: str, commands: Handlers, queries: Handlers, sources: Sources, exchange: Callable[[bytes], bytes]) -> None:
        limit_digits()
        self._name = name
        self._commands = commands
        self._queries = queries
        self._sources = sources
        self._exchange = exchange
        self._prepared = Cache(self._read_keys)
        self._applied = Cache(self._read_keys)
        self._prepared.other = self._applied
        self._applied.other = self._prepared
        self._outcomes: list[bytes] = []  # Complete, but not yet sent.
        self._watchdog = Watchdog()
        self._log = TracebackLog()
        self._pid = os.getpid()

    def serve(self) -> None:
        self._watchdog.install()
        response = b""
        while request := self._exchange(response):
            self._watchdog.start()
            response = self._respond(decode_request(request))
            self._watchdog.stop()

    def _respond(self, message: Message) -> bytes:
        match message["do"]:
            case "prepare":
                self._prepare(message)
                outcomes, self._outcomes = self._outcomes, []
                return b'{"outcomes":[%b]}' % b",".join(outcomes)
            case "query":
                if not message.get("cached"):
                    self._applied.clear()
                stamp = {"do": "query", "time_ms": 0, "may_reverse": message.get("may_reverse")}
                return b'{"outcomes":[%b]}' % self._run(self._queries, self._applied, message["query"], stamp)
            case "hello":
                samples: dict[type, object] = {str: "example", int: 1, float: 1}  # Many handlers reject "" and 0.
                operations = {"commands": self._commands.make_examples(samples), "queries": self._queries.make_examples(samples)}
                return encode({"name": self._name, "version": 2, "operations": operations}).encode()
        return encode_error(f"unknown request {encode(message['do'])}")

    def _prepare(self, message: Message) -> None:
        if not message.get("cached"):
            self._prepared.clear()
        elif "expired" in message:
            self._prepared.commit([(key, None) for key in message["expired"]])
        end = monotonic() + BATCH_SECONDS
        size = 0
        lookahead = self._prepared.lookahead = Lookahead(message["commands"])
        for index, command in enumerate(message["commands"], message["index"]):
            stamp = {"do": "prepare", "time_ms": 0, "index": index, "may_reverse": message.get("may_reverse")}
            outcome = self._run(self._commands, self._prepared, command, stamp)
            self._outcomes.append(outcome)
            lookahead.position += 1
            size += len(outcome)
            if size > BATCH_BYTES or monotonic() > end:
                break

    def _run(self, handlers: Handlers, cache: Cache, request: object, stamp: Message) -> bytes:
        """Returns the outcome of a command or query, whatever its handler does."""
        if request is UNDECODABLE:
            return encode_error(f"the {handlers.kind} has an integer of more than {MAX_DIGITS} digits, or too many levels")
        watchdog = self._watchdog
        is_query = handlers is self._queries
        op = handlers.kind
        writes = None
        try:
            handler, arguments = handlers.bind(request)
            op = handler.op
            try:
                watchdog.may_interrupt = True
                outcome, (writes, _) = run_handler(handler, arguments, ServiceState(cache, stamp), is_query)
            except Rejected:
                raise
            except Refused as refusal:
                outcome = encode_refusal(op, refusal, is_query)
            finally:
                watchdog.may_interrupt = False
        except Rejected as error:
            outcome = encode_error(str(error))
        except BaseException as error:
            if os.getpid() != self._pid:
                raise  # It ends a child that the handler has forked.
            if isinstance(error, MemoryError):
                cache.clear()
            outcome = encode_error(self._report_exception(error))
        if watchdog.timeout:
            # The exception may have interrupted the `finally` above, or an update of the cache.
            watchdog.may_interrupt = False
            cache.clear()
            return encode_error(describe_timeout(op, watchdog.timeout, self._sources, is_query))
        if writes:
            cache.commit(writes)
        return outcome

    def _report_exception(self, error: BaseException) -> str:
        """Logs a handler's exception. Returns the text for the client."""
        with suppress(Exception):  # The handler may have closed the stream.
            self._log.write(error)
        return self._sources.describe_exception(error) + _describe_validation(error)

    def _read_keys(self, member: str) -> Message:
        """Sends a "get" or a "scan" for the running handler, and returns the node's response."""
        watchdog = self._watchdog
        outcomes = b'"outcomes":[%b],' % b",".join(self._outcomes) if self._outcomes else b""
        try:
            watchdog.may_interrupt = False
            if watchdog.is_overdue:
                watchdog.interrupt()
            request = self._exchange(b"{%b%b}" % (outcomes, member.encode()))
            self._outcomes = []
        finally:
            watchdog.may_interrupt = True
        if not request:
            os._exit(0)  # The node is gone, and the handler could catch SystemExit.
        message: Message = decode(request.decode())
        return message


def _describe_validation(error: Any) -> str:
    """Returns the fields and rules in a ValidationError of pydantic, without their values. Returns "" for other errors."""
    if type(error).__name__ != "ValidationError" or not type(error).__module__.startswith("pydantic"):
        return ""
    return ": " + "; ".join(f"{'.'.join(map(str, problem['loc'])) or 'value'}: {problem['msg']}" for problem in error.errors()[:8])
