"""A client for raftd: keys, watches and locks that survive the failure of nodes. Start with `Client`."""

from ._client import Client
from ._errors import Conflict, LockLost, RaftdError, Rejected, ResultOmitted, Unavailable, UnknownOutcome
from ._lock import Lock
from ._mirror import Mirror
from ._types import Consistency, Delete, Entry, Event, Put, Reset, Response, Synced
from ._watch import Watch

__version__ = "0.6.0"

__all__ = [
    "Client", "Lock", "Mirror", "Watch",
    "Consistency", "Entry", "Response",
    "Event", "Delete", "Put", "Reset", "Synced",
    "RaftdError", "Conflict", "LockLost", "Rejected", "ResultOmitted", "Unavailable", "UnknownOutcome",
]
