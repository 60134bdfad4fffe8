import { LockLost, Rejected, UnknownOutcome } from "../support.mjs";
import { check, equal, hold, IN_BROWSER, mustNotRun, problem, rejects, waitFor } from "../support.mjs";

export const rigOptions = { count: 1 };
const LONG = { ttlMs: 600_000 };

export const tests = {
  async "a lock passes on the result or error of its block, and is released"({ db }) {
    const [fence, entry] = await db.lock("l", async ({ fence }) => [fence, await db.entry("l")], LONG);
    equal([entry.modified, await db.get("l")], [fence, undefined]);
    await rejects(db.lock("l", () => Promise.reject(new EvalError()), LONG), EvalError);
    check((await hold(db, "l", { waitMs: 0 })).fence > fence);
  },

  async "a signal and close end a wait"({ db, direct, requests }) {
    const lock = await hold(direct, "l", LONG);
    const controller = new AbortController();
    const aborted = rejects(db.lock("l", mustNotRun, { signal: controller.signal, waitMs: 2 ** 32 }), EvalError);
    await waitFor(async () => (await requests("wait=2500ms")).length > 0);
    const closed = rejects(db.lock("l", mustNotRun), Rejected, "closed");
    await waitFor(async () => new Set((await requests("absent")).map(({ body }) => body)).size === 2);
    controller.abort(new EvalError());
    await aborted;
    await waitFor(async () => new Set((await requests("wait=2500ms")).map(({ body }) => body)).size === 2); // In a browser, it takes over.
    await db.close();
    await closed;
    await lock.release();
  },

  async "the loss of access ends a wait"({ db, direct, rig }) {
    const lock = await hold(direct, "l", LONG);
    await rig("fault", problem(401, "unauthorized", { match: "POST /v1/propose?wait=2500ms", times: null }));
    const error = await rejects(db.lock("l", mustNotRun, { signal: AbortSignal.timeout(30_000) }), IN_BROWSER ? UnknownOutcome : Rejected);
    equal((error.cause ?? error).code, "unauthorized");
    await lock.release();
  },

  async "the call's signal reaches the block, and leaves the lock held"({ db, requests }) {
    const controller = new AbortController();
    const lock = await hold(db, "l", { ttlMs: 6000, signal: controller.signal });
    controller.abort("stop");
    equal(lock.signal.reason, "stop");
    const { length } = await requests("touch");
    await waitFor(async () => (await requests("touch")).length > length);
    await lock.release();
  },

  async "a registration copies its value"({ db }) {
    const value = { port: 1 };
    const registration = await db.register("k", value, LONG);
    value.port = 2;
    await registration.close();
    equal(await db.get("k"), undefined);
  },

  async "a loss aborts the signal with LockLost, and the block's own error wins"({ db }) {
    const block = async ({ signal }) => {
      await db.delete("l");
      await waitFor(() => signal.aborted);
      check(signal.reason instanceof LockLost);
      throw new EvalError();
    };
    await rejects(db.lock("l", block, { ttlMs: 4000 }), EvalError);
  },

  async "an interrupted acquisition is released"({ db, direct, rig }) {
    await rig("fault", { match: "absent", stall_after: 0, times: null });
    const controller = new AbortController();
    const ended = rejects(db.lock("l", mustNotRun, { ...LONG, signal: controller.signal }), UnknownOutcome);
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
};
