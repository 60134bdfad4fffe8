// Turns calls into commands and queries of `hashmap`. raftd.d.ts documents the interface.
import { CALL_OPTIONS, READ_OPTIONS, WRITE_OPTIONS } from "./arguments.js";
import { checkCallback, checkDuration, checkKey, checkOptions, checkPrefix } from "./arguments.js";
import { makeExpiry, makeSet, parseCondition } from "./commands.js";
import { Conflict, Rejected } from "./errors.js";
import { makeRevert, parseReverted, readHistory } from "./history.js";
import { Lock } from "./lock.js";
import { Mirror } from "./mirror.js";
import { waitForResult, watchNewest } from "./queries.js";
import { Registration } from "./registration.js";
import { Scope } from "./scope.js";
import { makeWatch, Stream } from "./stream.js";
import { makeKeyTopic } from "./topics.js";
import { requireResult, Transport } from "./transport.js";
import { Update } from "./update.js";

/** @typedef {import("../raftd.js").Condition} Condition */
/** @typedef {import("../raftd.js").Expiry} Expiry */
/** @typedef {import("../raftd.js").Watch<import("../raftd.js").WatchEvent>} KeyWatch */
/** @typedef {import("../raftd.js").Watch<import("../raftd.js").Result>} QueryWatch */
/** @typedef {import("../raftd.js").ReadOptions} ReadOptions */
/** @typedef {import("../raftd.js").WriteOptions} WriteOptions */

export class Client {
  #closing = new Scope();
  #transport;
  /** @type {Set<Lock | Registration>} */
  #leases = new Set();

