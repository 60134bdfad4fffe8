// Turns calls into commands and queries of `hashmap`. raftd.d.ts documents the interface.
import { CALL_OPTIONS, READ_OPTIONS, WRITE_OPTIONS } from "./arguments.js";
import { checkCallback, checkDuration, checkKey, checkOptions, checkPrefix } from "./arguments.js";
import { Conflict, Rejected } from "./errors.js";
import { checkDefined, decode, encode } from "./json.js";
import { Lease } from "./lock.js";
import { Mirror } from "./mirror.js";
import { startStopwatch } from "./platform.js";
import { choosePauseMs, FIRST_ATTEMPT_MS } from "./retry.js";
import { sleep } from "./scope.js";
import { KeyStream } from "./stream.js";
import { requireResult, Transport } from "./transport.js";

/** @typedef {import("../raftd.js").Condition} Condition */
/** @typedef {import("../raftd.js").Expiry} Expiry */
/** @typedef {import("../raftd.js").ReadOptions} ReadOptions */
/** @typedef {import("../raftd.js").WriteOptions} WriteOptions */

const PAGE_SIZE = 1000;

export class Client {
  #closing = new AbortController();
  #transport;
  /** @type {Set<Lease>} */
  #leases = new Set();

  /** @param {import("../raftd.js").ClientOptions} options */
  constructor(options = {}) {
    checkOptions(options, ["urls", "token", "fetch", "headers", "timeoutMs"]);
    this.#transport = new Transport(options, this.#closing.signal);
  }

  /** @param {string} key @param {ReadOptions} [options] */
  async get(key, options) {
    return (await this.entry(key, options))?.value;
  }

  /** @param {string} key @param {ReadOptions} [options] */
  async entry(key, options) {
    const { result } = await this.query({ op: "get", key: checkKey(key), meta: true }, options);
    return result.found ? { key, value: result.value, modified: result.modified } : undefined;
  }

  /** @param {string} prefix @param {ReadOptions} options */
  async *list(prefix = "", options = {}) {
    checkOptions(options, READ_OPTIONS);
    const { sameCluster } = this.#transport;
    const query = { op: "list", prefix: checkPrefix(prefix), limit: PAGE_SIZE, meta: true, after: undefined };
    for (;;) {
      const { result } = await this.#transport.read(query, { ...options, sameCluster });
      for (const { key, value, modified } of result.entries) yield { key, value, modified };
      if (!result.more) return;
      query.after = result.entries.at(-1).key;
    }
  }

