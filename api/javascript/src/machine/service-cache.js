// The node's keys, read through a cache of key ranges. A range has all keys between its bounds, so it also proves that a key is absent.
import { END, fromSortable, toSortable } from "./service-keys.js";
import { Lookahead } from "./service-lookahead.js";
import { KEPT } from "./service-state.js";
import { getSuccessor } from "./sorted-map.js";

/**
 * @typedef {object} Range
 * @property {string} start
 * @property {string} end Exclusive bound.
 * @property {string[]} keys
 * @property {(string | null)[]} values JSON, or null for a large value that has not been read.
 * @property {number} uses Number of reads. It sizes the scan for a miss next to this range, so a run of reads gets growing pages.
 */

const CACHE_BYTES = 16 * 1024 * 1024;
const ENTRY_BYTES = 64;
/** More than a range takes. That keeps the list of ranges short, and insertions into it cheap. */
const RANGE_BYTES = 1024;
const PAGE_KEYS_MAX = 512;
const FIRST_ITERATION_KEYS = 16;
/** A descending loop usually wants the newest few dozen keys. */
const FIRST_DESCENT_KEYS = 32;
/** Number of misses that cost about as much as a full page. */
const MISSES_PER_PRELOAD = 16;

export class ServiceCache {
  lookahead = new Lookahead([]);
  #read;
  #bytesMax;
  /** @type {Range[]} Sorted and disjoint. */
  #ranges = [];
  /** @type {Map<string, string | undefined>} Keys that were fetched without a range, and their JSON if they exist. */
  #singles = new Map();
  #bytes = 0;
  /** @type {number | undefined} Number of all keys. A write outside the ranges makes it unknown. */
  #count;
  #lastCount = 0;
  #misses = 0;
  #hasOverflowed = false;

  /** @param {(members: string) => any} read Sends a `get` or `scan`, and returns the node's `continue`. */
  constructor(read, bytesMax = CACHE_BYTES) {
    this.#read = read;
    this.#bytesMax = bytesMax;
  }

  clear() {
    this.#ranges = [];
    this.#singles.clear();
    this.#bytes = this.#misses = 0;
    this.#count = undefined;
    this.#hasOverflowed = false;
  }

