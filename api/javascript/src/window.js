// Limits the bytes of large writes in progress to what the link carries in about a second.
// If more shared a slow link, all would time out together, and begin again. The clients for Python and Go have the same rules.
import { sleep } from "./scope.js";

/** @typedef {{size: number, admission?: AbortController}} Place A write's place, from its first `wait` until `leave`. */

const LARGE_WRITE_BYTES = 16 * 1024; // A write up to this size is not limited.
const INITIAL_LIMIT_BYTES = 1024 * 1024;
const TARGET_MS = 1000; // Half of a first attempt.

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
   * Records an attempt. The round trip may be long although the link is not full. So only failures lead below the initial limit,
   * and from there it recovers as long as writes take less than a whole first attempt.
   * @param {number} size @param {number} durationMs @param {boolean} hasSucceeded
   */
  adjustLimit(size, durationMs, hasSucceeded) {
    const demand = [...this.#places].reduce((sum, place) => sum + place.size, 0);
    if (!hasSucceeded) {
      if (durationMs >= TARGET_MS) this.#limit = Math.max(Math.min(this.#limit, demand) - size, 0);
    } else if (this.#limit < INITIAL_LIMIT_BYTES) {
      this.#limit += Math.max(computeChange(size, durationMs, 2 * TARGET_MS), 0);
    } else if (durationMs >= TARGET_MS || demand > this.#limit) {
      this.#limit = Math.max(this.#limit + computeChange(size, durationMs, TARGET_MS), INITIAL_LIMIT_BYTES);
    }
    this.#wakeAdmitted();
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
