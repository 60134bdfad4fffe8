// Keys that live as long as their process.
import { equal, problem, waitFor } from "../support.mjs";

export const rigOptions = { count: 1 };

export const tests = {
  async "a key is renewed without a change, and deleted at the end"({ db, direct, requests }) {
    await direct.put("k", "predecessor");
    const value = { port: 1 };
    const registration = await db.register("k", value, { ttlMs: 6000 });
    const { modified } = await direct.entry("k");
    value.port = 2;
    await waitFor(async () => (await requests("touch")).length >= 2);
    equal(await direct.entry("k"), { key: "k", value: { port: 1 }, modified });
    await registration.close();
    equal(await direct.get("k"), undefined);
    await db.register("k", 1, { ttlMs: 600_000 });
    await db.close();
    equal(await direct.get("k"), undefined);
  },

  async "a key returns after an outage, and in another cluster"({ db, direct, connect, rig }) {
    await db.register("k", 1, { ttlMs: 1000 });
    await rig("fault", problem(503, "no_leader", { times: null }));
    await waitFor(async () => !(await direct.get("k")));
    await rig("clear");
    await waitFor(() => direct.get("k"));
    await rig("replace_cluster");
    await waitFor(() => connect().get("k"));
  },

  async "the key of a successor is left alone"({ db, direct, requests }) {
    const registration = await db.register("k", "old", { ttlMs: 1000 });
    await direct.put("k", "new");
    await waitFor(async () => (await requests("absent")).length >= 2);
    await registration.close();
    equal(await direct.get("k"), "new");
  },
};