  get size() {
    if (this.#count === undefined) this.#fetchValues([""]);
    return /** @type {number} */ (this.#count);
  }

  /** @param {string} key */
  get(key) {
    if (this.#singles.has(key) || this.#fetchWithGuesses(key)) {
      const json = this.#singles.get(key);
      return json === undefined ? undefined : { json, deadline: KEPT };
    }
    const { keys, values } = this.#loadRange(key, 1);
    const at = seekKey(keys, key);
    if (keys[at] !== key) return undefined;
    let json = values[at];
    if (json === null) {
      json = /** @type {string} */ (this.#fetchValues([key])[0]);
      this.set(key, json);
    }
    return { json, deadline: KEPT };
  }

  /**
   * Returns the first key that is at least `start`, or `undefined`.
   * @param {string} start
   */
  findKey(start) {
    while (start !== END) {
      const { keys, end } = this.#loadRange(start, FIRST_ITERATION_KEYS);
      const at = seekKey(keys, start);
      if (at < keys.length) return keys[at];
      start = end;
    }
    return undefined;
  }

  /**
   * Returns the last key below `end`, or `undefined`.
   * @param {string} end
   */
  findKeyBefore(end) {
    while (end !== "") {
      const { keys, start } = this.#loadRangeBelow(end);
      const at = seekKey(keys, end);
      if (at > 0) return keys[at - 1];
      end = start;
    }
    return undefined;
  }

  /** @param {string[]} keys */
  countAbsent(keys) {
    if (keys.length === 1) return this.get(keys[0]) ? 0 : 1; // A loop that checks the size after each write gains from a range.
    const unknown = [];
    let absent = 0;
    for (const key of keys) {
      const range = this.#findRange(key);
      if (!range) unknown.push(key);
      else if (range.keys[seekKey(range.keys, key)] !== key) absent++;
    }
    for (let done = 0; done < unknown.length; ) {
      const values = this.#fetchValues(unknown.slice(done, done + PAGE_KEYS_MAX));
      absent += values.filter((json) => json === null).length;
      done += values.length;
    }
    return absent;
  }

  /**
   * Records a change that the node has by the next read. `undefined` deletes the key.
   * @param {string} key @param {string | undefined} json
   */
  set(key, json) {
    if (this.#singles.has(key)) {
      this.#bytes += (json?.length ?? 0) - (this.#singles.get(key)?.length ?? 0);
      this.#singles.set(key, json);
      this.#evictIfFull();
    }
    const range = this.#findRange(key);
    if (!range) {
      this.#count = undefined;
      return;
    }
    const { keys, values } = range;
    const at = seekKey(keys, key);
    const existed = keys[at] === key;
    const exists = json !== undefined;
    this.#bytes += (exists ? measureEntry(key, json) : 0) - (existed ? measureEntry(key, values[at]) : 0);
    if (this.#count !== undefined) this.#count += Number(exists) - Number(existed);
    if (existed && exists) {
      values[at] = json;
    } else if (exists) {
      keys.splice(at, 0, key);
      values.splice(at, 0, json);
      if (keys.length > PAGE_KEYS_MAX) this.#splitRange(range);
    } else if (existed) {
      keys.splice(at, 1);
      values.splice(at, 1);
      if (keys.length === 0) {
        const index = this.#seekRange(key);
        this.#mergeEmptyRange(index + 1);
        this.#mergeEmptyRange(index);
      }
    }
    this.#evictIfFull();
  }

  /**
   * Returns the index of the first range that ends after a key.
   * @param {string} key
   */
  #seekRange(key) {
    let low = 0;
    for (let high = this.#ranges.length; low < high; ) {
      const middle = (low + high) >> 1;
      if (this.#ranges[middle].end <= key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** @param {string} key */
  #findRange(key) {
    const range = this.#ranges.at(this.#seekRange(key));
    return range && range.start <= key ? range : undefined;
  }

  /**
   * Returns the range of a key. A miss fetches at least `limit` keys.
   * @param {string} key @param {number} limit
   */
  #loadRange(key, limit) {
    let range = this.#findRange(key);
    if (!range && ++this.#misses % MISSES_PER_PRELOAD === 0) {
      this.#preloadPage();
      range = this.#findRange(key);
    }
    range ??= this.#fetchRange(key, growLimit(limit, this.#ranges[this.#seekRange(key) - 1]));
    range.uses++;
    return range;
  }

  /**
   * Returns the range that has the keys just below `end`.
   * @param {string} end
   */
  #loadRangeBelow(end) {
    const index = this.#seekRange(end);
    let range = this.#ranges[index - 1]?.end === end ? this.#ranges[index - 1] : this.#ranges.at(index);
    if (!range || range.start >= end) range = this.#fetchRangeBelow(end, growLimit(FIRST_DESCENT_KEYS, range));
    range.uses++;
    return range;
  }

  #mayFitAll() {
    return !this.#hasOverflowed && this.#lastCount * ENTRY_BYTES <= this.#bytesMax;
  }

  /**
   * Fetches a key with those that the next commands may read. Returns false if a range should serve it instead.
   * @param {string} key
   */
  #fetchWithGuesses(key) {
    if (this.#mayFitAll() || this.#findRange(key)) return false;
    const guesses = this.lookahead.guessKeys(key).filter((guess) => !this.#singles.has(guess) && !this.#findRange(guess));
    if (guesses.length === 0) return false;
    this.#evictIfFull();
    const keys = [...new Set([key, ...guesses])];
    this.#fetchValues(keys).forEach((json, at) => {
      this.#singles.set(keys[at], json ?? undefined);
      this.#bytes += measureEntry(keys[at], json);
    });
    return true;
  }

  /** Fetches a page in the first gap, if all keys may fit. So reads in random order soon stop missing. */
  #preloadPage() {
    if (!this.#mayFitAll()) return;
    let gap = "";
    for (const { start, end } of this.#ranges) {
      if (start !== gap) break;
      gap = end;
    }
    this.#fetchRange(gap, PAGE_KEYS_MAX);
  }

  /**
   * Adds a range that begins in a gap, and returns it.
   * @param {string} start @param {number} limit
   */
  #fetchRange(start, limit) {
    const { keys, values, more } = this.#fetchEntries(`"start":${JSON.stringify(fromSortable(start))}`, limit);
    return this.#insertRange({ start, end: more ? getSuccessor(keys[keys.length - 1]) : END, keys, values, uses: 0 });
  }

