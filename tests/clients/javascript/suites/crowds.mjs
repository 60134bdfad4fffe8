// Many calls of one client at once.
import { equal, hold, IN_BROWSER, rejects, repeat, Unavailable, waitFor } from "../support.mjs";

export const rigOptions = { count: 1 };
const countWrites = (requests) => new Set(requests.map(({ headers }) => headers["idempotency-key"])).size;

export const tests = {
  async "calls are queued, but not renewals or releases"({ db, direct, rig, requests }) {
    const width = IN_BROWSER ? 5 : 32;
    const lock = await hold(db, "l", { ttlMs: 15_000 });
    await rig("fault", { match: "crowd", hold: true, times: null });
    const calls = repeat(50, () => db.add("crowd", 1, { timeoutMs: 600_000 }));
    if (IN_BROWSER) await rejects(db.put("late", 1, { timeoutMs: 100 }), Unavailable, "timeout");
    await rejects(db.put("late", 1, { signal: AbortSignal.timeout(10) }), DOMException);
    await waitFor(async () => (await requests("touch")).length > 0 && countWrites(await requests("crowd")) >= width);
    await lock.release();
    equal(await (IN_BROWSER ? direct : db).get("l", { consistency: "stale" }), undefined);
    equal([countWrites(await requests("crowd")), await requests("late")], [width, []]);
    await rig("clear");
    equal(Math.max(...(await calls)), 50);
  },
};
