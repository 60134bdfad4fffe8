// The lock of `raftctl lock`: a key with a unique value, which expires unless its holder renews it.
//
// The holder counts the TTL from before it sent a renewal, and the cluster from when it applied it. So the holder signals a loss
// before another client can acquire the lock. If the holder is paused past that time, only the fencing token protects the data.
import { checkDuration } from "./arguments.js";
import { reserveStream } from "./capacity.js";
import { Conflict, LockLost, Rejected, Unavailable, UnknownOutcome } from "./errors.js";
import { isCutOff } from "./failure.js";
import { Lease, RENEW_AFTER } from "./lease.js";
import { IS_BROWSER, loadNodeModule, makeRandomId, startStopwatch } from "./platform.js";
import { FIRST_ATTEMPT_MS, Retry } from "./retry.js";
import { Scope, sleep } from "./scope.js";

// A waiter keeps its place at the leader from one round to the next. A round is shorter than RENEW_AFTER, so the new key needs no renewal.
const ROUND = 1 / 4; // A fraction of the TTL.
const ROUND_MAX_MS = 2500; // A frozen node is noticed after a round.
const FIRST_ROUND_MS = 250; // It fits into the grace of an ordinary attempt.
const ROUND_PAUSE_MS = 50; // It follows a round that has ended early, and doubles with each further one.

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
  /** That of the cluster that got the last round. */
  #sameCluster;
  /** A read has found that the key is a lock. */
  #isChecked = false;
  /** @type {Error | undefined} The error of the last round. */
  #outage;
  #pauseMs = ROUND_PAUSE_MS;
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
    this.#held = new Scope(transport.closed);
    this.#wanted = new Scope(this.#held.signal, signal);
  }

  /**
   * @template T
   * @param {(lock: import("../raftd.js").Lock) => T | Promise<T>} block
   */
  async run(block) {
    try {
      const fence = await this.#acquire().catch(async (error) => {
        throw error instanceof Conflict || error instanceof Unavailable ? await this.#lease.abandon(error) : error;
      });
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

  /** Returns the fencing token. Waits in rounds. Only the first fails in an outage, and none keeps other calls waiting. */
  async #acquire() {
    const waitedMs = startStopwatch();
    const getLeftMs = () => this.#waitMs - waitedMs();
    const { signal } = this.#wanted;
    let fence = await this.#confirm(await this.#waitFirstRound());
    if (fence !== undefined) return fence;

    const ticket = { name: this.#key };
    try {
      while ((await this.#transport.waiters.wait(ticket, getLeftMs(), signal)) && getLeftMs() > 0) {
        fence = await this.#confirm(await this.#waitRound(Math.min(getLeftMs(), this.#lease.ttlMs * ROUND, ROUND_MAX_MS)));
        if (fence !== undefined) return fence;
      }
    } finally {
      this.#transport.waiters.leave(ticket);
    }
    if (this.#outage) throw this.#outage;
    await this.#checkKey({ timeoutMs: this.#lease.timeoutMs });
    throw new Conflict("locked", `the lock "${this.#key}" has another holder`);
  }

  /** If the client has many first rounds, or a browser's few connections, this one only tries. */
  async #waitFirstRound() {
    const { signal } = this.#wanted;
    const ticket = { name: "" };
    try {
      if (IS_BROWSER || !(await this.#transport.waiters.wait(ticket, 0, signal))) return await this.#lease.create({ signal, conditionWaitMs: 0 });
      return await this.#lease.create({ signal, role: "wait", conditionWaitMs: Math.min(this.#waitMs, this.#lease.timeoutMs / 4, FIRST_ROUND_MS) });
    } finally {
      this.#transport.waiters.leave(ticket);
    }
  }

  /**
   * Returns the fencing token if the waiter's turn has come. An outage only ends the round.
   * @param {number} waitMs
   */
  async #waitRound(waitMs) {
    const elapsedMs = startStopwatch();
    const round = new Scope(this.#wanted.signal);
    this.#lease.undoTimeoutMs = FIRST_ATTEMPT_MS; // A wait ends quickly, even in an outage.
    this.#sameCluster = this.#transport.sameCluster;
    this.#outage = undefined;
    try {
      reserveStream(round.signal);
      // Only once, since the waiter can be passed over meanwhile.
      if (!this.#isChecked) await this.#checkKey({ timeoutMs: FIRST_ATTEMPT_MS, role: "wait" });
      this.#isChecked = true;
      const retry = new Retry(this.#transport.nodes, waitMs + FIRST_ATTEMPT_MS, waitMs + FIRST_ATTEMPT_MS);
      const fence = await this.#lease.create({ signal: round.signal, role: "wait", retry, conditionWaitMs: waitMs });
      if (fence !== undefined) return fence;
    } catch (error) {
      const isOutage = error instanceof Unavailable || (error instanceof UnknownOutcome && !isCutOff(error.cause));
      if (!(isOutage || (error instanceof Rejected && error.code === "wrong_cluster"))) throw error;
      this.#outage = error;
    } finally {
      round.abort("the round is over");
    }
    const leftMs = waitMs - elapsedMs();
    if (leftMs > 0) await sleep(Math.min(leftMs, this.#pauseMs), this.#wanted.signal);
    this.#pauseMs = leftMs > 0 ? 2 * this.#pauseMs : ROUND_PAUSE_MS;
    return undefined;
  }

  /**
   * Returns the fencing token if a creation has acquired the lock. Renews an old key: a retry reports success even if it has expired since.
   * @param {number | undefined} fence
   */
  async #confirm(fence) {
    const elapsedMs = startStopwatch();
    while (fence !== undefined && this.#lease.ageMs() >= this.#lease.ttlMs * RENEW_AFTER) {
      const timeoutMs = this.#lease.timeoutMs - elapsedMs();
      if (timeoutMs <= 0) throw new Unavailable("timeout", "the call has timed out");
      if (!(await this.#lease.renew({ signal: this.#wanted.signal, timeoutMs, isForeground: true }, fence))) return undefined;
    }
    return fence;
  }

  /** @param {import("./transport.js").Options} options */
  async #checkKey(options) {
    const { result } = await this.#transport.read({ op: "get", key: this.#key, meta: true }, { ...options, signal: this.#wanted.signal });
    if (result.found && result.expires_ms === undefined) throw new Rejected("not_a_lock", `the key "${this.#key}" exists and does not expire`);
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
    if (this.#sameCluster.aborted) this.#held.abort(REPLACED);
    if (this.#lease.ageMs() < this.#lease.ttlMs * LOST_AFTER) return;
    const cause = this.#lease.renewal?.cause;
    this.#held.abort(`it was not renewed in time${cause ? `: ${cause.message}` : ""}`);
  }
}
