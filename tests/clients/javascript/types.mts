// Compiled, never run: the implementation matches the declarations, which accept correct programs and reject wrong ones.
import * as declared from "../../../api/javascript/raftd.js";
import { Client } from "../../../api/javascript/src/client.js";
import * as errors from "../../../api/javascript/src/errors.js";

export const implemented: typeof declared = { Client, ...errors };
export const allMethodsAreDeclared = (name: keyof Client): keyof declared.Client => name;

const db = new declared.Client({ urls: ["http://node1:8001"], fetch });
await db.update("config", (config) => ({ ...config, debug: true }));
export const count: number = await db.update("count", (n) => n + 1, { default: 0 });
export const fence: number = await db.lock("lock", async ({ fence, signal }) => db.put("key", fence, { signal }));
export const copy: Map<string, number> = new Map(await db.mirror<number>("counts/"));
export const left: number = 100 - (await db.add("used"));
export const isLarge: boolean = (await db.add("used")) === 2n ** 60n;
export const balances: number[] = await db.update(["a", "b"], ([a, b]) => [a - 1, b + 1], { default: 0 });
await db.put("key", 1, { ifUnchanged: await db.entry("key") });
for await (const names of (await db.mirror<string>("names/", { consistency: "stale" })).changes()) names.get("key")?.toUpperCase();
for await (const { result } of db.watchQuery<string[]>({ op: "seats" }, { consistency: "stale" })) result.join();
(await db.waitFor<string[]>({ op: "seats" }, { until: (seats) => seats.length, timeoutMs: 1000 })).result.join();
await db[Symbol.asyncDispose]();
await (await db.register("workers/1", 9000))[Symbol.asyncDispose]();
(await db.mirror("app/"))[Symbol.dispose]();
export const readRefusalCode = (error: declared.Rejected): string | undefined => error.refusal?.code;

// A subclass and a mock may have fewer parameters.
export class Subclass extends declared.Client {
  override add(key: string, by?: number | bigint): Promise<number | bigint> {
    return super.add(key, by);
  }

  override update<T>(key: string, change: (value: T | undefined) => T | Promise<T>): Promise<T> {
    return super.update(key, change);
  }
}
export const mock: Pick<declared.Client, "add" | "watch"> = { add: async () => 1, async *watch() {} };
export const isConnected: boolean | undefined = db.watchQuery({}).connected;

for await (const event of db.watch<string>("key")) {
  if (event.type === "put") event.value.toUpperCase();
  // @ts-expect-error: Only a put has a value.
  event.value;
}
for (const change of (await db.history<string>("key")).changes) {
  if (change.type === "put") change.value.toUpperCase();
  await db.revertPrefix("app/", change.time, { except: [change.key], dryRun: true });
  // @ts-expect-error: The key may have been absent.
  change.previous.length;
}
// @ts-expect-error: A time is a Date.
await db.revert("key", "2027-01-08T03:00:00");
// @ts-expect-error: The key may be absent.
(await db.get<string>("key")).length;
// @ts-expect-error: The key may be absent, and there is no default.
await db.update<number>("count", (n) => n + 1);
// @ts-expect-error: The option is ttlMs.
await db.put("key", 1, { ttl: 5 });
// @ts-expect-error: A mirror is read-only.
(await db.mirror("app/")).set("key", 1);
// @ts-expect-error: The keys may be absent, and there is no default.
await db.update<number>(["a", "b"], ([a, b]) => [a - 1, b + 1]);
// @ts-expect-error: The condition is the whole entry.
await db.put("key", 1, { ifUnchanged: 7 });