  /** @param {string} key @param {unknown} value @param {WriteOptions & Expiry & Condition} options */
  async put(key, value, options = {}) {
    checkOptions(options, [...WRITE_OPTIONS, "ttlMs", "ifModified"]);
    const command = makeSet(key, value, options.ttlMs);
    if (options.ifModified !== undefined) return this.#writeIf({ key, modified: options.ifModified }, command, options);
    return (await this.#transport.write(command, options)).index;
  }

  /** @param {string} key @param {unknown} value @param {WriteOptions & Expiry} options */
  async create(key, value, options = {}) {
    checkOptions(options, [...WRITE_OPTIONS, "ttlMs"]);
    return this.#writeIf({ key, absent: true }, makeSet(key, value, options.ttlMs), options);
  }

  /** @param {string} key @param {WriteOptions & Condition} options @returns {Promise<boolean>} */
  async delete(key, options = {}) {
    checkOptions(options, [...WRITE_OPTIONS, "ifModified"]);
    const command = { op: "delete", key: checkKey(key), quiet: true };
    if (options.ifModified === undefined) return requireResult(await this.#transport.write(command, options)).deleted;
    await this.#writeIf({ key, modified: options.ifModified }, command, options);
    return true;
  }

  /** @param {string} prefix @param {WriteOptions} [options] @returns {Promise<number>} */
  async deletePrefix(prefix, options) {
    const { result } = await this.propose({ op: "delete", prefix: checkKey(prefix, "the prefix") }, options);
    return result.deleted;
  }

  /** @param {string} key @param {number} ttlMs @param {WriteOptions} [options] @returns {Promise<boolean>} */
  async touch(key, ttlMs, options) {
    const { result } = await this.propose({ op: "touch", key: checkKey(key), ttl_ms: checkDuration("ttlMs", ttlMs, 1) }, options);
    return result.found;
  }

  /** @param {string} key @param {number | bigint} by @param {WriteOptions} [options] @returns {Promise<number | bigint>} */
  async add(key, by = 1, options) {
    if (typeof by !== "bigint" && !Number.isSafeInteger(by)) throw new TypeError("the amount must be a safe integer or a bigint");
    const { result } = await this.propose({ op: "add", key: checkKey(key), by }, options);
    return result.value;
  }

  /** @param {string} key @param {(value: any) => any} change @param {import("../raftd.js").UpdateOptions<unknown>} options */
  async update(key, change, options = {}) {
    checkCallback(change);
    checkOptions(options, [...CALL_OPTIONS, "default", "ttlMs"]);
    const { ttlMs, signal, timeoutMs = this.#transport.timeoutMs } = options;
    const { sameCluster, closed } = this.#transport;
    const elapsedMs = startStopwatch();
    // Even the last write gets a whole attempt, so that mere contention does not end in an unknown outcome.
    const minMs = Math.min(timeoutMs, FIRST_ATTEMPT_MS);
    const makeOptions = () => ({ signal, sameCluster, timeoutMs: Math.max(timeoutMs - elapsedMs(), minMs) });

    for (let round = 0; ; round++) {
      const { result: old } = await this.#transport.read({ op: "get", key: checkKey(key), meta: true }, makeOptions());
      if (old.expires_ms !== undefined && ttlMs === undefined) {
        throw new Rejected("ttl_required", `the key "${key}" expires, and an update without ttlMs would make it permanent`);
      }
      const value = await change(old.found ? old.value : copyValue(options.default));
      const condition = old.found ? { key, modified: old.modified } : { key, absent: true };
      try {
        await this.#writeIf(condition, makeSet(key, value, ttlMs), makeOptions());
        return value;
      } catch (error) {
        if (!(error instanceof Conflict) || elapsedMs() >= timeoutMs) throw error;
      }
      await sleep(Math.min(choosePauseMs(round), timeoutMs - elapsedMs()), signal, closed);
    }
  }

  /** @param {string} key @param {ReadOptions} options */
  async *watch(key, options = {}) {
    checkOptions(options, READ_OPTIONS);
    yield* new KeyStream(this.#transport, { key: checkKey(key) }, options);
  }

  /** @param {string} prefix @param {ReadOptions} options */
  async *watchPrefix(prefix, options = {}) {
    checkOptions(options, READ_OPTIONS);
    yield* new KeyStream(this.#transport, { key: checkPrefix(prefix), prefix: "true" }, options);
  }

  /** @param {string} prefix @param {import("../raftd.js").CallOptions} options */
  async mirror(prefix, options = {}) {
    checkOptions(options, CALL_OPTIONS);
    return Mirror.load(this.#transport, checkPrefix(prefix), options);
  }

  /**
   * @template T
   * @param {string} name
   * @param {(lock: import("../raftd.js").Lock) => T | Promise<T>} block
   * @param {import("../raftd.js").LockOptions} options
   */
  async lock(name, block, options = {}) {
    checkCallback(block);
    checkOptions(options, [...CALL_OPTIONS, "ttlMs", "waitMs"]);
    const lease = new Lease(this.#transport, checkKey(name, "the name"), options);
    this.#leases.add(lease);
    try {
      return await lease.run(block);
    } finally {
      this.#leases.delete(lease);
    }
  }

  /** @param {unknown} command @param {WriteOptions} options */
  async propose(command, options = {}) {
    checkOptions(options, WRITE_OPTIONS);
    const success = await this.#transport.write(command, options);
    return { index: success.index, term: success.term, result: requireResult(success) };
  }

  /** @param {unknown} query @param {ReadOptions} options */
  async query(query, options = {}) {
    checkOptions(options, READ_OPTIONS);
    const { index, term, result } = await this.#transport.read(query, options);
    return { index, term, result };
  }

  async close() {
    this.#closing.abort(new Rejected("closed", "the client is closed"));
    await Promise.all(Array.from(this.#leases, (lease) => lease.release()));
  }

  /**
   * Applies a command if a condition holds, and returns the index. Uses a `txn`, because a failed `set` returns the old value,
   * which may be too large to keep for a retry.
   * @param {{key: string, modified?: number, absent?: boolean}} condition
   * @param {object} command
   * @param {import("./transport.js").Options} options
   */
  async #writeIf(condition, command, options) {
    const success = await this.#transport.write({ op: "txn", if: [condition], then: [command] }, options);
    if (requireResult(success).succeeded) return success.index;
    throw new Conflict("condition_failed", `the key "${condition.key}" ${condition.absent ? "exists" : "has changed"}`);
  }
}

/** @param {string} key @param {unknown} value @param {number | undefined} ttlMs */
function makeSet(key, value, ttlMs) {
  const command = { op: "set", key: checkKey(key), value: checkDefined(value) };
  return ttlMs === undefined ? command : { ...command, ttl_ms: checkDuration("ttlMs", ttlMs, 1) };
}

/**
 * Returns a deep copy, which the caller's function may change in place.
 * @param {unknown} value
 */
function copyValue(value) {
  return value === undefined ? undefined : decode(encode(value));
}
