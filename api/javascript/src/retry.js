// The retry policy: which node is next, after what pause, and with what timeout.
import { Rejected, Unavailable } from "./errors.js";
import { startStopwatch } from "./platform.js";
import { sleep } from "./scope.js";

/** @typedef {import("./failure.js").Failure} Failure */
/** @typedef {{urls: string[], preferred: number}} Nodes All calls of a client begin at the preferred node, until it fails. */

export const FIRST_ATTEMPT_MS = 2000;
const ATTEMPT_MAX_MS = 60_000;
const GRACE_MIN_MS = 100;

/**
 * Returns a random pause that grows from 20 ms to 1 s.
 * @param {number} round
 */
export function choosePauseMs(round) {
  return Math.min(20 * 2 ** round, 500) * (1 + Math.random());
}

/** The attempts of one call. A round tries each node once. */
export class Retry {
  #nodes;
  #node;
  #timeoutMs;
  #fixedAttemptMs;
  #elapsedMs = startStopwatch();
  #failures = 0;
  #badCertificates = 0;
  /** The longest `Retry-After` of this round. */
  #retryAfterMs = 0;
  /** @type {Rejected | undefined} The last error with a status, which explains more than a dead node does. */
  #responseError;

  /** @param {Nodes} nodes @param {number} timeoutMs @param {number} [fixedAttemptMs] Also limits the pauses. */
  constructor(nodes, timeoutMs, fixedAttemptMs) {
    this.#nodes = nodes;
    this.#node = nodes.preferred;
    this.#timeoutMs = timeoutMs;
    this.#fixedAttemptMs = fixedAttemptMs;
  }

  get url() {
    return this.#nodes.urls[this.#node];
  }

  /** The time that the node gets for this attempt. */
  get attemptMs() {
    const ms = this.#fixedAttemptMs ?? FIRST_ATTEMPT_MS * 2 ** this.#round;
    return Math.max(1, Math.ceil(Math.min(ms, this.#leftMs, ATTEMPT_MAX_MS)));
  }

  /** The time after which the client disconnects. The node's own error should arrive first, since it has the outcome. */
  get hangUpMs() {
    return this.attemptMs + Math.max(this.attemptMs / 4, GRACE_MIN_MS);
  }

  get #round() {
    return Math.floor(this.#failures / this.#nodes.urls.length);
  }

  get #leftMs() {
    return this.#timeoutMs - this.#elapsedMs();
  }

  /** Returns to short pauses, and removes the timeout. */
  restart() {
    this.#failures = 0;
    this.#timeoutMs = Infinity;
  }

  /**
   * Throws the failure's error if no other attempt can help.
   * @param {Failure} failure
   */
  throwIfFinal({ error }) {
    this.#badCertificates = error.code === "bad_certificate" ? this.#badCertificates + 1 : 0;
    if (this.#badCertificates === this.#nodes.urls.length) throw new Rejected(error.code, error.detail);
    if (!(error instanceof Unavailable)) throw error;
  }

  /**
   * Moves to the next node, and pauses. Throws if the time is up.
   * @param {Failure} failure @param {AbortSignal} signal
   */
  async advance(failure, signal) {
    signal.throwIfAborted();
    const count = this.#nodes.urls.length;
    const next = (this.#node + 1) % count;
    if (this.#nodes.preferred === this.#node) this.#nodes.preferred = next;
    this.#node = next;

    const backoffMs = choosePauseMs(this.#round);
    if (failure.error.status !== undefined) this.#responseError = failure.error;
    if (this.#failures % count === 0) this.#retryAfterMs = 0;
    this.#retryAfterMs = Math.max(this.#retryAfterMs, failure.retryAfterMs);
    this.#failures++;
    const retryAfterMs = this.#failures % count === 0 ? this.#retryAfterMs : 0;
    const pauseMs = Math.min(Math.max(backoffMs, retryAfterMs), this.#fixedAttemptMs ?? Infinity);
    const leftMs = this.#leftMs;
    await sleep(Math.min(pauseMs, leftMs), signal);
    signal.throwIfAborted();
    if (pauseMs >= leftMs || this.#leftMs <= 0) throw this.#responseError ?? failure.error;
  }
}
