// The window of large writes. tests/clients/networks has the scenarios that all clients share.
import { makePlace } from "../../../../api/javascript/src/window.js";
import { equal, repeat, waitFor } from "../support.mjs";

export const rigOptions = { count: 1 };
const LARGE = "x".repeat(1_000_000); // Two such writes fill the window.
const PATIENT = { timeoutMs: 600_000 };
const countWrites = (requests) => new Set(requests.map(({ headers }) => headers["idempotency-key"])).size;

export const tests = {
  async "the size of a write counts in bytes"() {
    equal([makePlace("x".repeat(16_384)), makePlace("€".repeat(6000)).size], [undefined, 18_000]);
  },

  async "a small call passes large writes, also on a browser's few connections"({ db, rig, requests }) {
    await rig("fault", { match: "xxx", hold: true, times: null });
    const writes = repeat(40, () => db.put("k", "x".repeat(17_000), PATIENT));
    await waitFor(async () => countWrites(await requests("xxx")) >= 4);
    equal(await db.add("small", 1, PATIENT), 1);
    await rig("clear");
    await writes;
  },

  async "aborted writes leave the window"({ db, rig, requests }) {
    await rig("fault", { match: "held", hold: true, forward: false, times: null });
    const controller = new AbortController();
    const ends = repeat(4, () => db.put("held", LARGE, { signal: controller.signal }).catch(() => "failed"));
    await waitFor(async () => (await requests("held")).length >= 2);
    controller.abort();
    equal(await ends, Array(4).fill("failed"));
    await db.put("k", LARGE);
  },
};
