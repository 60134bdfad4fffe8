// A live copy of a prefix. raftd.d.ts documents its interface.
import { CALL_OPTIONS, checkOptions } from "./arguments.js";
import { Rejected, Unavailable } from "./errors.js";
import { startStopwatch } from "./platform.js";
import { Scope, sleep } from "./scope.js";
import { Stream } from "./stream.js";
import { makeKeyTopic } from "./topics.js";

/** @typedef {import("../raftd.js").CallOptions} CallOptions */
/** @typedef {import("../raftd.js").ReadOptions} ReadOptions */
/** @typedef {import("./transport.js").Transport} Transport */
/** @typedef {{version: number}} Cursor The last version of the copy that one reader was notified of. */

export class Mirror {
  /** @type {Map<string, any>} */
  #copy = new Map();
  #scope;
  #stream;
  #timeoutMs;
  /** Aborts at the next `synced`, to wake all waiting calls. */
  #wakeUp = new AbortController();
  /** The connection that delivered the last `synced`. */
  #generation = 0;
  /** The last `synced` came from a stale read. */
  #isStale = false;
  /** Counts the changes of the copy. The loading is the first, and `changed` does not report it. */
  #version = 0;
  #changedCursor = { version: 1 };

  /** @param {Transport} transport @param {string} prefix @param {ReadOptions} options */
  static async load(transport, prefix, { consistency = "linearizable", timeoutMs = transport.timeoutMs, signal }) {
    const mirror = new Mirror(transport, prefix, consistency);
    try {
      await mirror.#syncAfter(0, timeoutMs, signal);
      return mirror;
    } catch (error) {
      if (error instanceof Unavailable) mirror.#stream.leaveSilentNode();
      mirror.close();
      throw error;
    }
  }

  /** @param {Transport} transport @param {string} prefix @param {Required<ReadOptions>["consistency"]} consistency */
  constructor(transport, prefix, consistency) {
    this.#timeoutMs = transport.timeoutMs;
    this.#scope = new Scope(transport.closed);
    const topic = makeKeyTopic({ key: prefix, prefix: "true" });
    this.#stream = new Stream(transport, topic, { consistency, timeoutMs: Infinity, signal: this.#scope.signal });
    this.#followStream().catch((error) => this.#scope.abort(error));
  }

  get connected() {
    return !this.#isStale && !this.#stream.error && !this.#scope.signal.aborted;
  }

  /** @param {CallOptions} options */
  async sync(options = {}) {
    checkOptions(options, CALL_OPTIONS);
    await this.#syncAfter(this.#stream.generation, options.timeoutMs ?? this.#timeoutMs, options.signal);
  }

  /** @param {CallOptions} options */
  async changed(options = {}) {
    checkOptions(options, CALL_OPTIONS);
    return this.#waitForChange(this.#changedCursor, options);
  }

  /** @param {Pick<CallOptions, "signal">} options */
  changes(options = {}) {
    checkOptions(options, ["signal"]);
    return this.#yieldChanges({ version: this.#version }, options);
  }

  /** @param {Cursor} cursor @param {CallOptions} options */
  async *#yieldChanges(cursor, options) {
    while (await this.#waitForChange(cursor, options)) yield this;
  }

  /** @param {Cursor} cursor @param {CallOptions} options */
  async #waitForChange(cursor, options) {
    const reported = cursor.version;
    try {
      const hasChanged = await this.#waitUntil(() => this.#version > reported, options.timeoutMs ?? Infinity, options.signal);
      if (hasChanged) cursor.version = this.#version;
      return hasChanged;
    } catch (error) {
      if (this.#isClosed) return false;
      throw error;
    }
  }

  close() {
    this.#scope.abort(new Rejected("closed", "the mirror is closed"));
  }

  [Symbol.dispose]() {
    this.close();
  }

  get #isClosed() {
    return this.#scope.signal.reason?.code === "closed";
  }

  async #followStream() {
    /** @type {Map<string, unknown>} The changes since the last `synced`; undefined stands for a deletion. */
    let pending = new Map();
    for await (const event of this.#stream) {
      if (event.type === "reset") {
        pending = new Map(Array.from(this.#copy.keys(), (key) => [key, undefined]));
      } else if (event.type === "synced") {
        this.#isStale = this.#stream.isStale;
        this.#stream.endStaleReads(); // A node that is cut off would serve them forever.
        this.#publishChanges(pending);
        pending.clear();
      } else {
        pending.set(event.key, event.type === "put" ? event.value : undefined);
      }
    }
  }

  /** @param {Map<string, unknown>} changes */
  #publishChanges(changes) {
    for (const [key, value] of changes) {
      if (value === undefined) this.#copy.delete(key);
      else this.#copy.set(key, value);
    }
    if (changes.size > 0 || this.#version === 0) this.#version++;
    this.#generation = this.#stream.generation;
    this.#wakeUp.abort();
    this.#wakeUp = new AbortController();
  }

  /**
   * Waits for a `synced` of a later connection, since only the first one of a connection is linearizable.
   * @param {number} generation @param {number} timeoutMs @param {AbortSignal} [signal]
   */
  async #syncAfter(generation, timeoutMs, signal) {
    const poll = () => {
      if (this.#generation > generation) return true;
      // A connection may first reach its `synced`. Otherwise, frequent calls would starve each other.
      if (this.#generation === this.#stream.generation) this.#stream.reconnect();
      return false;
    };
    if (await this.#waitUntil(poll, timeoutMs, signal)) return;
    throw this.#stream.error ?? new Unavailable("timeout", "the mirror did not catch up in time");
  }

  /**
   * Checks a condition now and after each `synced`. Returns false after the timeout.
   * @param {() => boolean} condition @param {number} timeoutMs @param {AbortSignal} [signal]
   */
  async #waitUntil(condition, timeoutMs, signal) {
    const elapsedMs = startStopwatch();
    for (;;) {
      signal?.throwIfAborted();
      this.#scope.signal.throwIfAborted();
      if (condition()) return true;
      if (elapsedMs() >= timeoutMs) return false;
      await sleep(timeoutMs - elapsedMs(), this.#wakeUp.signal, this.#scope.signal, signal);
    }
  }

  // -- ReadonlyMap. Iterators use a snapshot, so that a loop that awaits still sees one state. --

  get #current() {
    if (!this.#isClosed) this.#scope.signal.throwIfAborted();
    return this.#copy;
  }

  get size() {
    return this.#current.size;
  }

  /** @param {string} key */
  get(key) {
    return this.#current.get(key);
  }

  /** @param {string} key */
  has(key) {
    return this.#current.has(key);
  }

  keys() {
    return new Map(this.#current).keys();
  }

  values() {
    return new Map(this.#current).values();
  }

  entries() {
    return new Map(this.#current).entries();
  }

  [Symbol.iterator]() {
    return this.entries();
  }

  /** @param {(value: any, key: string, map: ReadonlyMap<string, any>) => void} callback @param {unknown} [thisArg] */
  forEach(callback, thisArg) {
    for (const [key, value] of this.#current) callback.call(thisArg, value, key, this);
  }

  /** Makes `put` reject a mirror like a `Map`, instead of storing `{}`. */
  get [Symbol.toStringTag]() {
    return "Mirror";
  }

  /** Lets Node's `console.log` print the keys. */
  [Symbol.for("nodejs.util.inspect.custom")]() {
    return new Map(this.#copy);
  }
}
