"""A service's view of the keys that the node stores."""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from ._lookahead import Lookahead
from ._state import Message
from ._values import encode_value, quote

MAX_BYTES = 32_000_000  # For both caches together.
ENTRY_OVERHEAD_BYTES = 150
PAGE_OVERHEAD_BYTES = 250
MIN_SCAN_KEYS = 16
MAX_SCAN_BYTES = 128 * 1024
MAX_PAGE_KEYS = 1024
MAX_GET_KEYS = 1024
MAX_CACHED_WRITES = 20_000  # Caching more would delay the response.
PROBE_INTERVAL = 16  # Misses.
LARGE = ""  # Stands for a value that a scan has omitted.


@dataclass(slots=True)
class _Page:
    """All keys of a range, sorted."""

    keys: list[str]
    end: str | None  # Exclusive. None is the end of all keys.


class Cache:
    """Keeps values, and the ranges in which it has every key. So it can also serve scans, and lookups of absent keys."""

    def __init__(self, read: Callable[[str], Message]) -> None:
        self.other = self  # The cache with which this one shares MAX_BYTES.
        self.lookahead = Lookahead([])
        self._read = read
        self._hits = 0  # Since the last miss.
        self._misses = 0
        self._last_miss = ""
        self._entry_bytes = ENTRY_OVERHEAD_BYTES  # The average in the last scan.
        self._last_count = 0
        self.clear()

    def clear(self) -> None:
        self._starts: list[str] = []  # The start of each page. Pages do not overlap.
        self._pages: list[_Page] = []
        self._texts: dict[str, str | None] = {}  # A scan in progress keeps the previous dict.
        self._count: int | None = None
        self._size = 0

    @property
    def count(self) -> int:
        if self._count is None:
            self._fetch_values([""])  # Every response has the count.
            return self._last_count
        return self._count

    def get(self, key: str) -> str | None:
        text = self._texts.get(key)
        if text or (text is None and (key in self._texts or self._find_page(key) >= 0)):
            self._hits += 1
            return text
        if text is None and not self._may_fit_all() and (guesses := self._list_unknown(self.lookahead.guess_keys(key))):
            self._hits = -len(guesses)  # Their hits must not count in favour of a page.
            return self._fetch_values([key, *guesses])[0]
        if text is None and self._fetch_neighbours(key):
            text = self._texts.get(key)
            if text != LARGE:
                return text
        return self._fetch_values([key])[0]

    def get_many(self, keys: list[str]) -> dict[str, str | None]:
        """Returns the text of each key, or LARGE if only its existence is cached."""
        texts = {key: self._texts.get(key) for key in keys}
        missing = self._list_unknown(keys)
        done = 0
        while done < len(missing):
            requested = missing[done:done + MAX_GET_KEYS]
            received = self._fetch_values(requested)
            texts.update(zip(requested, received))
            done += len(received)
        return texts

    def scan(self, start: str) -> Iterator[tuple[str, str]]:
        cursor: str | None = start
        while cursor is not None:
            number = self._find_page(cursor)
            page = self._pages[number] if number >= 0 else self._fetch_page(cursor, self._choose_limit())
            keys, texts = page.keys, self._texts
            for slot in range(bisect_left(keys, cursor), len(keys)):
                self._hits += 1
                yield keys[slot], texts[keys[slot]] or LARGE
            cursor = page.end

    def commit(self, writes: Sequence[tuple[str, str | None]]) -> None:
        """Records changes that the node's next read will reflect. No scan may be in progress."""
        if len(writes) > MAX_CACHED_WRITES:
            self.clear()
            return
        texts = self._texts
        for key, text in writes:
            previous = texts.get(key)
            if previous is not None and text is not None:
                self._size += _measure_text(text) - _measure_text(previous)
            else:
                number = self._find_page(key) if self._pages else -1
                if number < 0 and key not in texts:
                    self._count = None
                elif previous != text:
                    self._record_existence(number, key, text is not None)
                self._size += ENTRY_OVERHEAD_BYTES + _measure_text(key + (text or ""))
            texts[key] = text
        self._enforce_budget()

    def _record_existence(self, number: int, key: str, exists: bool) -> None:
        """Updates the count, and the page if there is one, for a key that was created or deleted."""
        if self._count is not None:
            self._count += 1 if exists else -1
        if number < 0:
            return
        page = self._pages[number]
        keys = page.keys
        if exists:
            insort(keys, key)
            if len(keys) > MAX_PAGE_KEYS:
                half = len(keys) // 2
                self._pages[number:number + 1] = _Page(keys[:half], keys[half]), _Page(keys[half:], page.end)
                self._starts.insert(number + 1, keys[half])
        else:
            del keys[bisect_left(keys, key)]
            if not keys:
                self._merge_empty_page(number)

    def _merge_empty_page(self, number: int) -> None:
        """Joins a page with its successor if it is empty. Otherwise, each scan of a queue would pass all its drained pages."""
        page = self._pages[number]
        if not page.keys and self._starts[number + 1:number + 2] == [page.end]:
            del self._pages[number], self._starts[number + 1]

    def _find_page(self, key: str) -> int:
        """Returns the number of the page whose range has the key, or -1."""
        number = bisect_right(self._starts, key) - 1
        if number >= 0 and (end := self._pages[number].end) is not None and key >= end:
            return -1
        return number

    def _list_unknown(self, keys: list[str]) -> list[str]:
        return [key for key in dict.fromkeys(keys) if key not in self._texts and self._find_page(key) < 0]

    def _may_fit_all(self) -> bool:
        return self._last_count * self._entry_bytes < MAX_BYTES

    def _fetch_neighbours(self, key: str) -> bool:
        """Fetches a page for a miss, if that is likely to pay. Returns whether the key is in a page now."""
        previous, self._last_miss = self._last_miss, key
        self._misses += 1
        if key < previous and key[:-2] == previous[:-2]:  # The handler seems to count down, but the node only scans up.
            number = bisect_right(self._starts, key) - 1
            gap_start = self._pages[number].end if number >= 0 else None
            self._fetch_page(max(key[:-2], gap_start or ""), 101)  # All values of two digits, and the end of the page.
            return self._find_page(key) >= 0
        if self._may_fit_all() or self._hits >= MIN_SCAN_KEYS // 2 or self._misses % PROBE_INTERVAL == 0:
            self._fetch_page(key, self._choose_limit())
            return True
        self._hits = 0  # The keys seem random, so a page would be evicted before its next use.
        return False

    def _choose_limit(self) -> int:
        """Returns the size of the next page, which doubles as long as pages are used up."""
        hits, self._hits = self._hits, 0
        return max(MIN_SCAN_KEYS, min(2 * hits, MAX_SCAN_BYTES // self._entry_bytes))

    def _fetch_values(self, keys: list[str]) -> list[str | None]:
        """Returns the texts of one or more of the first keys."""
        texts: list[str | None] = self._fetch(f'"get":{encode_value(keys)}')["values"]
        for key, text in zip(keys, texts):
            self._texts[key] = text
            self._size += ENTRY_OVERHEAD_BYTES + _measure_text(key + (text or ""))
        return texts

    def _fetch_page(self, start: str, limit: int) -> _Page:
        """Returns a new page from `start` on, which must be in no page."""
        response = self._fetch(f'"scan":{{"prefix":"","start":{quote(start)},"limit":{limit}}}')
        entries = {key: text or LARGE for key, text in response["entries"]}
        end = entries.popitem()[0] if response.get("more") else None
        keys = list(entries)
        if keys:
            self._entry_bytes = ENTRY_OVERHEAD_BYTES + _measure_text("".join([*keys, *entries.values()])) // len(keys)
        known = len(self._texts)
        self._texts.update(entries)
        self._size += PAGE_OVERHEAD_BYTES + (len(self._texts) - known) * self._entry_bytes

        number = bisect_right(self._starts, start)
        if number < len(self._starts) and (end is None or end > self._starts[number]):
            end = self._starts[number]
            del keys[bisect_left(keys, end):]
        page = _Page(keys, end)
        self._pages.insert(number, page)
        self._starts.insert(number, start)
        self._merge_empty_page(number)
        if number:
            self._merge_empty_page(number - 1)
        return page

    def _fetch(self, member: str) -> Message:
        self._enforce_budget()
        response = self._read(member)
        self._count = self._last_count = response["count"]
        return response

    def _enforce_budget(self) -> None:
        if self._size + self.other._size > MAX_BYTES:
            (self if self._size >= self.other._size else self.other).clear()


def _measure_text(text: str) -> int:
    return len(text) if text.isascii() else 4 * len(text)
