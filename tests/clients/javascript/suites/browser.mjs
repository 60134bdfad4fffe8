import { check, equal, readChanges, Rejected, rejects, repeat, UnknownOutcome } from "../support.mjs";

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

  async "a fifth stream of the page is rejected, and writes go on"({ db, connect }) {
    const mirrors = await repeat(4, () => connect().mirror(""));
    await rejects(db.mirror(""), Rejected, "too_many_streams");
    await rejects(db.watch("k").next(), Rejected, "too_many_streams");
    await db.put("k", 1);
    mirrors[0].close();
    equal(await readChanges(db.watch("k")), ["reset", "put k 1"]);
  },
};
