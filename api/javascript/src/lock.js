// The lock of `raftctl lock`: a key with a unique value, which expires unless its holder renews it.
//
// The holder counts the TTL from before it sent a renewal, and the cluster from when it applied it. So the holder signals a loss
// before another client can acquire the lock. If the holder is paused past that time, only the fencing token protects the data.
import { checkDuration } from "./arguments.js";
import { Conflict, LockLost, Rejected, UnknownOutcome } from "./errors.js";
import { makeRandomId, startStopwatch } from "./platform.js";
import { Scope, sleep } from "./scope.js";
import { KeyStream } from "./stream.js";
import { requireResult } from "./transport.js";

const DEFAULT_TTL_MS = 10_000;
const TTL_MIN_MS = 1000;
const CLOCK_POLL_MS = 250; // Timers stand still while the machine is suspended.

// Fractions of the TTL. Attempts are short, so that a frozen leader leaves time for the other nodes.
const RENEW_AFTER = 1 / 3;
const ATTEMPT = 1 / 6;
const LOST_AFTER = 4 / 5;

const KEY_IS_GONE = "its key has expired, or another client has changed it";

/** One use of a lock, from the wait to the release. */
export class Lease {
  #transport;
  #key;
  #ttlMs;
  #waitMs;
  #timeoutMs;
  #holder = { id: makeRandomId() };
  /** Aborts when the lock is lost or released. */
  #held;
  /** Aborts with `#held`, and with the caller's signal. */
  #wanted;
  #mayOwnKey = false;
  /** Returns the time since the last successful renewal was sent. */
  #ageMs = () => Infinity;
  /** @type {Promise<boolean> | undefined} */
  #released;

  /** @param {import("./transport.js").Transport} transport @param {string} key @param {import("../raftd.js").LockOptions} options */
  constructor(transport, key, { ttlMs = DEFAULT_TTL_MS, waitMs = Infinity, timeoutMs = transport.timeoutMs, signal }) {
    this.#transport = transport;
    this.#key = key;
    this.#ttlMs = checkDuration("ttlMs", ttlMs, TTL_MIN_MS);
    this.#waitMs = checkDuration("waitMs", waitMs, 0);
    this.#timeoutMs = timeoutMs;
    this.#held = new Scope(transport.closed, transport.sameCluster);
    this.#wanted = new Scope(this.#held.signal, signal);
  }

