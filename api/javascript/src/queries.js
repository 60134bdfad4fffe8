// The calls that follow the result of a query.
import { Scope, sleep } from "./scope.js";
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
      await sleep(0, scope.signal); // If the caller has blocked the event loop, the reader has to catch up.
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
