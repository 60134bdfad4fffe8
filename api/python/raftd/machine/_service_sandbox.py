"""The sandbox of a `Service`, with the limits of a node."""

from collections.abc import Iterable
from contextlib import ExitStack
from heapq import heappop, heappush
from typing import NamedTuple

from ._errors import Refused, Rejected
from ._handlers import Handlers
from ._json import decode, encode
from ._outcome import encode_refusal, run_handler
from ._sandbox import START_UTC_MS, Sandbox
from ._service_state import ServiceState
from ._sources import Sources
from ._state import Message
from ._store import Changes
from ._watchdog import Watchdog, describe_timeout

MAX_CHAINED_TIMERS = 100_000  # Timers that other timers may add and run while no time passes.


class Timer(NamedTuple):
    """Timers run in the order of these tuples. Times are in ms since 1970."""

    slot_ms: int
    generation: int  # Above 0 if it has gone behind the timers that were due at `slot_ms`.
    key: str
    due_ms: int


class ServiceSandbox(Sandbox):
    def __init__(self, commands: Handlers, queries: Handlers) -> None:
        super().__init__(commands, queries)
        self._timers: dict[str, Timer] = {}
        self._queue: list[Timer] = []  # A heap. An entry that differs from `_timers` is obsolete.
        self._generation = 0  # The highest of a timer that has run.

    def _advance_to(self, time_ms: int) -> None:
        failures: dict[Timer, Exception] = {}
        runs_left = len(self._timers) + MAX_CHAINED_TIMERS
        try:
            while self._queue and self._queue[0].slot_ms <= START_UTC_MS + time_ms:
                slot_ms, _, key, _ = entry = self._queue[0]
                if self._timers.get(key) != entry or entry in failures:
                    heappop(self._queue)
                    continue
                if slot_ms > START_UTC_MS + self._time_ms:
                    runs_left = len(self._timers) + MAX_CHAINED_TIMERS
                if not runs_left:
                    raise RuntimeError(f"timers keep scheduling others that are already due, such as {encode(key)}; give them a delay")
                runs_left -= 1
                self._generation = max(self._generation, entry.generation)
                super()._advance_to(max(self._time_ms, slot_ms - START_UTC_MS))
                try:
                    self._run_timer(key)
                except Exception as error:
                    failures[entry] = error
        finally:
            for entry in failures:
                heappush(self._queue, entry)
        super()._advance_to(time_ms)
        if failures:
            raise next(iter(failures.values()))

    def _run_timer(self, key: str) -> None:
        """Runs a timer and ends it, unless that raises an exception."""
        command = self._store.values.get(key)
        assert command is not None
        try:
            _, changes = self._call(self._commands, command, self._make_stamp(self._index + 1), key)
        except Rejected:
            raise
        except Refused:
            changes = [(key, None)], {}
            del self._timers[key]
        self._index += 1
        self._store.commit(changes)

    def _call(self, handlers: Handlers, request: str, stamp: Message, timer_key: str | None = None) -> tuple[str, Changes]:
        handler, arguments = handlers.bind(decode(request), timer_key is not None)
        is_query = handlers is self._queries
        stamp = stamp | {"time_ms": 0, "utc_ms": START_UTC_MS + self._time_ms, "handlers": handlers}
        state = ServiceState(self._store.values, stamp)
        if timer_key is not None:
            state._hide_timer(timer_key)
        watchdog = Watchdog()
        with ExitStack() as cleanup:
            cleanup.callback(watchdog.borrow_alarm())
            try:
                watchdog.may_interrupt = True
                outcome, (writes, delays, timers) = run_handler(handler, arguments, state, is_query)
            except Refused as refusal:
                encode_refusal(handler.op, refusal, is_query)  # Checks its code and data.
                raise
            finally:
                watchdog.may_interrupt = False
                if watchdog.timeout:
                    raise Rejected(describe_timeout(handler.op, watchdog.timeout, Sources([handler.function]), is_query))
        deadlines = {key: None if delay is None else self._time_ms + delay for key, delay in delays.items()}
        deadlines.update((key, None) for key, text in writes if text is None)
        self._update_timers(dict(writes), deadlines, timers, None if timer_key is None else self._timers[timer_key])
        return encode(decode(outcome.decode())["result"]), (writes, deadlines | dict.fromkeys(timers))

    def _update_timers(self, written: Iterable[str], cancelled: Iterable[str], scheduled: dict[str, int], running: Timer | None) -> None:
        for key in cancelled:
            self._timers.pop(key, None)
        for key in written:
            if key in self._timers and self._timers[key].generation:
                self._set_timer(key, self._timers[key].due_ms, None)  # As on a node, a write keeps only the time.
        for key, due_ms in scheduled.items():
            self._set_timer(key, due_ms, running)

    def _set_timer(self, key: str, due_ms: int, running: Timer | None) -> None:
        timer = Timer(due_ms, 0, key, due_ms)
        if running and due_ms <= running.due_ms:
            timer = Timer(START_UTC_MS + self._time_ms, self._generation + 1, key, due_ms)
        self._timers[key] = timer
        heappush(self._queue, timer)
