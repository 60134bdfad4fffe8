"""The sandbox of a `Service`, with the limits of a node."""

from contextlib import ExitStack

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


class ServiceSandbox(Sandbox):
    def _call(self, handlers: Handlers, request: str, stamp: Message) -> tuple[str, Changes]:
        handler, arguments = handlers.bind(decode(request))
        is_query = handlers is self._queries
        state = ServiceState(self._store.values, stamp | {"time_ms": 0, "utc_ms": START_UTC_MS + self._time_ms, "may_reverse": True})
        watchdog = Watchdog()
        with ExitStack() as cleanup:
            cleanup.callback(watchdog.borrow_alarm())
            try:
                watchdog.may_interrupt = True
                outcome, (writes, delays) = run_handler(handler, arguments, state, is_query)
            except Refused as refusal:
                encode_refusal(handler.op, refusal, is_query)  # Checks its code and data.
                raise
            finally:
                watchdog.may_interrupt = False
                if watchdog.timeout:
                    raise Rejected(describe_timeout(handler.op, watchdog.timeout, Sources([handler.function]), is_query))
        deadlines = {key: None if delay is None else self._time_ms + delay for key, delay in delays.items()}
        deadlines.update((key, None) for key, text in writes if text is None)
        return encode(decode(outcome.decode())["result"]), (writes, deadlines)
