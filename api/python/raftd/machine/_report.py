"""Collects the member "report" of a service's responses: times, tracebacks and warnings by operation."""

import os
import threading
import time
import warnings
from collections import defaultdict
from typing import Any

from ._errors import format_reason, format_traceback
from ._values import quote

TRACEBACK_INTERVAL = 1  # Seconds until the same error of an operation is formatted again.
NEVER_AWAITED = "coroutine .* was never awaited"


class Report:
    def __init__(self) -> None:
        self.op: str | None = None  # The operation of the running or the last request; None if no handler has accepted it.
        self.seconds: defaultdict[str | None, float] = defaultdict(float)
        self._texts: dict[tuple[str, str], str] = {}  # By operation and member.
        self._last_errors: dict[str, tuple[str, float]] = {}  # By operation: the summary and time of its last traceback.

    def add_traceback(self, error: BaseException, summary: str) -> None:
        if self.op is None:
            return
        now = time.monotonic()
        last_summary, last_time = self._last_errors.get(self.op, ("", 0))
        if summary != last_summary or now >= last_time + TRACEBACK_INTERVAL:
            self._last_errors[self.op] = summary, now
            self._texts[self.op, "traceback"] = format_traceback(error)

    def watch_coroutines(self) -> None:
        """Reports each coroutine that a handler drops. The log still gets Python's warning, once for each place."""
        show = warnings.showwarning
        places: set[tuple[str, int]] = set()

        def on_warning(message: Warning | str, category: type[Warning], filename: str, lineno: int, *rest: Any, **options: Any) -> None:
            if category is RuntimeWarning and str(message).endswith("was never awaited"):
                if self.op is not None and threading.current_thread() is threading.main_thread():
                    is_library = os.path.dirname(filename) == os.path.dirname(__file__)  # The handler has returned the coroutine.
                    self._texts[self.op, "warning"] = format_reason(str(message) if is_library else f"{message}, line {lineno}")
                if (filename, lineno) in places:
                    return
                places.add((filename, lineno))
            show(message, category, filename, lineno, *rest, **options)

        warnings.showwarning = on_warning
        warnings.filterwarnings("always", NEVER_AWAITED, RuntimeWarning)

    def take_query(self, seconds: float) -> bytes:
        """Like `take`, for a query of that duration. Most have nothing else to report, and the general form would slow them by 2 %."""
        op = self.op
        if op is None or self._texts:
            self.seconds[op] += seconds
            return self.take("query")
        self.op = None
        return f'[{{"query":{quote(op)},"time_us":{int(seconds * 1e6)}}}]'.encode()

    def take(self, kind: str) -> bytes:
        """Returns the JSON for the end of a request of this kind, "command" or "query", and begins the next report."""
        self.op = None
        items = [f'{{"{kind}":{quote(op)},"time_us":{round(seconds * 1e6)}}}' for op, seconds in self.seconds.items() if op is not None]
        self.seconds.clear()
        if self._texts:
            items += [f'{{"{kind}":{quote(op)},"{member}":{quote(text)}}}' for (op, member), text in self._texts.items()]
            self._texts.clear()
        return f'[{",".join(items)}]'.encode()
