import { check, equal, hold, readChanges, Rejected, rejects, repeat, UnknownOutcome, waitFor } from "../support.mjs";

export const rigOptions = { count: 1 };

export const tests = {
  async "a page without TLS can write"({ db }) {
    check(!isSecureContext && !crypto.randomUUID);
    equal(await db.add("n"), 1);
  },

  async "the error names the connections that other tabs hold"({ direct, urls }) {
    const streams = await repeat(6, (key) => fetch(`${urls[0]}/v1/kv/${key}?watch`));
    const { message } = await rejects(direct.put("k", 1, { timeoutMs: 500 }), UnknownOutcome);
    await Promise.all(streams.map(({ body }) => body.cancel()));
    check(/six connections.*--prefer-http2/.test(message), message);
    await direct.put("k", 1);
  },

  async "the waiters for a lock share one stream"({ db, requests }) {
    const lock = await hold(db, "l", { ttlMs: 600_000 });
    const mirrors = await repeat(3, (key) => db.mirror(`${key}`));
    const waiters = repeat(10, () => db.lock("l", () => db.add("n")));
    await waitFor(async () => (await requests("wait=1ms")).length > 10 && (await requests("wait=2500ms")).length > 0);
    await rejects(db.mirror(""), Rejected, "too_many_streams");
    await lock.release();
    equal(Math.max(...(await waiters)), 10);
    for (const mirror of mirrors) mirror.close();
  },

  async "a fifth stream of the page is rejected, and writes go on"({ db, connect }) {
    const mirrors = await repeat(4, () => connect().mirror(""));
    await rejects(db.mirror(""), Rejected, "too_many_streams");
    await rejects(db.watch("k").next(), Rejected, "too_many_streams");
    await db.put("k", 1);
    mirrors[0].close();
    equal(await readChanges(db.watch("k")), ["reset", "put k 1"]);
  },
};
