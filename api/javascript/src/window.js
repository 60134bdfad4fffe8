// Limits the bytes of large writes in flight. If more shared a slow link, all would time out together, and begin again.
// The other clients have the same rules.
import { Queues } from "./queue.js";

/** @typedef {import("./queue.js").Ticket} Ticket */

const LARGE_WRITE_BYTES = 16 * 1024; // A write up to this size is not limited.
const WINDOW_BYTES = 2 * 1024 * 1024;
const SLOW_LINK_BYTES_PER_MS = 250; // An attempt gets the time that such a link needs for the writes in flight.

/** @type {Uint8Array | undefined} Takes the bytes that are counted. A new buffer for each write would take five times as long. */
let scratch;

export function makeWindow() {
  return new Queues(() => WINDOW_BYTES);
}

/**
 * Returns a place in the window for a write with this body, or undefined if it is small.
 * @param {string} body @returns {Ticket | undefined}
 */
export function makePlace(body) {
  if (body.length * 3 <= LARGE_WRITE_BYTES) return undefined; // A code unit takes at most three bytes.
  scratch ??= new Uint8Array(WINDOW_BYTES / 2); // No write counts for more. So any write fits, and none fills the window.
  const size = /** @type {number} */ (new TextEncoder().encodeInto(body, scratch).written);
  return size > LARGE_WRITE_BYTES ? { name: "large writes", size } : undefined;
}

/** @param {Ticket | undefined} place */
export function estimateUploadMs(place) {
  return (place?.load ?? 0) / SLOW_LINK_BYTES_PER_MS;
}