  /** @param {import("../raftd.js").ClientOptions} options */
  constructor(options = {}) {
    checkOptions(options, ["urls", "token", "fetch", "headers", "timeoutMs"]);
    this.#transport = new Transport(options, this.#closing);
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

  /** @param {string} prefix @param {import("../raftd.js").ListOptions} options */
  async *list(prefix = "", options = {}) {
    checkOptions(options, [...READ_OPTIONS, "limit"]);
    const { limit = Infinity } = options;
    const parameters = { key: checkPrefix(prefix), prefix: "", whole: "", ...(limit === Infinity ? {} : { first: String(limit) }) };
    if (limit <= 0) return;
    /** @type {{result: import("../raftd.js").Entry[]}} */
    const { result: entries } = await this.#transport.list(parameters, options);
    if (entries.some(({ key, value }) => key === undefined || value === undefined)) {
      throw new Rejected("wrong_type", "the list has a key or value that is not text; read the bytes of etcd with one of its clients");
    }
    for (const { key, value, modified } of entries) yield { key, value, modified };
  }

  /** @param {string} key @param {unknown} value @param {WriteOptions & Expiry & Condition} options */
  async put(key, value, options = {}) {
    checkOptions(options, [...WRITE_OPTIONS, "ttlMs", "ifUnchanged", "ifModified"]);
    const command = makeSet(key, value, options.ttlMs);
    const condition = parseCondition(key, options);
    if (condition) return this.#writeIf(condition, command, options);
    return (await this.#transport.write(command, options)).index;
  }

  /** @param {string} key @param {unknown} value @param {WriteOptions & Expiry} options */
  async create(key, value, options = {}) {
    checkOptions(options, [...WRITE_OPTIONS, "ttlMs"]);
    return this.#writeIf({ key, absent: true }, makeSet(key, value, options.ttlMs), options);
  }

  /** @param {string} key @param {WriteOptions & Condition} options @returns {Promise<boolean>} */
  async delete(key, options = {}) {
    checkOptions(options, [...WRITE_OPTIONS, "ifUnchanged", "ifModified"]);
    const command = { op: "delete", key: checkKey(key), quiet: true };
    const condition = parseCondition(key, options);
    if (!condition) return requireResult(await this.#transport.write(command, options)).deleted;
    await this.#writeIf(condition, command, options);
    return !condition.absent;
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

  /** @param {string} key @param {number | bigint} by @param {WriteOptions & Expiry} options */
  async add(key, by = 1, options = {}) {
    checkOptions(options, [...WRITE_OPTIONS, "ttlMs"]);
    if (typeof by !== "bigint" && !Number.isSafeInteger(by)) throw new TypeError("the amount must be a safe integer or a bigint");
    const { ttlMs, ...writeOptions } = options;
    const { result } = await this.propose({ op: "add", key: checkKey(key), by, ...makeExpiry(ttlMs) }, writeOptions);
    return result.value;
  }

  /** @param {string | readonly string[]} key @param {(value: any) => any} change @param {import("../raftd.js").UpdateOptions<unknown>} options */
  async update(key, change, options = {}) {
    checkCallback(change);
    checkOptions(options, [...CALL_OPTIONS, "default", "ttlMs"]);
    return new Update(this.#transport, key, options).run(change);
  }

  /** @param {string} key @param {ReadOptions} options */
  async history(key, options = {}) {
    checkOptions(options, READ_OPTIONS);
    return readHistory(this.#transport, { key: checkKey(key) }, options);
  }

  /** @param {string} prefix @param {ReadOptions} options */
  async historyPrefix(prefix, options = {}) {
    checkOptions(options, READ_OPTIONS);
    return readHistory(this.#transport, { prefix: checkPrefix(prefix) }, options);
  }

  /** @param {string} key @param {number | Date} before @param {import("../raftd.js").RevertOptions} options */
  async revert(key, before, options = {}) {
    checkOptions(options, [...WRITE_OPTIONS, "dryRun"]);
    const { dryRun, ...writeOptions } = options;
    const { result } = await this.propose(makeRevert({ key: checkKey(key) }, before, dryRun), writeOptions);
    return parseReverted(result);
  }

  /** @param {string} prefix @param {number | Date} before @param {import("../raftd.js").RevertPrefixOptions} options */
  async revertPrefix(prefix, before, options = {}) {
    checkOptions(options, [...WRITE_OPTIONS, "dryRun", "except"]);
    const { dryRun, except, ...writeOptions } = options;
    const { result } = await this.propose(makeRevert({ prefix: checkKey(prefix, "the prefix") }, before, dryRun, except), writeOptions);
    return parseReverted(result);
  }

  /** @param {string} key @param {ReadOptions} options @returns {KeyWatch} */
  watch(key, options = {}) {
    return makeWatch((track) => {
      checkOptions(options, READ_OPTIONS);
      return track(new Stream(this.#transport, makeKeyTopic({ key: checkKey(key) }), options));
    });
  }

  /** @param {string} prefix @param {ReadOptions} options @returns {KeyWatch} */
  watchPrefix(prefix, options = {}) {
    return makeWatch((track) => {
      checkOptions(options, READ_OPTIONS);
      return track(new Stream(this.#transport, makeKeyTopic({ key: checkPrefix(prefix), prefix: "true" }), options));
    });
  }

  /** @param {string} prefix @param {import("../raftd.js").ReadOptions} options */
  async mirror(prefix, options = {}) {
    checkOptions(options, READ_OPTIONS);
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
    const lock = new Lock(this.#transport, checkKey(name, "the name"), options);
    this.#leases.add(lock);
    try {
      return await lock.run(block);
    } finally {
      this.#leases.delete(lock);
    }
  }

  /** @param {string} key @param {unknown} value @param {import("../raftd.js").RegisterOptions} options */
  async register(key, value, options = {}) {
    checkOptions(options, [...CALL_OPTIONS, "ttlMs"]);
    const registration = new Registration(this.#transport, checkKey(key), value, options);
    const close = async () => {
      await registration.release();
      this.#leases.delete(registration);
    };
    this.#leases.add(registration);
    try {
      await registration.start(options.signal);
    } catch (error) {
      await close();
      throw error;
    }
    return { close, [Symbol.asyncDispose]: close };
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

  /** @param {unknown} query @param {ReadOptions} options @returns {QueryWatch} */
  watchQuery(query, options = {}) {
    return makeWatch((track) => {
      checkOptions(options, READ_OPTIONS);
      return watchNewest(this.#transport, query, options, track);
    });
  }

  /** @param {unknown} query @param {import("../raftd.js").WaitOptions<any>} options */
  async waitFor(query, options = {}) {
    checkOptions(options, [...CALL_OPTIONS, "until"]);
    return waitForResult(this.#transport, query, options);
  }

  async close() {
    this.#closing.abort(new Rejected("closed", "the client is closed"));
    await Promise.all(Array.from(this.#leases, (lease) => lease.release()));
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }

  /**
   * Applies a command if a condition holds, and returns the index. Uses a `txn`, because a failed `set` returns the old value,
   * which may be too large to keep for a retry.
   * @param {import("./commands.js").KeyCondition} condition
   * @param {object} command
   * @param {import("./transport.js").Options} options
   */
  async #writeIf(condition, command, options) {
    const success = await this.#transport.write({ op: "txn", if: [condition], then: [command] }, options);
    if (requireResult(success).succeeded) return success.index;
    throw new Conflict("condition_failed", `the key "${condition.key}" ${condition.absent ? "exists" : "has changed"}`);
  }
}
