// The calls that follow the result of a query.
import { Unavailable } from "./errors.js";
import { decode, encode } from "./json.js";
import { startStopwatch, yieldToEventLoop } from "./platform.js";
import { Queues } from "./queue.js";
import { Scope, sleep } from "./scope.js";
import { Stream } from "./stream.js";
import { makeQueryTopic } from "./topics.js";

/** @typedef {import("../raftd.js").Result} Result */
/** @typedef {import("./transport.js").Transport} Transport */

const LAST_READ_LEAD_MS = 2000; // Before the deadline, or half of a short wait. The read's hedge needs time to pass a frozen node.
const LAST_READ_LEAD_MIN_MS = 500; // In a shorter wait, the first read is recent enough.

/**
 * Reads the results ahead of the caller, and yields only the newest, so that a slow loop has no backlog.
 * That result may equal the one before, as after 1, 0, 1. The caller still gets it, since it may be waiting for the second 1.
 * @param {Transport} transport @param {unknown} query @param {import("../raftd.js").ReadOptions} options
 * @param {import("./stream.js").Track} track @returns {AsyncGenerator<Result, void, void>}
 */
export async function* watchNewest(transport, query, options, track) {
  const topic = makeQueryTopic(query);
  transport.closed.throwIfAborted();
  const scope = new Scope(options.signal, transport.closed);
  /** @type {Result | undefined} */
  let unread;
  let hasEnded = false;
  let wake = () => {};

  async function readAhead() {
    for await (const response of track(new Stream(transport, topic, { ...options, signal: scope.signal }))) {
      unread = response;
      wake();
    }
  }
  const reader = readAhead();
  const ended = Promise.allSettled([reader]).then(() => {
    hasEnded = true;
    wake();
  });

  try {
    for (;;) {
      if (!unread && !hasEnded) await new Promise((resolve) => (wake = () => resolve(undefined)));
      await yieldToEventLoop(); // If the caller has blocked the event loop, the reader has to catch up.
      if (!unread || scope.signal.aborted) return await reader;
      const response = unread;
      unread = undefined;
      yield response;
    }
  } finally {
    scope.abort();
    await ended;
  }
}

/**
 * Returns the first result that `until` accepts. Reads first, which needs no new connection. The stream begins with the present
 * result, so no change falls between the two.
 * @param {Transport} transport @param {unknown} query @param {import("../raftd.js").WaitOptions<unknown>} options
 * @returns {Promise<Result>}
 */
export async function waitForResult(transport, query, { until = Boolean, ...options }) {
  const sent = decode(encode(query)); // The caller may modify its own object later.
  const elapsedMs = startStopwatch();
  const getLeftMs = () => (options.timeoutMs ?? Infinity) - elapsedMs();
  const { index, term, result } = await transport.read(sent, options);
  const first = { index, term, result };
  const scope = new Scope(options.signal);
  scope.abortAfter(getLeftMs(), new Unavailable("timeout", "the query has had no accepted result in time"));
  try {
    if (await raceAbort(until(result), scope)) return first;
    for await (const response of followResult(transport, sent, first, getLeftMs(), scope.signal)) {
      if (await raceAbort(until(response.result), scope)) return response;
    }
    throw transport.closed.reason;
  } finally {
    scope.abort();
  }
}

/**
 * Yields the results of a query. A dead stream resembles an unchanged result, so it reads again shortly before the deadline.
 * @param {Transport} transport @param {unknown} query @param {Result} seen The last result that the caller has got.
 * @param {number} leftMs @param {AbortSignal} signal The caller must abort it at the end. @returns {AsyncGenerator<Result, void, void>}
 */
async function* followResult(transport, query, seen, leftMs, signal) {
  const streaming = new Scope(signal);
  const leadMs = Math.min(leftMs / 2, LAST_READ_LEAD_MS);
  /** @type {Result | undefined} A newer result that the stream has not delivered. */
  let missed;

  async function readLast() {
    await sleep(leftMs - leadMs, signal);
    const { index, term, result } = await readShared(transport, query, leadMs, signal);
    if (index < seen.index || encode(result) === encode(seen.result)) return;
    missed = { index, term, result: decode(encode(result)) }; // Each caller may modify its result.
    streaming.abort();
  }
  if (leadMs >= LAST_READ_LEAD_MIN_MS) readLast().catch(() => {}); // The stream stays open during the read, and reports any persistent error.

  try {
    for await (seen of new Stream(transport, makeQueryTopic(query), { timeoutMs: Infinity, signal: streaming.signal })) yield seen;
  } catch (error) {
    if (!missed) throw error;
    yield missed;
    yield* new Stream(transport, makeQueryTopic(query), { timeoutMs: Infinity, signal });
  }
}

/**
 * Many waits may have the same query and deadline, and a request for each would delay all other reads.
 * So equal reads that overlap take turns until one has the response for all.
 * @param {Transport} transport @param {unknown} query @param {number} timeoutMs @param {AbortSignal} signal
 */
async function readShared(transport, query, timeoutMs, signal) {
  const elapsedMs = startStopwatch();
  const ticket = { name: encode(query) };
  const read = transport.lastReads.get(ticket.name) ?? { turns: new Queues(() => 1) };
  transport.lastReads.set(ticket.name, read);
  try {
    await read.turns.wait(ticket, Infinity, signal);
    read.response ??= await transport.read(query, { timeoutMs: timeoutMs - elapsedMs(), signal });
    return read.response;
  } finally {
    read.turns.leave(ticket);
    if (transport.lastReads.get(ticket.name) === read) transport.lastReads.delete(ticket.name);
  }
}

/**
 * Returns the verdict of `until`. If that is a promise, throws as soon as the scope aborts.
 * @param {unknown} verdict @param {Scope} scope
 */
async function raceAbort(verdict, scope) {
  if (!(verdict instanceof Promise)) return verdict;
  const race = new Scope(scope.signal);
  try {
    return await Promise.race([verdict, race.waitForAbort().then(() => Promise.reject(race.signal.reason))]);
  } finally {
    race.abort();
  }
}
