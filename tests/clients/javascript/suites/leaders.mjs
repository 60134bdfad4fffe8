// A page, with its few connections, runs while the leader is frozen. Each node has a client that begins with it.
import { check, equal, hold, repeat, waitFor } from "../support.mjs";

const TTL = { ttlMs: 20_000 }; // On a busy machine, a request can take seconds.

async function survive({ rig, connect, direct, urls }) {
  const clients = urls.map((_, i) => connect({ urls: [...urls.slice(i), ...urls.slice(0, i)] }));
  const leader = await rig("leader");
  const mirror = await clients[leader].mirror("count/");
  const locks = await repeat(3, (i) => hold(clients[i], `held/${i}`, TTL));
  const fences = [];
  let rounds = 0;
  let lastRound = Infinity;

  const increment = (db) => [
    db.add("count/add"),
    db.update("count/update", (n) => n + 1, { default: 0 }),
    db.lock("contended", async ({ fence }) => {
      fences.push(fence);
      await db.put("count/lock", ((await db.get("count/lock")) ?? 0) + 1);
    }, TTL),
  ];
  const work = async () => {
    for (; rounds <= lastRound; rounds++) await Promise.all(clients.flatMap(increment));
  };
  const readExpiries = () => repeat(3, async (i) => (await clients[i].query({ op: "get", key: `held/${i}`, meta: true })).result.expires_ms);
  const inject = async () => {
    await waitFor(() => rounds > 0);
    await rig("freeze", { node: leader });
    await rig("wait_new_leader", { old: leader });
    const before = await readExpiries();
    lastRound = rounds + 1;
    await waitFor(async () => (await readExpiries()).every((expiry, i) => expiry !== before[i]));
  };
  await Promise.all([work(), inject()]);

  const total = rounds * clients.length;
  await mirror.sync();
  equal([...mirror.values()], [total, total, total]);
  check(fences.every((fence, i) => i === 0 || fence > fences[i - 1]), `fences: ${fences}`);
  await Promise.all(locks.map((lock) => lock.release()));
  await rig("heal");
  equal([await direct.get("count/add"), await direct.get("count/update")], [total, total]);
}

export const tests = { "counts are exact and locks are kept when the leader is frozen": survive };
