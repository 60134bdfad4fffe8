// The state that a service's handler gets: a transaction with the node's limits, whose writes read nothing.
import { explain } from "./refusal.js";
import { fromSortable, importKey } from "./service-keys.js";
import { guardState, Transaction } from "./transaction.js";
import { describeLoss } from "./values.js";

/** @typedef {import("./transaction.js").Store & { countAbsent(keys: string[]): number }} Keys The node's keys, in sortable form. */
/**
 * @typedef {object} Call One call of a handler.
 * @property {Map<string, import("./transaction.js").Draft>} drafts
 * @property {import("./transaction.js").Stamp | undefined} stamp A query has none. Its `time_ms` is 0, so deadlines are durations.
 * @property {number | undefined} now Without it, the first use reads the clock.
 * @property {boolean} isOver
 */

/** The deadline of every stored key. Only the node has the real one. */
export const KEPT = -1;
/** The entry that is assumed for a key that is written before it is read. It differs from every value. */
const UNREAD = { json: "", deadline: KEPT };
const TTL_MS_MAX = 1e15;

export class ServiceState {
  #keys;
  #call;
  #transaction;
  /** @type {string[]} Keys that are assumed to be stored, and that `size` has not checked yet. */
  #unread = [];
  /** Number of keys for which that assumption was wrong. */
  #absent = 0;

  /** @param {Keys} keys @param {Call} call */
  constructor(keys, call) {
    this.#keys = keys;
    this.#call = call;
    this.#transaction = new Transaction(keys, call.drafts, call.stamp);
  }

  get size() {
    const transaction = this.#getTransaction();
    this.#absent += this.#keys.countAbsent(this.#unread);
    this.#unread = [];
    return transaction.size + this.#absent;
  }

  /** @param {string} key */
  has(key) {
    return this.#getTransaction().has(importKey(key));
  }

  /** @param {string} key */
  get(key) {
    return this.#getTransaction().get(importKey(key));
  }

  /** @param {string} key @param {unknown} value */
  set(key, value) {
    const transaction = this.#getTransaction();
    const sortable = importKey(key);
    const draft = this.#call.drafts.get(sortable);
    // Changes in place are checked at the end. Otherwise a loop that appends to a list and stores it would take quadratic time.
    const loss = draft?.exists && draft.value === value ? undefined : describeLoss(key, value);
    if (loss) throw explain(new TypeError(loss));
    if (!draft) {
      Transaction.assumeEntry(transaction, sortable, UNREAD);
      this.#unread.push(sortable);
    }
    transaction.set(sortable, value);
  }

  /** @param {string} key */
  delete(key) {
    return this.#getTransaction().delete(importKey(key));
  }

  /** @param {string} key @param {number | null} ms */
  expire(key, ms) {
    if (typeof ms === "number" && ms > TTL_MS_MAX) throw explain(new RangeError("the duration is out of range"));
    this.#getTransaction().expire(importKey(key), ms);
  }

  *keys(prefix = "", start = "") {
    for (const key of this.#getTransaction().keys(importKey(prefix), importKey(start))) {
      yield fromSortable(key);
      this.#checkOpen();
    }
  }

  *values(prefix = "", start = "") {
    for (const [, value] of this.entries(prefix, start)) yield value;
  }

  /** @returns {Generator<[string, any]>} */
  *entries(prefix = "", start = "") {
    for (const [key, value] of this.#getTransaction().entries(importKey(prefix), importKey(start))) {
      yield [fromSortable(key), value];
      this.#checkOpen();
    }
  }

  [Symbol.iterator]() {
    return this.entries();
  }

  get now() {
    return (this.#call.now ??= Date.now());
  }

  get index() {
    return this.#transaction.index;
  }

  random() {
    const { stamp } = this.#call; // Only the sandbox has a seed.
    return stamp && !stamp.seed ? Math.random() : this.#transaction.random();
  }

  #getTransaction() {
    this.#checkOpen();
    return this.#transaction;
  }

  #checkOpen() {
    if (this.#call.isOver) throw explain(new TypeError("the state is valid only until its handler returns"));
  }
}

guardState(ServiceState.prototype);
