// The limits on streams and calls that are in progress at once.
import { Rejected } from "./errors.js";
import { IS_BROWSER } from "./platform.js";

// On a slow link, a queue drains too slowly for its calls' timeouts. So a call that has waited for this share of its timeout moves
// to a wider queue. With its hedge, a call has two sockets, and those of both queues must fit into the usual 1,024 descriptors.
export const OVERFLOW_AFTER = 0.25;
export const OVERFLOW_MAX = 384;

// If hundreds of streams reconnect at once, the event loop is so busy that they and all calls time out, and begin again. So they take turns.
// A turn is a pause, which grows with the load of the loop. It does not include the attempt, so a slow query or node blocks no other.
// It takes at least one iteration of the loop, so with few streams in a turn, a busy application would wait long for the last.
export const RECONNECTS_MAX = 16;
export const RECONNECT_TURN_MS = 20;

const CALLS_MAX = 32;
const WAITERS_MAX = 4;
const BROWSER_CONNECTIONS = 6; // A browser opens no more to one node.
const BROWSER_STREAMS_MAX = 4;

let openStreams = 0;

/** Returns how many calls of one queue may be in progress. In a browser, that leaves a connection for renewals. */
export function getCallLimit() {
  return IS_BROWSER ? BROWSER_CONNECTIONS - openStreams - 1 : CALLS_MAX;
}

/** Returns how many large writes a browser may have in progress. That leaves a connection for other calls, if there are two. */
export function getLargeWriteLimit() {
  return Math.max(getCallLimit() - 1, 1);
}

/** Returns how many of a client's waiters for one lock may wait at the cluster. Each counts as a stream. */
export function getWaiterLimit() {
  return IS_BROWSER ? 1 : WAITERS_MAX;
}

/**
 * Counts a stream until its signal aborts.
 * @param {AbortSignal} signal
 */
export function reserveStream(signal) {
  signal.throwIfAborted();
  if (IS_BROWSER && openStreams === BROWSER_STREAMS_MAX) {
    throw new Rejected("too_many_streams", `a page can have ${BROWSER_STREAMS_MAX} streams; use one mirror of a wider prefix`);
  }
  openStreams++;
  signal.addEventListener("abort", () => openStreams--);
}
