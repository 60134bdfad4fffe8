// The committed state: encoded values, their deadlines, and the frozen view for a snapshot.
import { Refused } from "./refusal.js";
import { getSuccessor, measureRecord, SortedMap } from "./sorted-map.js";

/** @typedef {{ json: string, deadline: number | null }} Entry A value, and the cluster time at which it expires. */
/** @typedef {{ key: string, before: Entry | undefined, after: Entry | undefined }} Change */

const FORMAT = "raftd-client/machine 1";
const CHUNK_CHARACTERS = 64 * 1024;
const EXPIRED_KEYS_MAX = 256;
const DEADLINE_DIGITS = 16;
/** Resident memory for each byte of records: pages have headroom, and the allocator leaves gaps. */
const MEMORY_FACTOR = 1.5;
const ABSENT = "";

export class Store {
  /** Packed entries by key. */
  #entries = new SortedMap();
  /** Keys that expire, each after its padded deadline. */
  #schedule = new SortedMap();
  /**
   * The frozen view. Keys below `start` have been sent. For each other key that has changed, `saved` has the packed entry at the freeze.
   * @type {{ start: string, saved: SortedMap } | undefined}
   */
  #view;

  get size() {
    return this.#entries.size;
  }

  /** Estimate of the memory in use. It depends only on the contents, so it is the same on every node. */
  get bytes() {
    return Math.ceil((this.#entries.bytes + this.#schedule.bytes) * MEMORY_FACTOR);
  }

  get nextDeadline() {
    return this.findNextDeadline()?.deadline ?? null;
  }

  /** Returns the earliest deadline with its first key, or `undefined`. */
  findNextDeadline() {
    const first = this.#schedule.findKey("");
    return first === undefined ? undefined : { deadline: Number(first.slice(0, DEADLINE_DIGITS)), key: first.slice(DEADLINE_DIGITS) };
  }

  /** @param {string} key */
  get(key) {
    return unpackEntry(this.#entries.get(key));
  }

  /** @param {string} start */
  findKey(start) {
    return this.#entries.findKey(start);
  }

  /** @param {string} end */
  findKeyBefore(end) {
    return this.#entries.findKeyBefore(end);
  }

  /**
   * Applies changes, and returns their digest.
   * @param {Change[]} changes
   */
  commit(changes) {
    let digest = 0;
    for (const change of changes) {
      this.#applyChange(change);
      digest = extendHash(extendHash(digest, change.key), packEntry(change.after));
    }
    return digest >>> 0;
  }

  /**
   * Returns the deletions of the first keys that are due.
   * @param {number} time @returns {Change[]}
   */
  listExpired(time) {
    const changes = [];
    for (const [scheduled] of this.#schedule.entries("")) {
      if (Number(scheduled.slice(0, DEADLINE_DIGITS)) > time || changes.length === EXPIRED_KEYS_MAX) break;
      const key = scheduled.slice(DEADLINE_DIGITS);
      changes.push({ key, before: this.get(key), after: undefined });
    }
    return changes;
  }

  /** @param {number} time */
  deleteExpired(time) {
    for (let changes; (changes = this.listExpired(time)).length > 0; ) this.commit(changes);
  }

  freeze() {
    this.#view = { start: "", saved: new SortedMap() };
  }

  release() {
    this.#view = undefined;
  }

  /** Returns the next chunk of the view, or `undefined` after the last. Equal states have equal chunks, whatever their history. */
  readChunk() {
    const view = this.#view;
    if (!view) return undefined;
    const entries = [];
    let characters = 0;
    for (const [key, packed] of mergeEntries(this.#entries.entries(view.start), view.saved.entries(view.start))) {
      const entry = unpackEntry(packed);
      if (!entry) continue;
      entries.push([key, entry.json, entry.deadline]);
      view.start = getSuccessor(key);
      characters += key.length + packed.length;
      if (characters >= CHUNK_CHARACTERS) break;
    }
    for (let key; (key = view.saved.findKey("")) !== undefined && key < view.start; ) view.saved.set(key, undefined);
    return entries.length > 0 ? { format: FORMAT, entries } : undefined;
  }

  /** @param {any} chunk */
  restoreChunk(chunk) {
    if (chunk?.format !== FORMAT) throw new Refused("the snapshot was not written by raftd-client/machine");
    for (const [key, json, deadline] of chunk.entries) this.#applyChange({ key, before: undefined, after: { json, deadline } });
  }

  /** @param {Change} change */
  #applyChange({ key, before, after }) {
    const view = this.#view;
    if (view && key >= view.start && view.saved.get(key) === undefined) view.saved.set(key, packEntry(before));
    this.#entries.set(key, after && packEntry(after));
    if (before?.deadline === after?.deadline) return;
    if (before && before.deadline !== null) this.#schedule.set(padDeadline(before.deadline) + key, undefined);
    if (after && after.deadline !== null) this.#schedule.set(padDeadline(after.deadline) + key, "");
  }
}

/**
 * Returns about how many bytes the changes would add to a store, which may be negative.
 * @param {Change[]} changes
 */
export function measureGrowth(changes) {
  const bytes = changes.reduce((sum, { key, before, after }) => sum + measureEntry(key, after) - measureEntry(key, before), 0);
  return Math.ceil(bytes * MEMORY_FACTOR);
}

/**
 * Returns the size of a key's records without the digits of the packed deadline, so that a renewal is no growth.
 * @param {string} key @param {Entry | undefined} entry
 */
function measureEntry(key, entry) {
  if (!entry) return 0;
  return measureRecord(key, entry.json) + (entry.deadline === null ? 0 : measureRecord(padDeadline(entry.deadline) + key, ""));
}

/** @param {Entry | undefined} entry */
function packEntry(entry) {
  return entry ? `${entry.deadline ?? ""} ${entry.json}` : ABSENT;
}

/** @returns {Entry | undefined} */
function unpackEntry(packed = ABSENT) {
  if (packed === ABSENT) return undefined;
  const space = packed.indexOf(" ");
  return { json: packed.slice(space + 1), deadline: space > 0 ? Number(packed.slice(0, space)) : null };
}

/** @param {number} deadline */
function padDeadline(deadline) {
  return String(deadline).padStart(DEADLINE_DIGITS, "0");
}

/**
 * Merges two sorted sequences. For a key that is in both, yields the entry of `overrides`.
 * @param {Iterable<[string, string]>} entries @param {Generator<[string, string], undefined>} overrides
 */
function* mergeEntries(entries, overrides) {
  let override = overrides.next().value;
  for (const entry of entries) {
    for (; override && override[0] < entry[0]; override = overrides.next().value) yield override;
    if (override?.[0] !== entry[0]) yield entry;
  }
  if (override) yield override;
  yield* overrides;
}

/**
 * Adds a text and its length to a hash, with the steps of FNV-1a. A call into `node:crypto` would cost as much as a small command.
 * @param {number} hash @param {string} text
 */
function extendHash(hash, text) {
  const prime = 0x01000193;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), prime);
  return Math.imul(hash ^ ~text.length, prime);
}
