"""A service's view of the keys that the node stores."""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from ._keys import END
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
KEYS_PER_MISS = 40  # Fetching this many keys in large pages takes about as long as one miss.
LARGE = ""  # Stands for a value that a scan has omitted.


@dataclass(slots=True)
class _Page:
    """All keys of a range, sorted."""

    keys: list[str]
    end: str  # Exclusive.


class Cache:
    """Keeps values, and the ranges in which it has every key. So it can also serve scans, and lookups of absent keys."""

    def __init__(self, read: Callable[[str], Message]) -> None:
        self.other = self  # The cache with which this one shares MAX_BYTES.
        self.lookahead = Lookahead([])
        self._read = read
        self._hits = 0  # Since the last miss.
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
        self._misses = 0  # Of lookups.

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
        """Yields the entries from `start` on."""
        while start != END:
            while (number := self._find_page(start)) < 0:
                self._fetch_page(start, self._choose_limit())
            page, texts = self._pages[number], self._texts
            keys = page.keys
            for slot in range(bisect_left(keys, start), len(keys)):
                self._hits += 1
                yield keys[slot], texts[keys[slot]] or LARGE
            start = page.end

    def scan_down(self, end: str) -> Iterator[tuple[str, str]]:
        """Yields the entries below `end`, in descending order."""
        while end:
            while (number := self._find_page_below(end)) < 0:
                self._fetch_page_below(end, self._choose_limit(2 * MIN_SCAN_KEYS))
            start, keys, texts = self._starts[number], self._pages[number].keys, self._texts
            for slot in reversed(range(bisect_left(keys, end))):
                self._hits += 1
                yield keys[slot], texts[keys[slot]] or LARGE
            end = start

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
        return number if number >= 0 and key < self._pages[number].end else -1

    def _find_page_below(self, end: str) -> int:
        """Returns the number of the page whose range has the keys just below `end`, or -1."""
        number = bisect_left(self._starts, end) - 1
        return number if number >= 0 and end <= self._pages[number].end else -1

    def _find_gap_start(self, key: str) -> str:
        """Returns the end of the last page below a key that is in no page."""
        number = bisect_left(self._starts, key)
        return self._pages[number - 1].end if number else ""

    def _list_unknown(self, keys: list[str]) -> list[str]:
        return [key for key in dict.fromkeys(keys) if key not in self._texts and self._find_page(key) < 0]

    def _may_fit_all(self) -> bool:
        return self._last_count * self._entry_bytes < MAX_BYTES

    def _fetch_neighbours(self, key: str) -> bool:
        """Fetches a page for a miss, if that is likely to pay. Returns whether the key is in a page now."""
        previous, self._last_miss = self._last_miss, key
        self._misses += 1
        if key < previous and key[:-2] == previous[:-2]:  # The handler seems to count down.
            self._fetch_page(max(key[:-2], self._find_gap_start(key)), 101)  # All values of two digits, and the end of the page.
            return self._find_page(key) >= 0
        if self._may_fit_all() and self._misses > MIN_SCAN_KEYS + self._last_count // KEYS_PER_MISS:
            self._fetch_all()
            return self._find_page(key) >= 0
        if self._may_fit_all() or self._hits >= MIN_SCAN_KEYS // 2 or self._misses % PROBE_INTERVAL == 0:
            self._fetch_page(key, self._choose_limit())
            return True
        self._hits = 0  # The keys seem random, so a page would be evicted before its next use.
        return False

    def _fetch_all(self) -> None:
        """Replaces the small pages of scattered lookups, whose gaps would take several misses each."""
        self.clear()
        start = ""
        while start != END and self._may_fit_all():
            self._fetch_page(start, self._choose_limit(MAX_PAGE_KEYS))
            start = self._pages[-1].end

    def _choose_limit(self, wanted: int = 0) -> int:
        """Returns the size of the next page, which doubles as long as pages are used up."""
        hits, self._hits = self._hits, 0
        return max(MIN_SCAN_KEYS, min(max(wanted, 2 * hits), MAX_SCAN_BYTES // self._entry_bytes))

    def _fetch_values(self, keys: list[str]) -> list[str | None]:
        """Returns the texts of one or more of the first keys."""
        texts: list[str | None] = self._fetch(f'"get":{encode_value(keys)}')["values"]
        for key, text in zip(keys, texts):
            self._texts[key] = text
            self._size += ENTRY_OVERHEAD_BYTES + _measure_text(key + (text or ""))
        return texts

    def _fetch_page(self, start: str, limit: int) -> None:
        """Adds a page from `start` on, which must be in no page."""
        keys, has_more = self._fetch_entries(f'"start":{quote(start)}', limit)
        end = keys[-1] if has_more else END
        number = bisect_right(self._starts, start)
        self._insert_page(start, min([end, *self._starts[number:number + 1]]), keys)

    def _fetch_page_below(self, end: str, limit: int) -> None:
        """Adds a page up to `end`. The keys just below it must be in no page."""
        keys, has_more = self._fetch_entries(f'"before":{"null" if end == END else quote(end)}', limit)
        start = keys[-1] if has_more else ""
        self._insert_page(max(start, self._find_gap_start(end)), end, keys[::-1])

    def _fetch_entries(self, bound: str, limit: int) -> tuple[list[str], bool]:
        """Stores the values of a scan. Returns its keys, and whether more follow."""
        response = self._fetch(f'"scan":{{"prefix":"",{bound},"limit":{limit}}}')
        entries = {key: text or LARGE for key, text in response["entries"]}
        if entries:
            self._entry_bytes = ENTRY_OVERHEAD_BYTES + _measure_text("".join([*entries, *entries.values()])) // len(entries)
        known = len(self._texts)
        self._texts.update(entries)
        self._size += (len(self._texts) - known) * self._entry_bytes
        return list(entries), bool(response.get("more"))

    def _insert_page(self, start: str, end: str, keys: list[str]) -> None:
        """Adds a page in a gap, with those of the sorted keys that are in its range."""
        number = bisect_right(self._starts, start)
        self._pages.insert(number, _Page(keys[bisect_left(keys, start):bisect_left(keys, end)], end))
        self._starts.insert(number, start)
        self._size += PAGE_OVERHEAD_BYTES
        self._merge_empty_page(number)
        if number:
            self._merge_empty_page(number - 1)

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
