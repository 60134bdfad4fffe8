// The window of large writes. tests/clients/networks has the scenarios that all clients share.
import { makePlace, SendWindow } from "../../../../api/javascript/src/window.js";
import { equal, Rejected, rejects, repeat, UnknownOutcome, waitFor } from "../support.mjs";

export const rigOptions = { count: 1 };
const EIGHTH = 128 * 1024; // Of the initial limit.
const LARGE = "x".repeat(700_000); // Two such writes exceed the initial limit.
const PATIENT = { timeoutMs: 600_000 };
const countWrites = (requests) => new Set(requests.map(({ headers }) => headers["idempotency-key"])).size;
const makeBurst = () => Array.from({ length: 20 }, () => makePlace("x".repeat(EIGHTH), PATIENT.timeoutMs));

/** Returns how many of the places may begin an attempt at once. */
async function admit(sendWindow, places) {
  const { signal } = new AbortController();
  return (await Promise.all(places.map((place) => sendWindow.wait(place, 0, signal)))).filter(Boolean).length;
}

export const tests = {
  async "the limit follows the attempts"() {
    const counts = [];
    // The writes in the window, its attempts as [number, milliseconds, hasSucceeded], and how many of a later burst it admits.
    for (const [writes, attempts, admitted] of [
      [20, [], 8],
      [20, [[8, 10, true]], 16],
      [20, [[8, 990, true]], 16],
      [8, [[8, 10, true]], 8],
      [20, [[8, 10, false]], 8],
      [20, [[8, 1000, true]], 6],
      [20, [[8, 1500, true]], 4],
      [20, [[8, 10, true], [8, 3000, true]], 10],
      [20, [[3, 2000, false]], 5],
      [4, [[1, 2000, false]], 3],
      [20, [[20, 2000, false]], 1],
      [20, [[20, 2000, false], [2, 10, true]], 2],
      // All writes begin once no attempt has been prompt for a sixth of their timeout.
      [20, [[1, 90000, false]], 7],
      [20, [[1, 101000, false]], 20],
      [20, [[1, 51000, true], [1, 50000, false]], 20],
      [20, [[1, 101000, false], [1, 10, false]], 20],
      [20, [[1, 101000, false], [1, 10, true], [1, 90000, false]], 7],
    ]) {
      const sendWindow = new SendWindow();
      const places = makeBurst();
      let nowMs = 1_000_000;
      // Each `wait` without a timeout reads the clock before it returns its promise, so no other test sees this one.
      performance.now = () => nowMs;
      try {
        admit(sendWindow, places.slice(0, writes));
        for (const [number, ms, hasSucceeded] of attempts) {
          nowMs += ms;
          for (let i = 0; i < number; i++) sendWindow.adjustLimit(EIGHTH, ms, hasSucceeded);
        }
        counts.push(admit(sendWindow, places).then((count) => equal([attempts, count], [attempts, admitted])));
      } finally {
        delete performance.now;
      }
    }
    await Promise.all(counts);
  },

  async "a burst after a pause has the initial limit"() {
    const sendWindow = new SendWindow();
    const [place] = makeBurst();
    await admit(sendWindow, [place]);
    sendWindow.recordFailure(place, 2000);
    sendWindow.leave(place);
    equal(await admit(sendWindow, makeBurst()), 8);
  },

  async "the size of a write counts in bytes"() {
    equal([makePlace("x".repeat(16_384), 1000), makePlace("€".repeat(6000), 1000).size], [undefined, 18_000]);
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
