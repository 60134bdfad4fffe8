// A sorted map of strings in buffers. It stays outside V8's heap, whose limit may be far below the node's quota, and whose garbage
// may grow to several times the live data.
//
// A page is a sequence of records. A record has its own size and its key's size in 4 bytes each, the key in UTF-16, and the value in UTF-8.

const HEADER_BYTES = 8;
/** Size above which a page with several records is split. */
const PAGE_BYTES = 8192;
/** Size below which a page is merged with a neighbour. */
const SMALL_PAGE_BYTES = PAGE_BYTES / 8;
/** Capacity of a new page, relative to its contents. */
const HEADROOM = 1.25;

export class SortedMap {
  /** Number of keys. */
  size = 0;
  /** Total size of the records. */
  bytes = 0;
  /** Pages in key order. A page is empty only if the map is. */
  #pages = [new Page(Buffer.alloc(0))];
  /**
   * Result of the last search, until pages are replaced. A write follows a read of its key, and scans and restores go in key order.
   * @type {{ key: string, index: number, page: Page, offset: number } | undefined}
   */
  #lastPosition;

  /** @param {string} key */
  get(key) {
    const { page, offset } = this.#locateKey(key);
    return page.hasKeyAt(offset, key) ? page.readValue(offset) : undefined;
  }

  /**
   * Stores a value, which must have no lone surrogate. `undefined` deletes the key.
   * @param {string} key @param {string | undefined} value
   */
  set(key, value) {
    const { index, page, offset } = this.#locateKey(key);
    const oldSize = page.hasKeyAt(offset, key) ? page.readSize(offset) : 0;
    const newSize = value === undefined ? 0 : measureRecord(key, value);
    if (newSize !== oldSize) page.resizeRecord(offset, oldSize, newSize);
    if (value !== undefined) page.writeRecord(offset, newSize, key, value);
    this.size += Math.sign(newSize) - Math.sign(oldSize);
    this.bytes += newSize - oldSize;

    const isOversized = page.used > PAGE_BYTES && page.used > page.readSize(0);
    const isSparse = page.used * HEADROOM ** 2 < page.buffer.length;
    if (isOversized || isSparse) this.#repackPage(index);
  }

  /**
   * Returns the first key that is at least `start`, or `undefined`.
   * @param {string} start
   */
  findKey(start) {
    const { index, page, offset } = this.#locateKey(start);
    return offset < page.used ? page.readKey(offset) : this.#pages.at(index + 1)?.readKey(0);
  }

  /**
   * Returns the last key below `end`, or `undefined`.
   * @param {string} end
   */
  findKeyBefore(end) {
    const { index, page, offset } = this.#locateKey(end);
    if (offset > 0) return page.readKeyBefore(offset);
    const previous = this.#pages[index - 1];
    return previous?.readKeyBefore(previous.used);
  }

  /**
   * Yields the entries from `start` on. The map must not change during the iteration.
   * @param {string} start @returns {Generator<[string, string], undefined>}
   */
  *entries(start) {
    for (let index = this.#findPage(start); index < this.#pages.length; index++) {
      const page = this.#pages[index];
      for (let offset = page.seekKey(start); offset < page.used; offset += page.readSize(offset)) {
        yield [page.readKey(offset), page.readValue(offset)];
      }
    }
    return undefined;
  }

  /** @param {string} key */
  #locateKey(key) {
    const last = this.#lastPosition;
    if (last?.key === key) return last;
    const continues = last !== undefined && last.key < key && (this.#pages.at(last.index + 1)?.compareKey(0, key) ?? 1) > 0;
    const index = continues ? last.index : this.#findPage(key);
    const page = this.#pages[index];
    this.#lastPosition = { key, index, page, offset: page.seekKey(key, continues ? last.offset : 0) };
    return this.#lastPosition;
  }

  /** @param {string} key */
  #findPage(key) {
    let low = 0;
    let high = this.#pages.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#pages[middle].compareKey(0, key) <= 0) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /**
   * Replaces a page and its small neighbours with pages that fit their records.
   * @param {number} index
   */
  #repackPage(index) {
    this.#lastPosition = undefined;
    const pages = this.#pages;
    const first = index > 0 && pages[index - 1].used < SMALL_PAGE_BYTES ? index - 1 : index;
    const last = index + 1 < pages.length && pages[index + 1].used < SMALL_PAGE_BYTES ? index + 1 : index;
    const parts = pages.slice(first, last + 1).map((page) => page.buffer.subarray(0, page.used));
    const records = parts.length > 1 ? Buffer.concat(parts) : parts[0];
    pages.splice(first, parts.length, ...(records.length > 0 || this.size === 0 ? splitIntoPages(records) : []));
  }
}

