// The calls that follow the result of a query.
import { Unavailable } from "./errors.js";
import { startStopwatch, yieldToEventLoop } from "./platform.js";
import { Scope } from "./scope.js";
import { Stream } from "./stream.js";
import { makeQueryTopic } from "./topics.js";

/** @typedef {import("../raftd.js").Result} Result */
/** @typedef {import("./transport.js").Transport} Transport */

/**
 * Reads the results ahead of the caller, and yields only the newest, so that a slow loop has no backlog.
 * That result may equal the one before, as after 1, 0, 1. The caller still gets it, since it may be waiting for the second 1.
 * @param {Transport} transport @param {unknown} query @param {import("../raftd.js").ReadOptions} options
 * @returns {AsyncGenerator<Result, void, void>}
 */
export async function* watchNewest(transport, query, options) {
  const topic = makeQueryTopic(query);
  transport.closed.throwIfAborted();
  const scope = new Scope(options.signal, transport.closed);
  /** @type {Result | undefined} */
  let unread;
  let hasEnded = false;
  let wake = () => {};

  async function readAhead() {
    for await (const response of new Stream(transport, topic, { ...options, signal: scope.signal })) {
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
  const topic = makeQueryTopic(query);
  const elapsedMs = startStopwatch();
  const { index, term, result } = await transport.read(query, options);
  const scope = new Scope(options.signal);
  scope.abortAfter((options.timeoutMs ?? Infinity) - elapsedMs(), new Unavailable("timeout", "the query has had no accepted result in time"));
  try {
    if (await raceAbort(until(result), scope)) return { index, term, result };
    for await (const response of new Stream(transport, topic, { timeoutMs: Infinity, signal: scope.signal })) {
      if (await raceAbort(until(response.result), scope)) return response;
    }
    throw transport.closed.reason;
  } finally {
    scope.abort();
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
