"""Runs a service's handler, and encodes its outcome within the node's limits."""

from _thread import _count as count_threads
from sys import getrefcount

from ._errors import MIGRATION_HINT, Refused, Rejected, format_reason
from ._handlers import Handler
from ._json import InvalidValue, decode
from ._service_state import DUE_TIMER, THREAD_RULE, ServiceState
from ._state import ABSENT
from ._unfinished import dropped_coroutines, forget_dropped_coroutine, reject_dropped_coroutine
from ._values import ALWAYS_VALID, check_types, describe_value, encode_result, encode_value, quote

MAX_COMMAND_BYTES = 8 << 20
MAX_QUERY_BYTES = 16 << 20

# The new texts of keys, their delays until expiry, and the times of timers. None deletes a key, or cancels its expiry or timer.
Effects = tuple[list[tuple[str, str | None]], dict[str, int | None], dict[str, int]]


def run_handler(handler: Handler, arguments: dict[str, object], state: ServiceState, is_query: bool) -> tuple[bytes, Effects]:
    """Returns the outcome of a handler that succeeds, and its changes."""
    if dropped_coroutines:
        forget_dropped_coroutine()
    threads, references = count_threads(), getrefcount(state)
    try:
        result = handler.function(state, **arguments)
    finally:
        state._thread = None
    if dropped_coroutines:
        reject_dropped_coroutine(handler.op)
    # A logger may start a thread, and a cycle may keep the state. Both at once mean that the thread has got the state.
    if (count_threads() > threads and getrefcount(state) > references) or state._has_leaked:
        raise Rejected(f"{handler.op}: {THREAD_RULE}")
    try:
        text = encode_result(result)
    except InvalidValue as error:
        raise Rejected(f"{handler.op}: the result {error}") from None
    members, changes = ("", ([], {}, {})) if is_query else _format_changes(handler.op, state)
    return _encode_outcome(handler.op, f'{{"result":{text}{members}}}', is_query), changes


def encode_refusal(op: str, refusal: Refused, is_query: bool) -> bytes:
    if not isinstance(refusal.code, str | None):
        raise Rejected(f"{op}: the refusal's code has the type {type(refusal.code).__name__}; pass a str instead")
    try:
        details = encode_result({name: value for name in ("code", "data") if (value := getattr(refusal, name)) is not None})
    except InvalidValue as error:
        raise Rejected(f"{op}: the refusal {error}") from None
    return _encode_outcome(op, f'{{"refused":{quote(format_reason(str(refusal)))},"refusal":{details}}}', is_query)


def encode_error(reason: str, is_invalid: bool = False) -> bytes:
    """`is_invalid` means that the request's arguments are wrong, so no handler has run."""
    mark = ',"invalid":true' if is_invalid else ""
    return f'{{"refused":{quote(format_reason(reason))}{mark}}}'.encode()


def _format_changes(op: str, state: ServiceState) -> tuple[str, Effects]:
    """Returns the handler's changes as members of an outcome, and for a store."""
    writes: list[tuple[str, str | None]] = []
    puts = []
    deletions = []
    deadlines = state._deadlines
    timers = state._timers and {key: due_ms for key, due_ms in state._timers.items() if key not in deadlines}
    size = 0
    for key, value in state._touched.items():
        if value is ABSENT:
            del deadlines[key]
            if state._stored[key] is not None:
                writes.append((key, None))
                if state._stored[key] != DUE_TIMER:  # The node deletes that key itself.
                    deletions.append(quote(key))
            continue
        try:
            if type(value) not in ALWAYS_VALID:
                check_types(value)
            text = encode_value(value)
        except InvalidValue as error:
            raise Rejected(f"{op}: {describe_value(key, error)}") from None
        stored = state._stored.get(key)
        if state._rounded and stored and key in state._rounded:
            if text != encode_value(decode(stored)):
                raise Rejected(f"{op}: the value of {quote(key[:48])} has a number that a float would round; replace it without reading it")
        elif _has_changed(text, stored):
            writes.append((key, text))
            puts.append(f"{quote(key)}:{text}")
            size += len(key) + len(text)
            if size > MAX_COMMAND_BYTES:
                raise _describe_excess(op)

    members = f',"delete":[{",".join(deletions)}]' if deletions else ""
    if puts:
        members += f',"put":{{{",".join(puts)}}}'
    if deadlines:
        members += f',"expire":{encode_value(deadlines)}'
    if timers:
        members += f',"schedule":{encode_value(timers)}'
    return members, (writes, deadlines, timers)


def _has_changed(text: str, stored: str | None) -> bool:
    """Ignores that a value from a `Machine` is escaped to ASCII. Otherwise, reading it would count as a change."""
    if stored and not text.isascii() and stored.isascii() and "\\u" in stored:
        stored = encode_value(decode(stored))
    return text != stored


def _encode_outcome(op: str, text: str, is_query: bool) -> bytes:
    outcome = text.encode()
    if len(outcome) > MAX_COMMAND_BYTES and not is_query:
        raise _describe_excess(op)
    if len(outcome) > MAX_QUERY_BYTES:
        raise Rejected(f"{op}: the result exceeds {MAX_QUERY_BYTES >> 20} MiB; return it in pages")
    return outcome


def _describe_excess(op: str) -> Rejected:
    return Rejected(f"{op}: the result and changes exceed {MAX_COMMAND_BYTES >> 20} MiB; {MIGRATION_HINT}")
