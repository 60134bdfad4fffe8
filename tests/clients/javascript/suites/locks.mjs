import { Conflict, LockLost, Rejected } from "../support.mjs";
import { check, equal, hold, mustNotRun, parameter, rejects, waitFor } from "../support.mjs";

export const rigOptions = { count: 1 };
const LONG = { ttlMs: 600_000 };

export const tests = {
  async "a lock passes on the result or error of its block, and is released"({ db }) {
    const [fence, entry] = await db.lock("l", async ({ fence }) => [fence, await db.entry("l")], LONG);
    equal([entry.modified, await db.get("l")], [fence, undefined]);
    await rejects(db.lock("l", () => Promise.reject(new EvalError()), LONG), EvalError);
    check((await hold(db, "l", { waitMs: 0 })).fence > fence);
  },

  async "the block does not run after its wait has ended"({ db, direct, requests }) {
    const lock = await hold(direct, "l", LONG);
    const controller = new AbortController();
    const aborted = rejects(db.lock("l", mustNotRun, { signal: controller.signal, waitMs: 2 ** 32 }), EvalError);
    await waitFor(async () => (await requests("watch")).length > 0);
    const closed = rejects(db.lock("l", mustNotRun), Rejected, "closed");
    await waitFor(async () => (await requests("absent")).length >= 2);
    for (const waitMs of [0, 200]) await rejects(direct.lock("l", mustNotRun, { waitMs }), Conflict, "locked");
    equal((await requests("absent")).length, 2); // A wait does not poll.
    controller.abort(new EvalError());
    await aborted;
    await waitFor(async () => (await requests("watch")).length >= 2); // The next waiter takes over.
    await db.close();
    await closed;
    await lock.release();
  },

  async "a release just before the watch is not missed"({ db, direct, rig, requests }) {
    const first = await hold(direct, "l", LONG);
    await rig("fault", { match: "GET /", hold: true, times: null });
    const second = hold(db, "l");
    await waitFor(async () => (await requests("watch")).length > 0);
    await first.release();
    await rig("clear");
    check((await second).fence > first.fence);
  },

  async "a key without expiry is not a lock"({ db }) {
    await db.put("l", "data");
    await rejects(db.lock("l", mustNotRun), Rejected, "not_a_lock");
    equal(await db.get("l"), "data");
  },

  async "renewals outlast the call's timeout and signal, and have no idempotency key"({ db, requests }) {
    const controller = new AbortController();
    const lock = await hold(db, "l", { ttlMs: 9000, timeoutMs: 5000, waitMs: 0, signal: controller.signal });
    controller.abort("stop");
    equal(lock.signal.reason, "stop");
    await waitFor(async () => (await requests("touch")).length >= 3);
    await lock.release();
    for (const request of await requests("touch")) {
      equal([request.headers["idempotency-key"], parameter(request, "timeout")], [undefined, "1500ms"]);
    }
  },

  async "only the first renewal of a long lock has short attempts"({ db, requests }) {
    const lock = await hold(db, "l", { ttlMs: 13_500 });
    await waitFor(async () => parameter((await requests("touch")).at(-1), "timeout") === "2250ms");
    await lock.release();
    equal(parameter((await requests("touch"))[0], "timeout"), "2000ms");
  },

  async "on a silent connection, the loss is signalled before the next holder starts"({ db, direct, rig }) {
    const lock = await hold(db, "l", { ttlMs: 6000 });
    await rig("fault", { match: "touch", hold: true, forward: false, times: null });
    const next = await hold(direct, "l");
    check(lock.signal.reason instanceof LockLost);
    await rejects(lock.release(), LockLost);
    await next.release(); // Throws if the former holder has deleted the key.
  },

  async "a rejected renewal signals the loss, and the block's own error wins"({ db }) {
    const block = async ({ signal }) => {
      await db.delete("l");
      await waitFor(() => signal.aborted);
      check(signal.reason.message.includes("another client"), signal.reason.message);
      throw new EvalError();
    };
    await rejects(db.lock("l", block, { ttlMs: 9000 }), EvalError);
  },

  async "the release detects a loss since the last renewal"({ db }) {
    await rejects(db.lock("l", () => db.put("l", "other"), LONG), LockLost);
    equal(await db.get("l"), "other");
  },

  async "a retried acquisition does not count if its key is gone"({ db, direct, rig }) {
    await rig("fault", { match: "absent", cut_after: 40 });
    await rig("fault", { match: "absent", hold: true, times: null });
    const ended = rejects(db.lock("l", mustNotRun, { ...LONG, waitMs: 0 }), Conflict, "locked");
    await waitFor(() => direct.touch("l", 1));
    await hold(direct, "l");
    await rig("clear");
    await ended;
  },

  async "an interrupted acquisition is released"({ db, direct, rig }) {
    await rig("fault", { match: "absent", stall_after: 0, times: null });
    const controller = new AbortController();
    const ended = rejects(db.lock("l", mustNotRun, { ...LONG, signal: controller.signal }), DOMException);
    await waitFor(() => direct.get("l"));
    controller.abort();
    await ended;
    equal(await direct.get("l"), undefined);
  },

  async "close signals and releases, also from within the block"({ db, direct }) {
    const block = async ({ signal }) => {
      await db.close();
      equal([signal.aborted, await direct.get("l")], [true, undefined]);
    };
    await rejects(db.lock("l", block, LONG), LockLost);
  },

  async "a listener of the signal can call the client"({ db }) {
    let call;
    await db.lock("l", ({ signal }) => signal.addEventListener("abort", () => (call = db.add("n"))));
    equal(await call, 1);
  },

  async "an acquisition that arrives after its release has no effect"({ db, direct, rig, requests }) {
    await rig("fault", { match: "absent", hold: true, forward: false, times: null });
    const ended = rejects(db.lock("l", mustNotRun, LONG), Rejected, "closed");
    await waitFor(async () => (await requests("absent")).length > 0);
    await Promise.all([db.close(), ended]);
    equal([(await rig("replay", { match: "absent" })).code, await direct.get("l")], ["key_reused", undefined]);
  },
};
