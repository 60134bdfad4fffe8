import { check, equal, readChanges, Rejected, rejects, repeat } from "../support.mjs";

export const rigOptions = { count: 1 };

export const tests = {
  async "a page without TLS can write"({ db }) {
    check(!isSecureContext && !crypto.randomUUID);
    equal(await db.add("n"), 1);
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
