// The window of large writes. tests/clients/networks has the scenarios that all clients share.
import { makePlace, SendWindow } from "../../../../api/javascript/src/window.js";
import { equal, Rejected, rejects, repeat, UnknownOutcome, waitFor } from "../support.mjs";

export const rigOptions = { count: 1 };
const EIGHTH = 128 * 1024; // Of the initial limit.
const LARGE = "x".repeat(700_000); // Two such writes exceed the initial limit.
const PATIENT = { timeoutMs: 600_000 };
const countWrites = (requests) => new Set(requests.map(({ headers }) => headers["idempotency-key"])).size;

export const tests = {
  async "the limit follows the attempts"() {
    const { signal } = new AbortController();
    // The writes in the window, its attempts as [number, milliseconds, hasSucceeded], and how many of a later burst it admits.
    for (const [writes, attempts, admitted] of [
      [20, [], 8],
      [20, [[8, 10, true]], 16],
      [20, [[1, 400, true], [9, 800, true]], 11],
      [8, [[8, 10, true]], 8],
      [20, [[8, 10, false]], 8],
      [20, [[8, 10, true], [8, 2000, true]], 12],
      [20, [[1, 10, true], [8, 2000, true]], 8],
      [20, [[3, 2000, false]], 5],
      [4, [[1, 2000, false]], 3],
      [20, [[20, 2000, false]], 1],
      [20, [[20, 2000, false], [2, 10, true]], 2],
      [20, [[20, 2000, false], [9, 1250, true]], 5],
      [20, [[20, 2000, false], [8, 900, true]], 8],
      [20, [[3, 2000, false], [1, 1900, true], [9, 3000, true]], 5],
      // A trial goes on while writes wait and attempts get no slower.
      [20, [[9, 800, true]], 17],
      [8, [[8, 1200, true]], 8],
      [20, [[4, 1200, true], [4, 1400, true]], 16],
      [20, [[4, 1200, true], [4, 1600, true]], 10],
      [20, [[1, 1600, true], [3, 1200, true], [4, 1600, true]], 10],
      [20, [[1, 10, true], [0, 5000, true], [4, 1200, true]], 13],
      // After a failed trial, the limit falls back, and the next trial has to wait.
      [20, [[8, 1200, true], [16, 2500, false]], 8],
      [20, [[8, 1200, true], [16, 2500, false], [3, 2500, false]], 5],
      [20, [[8, 1200, true], [16, 2500, false], [8, 1200, true]], 8],
      [20, [[8, 1200, true], [16, 2500, false], [0, 60000, true], [8, 1200, true]], 16],
      [20, [[8, 10, true], [0, 5000, true], [1, 1000, true], [11, 2000, true], [1, 2500, false]], 11],
      // Responses take longer than a first attempt.
      [20, [[20, 2000, false], [1, 2400, true]], 1],
      [20, [[1, 10, true], [20, 2000, false], [1, 2600, true]], 20],
      [20, [[20, 2500, false], [1, 3000, true], [20, 2500, false]], 20],
      [20, [[20, 2500, false], [1, 3000, true], [20, 5000, false], [1, 3000, true]], 1],
    ]) {
      const sendWindow = new SendWindow();
      const places = Array.from({ length: 20 }, () => ({ size: EIGHTH }));
      const admit = (count) => repeat(count, (i) => sendWindow.wait(places[i], 0, signal));
      await admit(writes);
      let nowMs = 0;
      for (const [number, ms, hasSucceeded] of attempts) {
        nowMs += 1 + ms; // Each group begins just after the last has ended.
        for (let i = 0; i < number; i++) sendWindow.adjustLimit(EIGHTH, ms, hasSucceeded, nowMs);
      }
      equal([attempts, (await admit(20)).filter(Boolean).length], [attempts, admitted]);
    }
  },

  async "the size of a write counts in bytes"() {
    equal([makePlace("x".repeat(16_384)), makePlace("€".repeat(6000))], [undefined, { size: 18_000 }]);
  },

  async "the limit grows on a fast link"({ connect }) {
    let open = 0;
    let mostOpen = 0;
    const fetch = async () => {
      mostOpen = Math.max(mostOpen, ++open);
      await new Promise((resolve) => setTimeout(resolve));
      open--;
      return new Response(JSON.stringify({ index: 1, term: 1, result: 7 }));
    };
    const db = connect({ fetch });
    await waitFor(async () => (await repeat(3, () => db.propose(LARGE))) && mostOpen > 1);
  },

  async "a small call passes large writes, also on a browser's few connections"({ db, rig, requests }) {
    await rig("fault", { match: "xxx", hold: true, times: null });
    const writes = repeat(40, () => db.put("k", "x".repeat(17_000), PATIENT));
    await waitFor(async () => countWrites(await requests("xxx")) >= 4);
    equal(await db.add("small", 1, PATIENT), 1);
    await rig("clear");
    await writes;
  },

  async "an abort frees a place, and close ends the wait"({ db, rig, requests }) {
    await rig("fault", { match: "xxx", hold: true, forward: false, times: null });
    const controller = new AbortController();
    const put = (key, signal) => db.put(key, LARGE, { ...PATIENT, signal });
    const ends = Promise.all([
      rejects(put("key0", controller.signal), UnknownOutcome),
      rejects(put("key1", controller.signal), DOMException),
      rejects(put("key2"), UnknownOutcome),
      rejects(put("key3"), Rejected, "closed"),
    ]);
    await waitFor(async () => (await requests("key0")).length > 0);
    controller.abort();
    await waitFor(async () => (await requests("key2")).length > 0);
    await db.close();
    await ends;
    equal(countWrites(await requests("xxx")), 2);
  },
};
