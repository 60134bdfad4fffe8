"""The results of calls, and the events of a watch."""

from dataclasses import dataclass, field
from typing import Any, Literal, TypeAlias

Consistency: TypeAlias = Literal["linearizable", "lease", "stale"]
Keys = list[str] | tuple[str, ...]


@dataclass(frozen=True)
class Entry:
    """A key with its value. `modified` is the log index of its last change, and serves as its version."""

    key: str
    value: Any
    modified: int


@dataclass(frozen=True)
class Response:
    """The result of a command or query, and the position in the log that it reflects."""

    index: int
    term: int
    result: Any


@dataclass(frozen=True)
class Reset:
    """All earlier events are void. A `Put` follows for each present key."""

    type: Literal["reset"] = field(default="reset", init=False, repr=False)


@dataclass(frozen=True)
class Put(Entry):
    """The key has this value."""

    type: Literal["put"] = field(default="put", init=False, repr=False)


@dataclass(frozen=True)
class Delete:
    """The key was deleted, or has expired."""

    key: str
    type: Literal["delete"] = field(default="delete", init=False, repr=False)


@dataclass(frozen=True)
class Synced:
    """The events so far add up to the state at this log index."""

    index: int
    type: Literal["synced"] = field(default="synced", init=False, repr=False)


Event: TypeAlias = Reset | Put | Delete | Synced