  /**
   * @template T
   * @param {(lock: import("../raftd.js").Lock) => T | Promise<T>} block
   */
  async run(block) {
    try {
      const fence = await this.#acquire();
      this.#wanted.signal.throwIfAborted();
      this.#throwIfLost();
      this.#keepRenewing(fence).catch((error) => this.#held.abort(error));
      this.#watchClock();
      const result = await block({ fence, signal: this.#makeBlockSignal() });
      this.#throwIfLost();
      if (!(await this.release())) throw new LockLost(this.#key, KEY_IS_GONE);
      return result;
    } finally {
      await this.release();
    }
  }

  /** Releases the lock, once. Returns false if it turns out that another client had removed it. Never throws. */
  release() {
    this.#held.abort("it was released");
    this.#released ??= this.#deleteKey();
    return this.#released;
  }

  async #deleteKey() {
    if (!this.#mayOwnKey) return true;
    const key = this.#key;
    const command = { op: "txn", if: [{ key, equals: this.#holder }], then: [{ op: "delete", key, quiet: true }] };
    try {
      const timeoutMs = Math.min(this.#timeoutMs, this.#ttlMs);
      const { succeeded } = requireResult(await this.#transport.write(command, { timeoutMs, survivesClose: true }));
      return succeeded || this.#ageMs() >= this.#ttlMs; // The key may have expired during a slow release.
    } catch {
      return true; // The key expires by itself.
    }
  }

  /** Returns a signal whose checks read the clock, because no timer runs in a busy block, or right after a pause of the process. */
  #makeBlockSignal() {
    const controller = new AbortController();
    this.#wanted.signal.addEventListener("abort", () => {
      const { reason } = this.#wanted.signal;
      controller.abort(this.#held.signal.aborted ? new LockLost(this.#key, reason) : reason);
    });
    const { signal } = controller;
    const isAborted = () => {
      this.#checkClock();
      return Reflect.get(AbortSignal.prototype, "aborted", signal);
    };
    const throwIfAborted = () => {
      if (isAborted()) throw signal.reason;
    };
    return Object.defineProperties(signal, { aborted: { get: isAborted }, throwIfAborted: { value: throwIfAborted } });
  }

  /** Acquires the lock, and returns the fencing token. */
  async #acquire() {
    const waitedMs = startStopwatch();
    const options = { timeoutMs: this.#timeoutMs, signal: this.#wanted.signal };
    for (;;) {
      const fence = await this.#createKey(options);
      // A retry repeats the first result, even if the key has expired since. Only a renewal proves that the lock is held.
      if (fence !== undefined && (await this.#renew(fence, options))) return fence;

      const { result: other } = await this.#transport.read({ op: "get", key: this.#key, meta: true }, options);
      if (other.found && other.expires_ms === undefined) {
        throw new Rejected("not_a_lock", `the key "${this.#key}" exists and does not expire`);
      }
      await this.#waitForChange(other.modified, this.#waitMs - waitedMs());
    }
  }

  /**
   * Returns the index of the new key, or undefined if the key exists.
   * @param {import("../raftd.js").CallOptions} options
   */
  async #createKey(options) {
    const key = this.#key;
    const set = { op: "set", key, value: this.#holder, ttl_ms: this.#ttlMs };
    this.#mayOwnKey = true;
    try {
      const success = await this.#transport.write({ op: "txn", if: [{ key, absent: true }], then: [set] }, options);
      this.#mayOwnKey = requireResult(success).succeeded;
      return this.#mayOwnKey ? success.index : undefined;
    } catch (error) {
      this.#mayOwnKey = error instanceof UnknownOutcome;
      throw error;
    }
  }

  /**
   * Waits until the key is absent or has another version. A stream begins with the present state, so it misses no release.
   * @param {number | undefined} modified @param {number} leftMs
   */
  async #waitForChange(modified, leftMs) {
    const conflict = new Conflict("locked", `the lock "${this.#key}" has another holder`);
    if (leftMs <= 0) throw conflict;
    const wait = new Scope(this.#wanted.signal);
    wait.abortAfter(leftMs, conflict);
    try {
      let isUnchanged = false;
      for await (const event of new KeyStream(this.#transport, { key: this.#key }, { timeoutMs: Infinity, signal: wait.signal })) {
        if (event.type !== "synced") isUnchanged = event.type === "put" && event.modified === modified;
        else if (!isUnchanged) return;
      }
    } finally {
      wait.abort();
    }
  }

  /**
   * Returns whether the lock is still held. Sends no idempotency key, because each attempt must restart the TTL.
   * @param {number} fence @param {import("../raftd.js").CallOptions} options @returns {Promise<boolean>}
   */
  async #renew(fence, options) {
    const key = this.#key;
    const command = { op: "txn", if: [{ key, modified: fence }], then: [{ op: "touch", key, ttl_ms: this.#ttlMs }] };
    const { result, ageMs } = await this.#transport.post("/v1/propose", command, { ...options, attemptMs: this.#ttlMs * ATTEMPT });
    if (result.succeeded) this.#ageMs = ageMs;
    return result.succeeded;
  }

  /** @param {number} fence */
  async #keepRenewing(fence) {
    const { signal } = this.#held;
    do {
      await sleep(this.#ttlMs * RENEW_AFTER - this.#ageMs(), signal);
    } while (await this.#renew(fence, { timeoutMs: Infinity, signal }));
    this.#held.abort(KEY_IS_GONE);
  }

  async #watchClock() {
    const { signal } = this.#held;
    while (!signal.aborted) {
      await sleep(Math.min(this.#ttlMs * LOST_AFTER - this.#ageMs(), CLOCK_POLL_MS), signal);
      this.#checkClock();
    }
  }

  #throwIfLost() {
    this.#checkClock(); // Other code may have kept the timers from running.
    if (this.#held.signal.aborted) throw new LockLost(this.#key, this.#held.signal.reason);
  }

  #checkClock() {
    if (this.#ageMs() >= this.#ttlMs * LOST_AFTER) this.#held.abort("it was not renewed in time");
  }
}
