"""A sorted map of strings whose contents can be set aside without copying them."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from dataclasses import dataclass

MAX_PAGE_KEYS = 512
ENTRY_OVERHEAD_BYTES = 136  # The headers and padding of two strings in CPython, and their slots in a page.


@dataclass(slots=True)
class _Page:
    keys: list[str]
    values: list[str]
    is_frozen: bool = False  # A snapshot may refer to the page, so a write must copy it first.


class SortedMap:
    """Keeps its keys in a list of sorted pages. Values must be ASCII."""

    def __init__(self) -> None:
        self.count = 0
        self.size_bytes = 0  # Depends on the contents alone, so that all nodes agree.
        self._pages = [_Page([], [])]
        self._bounds = [""]  # The least key that belongs in each page.

    def get(self, key: str) -> str | None:
        page = self._pages[bisect_right(self._bounds, key) - 1]
        keys = page.keys
        slot = bisect_left(keys, key)
        return page.values[slot] if slot < len(keys) and keys[slot] == key else None

    def put(self, key: str, value: str) -> None:
        number, page, slot = self._find_writable(key)
        keys = page.keys
        if slot < len(keys) and keys[slot] == key:
            self.size_bytes += len(value) - len(page.values[slot])
            page.values[slot] = value
            return
        keys.insert(slot, key)
        page.values.insert(slot, value)
        self.count += 1
        self.size_bytes += _measure_entry(key, value)
        if len(keys) > MAX_PAGE_KEYS:
            half = len(keys) // 2
            self._pages[number] = _Page(keys[:half], page.values[:half])
            self._pages.insert(number + 1, _Page(keys[half:], page.values[half:]))
            self._bounds.insert(number + 1, keys[half])

    def delete(self, key: str) -> None:
        """Deletes a key, which must exist."""
        number, page, slot = self._find_writable(key)
        self.count -= 1
        self.size_bytes -= _measure_entry(page.keys.pop(slot), page.values.pop(slot))
        if not page.keys and len(self._pages) > 1:
            del self._pages[number]
            del self._bounds[number]
            self._bounds[0] = ""

    def measure_growth(self, key: str, value: str | None) -> int:
        """Returns the change of `size_bytes` if the key got this value, or were deleted for None."""
        before, after = (0 if text is None else _measure_entry(key, text) for text in (self.get(key), value))
        return after - before

    def get_first_key(self) -> str | None:
        return self._pages[0].keys[0] if self.count else None

    def scan(self, start: str) -> Iterator[tuple[str, str]]:
        """Yields the entries from `start` on. The map must not change meanwhile."""
        for number in range(bisect_right(self._bounds, start) - 1, len(self._pages)):
            page = self._pages[number]
            for slot in range(bisect_left(page.keys, start), len(page.keys)):
                yield page.keys[slot], page.values[slot]

    def scan_down(self, end: str) -> Iterator[tuple[str, str]]:
        """Yields the entries below `end`, in descending order. The map must not change meanwhile."""
        for number in reversed(range(bisect_left(self._bounds, end))):
            page = self._pages[number]
            for slot in reversed(range(bisect_left(page.keys, end))):
                yield page.keys[slot], page.values[slot]

    def freeze(self) -> Iterator[tuple[str, str]]:
        """Returns an iterator over the current entries, which later writes do not affect."""
        for page in self._pages:
            page.is_frozen = True
        return _drain_pages(self._pages[::-1])

    def _find_writable(self, key: str) -> tuple[int, _Page, int]:
        """Returns the number of the key's page, that page, and the key's slot in it."""
        number = bisect_right(self._bounds, key) - 1
        page = self._pages[number]
        if page.is_frozen:
            page = self._pages[number] = _Page(page.keys.copy(), page.values.copy())
        return number, page, bisect_left(page.keys, key)


def _drain_pages(stack: list[_Page]) -> Iterator[tuple[str, str]]:
    """Yields the entries, and drops each page after its last one, which frees the values that have since been overwritten."""
    while stack:
        page = stack.pop()
        yield from zip(page.keys, page.values)


def _measure_entry(key: str, value: str) -> int:
    return ENTRY_OVERHEAD_BYTES + len(key) * (1 if key.isascii() else 4) + len(value)
