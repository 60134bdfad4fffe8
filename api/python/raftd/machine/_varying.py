"""Notices a handler's calls of clocks and random numbers. Comparing two runs instead would disturb a test's mocks and counters."""

import random
import sys
import traceback
from collections.abc import Callable
from types import FrameType
from typing import Any, TypeVar

T = TypeVar("T")

# The qualified names of built-in functions. `uuid4` and `secrets` call `urandom`.
FUNCTIONS = frozenset(("time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns", "datetime.now", "datetime.utcnow",
                       "datetime.today", "date.today", "urandom", "getrandom", "generate_time_safe", "getpid", "gethostname"))
SHARED_GENERATOR = getattr(random.random, "__self__", random)  # A handler may seed a generator of its own.
HARMLESS_PACKAGES = ("logging", "loguru", "structlog", "importlib")


def watch_varying_calls(run: Callable[[], T]) -> tuple[T, set[str]]:
    """Returns the result of `run`, and the names of the varying functions that it calls, unless a profiler is running.

    It is no `contextmanager`, because that assigns to a passing exception, which may be a frozen dataclass.
    """
    names: set[str] = set()

    def on_event(frame: FrameType, event: str, function: Any) -> None:
        if event != "c_call":
            return
        name = function.__qualname__
        if (name in FUNCTIONS or getattr(function, "__self__", None) is SHARED_GENERATOR) and name not in names and not _is_harmless(frame):
            names.add(name)

    if sys.getprofile() is not None:
        return run(), names
    sys.setprofile(on_event)
    try:
        return run(), names
    finally:
        sys.setprofile(None)


def _is_harmless(frame: FrameType) -> bool:
    """Returns whether a logger or an import lies between the handler and a frame."""
    for caller, _ in traceback.walk_stack(frame):
        package = str(caller.f_globals.get("__name__")).partition(".")[0]
        if package in ("raftd", *HARMLESS_PACKAGES):
            return package != "raftd"
    return False
