// Limits the bytes of large writes in progress to what the link carries in about a second.
// If more shared a slow link, all would time out together, and begin again. The other clients have the same rules.
//
// A slow cluster resembles a full link, but sending less does not help there. So a write stops waiting once no attempt has been
// prompt for a sixth of its timeout.
import { sleep } from "./scope.js";

/**
 * A write's place, from its first `wait` until `leave`.
 * @typedef {{size: number, stallTimeoutMs: number, admission?: AbortController}} Place
 */

const LARGE_WRITE_BYTES = 16 * 1024; // A write up to this size is not limited.
const INITIAL_LIMIT_BYTES = 1024 * 1024;
const PROMPT_MS = 1000; // Half of a first attempt. A shorter success is prompt.
const TARGET_MS = 750; // Late successes scale the limit towards this, so that attempts become prompt again.
const STALL_SHARE = 1 / 6; // A write's stall timeout, as a share of its whole timeout.

/**
 * Returns a place for a write with this body, or undefined if it is small.
 * @param {string} body @param {number} timeoutMs @returns {Place | undefined}
 */
export function makePlace(body, timeoutMs) {
  if (body.length * 3 <= LARGE_WRITE_BYTES) return undefined; // A code unit takes at most three bytes.
  const size = new TextEncoder().encode(body).length;
  return size > LARGE_WRITE_BYTES ? { size, stallTimeoutMs: timeoutMs * STALL_SHARE } : undefined;
}

/** The large writes of a client, oldest first. The first may begin an attempt, and so may those that end within the limit. */
export class SendWindow {
  #limit = INITIAL_LIMIT_BYTES;
  #stallBeganMs = 0; // At the last prompt attempt, or when the window ceased to be empty.
  /** @type {Set<Place>} */
  #places = new Set();

  /**
   * Returns whether an attempt may begin within the timeout. The write keeps its place between attempts, until the caller calls `leave`.
   * @param {Place} place @param {number} timeoutMs @param {AbortSignal} signal
   */
  async wait(place, timeoutMs, signal) {
    const deadlineMs = performance.now() + timeoutMs;
    place.admission = new AbortController();
    const admitted = place.admission.signal;
    this.#add(place);
    for (;;) {
      signal.throwIfAborted();
      const nowMs = performance.now();
      const stallDeadlineMs = this.#stallBeganMs + place.stallTimeoutMs;
      if (admitted.aborted || nowMs >= stallDeadlineMs) return true;
      if (nowMs >= deadlineMs) return false;
      await sleep(Math.min(stallDeadlineMs, deadlineMs) - nowMs, admitted, signal);
    }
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
    if (durationMs < PROMPT_MS) this.leave(place);
  }

  /**
   * Records an attempt that has just ended. A window of prompt attempts doubles the limit, if writes are waiting.
   * @param {number} size @param {number} durationMs @param {boolean} hasSucceeded
   */
  adjustLimit(size, durationMs, hasSucceeded) {
    const demand = [...this.#places].reduce((sum, place) => sum + place.size, 0);
    if (durationMs >= PROMPT_MS) {
      const excess = hasSucceeded ? size * (1 - TARGET_MS / durationMs) : size;
      this.#limit = Math.max(Math.min(this.#limit, demand) - excess, 0);
    } else if (hasSucceeded) {
      this.#stallBeganMs = performance.now();
      if (demand > this.#limit) this.#limit += size;
    }
    this.#wakeAdmitted();
  }

  /** @param {Place} place */
  #add(place) {
    if (this.#places.size === 0) {
      this.#limit = Math.max(this.#limit, INITIAL_LIMIT_BYTES);
      this.#stallBeganMs = performance.now();
    }
    this.#places.add(place);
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