/** @param {string} key @param {string} value */
export function measureRecord(key, value) {
  return HEADER_BYTES + 2 * key.length + Buffer.byteLength(value);
}

/**
 * Returns the smallest string that is greater than a key.
 * @param {string} key
 */
export function getSuccessor(key) {
  return key + "\0";
}

/** @param {Buffer} records @returns {Page[]} */
function splitIntoPages(records) {
  if (records.length <= PAGE_BYTES || records.length === records.readUInt32LE(0)) return [new Page(records)];
  let middle = records.readUInt32LE(0);
  while (middle + records.readUInt32LE(middle) <= records.length / 2) middle += records.readUInt32LE(middle);
  return [...splitIntoPages(records.subarray(0, middle)), ...splitIntoPages(records.subarray(middle))];
}

/** @param {Buffer} records @param {number} size */
function copyWithHeadroom(records, size) {
  const buffer = Buffer.allocUnsafeSlow(Math.floor(size * HEADROOM)); // A slice of Node's pool would keep the whole pool alive.
  buffer.set(records);
  return buffer;
}

class Page {
  /** @param {Buffer} records */
  constructor(records) {
    this.buffer = copyWithHeadroom(records, records.length);
    this.used = records.length;
  }

  /**
   * Returns the offset of the first record from `offset` on whose key is at least `key`, or `used`.
   * @param {string} key
   */
  seekKey(key, offset = 0) {
    while (offset < this.used && this.compareKey(offset, key) < 0) offset += this.readSize(offset);
    return offset;
  }

  /** @param {number} offset @param {string} key */
  hasKeyAt(offset, key) {
    return offset < this.used && this.compareKey(offset, key) === 0;
  }

  /**
   * Returns a negative number, 0 or a positive number if the record's key is less than, equal to or greater than `key`.
   * @param {number} offset @param {string} key
   */
  compareKey(offset, key) {
    const buffer = this.buffer;
    const length = buffer.readUInt32LE(offset + 4) >> 1;
    const common = Math.min(length, key.length);
    for (let i = 0, at = offset + HEADER_BYTES; i < common; i++, at += 2) {
      const difference = (buffer[at] | (buffer[at + 1] << 8)) - key.charCodeAt(i);
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }

  /** @param {number} offset */
  readSize(offset) {
    return this.buffer.readUInt32LE(offset);
  }

  /** @param {number} offset */
  readKey(offset) {
    return this.buffer.toString("utf16le", offset + HEADER_BYTES, this.#findValue(offset));
  }

  /** @param {number} end The offset at which a record ends. */
  readKeyBefore(end) {
    let offset = 0;
    while (offset + this.readSize(offset) < end) offset += this.readSize(offset);
    return this.readKey(offset);
  }

  /** @param {number} offset */
  readValue(offset) {
    return this.buffer.toString("utf8", this.#findValue(offset), offset + this.readSize(offset));
  }

  /** @param {number} offset @param {number} oldSize @param {number} newSize */
  resizeRecord(offset, oldSize, newSize) {
    const used = this.used + newSize - oldSize;
    if (used > this.buffer.length) this.buffer = copyWithHeadroom(this.buffer, used);
    this.buffer.copyWithin(offset + newSize, offset + oldSize, this.used);
    this.used = used;
  }

  /** @param {number} offset @param {number} size @param {string} key @param {string} value */
  writeRecord(offset, size, key, value) {
    this.buffer.writeUInt32LE(size, offset);
    this.buffer.writeUInt32LE(2 * key.length, offset + 4);
    this.buffer.write(key, offset + HEADER_BYTES, "utf16le");
    this.buffer.write(value, this.#findValue(offset), "utf8");
  }

  /** @param {number} offset */
  #findValue(offset) {
    return offset + HEADER_BYTES + this.buffer.readUInt32LE(offset + 4);
  }
}
