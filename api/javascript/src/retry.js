// The retry policy: which node is next, after what pause, and with what timeout.
import { retireConnections } from "./connections.js";
import { Rejected, Unavailable } from "./errors.js";
import { startStopwatch } from "./platform.js";
import { sleep } from "./scope.js";

/** @typedef {import("./failure.js").Failure} Failure */
/** @typedef {{urls: string[], preferred: number}} Nodes All calls of a client begin at the preferred node, until it fails. */

export const FIRST_ATTEMPT_MS = 2000;
const ATTEMPT_MAX_MS = 60_000;
const GRACE_MIN_MS = 100;
const HEDGE_DELAY_MIN_MS = 250; // Even a healthy node may take so long.

/**
 * Returns a random pause, whose limit doubles from 20 ms to 1 s.
 * @param {number} failures
 */
export function choosePauseMs(failures) {
  return Math.min(20 * 2 ** failures, 1000) * (1 + Math.random()) / 2;
}

/**
 * Returns how much an error explains: a response more than a bad certificate, and that more than a dead node.
 * @param {Rejected} error
 */
function rankError({ status, code }) {
  if (status !== undefined) return 2;
  return code === "bad_certificate" ? 1 : 0;
}

/** The attempts of one call. A round tries each node once. */
export class Retry {
  #nodes;
  #node;
  #hasStarted = false;
  #timeoutMs;
  #fixedAttemptMs;
  #elapsedMs = startStopwatch();
  #uploadMs = 0;
  #failures = 0;
  #badCertificates = 0;
  /** The longest `Retry-After` of this round. */
  #retryAfterMs = 0;
  /** @type {Rejected | undefined} The last of the errors that explain most. */
  cause;
  /** The time that the node gets for the present attempt. */
  attemptMs = 0;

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

  /** Returns half of the time left, or `Infinity` if the first attempt ends before that anyway. */
  chooseHedgeDelayMs() {
    const delayMs = Math.max(this.leftMs / 2, HEDGE_DELAY_MIN_MS);
    return this.#fixedAttemptMs === undefined && delayMs < Math.min(FIRST_ATTEMPT_MS, this.leftMs) ? delayMs : Infinity;
  }

  /**
   * Returns the attempts for the nodes after the present one. A single URL stays, because it may lead to several nodes.
   * @param {boolean} includesPresent The present node follows the others.
   */
  makeHedge(includesPresent) {
    const { urls } = this.#nodes;
    const others = [...urls.slice(this.#node + 1), ...urls.slice(0, this.#node)];
    return new Retry({ urls: includesPresent || others.length === 0 ? [...others, this.url] : others, preferred: 0 }, this.leftMs);
  }

  beginAttempt(uploadMs = 0) {
    if (!this.#hasStarted) this.#node = this.#nodes.preferred; // Other calls may have left a failed node while this one was queued.
    this.#hasStarted = true;
    const ms = this.#fixedAttemptMs ?? FIRST_ATTEMPT_MS * 2 ** this.#round;
    this.attemptMs = Math.max(1, Math.ceil(Math.min(ms, this.leftMs, ATTEMPT_MAX_MS)));
    const spareMs = Math.max(this.leftMs - this.attemptMs - this.graceMs, 0);
    this.#uploadMs = Math.min(uploadMs, spareMs / 2); // The rest is for other nodes, if this one is frozen.
  }

  /** How long to wait from now for the response, or its next part. The node's own error should arrive first, since it has the outcome. */
  get hangUpMs() {
    return Math.min(this.attemptMs + this.#uploadMs, this.leftMs) + this.graceMs;
  }

  get graceMs() {
    return Math.max(this.attemptMs / 4, GRACE_MIN_MS);
  }

  /** The time that the node gets if the attempt stays open beside a hedge. */
  get extendedMs() {
    return Math.ceil(Math.min(this.leftMs, ATTEMPT_MAX_MS));
  }

  get #round() {
    return Math.floor(this.#failures / this.#nodes.urls.length);
  }

  get leftMs() {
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
   * Moves to the next node.
   * @param {boolean} movesOthers Later calls also leave the node.
   */
  leaveNode(movesOthers = true) {
    const next = (this.#node + 1) % this.#nodes.urls.length;
    if (movesOthers && this.#nodes.preferred === this.#node) this.#nodes.preferred = next;
    this.#node = next;
  }

  /**
   * Moves to the next node, and pauses. Throws if the time is up.
   * @param {Failure} failure @param {import("./scope.js").Signal} signal @param {boolean} movesOthers Later calls also leave the node.
   */
  async advance(failure, signal, movesOthers = true) {
    signal.throwIfAborted();
    retireConnections(this.url);
    const count = this.#nodes.urls.length;
    this.leaveNode(movesOthers);

    const backoffMs = choosePauseMs(this.#failures + 1);
    if (!this.cause || rankError(failure.error) >= rankError(this.cause)) this.cause = failure.error;
    if (this.#failures % count === 0) this.#retryAfterMs = 0;
    this.#retryAfterMs = Math.max(this.#retryAfterMs, failure.retryAfterMs);
    this.#failures++;
    const retryAfterMs = this.#failures % count === 0 ? this.#retryAfterMs : 0;
    const pauseMs = Math.min(Math.max(backoffMs, retryAfterMs), this.#fixedAttemptMs ?? Infinity);
    const leftMs = this.leftMs;
    await sleep(Math.min(pauseMs, leftMs), signal);
    signal.throwIfAborted();
    if (pauseMs >= leftMs || this.leftMs <= 0) throw this.cause;
  }
}
