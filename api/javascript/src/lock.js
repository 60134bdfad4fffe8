// The lock of `raftctl lock`: a key with a unique value, which expires unless its holder renews it.
//
// The holder counts the TTL from before it sent a renewal, and the cluster from when it applied it. So the holder signals a loss
// before another client can acquire the lock. If the holder is paused past that time, only the fencing token protects the data.
import { checkDuration } from "./arguments.js";
import { Conflict, LockLost, Rejected, Unavailable } from "./errors.js";
import { Lease, RENEW_AFTER } from "./lease.js";
import { loadNodeModule, makeRandomId, startStopwatch } from "./platform.js";
import { Scope, sleep } from "./scope.js";
import { Stream } from "./stream.js";
import { makeKeyTopic } from "./topics.js";

const CLOCK_POLL_MS = 250; // Timers stand still while the machine is suspended.
const LOST_AFTER = 4 / 5; // A fraction of the TTL.

const KEY_IS_GONE = "its key has expired, or another client has changed it";
const REPLACED = "another cluster has replaced the one that granted it";

/** One use of a lock, from the wait to the release. */
export class Lock {
  #transport;
  #key;
  #lease;
  #waitMs;
  #sameCluster;
  /** Aborts when the lock is lost or released. */
  #held;
  /** Aborts with `#held`, and with the caller's signal. */
  #wanted;

  /** @param {import("./transport.js").Transport} transport @param {string} key @param {import("../raftd.js").LockOptions} options */
  constructor(transport, key, { ttlMs, waitMs = Infinity, timeoutMs, signal }) {
    this.#transport = transport;
    this.#key = key;
    const holder = { host: loadNodeModule("os")?.hostname(), pid: loadNodeModule("process")?.pid, id: makeRandomId() };
    this.#lease = new Lease(transport, key, holder, { ttlMs, timeoutMs });
    this.#waitMs = checkDuration("waitMs", waitMs, 0);
    this.#sameCluster = transport.sameCluster;
    this.#held = new Scope(transport.closed, this.#sameCluster);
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
      if (!(await this.release()) || this.#sameCluster.aborted) throw this.#makeLoss(KEY_IS_GONE);
      return result;
    } finally {
      await this.release();
    }
  }

  /** Releases the lock, once. Returns false if it turns out that another client had removed it. Never throws. */
  release() {
    this.#held.abort("it was released");
    return this.#lease.release();
  }

  /** Returns a signal whose checks read the clock, because no timer runs in a busy block, or right after a pause of the process. */
  #makeBlockSignal() {
    const controller = new AbortController();
    this.#wanted.signal.addEventListener("abort", () => {
      const { reason } = this.#wanted.signal;
      controller.abort(this.#held.signal.aborted ? this.#makeLoss(reason) : reason);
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

  /** Returns the fencing token. Only the first of a client's waiters watches the key, so that a release does not wake them all. */
  async #acquire() {
    const waitedMs = startStopwatch();
    const options = { timeoutMs: this.#lease.timeoutMs, signal: this.#wanted.signal };
    const ticket = { name: `lock\0${this.#key}` };
    try {
      for (;;) {
        const fence = await this.#tryAcquire(options);
        if (fence !== undefined) return fence;

        const leftMs = this.#waitMs - waitedMs();
        if (leftMs > 0 && !(await this.#transport.contenders.wait(ticket, leftMs, options.signal))) throw this.#makeConflict();
        const { result: other } = await this.#transport.read({ op: "get", key: this.#key, meta: true }, options);
        if (other.found && other.expires_ms === undefined) {
          throw new Rejected("not_a_lock", `the key "${this.#key}" exists and does not expire`);
        }
        await this.#waitForChange(other.modified, this.#waitMs - waitedMs());
      }
    } finally {
      this.#transport.contenders.leave(ticket);
    }
  }

  /**
   * Creates the key, and renews it until it is fresh. The response to a retry reports success even if it has expired since.
   * @param {{timeoutMs: number, signal: AbortSignal}} options
   */
  async #tryAcquire(options) {
    const fence = await this.#lease.create(options);
    if (fence === undefined) return undefined;
    const elapsedMs = startStopwatch();
    for (let isFirst = true; this.#lease.ageMs() >= this.#lease.ttlMs * RENEW_AFTER; isFirst = false) {
      const timeoutMs = options.timeoutMs - elapsedMs();
      if (timeoutMs <= 0) throw new Unavailable("timeout", "the call has timed out");
      if (!(await this.#lease.renew({ ...options, timeoutMs, isFirst }, fence))) return undefined;
    }
    return fence;
  }

  #makeConflict() {
    return new Conflict("locked", `the lock "${this.#key}" has another holder`);
  }

  /**
   * Waits until the key is absent or has another version. A stream begins with the present state, so it misses no release.
   * @param {number | undefined} modified @param {number} leftMs
   */
  async #waitForChange(modified, leftMs) {
    const conflict = this.#makeConflict();
    if (leftMs <= 0) throw conflict;
    const wait = new Scope(this.#wanted.signal);
    wait.abortAfter(leftMs, conflict);
    try {
      let isUnchanged = false;
      for await (const event of new Stream(this.#transport, makeKeyTopic({ key: this.#key }), { timeoutMs: Infinity, signal: wait.signal })) {
        if (event.type !== "synced") isUnchanged = event.type === "put" && event.modified === modified;
        else if (!isUnchanged) return;
      }
    } finally {
      wait.abort();
    }
  }

  /** @param {number} fence */
  async #keepRenewing(fence) {
    const { signal } = this.#held;
    do {
      await sleep(this.#lease.ttlMs * RENEW_AFTER - this.#lease.ageMs(), signal);
    } while (await this.#lease.renew({ timeoutMs: Infinity, signal }, fence));
    this.#held.abort(KEY_IS_GONE);
  }

  async #watchClock() {
    const { signal } = this.#held;
    while (!signal.aborted) {
      await sleep(Math.min(this.#lease.ttlMs * LOST_AFTER - this.#lease.ageMs(), CLOCK_POLL_MS), signal);
      this.#checkClock();
    }
  }

  #throwIfLost() {
    this.#checkClock(); // Other code may have kept the timers from running.
    if (this.#held.signal.aborted) throw this.#makeLoss(this.#held.signal.reason);
  }

  /** @param {unknown} reason */
  #makeLoss(reason) {
    return new LockLost(this.#key, this.#sameCluster.aborted ? REPLACED : reason);
  }

  #checkClock() {
    if (this.#lease.ageMs() < this.#lease.ttlMs * LOST_AFTER) return;
    const cause = this.#lease.renewal?.cause;
    this.#held.abort(`it was not renewed in time${cause ? `: ${cause.message}` : ""}`);
  }
}