  /**
   * Adds a range that ends in a gap, and returns it.
   * @param {string} end @param {number} limit
   */
  #fetchRangeBelow(end, limit) {
    const { keys, values, more } = this.#fetchEntries(`"before":${JSON.stringify(end === END ? null : fromSortable(end))}`, limit);
    keys.reverse();
    values.reverse();
    return this.#insertRange({ start: more ? keys[0] : "", end, keys, values, uses: 0 });
  }

  /** @param {string} bound A member of the `scan`. @param {number} limit */
  #fetchEntries(bound, limit) {
    /** @type {{ count: number, entries: [string, string | null][], more?: boolean }} */
    const { count, entries, more } = this.#read(`"scan":{"prefix":"",${bound},"limit":${limit}}`);
    this.#evictIfFull();
    this.#count = this.#lastCount = count;
    return { keys: entries.map((entry) => toSortable(entry[0])), values: entries.map((entry) => entry[1]), more };
  }

  /**
   * Adds a range, and returns it. It replaces the ranges that end inside it, and ends before any other.
   * @param {Range} range
   */
  #insertRange(range) {
    const { keys, values } = range;
    const first = this.#seekRange(range.start);
    const last = this.#seekRange(range.end);
    const next = this.#ranges.at(last);
    if (next && next.start < range.end) {
      range.end = next.start;
      keys.length = values.length = seekKey(keys, next.start);
    }
    for (const covered of this.#ranges.splice(first, last - first, range)) this.#bytes -= measureRange(covered);
    this.#bytes += measureRange(range);
    return range;
  }

  /**
   * Returns the values of at least the first key, with null for an absent one.
   * @param {string[]} keys @returns {(string | null)[]}
   */
  #fetchValues(keys) {
    const { count, values } = this.#read(`"get":${JSON.stringify(keys.map(fromSortable))}`);
    this.#count = this.#lastCount = count;
    return values;
  }

  /** @param {Range} range */
  #splitRange(range) {
    const keys = range.keys.splice(PAGE_KEYS_MAX / 2);
    const upper = { start: keys[0], end: range.end, keys, values: range.values.splice(PAGE_KEYS_MAX / 2), uses: 0 };
    range.end = upper.start;
    this.#ranges.splice(this.#seekRange(upper.start), 0, upper);
    this.#bytes += RANGE_BYTES;
  }

  /**
   * Joins the range at an index to the one before it, if it is empty and adjacent. Otherwise the search for the end of a queue would
   * pass ever more empty ranges.
   * @param {number} index
   */
  #mergeEmptyRange(index) {
    const previous = this.#ranges[index - 1];
    const range = this.#ranges[index];
    if (range?.keys.length !== 0 || previous?.end !== range.start) return;
    previous.end = range.end;
    previous.uses += range.uses;
    this.#ranges.splice(index, 1);
    this.#bytes -= RANGE_BYTES;
  }

  #evictIfFull() {
    if (this.#bytes <= this.#bytesMax) return;
    this.clear();
    this.#hasOverflowed = true;
  }
}

/**
 * Returns the index of the first key that is at least `key`.
 * @param {string[]} keys @param {string} key
 */
function seekKey(keys, key) {
  let low = 0;
  for (let high = keys.length; low < high; ) {
    const middle = (low + high) >> 1;
    if (keys[middle] < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Returns the size of a scan beside a range. It is at least `limit`, and grows with the reads of that range since the last such scan.
 * @param {number} limit @param {Range | undefined} neighbour
 */
function growLimit(limit, neighbour) {
  if (!neighbour) return limit;
  const { uses } = neighbour;
  neighbour.uses = 0;
  return Math.min(Math.max(limit, 2 * uses), PAGE_KEYS_MAX);
}

/** @param {string} key @param {string | null} json */
function measureEntry(key, json) {
  return ENTRY_BYTES + key.length + (json?.length ?? 0);
}

/** @param {Range} range */
function measureRange({ keys, values }) {
  return keys.reduce((sum, key, at) => sum + measureEntry(key, values[at]), RANGE_BYTES);
}
