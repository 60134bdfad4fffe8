// Limits the bytes of large writes in progress to what the link carries in about a second.
// If more shared a slow link, all would time out together, and begin again. The other clients have the same rules.
//
// A late response resembles a full link until more is sent. So as long as a higher limit makes no attempt slower than the shortest
// recent one, the limit rises on trial. If an attempt then fails, the limit falls back, and trials pause.
import { sleep } from "./scope.js";

/** @typedef {{size: number, admission?: AbortController}} Place A write's place, from its first `wait` until `leave`. */

const LARGE_WRITE_BYTES = 16 * 1024; // A write up to this size is not limited.
const INITIAL_LIMIT_BYTES = 1024 * 1024;
const TARGET_MS = 1000; // Half of a first attempt.
const FIRST_SILENCE_MS = 2500; // After this, the client abandons a first attempt.
const TOLERANCE_MS = 250; // An attempt may exceed the shortest by this, and still count as no slower.
const SHORTEST_LIFETIME_MS = 5000; // How long an attempt is recent.
const TRIAL_PAUSE_MS = 60_000;

/**
 * Returns a place for a write with this body, or undefined if it is small.
 * @param {string} body @returns {Place | undefined}
 */
export function makePlace(body) {
  if (body.length * 3 <= LARGE_WRITE_BYTES) return undefined; // A code unit takes at most three bytes.
  const size = new TextEncoder().encode(body).length;
  return size > LARGE_WRITE_BYTES ? { size } : undefined;
}

/**
 * A window of such attempts scales the limit towards the target duration, but at most doubles it.
 * @param {number} size @param {number} durationMs @param {number} targetMs
 */
function computeChange(size, durationMs, targetMs) {
  return size * (targetMs / Math.max(durationMs, targetMs / 2) - 1);
}

/** The large writes of a client, oldest first. The first may begin an attempt, and so may those that end within the limit. */
export class SendWindow {
  #limit = INITIAL_LIMIT_BYTES;
  #shortestMs = 0; // The duration of the shortest recent success.
  #shortestEndedMs = -Infinity;
  /** @type {number | undefined} The limit before the trial, if one has begun. */
  #fallback;
  #trialFailedMs = -Infinity;
  /** @type {Set<Place>} */
  #places = new Set();

  /**
   * Returns whether an attempt may begin within the timeout. The write keeps its place between attempts, until the caller calls `leave`.
   * @param {Place} place @param {number} timeoutMs @param {AbortSignal} signal
   */
  async wait(place, timeoutMs, signal) {
    place.admission = new AbortController();
    const admitted = place.admission.signal;
    this.#places.add(place);
    this.#wakeAdmitted();
    if (!admitted.aborted) await sleep(timeoutMs, admitted, signal);
    signal.throwIfAborted();
    return admitted.aborted;
  }

  /** @param {Place} place */
  leave(place) {
    this.#places.delete(place);
    this.#wakeAdmitted();
  }

  /**
   * After a quick failure, which the link has not caused, the write gives its place up, so that its retries hold up no other.
   * @param {Place} place @param {number} durationMs
   */
  recordFailure(place, durationMs) {
    this.adjustLimit(place.size, durationMs, false);
    if (durationMs < TARGET_MS) this.leave(place);
  }

  /**
   * Records an attempt that has just ended.
   * @param {number} size @param {number} durationMs @param {boolean} hasSucceeded
   */
  adjustLimit(size, durationMs, hasSucceeded, nowMs = performance.now()) {
    const demand = [...this.#places].reduce((sum, place) => sum + place.size, 0);
    if (hasSucceeded) this.#recordSuccess(size, durationMs, demand, nowMs);
    else if (durationMs >= TARGET_MS) this.#recordSlowFailure(size, durationMs, demand, nowMs);
    this.#wakeAdmitted();
  }

  /**
   * Only failures lead below the initial limit. From there it recovers as long as writes take less than a whole first attempt.
   * If only retries last long enough for a response, doubling would be too slow. So that trial admits all writes at once.
   * @param {number} size @param {number} durationMs @param {number} demand @param {number} nowMs
   */
  #recordSuccess(size, durationMs, demand, nowMs) {
    if (durationMs < this.#shortestMs || nowMs - this.#shortestEndedMs > SHORTEST_LIFETIME_MS) {
      this.#shortestMs = durationMs;
      this.#shortestEndedMs = nowMs;
    }
    const isRecovering = this.#limit < INITIAL_LIMIT_BYTES;
    const isLate = durationMs >= (isRecovering ? FIRST_SILENCE_MS : TARGET_MS / 2);
    const isNoSlower = durationMs < this.#shortestMs + TOLERANCE_MS;
    if (isLate && isNoSlower && demand > this.#limit && nowMs - this.#trialFailedMs > TRIAL_PAUSE_MS) {
      this.#fallback ??= this.#limit;
      this.#limit = isRecovering ? demand : this.#limit + size;
    } else if (isRecovering) {
      this.#limit += Math.max(computeChange(size, durationMs, 2 * TARGET_MS), 0);
    } else if (durationMs >= TARGET_MS || demand > this.#limit) {
      this.#limit = Math.max(this.#limit + computeChange(size, durationMs, TARGET_MS), INITIAL_LIMIT_BYTES);
    }
  }

  /**
   * Ignores an attempt that was too short for any response, and the other attempts of a trial that has failed.
   * @param {number} size @param {number} durationMs @param {number} demand @param {number} nowMs
   */
  #recordSlowFailure(size, durationMs, demand, nowMs) {
    if (durationMs < this.#shortestMs || nowMs - durationMs < this.#trialFailedMs) return;
    this.#shortestMs = 0;
    this.#shortestEndedMs = -Infinity;
    if (this.#fallback === undefined) {
      this.#limit = Math.max(Math.min(this.#limit, demand) - size, 0);
    } else {
      this.#limit = Math.min(this.#limit, this.#fallback);
      this.#fallback = undefined;
      this.#trialFailedMs = nowMs;
    }
  }

  #wakeAdmitted() {
    let end = 0;
    for (const { size, admission } of this.#places) {
      if (end > 0 && end + size > this.#limit) break;
      end += size;
      admission?.abort("admitted");
    }
  }
}
