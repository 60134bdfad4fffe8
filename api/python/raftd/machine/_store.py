"""The committed state: encoded values, their expiry times, and snapshots of both."""

from collections.abc import Iterator
from itertools import chain

from ._errors import Refused
from ._sorted_map import SortedMap

CHUNK_BYTES = 64 * 1024
MAX_EXPIRED_KEYS = 256  # For each log entry.
DEADLINE_DIGITS = 16
FOREIGN_SNAPSHOT = "the snapshot was not written by raftd.machine for Python"

# {"values": {KEY: JSON_TEXT}} or {"deadlines": {KEY: DIGITS}}. Backups contain this format, so it must stay readable.
Chunk = dict[str, dict[str, str]]
# The new JSON texts and the new deadlines of keys. None deletes either.
Changes = tuple[list[tuple[str, str | None]], dict[str, int | None]]


class Store:
    def __init__(self) -> None:
        self.values = SortedMap()
        self._deadlines = SortedMap()  # Cluster time in ms, padded so that it sorts as text.
        self._schedule = SortedMap()  # Its keys are a deadline followed by the key that has it.

    def get_size(self) -> int:
        return self.values.size_bytes + self._deadlines.size_bytes + self._schedule.size_bytes

    def get_next_deadline(self) -> int | None:
        first = self._schedule.get_first_key()
        return None if first is None else int(first[:DEADLINE_DIGITS])

    def commit(self, changes: Changes) -> list[object]:
        """Stores the changes. Returns them as one list, for the digest."""
        writes, deadlines = changes
        for key, text in writes:
            if text is None:
                self.values.delete(key)
            else:
                self.values.put(key, text)
        for key, time_ms in deadlines.items():
            self.set_deadline(key, time_ms)
        return [*writes, *deadlines.items()]

    def measure_growth(self, changes: Changes) -> int:
        """Returns the bytes that `commit` would add to the size, which may be negative."""
        writes, deadlines = changes
        growth = sum(self.values.measure_growth(key, text) for key, text in writes)
        for key, time_ms in deadlines.items():
            deadline = self._deadlines.get(key) or "0" * DEADLINE_DIGITS  # All deadlines have the same size.
            growth += self._deadlines.measure_growth(key, None if time_ms is None else deadline)
            growth += self._schedule.measure_growth(deadline + key, None if time_ms is None else "")
        return growth

    def set_deadline(self, key: str, time_ms: int | None) -> None:
        previous = self._deadlines.get(key)
        if previous is not None:
            self._deadlines.delete(key)
            self._schedule.delete(previous + key)
        if time_ms is not None:
            deadline = str(time_ms).zfill(DEADLINE_DIGITS)
            self._deadlines.put(key, deadline)
            self._schedule.put(deadline + key, "")

    def delete_expired(self, time_ms: int) -> list[str]:
        """Deletes up to MAX_EXPIRED_KEYS keys that are due, and returns them."""
        expired: list[str] = []
        for entry, _ in self._schedule.scan(""):
            if int(entry[:DEADLINE_DIGITS]) > time_ms or len(expired) == MAX_EXPIRED_KEYS:
                break
            expired.append(entry[DEADLINE_DIGITS:])
        for key in expired:
            self.set_deadline(key, None)
            self.values.delete(key)
        return expired

    def freeze(self) -> Iterator[Chunk]:
        """Returns the chunks of a snapshot, which later writes do not affect."""
        return chain(_make_chunks("values", self.values.freeze()), _make_chunks("deadlines", self._deadlines.freeze()))

    def restore_chunk(self, chunk: object) -> None:
        if not isinstance(chunk, dict) or len(chunk) != 1:
            raise Refused(FOREIGN_SNAPSHOT)
        [(kind, entries)] = chunk.items()
        if not isinstance(entries, dict) or set(map(type, entries.values())) != {str}:
            raise Refused(FOREIGN_SNAPSHOT)
        for key, text in entries.items():
            if kind == "values":
                self.values.put(key, text)
            elif kind == "deadlines" and text.isdecimal() and self.values.get(key) is not None:
                self.set_deadline(key, int(text))
            else:
                raise Refused(FOREIGN_SNAPSHOT)


def _make_chunks(kind: str, entries: Iterator[tuple[str, str]]) -> Iterator[Chunk]:
    chunk = {}
    size = 0
    for key, text in entries:
        chunk[key] = text
        size += len(key) + len(text)
        if size >= CHUNK_BYTES:
            yield {kind: chunk}
            chunk = {}
            size = 0
    if chunk:
        yield {kind: chunk}
