"""Ends a handler that takes too long. A signal also interrupts sleeps and other system calls."""

import signal
import threading
import time
import traceback
from collections.abc import Callable
from types import FrameType

from ._errors import MIGRATION_HINT
from ._sources import Sources

TIMEOUT = 3.0  # Seconds.
REPEAT_INTERVAL = 0.05  # Seconds until a handler that has caught the exception gets the next one.
DEBUGGERS = ("bdb", "_pydevd")  # The prefixes of their modules.


class HandlerTimeout(BaseException):
    """Passes through `except Exception`."""


class Watchdog:
    def __init__(self) -> None:
        self.may_interrupt = False  # True while a handler runs, except during its messages.
        self.is_overdue = False
        self.timeout: HandlerTimeout | None = None  # The first one since `start`, even if the handler has caught it.

    def install(self) -> None:
        signal.signal(signal.SIGALRM, self._on_alarm)

    def start(self) -> None:
        self.is_overdue = False
        self.timeout = None
        signal.setitimer(signal.ITIMER_REAL, TIMEOUT, REPEAT_INTERVAL)

    def stop(self) -> None:
        signal.setitimer(signal.ITIMER_REAL, 0)

    def interrupt(self) -> None:
        timeout = HandlerTimeout()
        self.timeout = self.timeout or timeout
        raise timeout

    def borrow_alarm(self) -> Callable[[], None]:
        """Starts the timer where that is possible. Returns a function that restores the alarm that a test runner may have set."""
        if threading.current_thread() is not threading.main_thread() or not hasattr(signal, "setitimer"):
            return lambda: None
        delay, interval = signal.setitimer(signal.ITIMER_REAL, 0)
        due = time.monotonic() + delay
        previous = signal.signal(signal.SIGALRM, self._on_test_alarm)
        self.start()

        def restore() -> None:
            self.stop()
            signal.signal(signal.SIGALRM, previous or signal.SIG_DFL)
            if delay:
                signal.setitimer(signal.ITIMER_REAL, max(due - time.monotonic(), 0.001), interval)
        return restore

    def _on_test_alarm(self, number: int, frame: FrameType | None) -> None:
        if any(caller.f_globals.get("__name__", "").startswith(DEBUGGERS) for caller, _ in traceback.walk_stack(frame)):
            self.stop()  # The handler waits at a breakpoint.
        else:
            self._on_alarm(number, frame)

    def _on_alarm(self, number: int, frame: object) -> None:
        self.is_overdue = True
        if self.may_interrupt:
            self.interrupt()


def describe_timeout(op: str, timeout: HandlerTimeout, sources: Sources, is_query: bool) -> str:
    cure = "read the keys in pages" if is_query else MIGRATION_HINT
    return f"{op}: timed out after {TIMEOUT:g} s{sources.locate_exception(timeout)}; {cure}"
