// The reads of a watched query. The node runs it again only if one of them changes.
import { fromSortable } from "./service-keys.js";

/** Keys and prefixes together. */
const MAX_READS = 256;
const MAX_READS_BYTES = 16 * 1024;

export class Reads {
  /** @type {Set<string>} In sortable form. */
  keys = new Set();
  /** @type {Set<string>} In sortable form. */
  prefixes = new Set();
  hasCount = false;
  hasTime = false;

  /** Returns the value of "reads" in the response, or `undefined` if the handler has read the time. */
  encode() {
    if (this.hasTime) return undefined;
    const sorted = [...this.prefixes, ...this.keys].sort();
    let encoded = this.#encodeCut(sorted, Infinity);
    if (encoded) return encoded;
    // The greatest length that fits loses the least. Length 0 always fits.
    let low = 0;
    let high = sorted.reduce((longest, read) => Math.max(longest, read.length), 0);
    while (low <= high) {
      const middle = (low + high) >> 1;
      const attempt = this.#encodeCut(sorted, middle);
      if (attempt) low = middle + 1;
      else high = middle - 1;
      encoded = attempt ?? encoded;
    }
    return encoded;
  }

  /**
   * Replaces each read that has `length` code points or more with that prefix. Returns `undefined` if they exceed a limit.
   * @param {string[]} sorted @param {number} length
   */
  #encodeCut(sorted, length) {
    const keys = [];
    const prefixes = [];
    for (const read of sorted) {
      const text = fromSortable(read);
      if (prefixes.length > 0 && text.startsWith(prefixes[prefixes.length - 1])) continue;
      const characters = [...text];
      if (characters.length < length && !this.prefixes.has(read)) keys.push(text);
      else prefixes.push(characters.slice(0, length).join(""));
      if (keys.length + prefixes.length > MAX_READS) return undefined;
    }
    const encoded = JSON.stringify({ keys, prefixes, count: this.hasCount });
    return Buffer.byteLength(encoded) <= MAX_READS_BYTES ? encoded : undefined;
  }
}
