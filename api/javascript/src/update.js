// An atomic update of one or several keys: reads them, calls a function, and writes if none has changed.
import { checkKeys } from "./arguments.js";
import { makeCondition, makeSet } from "./commands.js";
import { hasRoundedNumber } from "./decimals.js";
import { Conflict, Rejected } from "./errors.js";
import { decode, encode } from "./json.js";
import { startStopwatch } from "./platform.js";
import { choosePauseMs, FIRST_ATTEMPT_MS } from "./retry.js";
import { sleep } from "./scope.js";
import { requireResult } from "./transport.js";

/** @typedef {import("./transport.js").Success} Read */

export class Update {
  #transport;
  #sameCluster;
  #isSingle;
  #keys;
  #options;
  #timeoutMs;
  #elapsedMs = startStopwatch();

  /**
   * @param {import("./transport.js").Transport} transport
   * @param {string | readonly string[]} key
   * @param {import("../raftd.js").UpdateOptions<unknown>} options
   */
  constructor(transport, key, options) {
    this.#transport = transport;
    this.#sameCluster = transport.sameCluster;
    this.#isSingle = !Array.isArray(key);
    this.#keys = checkKeys(Array.isArray(key) ? key : [key]);
    this.#options = options;
    this.#timeoutMs = options.timeoutMs ?? transport.timeoutMs;
  }

  /**
   * Returns the function's last result. After a conflict, a client's updates of the same keys take turns.
   * @param {(value: any) => any} change
   */
  async run(change) {
    const { contenders, closed } = this.#transport;
    const { signal } = this.#options;
    const ticket = { name: ["update", ...[...this.#keys].sort()].join("\0") };
    for (let conflicts = 0; ; conflicts++) {
      try {
        // The function ahead may be stuck, or wait for this caller, so half of the time remains to go out of turn.
        if (conflicts > 0) await contenders.wait(ticket, this.#leftMs / 2, signal, closed);
        const reads = await this.#readSnapshot();
        if (reads) {
          const values = this.#keys.map((key, i) => this.#extractValue(key, reads[i]));
          const result = await change(this.#isSingle ? values[0] : values);
          if (await this.#write(reads, this.#isSingle ? [result] : result)) return result;
        }
      } finally {
        contenders.leave(ticket);
      }
      const pauseMs = choosePauseMs(Math.min(Math.floor(conflicts / 4), 3)); // Long pauses would let busier writers starve this one.
      if (pauseMs >= this.#leftMs) break;
      await sleep(pauseMs, signal, closed);
    }
    throw new Conflict("condition_failed", `other calls kept changing "${this.#keys.join('", "')}" for ${this.#timeoutMs} ms`);
  }

  get #leftMs() {
    return this.#timeoutMs - this.#elapsedMs();
  }

  /** Gives even the last write a whole attempt, so that mere contention does not end in an unknown outcome. */
  #makeOptions() {
    const timeoutMs = Math.max(this.#leftMs, Math.min(this.#timeoutMs, FIRST_ATTEMPT_MS));
    return { signal: this.#options.signal, sameCluster: this.#sameCluster, timeoutMs };
  }

  /** Returns the keys in one state, so that the function never sees half of a transaction. Returns undefined after a conflict. */
  async #readSnapshot() {
    const reads = await this.#readKeys();
    const first = Math.min(...reads.map(({ index }) => index));
    if (reads.every(({ index, result }) => (result.modified ?? index) <= first)) return reads;
    const again = await this.#readKeys();
    return reads.every(({ result }, i) => result.modified === again[i].result.modified) ? reads : undefined;
  }

  #readKeys() {
    return Promise.all(this.#keys.map((key) => this.#transport.read({ op: "get", key, meta: true }, this.#makeOptions())));
  }

  /** @param {string} key @param {Read} read */
  #extractValue(key, { result, text }) {
    if (result.expires_ms !== undefined && this.#options.ttlMs === undefined) {
      throw new Rejected("ttl_required", `the key "${key}" expires, and an update without ttlMs would make it permanent`);
    }
    if (hasRoundedNumber(text)) {
      throw new Rejected("lossy_update", `the key "${key}" has a number that a double would round; store that as a string`);
    }
    if (result.found || this.#options.default === undefined) return result.value;
    return decode(encode(this.#options.default)); // The function may change its copy in place.
  }

  /** @param {Read[]} reads @param {unknown} values @returns {Promise<boolean>} */
  async #write(reads, values) {
    if (!Array.isArray(values) || values.length !== reads.length) {
      throw new TypeError(`the function must return an array of ${reads.length} values, one for each key`);
    }
    const command = {
      op: "txn",
      if: this.#keys.map((key, i) => makeCondition(key, reads[i].result.modified)),
      then: this.#keys.map((key, i) => makeSet(key, values[i], this.#options.ttlMs)),
    };
    return requireResult(await this.#transport.write(command, this.#makeOptions())).succeeded;
  }
}
