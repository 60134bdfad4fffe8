// A key that expires unless its owner renews it: the common part of locks and registrations.
import { checkDuration } from "./arguments.js";
import { makeSet } from "./commands.js";
import { Rejected, UnknownOutcome } from "./errors.js";
import { makeRandomId, startStopwatch } from "./platform.js";
import { Retry } from "./retry.js";
import { requireResult } from "./transport.js";

/** @typedef {import("./transport.js").Options} Options */

const DEFAULT_TTL_MS = 10_000;
const TTL_MIN_MS = 1000;

// Fractions of the TTL. Attempts are short, so that a frozen leader leaves time for the other nodes.
export const RENEW_AFTER = 1 / 3;
const ATTEMPT = 1 / 6;

export class Lease {
  #transport;
  #key;
  #value;
  #mayOwnKey = false;
  /** @type {string | undefined} The idempotency key of a creation that may still arrive. */
  #unsettled;
  /** Returns the time since the idempotency key of the last creation was first sent. */
  #creationAgeMs = () => Infinity;
  /** @type {Promise<boolean> | undefined} */
  #released;
  /** Returns the time since the successful creation or the last successful renewal was sent. */
  ageMs = () => Infinity;
  /** @type {Retry | undefined} The attempts of a renewal that has not succeeded. */
  renewal;

  /**
   * @param {import("./transport.js").Transport} transport @param {string} key @param {unknown} value
   * @param {{ttlMs?: number, timeoutMs?: number}} options
   */
  constructor(transport, key, value, { ttlMs = DEFAULT_TTL_MS, timeoutMs = transport.timeoutMs }) {
    this.#transport = transport;
    this.#key = key;
    this.#value = value;
    this.ttlMs = checkDuration("ttlMs", ttlMs, TTL_MIN_MS);
    this.timeoutMs = timeoutMs;
    /** The timeout of the deletion after an unsettled creation. */
    this.undoTimeoutMs = timeoutMs;
  }

  /**
   * Returns the key's `modified`, or undefined if it exists, and still does after the wait at the leader.
   * With a wait, repeats an unsettled creation with its idempotency key, so that at most one can still arrive.
   * @param {Options & {overwrite?: boolean}} options
   */
  async create({ overwrite, ...options }) {
    const set = makeSet(this.#key, this.#value, this.ttlMs);
    const command = overwrite ? set : { op: "txn", if: [{ key: this.#key, absent: true }], then: [set] };
    const earlier = this.#unsettled;
    const repeated = options.conditionWaitMs === undefined ? undefined : earlier;
    if (!repeated) this.#creationAgeMs = startStopwatch();
    this.#unsettled = repeated ?? makeRandomId();
    let success;
    try {
      success = await this.#transport.write(command, { ...options, timeoutMs: this.timeoutMs, idempotencyKey: this.#unsettled });
    } catch (error) {
      if (!(error instanceof UnknownOutcome)) this.#unsettled = earlier;
      const last = error instanceof UnknownOutcome ? error.cause : error;
      if (last instanceof Rejected && last.code === "condition_failed") return undefined;
      throw error;
    }
    const isCreated = overwrite || requireResult(success).succeeded;
    this.#mayOwnKey ||= isCreated;
    if (isCreated) this.ageMs = this.#creationAgeMs;
    this.#unsettled = undefined;
    return isCreated ? success.index : undefined;
  }

  /**
   * Returns whether the key still had the value, and any given version. Sends no idempotency key: each attempt must restart the TTL.
   * In the foreground, it has the attempts of any other call, because a frozen node could use up the caller's timeout.
   * @param {Options & {isForeground?: boolean}} options @param {number} [modified] @returns {Promise<boolean>}
   */
  async renew({ isForeground, timeoutMs = this.timeoutMs, signal }, modified) {
    const key = this.#key;
    const command = { op: "txn", if: [{ key, equals: this.#value, modified }], then: [{ op: "touch", key, ttl_ms: this.ttlMs }] };
    this.renewal = new Retry(this.#transport.nodes, timeoutMs, isForeground ? undefined : this.ttlMs * ATTEMPT);
    const { result, ageMs } = await this.#transport.post("/v1/propose", command, { signal, role: "renewal", retry: this.renewal });
    this.renewal = undefined;
    if (result.succeeded) this.ageMs = ageMs;
    return result.succeeded;
  }

  /** Deletes the key if it has the value, once. Returns false if it turns out that another client had changed it. Never throws. */
  release() {
    this.#released ??= this.#deleteKey();
    return this.#released;
  }

  /**
   * Undoes a failed acquisition. Returns its error, or an unknown outcome if a creation may still arrive.
   * @param {Rejected} error
   */
  async abandon(error) {
    await this.release();
    return this.#unsettled ? new UnknownOutcome(this.#unsettled, error) : error;
  }

  async #deleteKey() {
    if (!this.#unsettled && !this.#mayOwnKey) return true;
    const key = this.#key;
    const command = { op: "txn", if: [{ key, equals: this.#value }], then: [{ op: "delete", key, quiet: true }] };
    const elapsedMs = startStopwatch();
    const limitMs = Math.min(this.#unsettled ? this.undoTimeoutMs : this.#transport.timeoutMs, this.ttlMs);
    /** @param {string} [idempotencyKey] */
    const send = async (idempotencyKey) => {
      const timeoutMs = Math.max(1, limitMs - elapsedMs());
      return requireResult(await this.#transport.write(command, { timeoutMs, idempotencyKey, role: "release" }));
    };
    try {
      // The deletion may overtake the creation. With the same idempotency key, the cluster rejects the later of the two.
      const { succeeded } = await (this.#unsettled ? send(this.#unsettled).catch(() => send()) : send());
      this.#unsettled = undefined;
      return succeeded || this.ageMs() >= this.ttlMs; // The key may have expired during a slow release.
    } catch {
      return true; // The key expires by itself.
    }
  }
}
