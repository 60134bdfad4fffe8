// Short timeouts, slow queries and silent nodes. The tests of overlapping attempts supply the responses, to control their order.
import { equal, parameter, Rejected, rejects, repeat, UnknownOutcome, waitFor } from "../support.mjs";

export const rigOptions = { count: 1 };
const SUCCESS = [200, { index: 1, term: 1, result: 7 }];
const OMITTED = [200, { index: 1, term: 1, result_omitted: true }];
const REJECTED = [413, { code: "too_large", detail: "", outcome: "rejected" }];
const UNKNOWN = [507, { code: "storage_full", detail: "", outcome: "unknown" }];
const RECORDED = [422, { code: "invalid_command", detail: "", outcome: "rejected", recorded: true }];

/** Returns a client whose attempts stay open until the test responds. `overlap` resolves when the second begins. */
function connectToMock(connect, urls = ["http://127.0.0.1:1", "http://127.0.0.1:2"]) {
  const attempts = [];
  let onOverlap;
  const fetch = (url, { signal, headers }) => new Promise((resolve, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason));
    const respond = ([status, body]) => resolve(new Response(JSON.stringify(body), { status }));
    if (attempts.push({ path: url, port: new URL(url).port, key: headers["idempotency-key"], signal, respond }) === 2) onOverlap();
  });
  return { db: connect({ urls, fetch }), attempts, overlap: new Promise((resolve) => (onOverlap = resolve)) };
}

/**
 * Starts a write, and runs `test` once two of its attempts are open. Only a write with a short timeout has such an overlap, so
 * it starts again if a busy machine has used up that time.
 */
async function runInOverlap(connect, test, urls) {
  const timeoutMs = 2000;
  for (let runsLeft = 5; ; runsLeft--) {
    const { db, attempts, overlap } = connectToMock(connect, urls);
    const deadline = performance.now() + timeoutMs;
    const write = db.propose(1, { timeoutMs });
    try {
      await Promise.race([write, overlap]);
      equal([attempts[0].signal.aborted, attempts[0].key], [false, attempts[1].key]);
      return await test({ db, write, attempts });
    } catch (error) {
      if (performance.now() < deadline || runsLeft === 0) throw error;
    }
  }
}

export const tests = {
  async "slow nodes get a whole attempt"({ connect, proxied, rig, requests }) {
    const db = connect({ urls: Array(8).fill(proxied[0]), timeoutMs: 3500 });
    const mirror = await db.mirror("");
    for (const match of ["GET /", "POST /"]) await rig("fault", { match, delay: 1, times: null });
    // The mirrors differ, since a browser sends equal GETs one after another.
    await Promise.all([db.add("n"), db.mirror("m"), db.watch("n").next(), mirror.sync()]);
    equal((await requests("watch")).filter((request) => parameter(request, "timeout") !== "2000ms"), []);
  },

  async "the first round of a lock leaves a silent node in time"({ connect }) {
    const { db, attempts } = connectToMock(connect);
    const locked = db.lock("l", () => "held", { ttlMs: 600_000, timeoutMs: 2000 });
    // The hedge of the creation, and the release.
    for (const number of [1, 2]) {
      await Promise.race([locked, waitFor(() => attempts[number])]);
      attempts[number].respond([200, { index: 1, term: 1, result: { succeeded: true } }]);
    }
    equal(await locked, "held");
  },

  async "the first success ends the other attempt, and its node gets the next call"({ connect }) {
    await Promise.all([0, 1].map((winner) => runInOverlap(connect, async ({ db, write, attempts }) => {
      attempts[winner].respond(SUCCESS);
      equal([(await write).result, attempts[1 - winner].signal.aborted], [7, true]);
      const read = db.query(1);
      await waitFor(() => attempts.length === 3);
      attempts[2].respond(SUCCESS);
      await read;
      equal(attempts.map(({ port }) => Number(port)), [1, 2, winner + 1]);
    })));
  },

  async "any other response waits for the open attempt"({ connect }) {
    const respondInOrder = (first, early, late, verify) => runInOverlap(connect, ({ write, attempts }) => {
      attempts[first].signal.addEventListener("abort", () => setTimeout(() => attempts[1 - first].respond(late)));
      attempts[first].respond(early);
      return verify(write);
    });
    await Promise.all([0, 1].flatMap((first) => [
      ...[REJECTED, OMITTED].map((early) => respondInOrder(first, early, SUCCESS, async (write) => equal((await write).result, 7))),
      respondInOrder(first, REJECTED, UNKNOWN, (write) => rejects(write, UnknownOutcome)),
      respondInOrder(first, REJECTED, REJECTED, (write) => rejects(write, Rejected, "too_large")),
    ]));
  },

  async "the first attempt of a slow query outlasts the retries"({ connect }) {
    const { db, attempts } = connectToMock(connect);
    const read = db.query(1, { timeoutMs: Infinity });
    await waitFor(() => attempts.length >= 3);
    equal([attempts[0].signal.aborted, parameter(attempts[0], "timeout"), attempts[1].port, attempts[2].port], [false, "60000ms", "2", "1"]);
    attempts[0].respond(SUCCESS);
    equal([(await read).result, attempts.every(({ signal }) => signal.aborted)], [7, true]);
  },

  async "the rejection of a query does not wait for a silent node"({ connect }) {
    const { db, attempts, overlap } = connectToMock(connect);
    const read = db.query(1, { timeoutMs: 600_000 });
    await overlap;
    attempts[1].respond([422, { code: "invalid_command", detail: "" }]);
    await rejects(read, Rejected, "invalid_command");
  },

  async "more queries than a browser has connections leave a silent node"({ connect, proxied, urls, rig }) {
    await rig("fault", { match: "POST /", stall_after: 0, times: null });
    const db = connect({ urls: [...proxied, ...urls], timeoutMs: 600_000 });
    await repeat(8, () => db.get("k"));
  },

  async "close ends both attempts at a single URL"({ connect }) {
    await runInOverlap(connect, async ({ db, write, attempts }) => {
      await db.close();
      equal(attempts.map(({ signal }) => signal.aborted), [true, true]);
      await rejects(write, UnknownOutcome);
    }, ["http://127.0.0.1:1"]);
  },

  async "a recorded rejection of either attempt settles the other"({ connect }) {
    for (const winner of [0, 1]) {
      await runInOverlap(connect, ({ write, attempts }) => {
        attempts[winner].respond(RECORDED);
        return rejects(write, Rejected, "invalid_command");
      });
    }
  },
};
