"""Exceptions of handlers."""

import errno
import sys
import time
import traceback

LOG_INTERVAL = 10  # Seconds.
TRACEBACKS_PER_INTERVAL = 10
MAX_TRACEBACK_CHARACTERS = 4096


class Refused(Exception):
    """Rejects a command or query. The client gets 422 with the text, and the state stays unchanged."""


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
            text = "".join(traceback.format_exception(error, limit=-12))[:MAX_TRACEBACK_CHARACTERS]
            # The message may quote a client, whose text must not pass for a line of the node.
            lines = (line if line.isprintable() else ascii(line) for line in text.splitlines())
            print("\n  ".join(lines), file=sys.stderr)
