"""The reads of a watched query. The node runs it again only if one of them changes."""

from bisect import bisect_left
from collections.abc import Iterator

from ._keys import MAX_KEY_BYTES, find_prefix_end
from ._service_state import ServiceState
from ._state import Message, Values
from ._values import encode_value

MAX_READS = 256  # Keys and prefixes together.
MAX_READS_BYTES = 16 * 1024


class WatchedState(ServiceState):
    """Records ranges and the use of the count. Every state records the keys that it looks up, in `_stored`."""

    __slots__ = ("_prefixes", "_has_counted")

    def __init__(self, values: Values, message: Message) -> None:
        super().__init__(values, message)
        self._prefixes: set[str] = set()
        self._has_counted = False

    def __len__(self) -> int:
        self._has_counted = True
        return super().__len__()

    def _open_range(self, prefix: str, start: str, reverse: bool) -> Iterator[tuple[str, str]]:
        self._prefixes.add(self._normalize_key(prefix))
        return super()._open_range(prefix, start, reverse)


def encode_reads(state: WatchedState) -> bytes | None:
    """Returns the value of "reads" in the response, or None if the handler has read the time."""
    if "utc_ms" in state._message:
        return None
    reads = sorted([*state._prefixes, *state._stored])
    if encoded := _encode_cut(state, reads, MAX_KEY_BYTES + 1):
        return encoded
    # The greatest length that fits loses the least. Length 0 always fits.
    too_long = bisect_left(range(max(map(len, reads)) + 1), True, key=lambda length: not _encode_cut(state, reads, length))
    return _encode_cut(state, reads, too_long - 1)


def _encode_cut(state: WatchedState, reads: list[str], length: int) -> bytes | None:
    """Replaces each of the sorted reads that has `length` characters or more with that prefix. Returns None if they exceed a limit."""
    keys = []
    prefixes = []
    slot = 0
    while slot < len(reads):
        text = reads[slot]
        if len(text) < length and text not in state._prefixes:
            keys.append(text)
            slot += 1
        else:
            prefixes.append(text[:length])
            slot = bisect_left(reads, find_prefix_end(text[:length]), slot)
        if len(keys) + len(prefixes) > MAX_READS:
            return None
    encoded = encode_value({"keys": keys, "prefixes": prefixes, "count": state._has_counted}).encode()
    return encoded if len(encoded) <= MAX_READS_BYTES else None
