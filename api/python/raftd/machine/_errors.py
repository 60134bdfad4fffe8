"""Exceptions of handlers."""

import errno
import inspect
import re
import sys
import time
import traceback
from contextlib import suppress
from typing import TYPE_CHECKING, Any

LOG_INTERVAL = 10  # Seconds.
TRACEBACKS_PER_INTERVAL = 10
MAX_TRACEBACK_CHARACTERS = 4096
MAX_REFUSAL_BYTES = 1000
UNPRINTABLE = re.compile("[\0-\x1f\x7f-\x9f\ud800-\udfff]")
MIGRATION_HINT = 'see docs/service-production.md: "Migrate in batches"'
# Encloses a diagnostic, which must neither stop the program nor change an outcome. It may meet a closed log, or an exception's own code.
DIAGNOSTIC = suppress(Exception, SystemExit)


class Refused(Exception):
    """Rejects a command or query. The client gets 422 with the text, and the state stays unchanged.

    A `Service` also passes on `code`, a string, and `data`, which must be JSON.
    """

    code: Any
    data: Any

    def __init__(self, *args: object, **details: Any) -> None:
        if not inspect.ismethod(super().__init__):  # Otherwise, a subclass's second base takes the keywords.
            vars(self).update({name: details.pop(name) for name in ("code", "data") if name in details})
        super().__init__(*args, **details)

    if not TYPE_CHECKING:
        def __getattr__(self, name):
            """Provides the defaults. As class attributes, they would become those of a dataclass's fields."""
            return None if name in ("code", "data") else getattr(super(), "__getattr__", self.__getattribute__)(name)


class Rejected(Refused):
    """The library rejects a request or its outcome. For a service, that is an error, and no refusal."""


def format_reason(reason: str) -> str:
    """Returns a text that the node passes on: one line of valid Unicode."""
    return UNPRINTABLE.sub(" ", reason[:MAX_REFUSAL_BYTES]).encode()[:MAX_REFUSAL_BYTES].decode(errors="ignore") or "refused"


def explain(error: Exception, sentence: str | None = None) -> Exception:
    """Marks a misuse of the library. The client gets the sentence, or else the message, so that must quote no data."""
    setattr(error, "raftd_explanation", sentence or str(error))
    return error


def get_explanation(error: BaseException) -> str | None:
    return vars(error).get("raftd_explanation")


def depends_on_host(error: BaseException) -> bool:
    """Returns whether another node might apply the same command without this error."""
    if isinstance(error, OSError):
        # A handler's own PermissionError has no errno. The other two blame an argument, as in datetime.fromtimestamp(1e18).
        return error.errno not in (None, errno.EOVERFLOW, errno.EINVAL)
    return isinstance(error, (MemoryError, ModuleNotFoundError))


def format_traceback(error: BaseException) -> str:
    """Returns printable lines of a bounded size."""
    text = f"{type(error).__name__}, which cannot be printed"
    with DIAGNOSTIC:
        text = "".join(traceback.format_exception(error, limit=-12))[:MAX_TRACEBACK_CHARACTERS]
    return "\n".join(line if line.isprintable() else ascii(line) for line in text.splitlines())


class TracebackLog:
    """Writes tracebacks to the node's log, at a rate that clients cannot raise."""

    def __init__(self) -> None:
        self._interval_end = 0.0
        self._count = 0

    def write(self, error: BaseException) -> None:
        now = time.monotonic()
        if now >= self._interval_end:
            self._interval_end = now + LOG_INTERVAL
            self._count = 0
        self._count += 1
        if self._count <= TRACEBACKS_PER_INTERVAL:
            with DIAGNOSTIC:
                # The message may quote a client, whose text must not pass for a line of the node.
                print(format_traceback(error).replace("\n", "\n  "), file=sys.stderr)
