// Keys, values and arguments.
import { decode } from "../../../../api/javascript/src/json.js";
import { check, collect, Conflict, equal, mustNotRun, patientFetch, readChanges, Rejected, rejects, repeat, waitFor } from "../support.mjs";

export const rigOptions = { count: 1 };

export const tests = {
  async "get, list and mirror return what put has stored"({ db }) {
    const values = [
      null, false, 0, "", "5", '"quoted"', "Århus \u2028\u2029\r\n\0 😀", [], { a: [{ b: null }] }, 0.1 + 0.2, 1e20, -1e300, 2 ** 53,
      2 ** 53 - 1, 2n ** 53n + 1n, -(10n ** 30n), ["12345678901234567890", '\\"12345678901234567890\\', 2n ** 64n, "$1"],
      JSON.parse('{"__proto__":{"12345678901234567890":1}}'), [2n ** 60n, '"'.repeat(200_000)],
      ["€", 10n ** 400n, "€", -(2n ** 53n), 1 / 3, 2 ** 60],
    ];
    await repeat(values.length, (i) => db.put(`v/${100 + i}`, values[i]));
    equal(await repeat(values.length, (i) => db.get(`v/${100 + i}`)), values);
    equal((await collect(db.list("v/"))).map(({ value }) => value), values);
    equal([...(await db.mirror("v/")).values()], values);
    equal([await db.get("absent"), await db.entry("absent")], [undefined, undefined]);
    await db.put("object", { date: new Date(0), omitted: undefined });
    equal(await db.get("object"), { date: "1970-01-01T00:00:00.000Z" });
  },

  async "large integers stay exact at any depth, and after toJSON"({ db }) {
    const nest = (value, levels) => (levels === 0 ? value : nest(levels % 2 ? [0.1 + 0.2, value] : { a: 1 / 3, b: value }, levels - 1));
    for (const number of [2n ** 53n + 1n, -(2n ** 53n), 2 ** 53, -(2 ** 60), 2 ** 53 - 1]) {
      const values = [...[0, 2, 200].map((levels) => nest(number, levels)), new (class { member = number; })()];
      await repeat(values.length, (i) => db.put(`v/${i}`, values[i]));
      equal(await repeat(values.length, (i) => db.get(`v/${i}`)), values);
      await db.put("k", Object.defineProperty({}, "toJSON", { value: () => number }));
      equal(await db.get("k"), number);
    }
    const disguised = [new Date(0), []].map((value) => Object.assign(value, { toJSON: () => NaN }));
    for (const value of [nest(NaN, 200), nest(new Set(), 2), Array(1), ...disguised]) {
      await rejects(db.put("k", value), TypeError);
    }
  },

  "a large integer is found wherever JSON allows one"() {
    for (const number of [2n ** 53n + 1n, 10n ** 16n - 1n, 10n ** 16n + 1n, -(2n ** 53n)]) {
      for (const space of ["", " ", "\t", "\n", "\r"]) {
        const texts = ["#", "[#]", "[0,#]", '{"a":#}'].map((text) => text.replace("#", space + number));
        equal(texts.map((text) => decode(text)), [number, [number], [0, number], { a: number }]);
      }
    }
  },

  async "calls use a replaced propose and query"({ db }) {
    db.propose = db.query = async () => ({ index: 7, term: 1, result: { found: true, value: 3, deleted: 2 } });
    equal([await db.add("k"), await db.touch("k", 1), await db.deletePrefix("k"), await db.get("k")], [3, true, 2, 3]);
  },

  async "a key is never normalized"({ db }) {
    const keys = ["a/b", "a//b", "/a//b/", "..", ".", "a/../b", "a+b c?#%2F&prefix", "é\u2028\n😀", "__proto__", "é".repeat(2048)];
    await repeat(keys.length, (i) => db.put(keys[i], i));
    for (const [i, key] of keys.entries()) {
      equal(await db.get(key), i);
      const watch = db.watch(key);
      equal(await readChanges(watch), ["reset", `put ${key} ${i}`]);
      await watch.return();
    }
    equal((await db.mirror("")).size, keys.length);
  },

  async "invalid arguments cause no request"({ db, direct, connect, requests }) {
    await rejects(db.put("k", await direct.mirror("")), TypeError);
    await rejects(db.put("k", new Date(NaN)), TypeError);
    const cycle = [];
    cycle.push(cycle);
    const bytes = globalThis.Buffer?.from("a") ?? new Uint8Array(1);
    for (const value of [undefined, NaN, { a: Infinity }, [undefined], bytes, new ArrayBuffer(1), new Map(), () => 1, cycle]) {
      await rejects(db.put("k", value), TypeError);
    }
    for (const key of ["", "a\0", "\ud800", 5, undefined]) {
      const calls = [db.get(key), db.put(key, 1), db.create(key, 1), db.delete(key), db.deletePrefix(key), db.touch(key, 1)];
      calls.push(db.add(key), db.update(key, mustNotRun), db.watch(key).next(), db.lock(key, mustNotRun));
      await Promise.all(calls.map((call) => rejects(call, TypeError)));
    }
    for (const options of [{ ttl: 5 }, 5, { ttlMs: "5s" }, { ifModified: null }, { idempotencyKey: "" }, { timeoutMs: NaN }]) {
      await rejects(db.put("k", 1, options), TypeError);
    }
    for (const options of [{ ttlMs: 0 }, { timeoutMs: 0 }, { timeoutMs: 600_001 }]) await rejects(db.put("k", 1, options), RangeError);
    await rejects(db.lock("k", mustNotRun, { ttlMs: 10 }), RangeError);
    await rejects(db.lock("k", { ttlMs: 1000 }), TypeError);
    await rejects(db.add("k", 0.5), TypeError);
    await rejects(db.get("k", { consistency: "weak" }), TypeError);
    // With a fixed idempotency key, each renewal of a lock would succeed without an effect.
    await rejects((async () => connect({ headers: { "idempotency-key": "k" } }))(), TypeError);
    for (const options of [{ urls: [] }, { urls: "node:1" }, { urls: "http://a:secret@node" }, { url: "" }, { token: "secret\n1" }]) {
      const error = await rejects((async () => connect(options))(), TypeError);
      check(!error.message.includes("secret"));
    }
    equal(await requests(), []);
  },

  async "conditions compare the version"({ db }) {
    const first = await db.create("k", null);
    await rejects(db.create("k", 2), Conflict, "condition_failed");
    const modified = await db.put("k", 3, { ifModified: first });
    await rejects(db.put("k", 4, { ifModified: first }), Conflict);
    await rejects(db.put("k", 4, { ifModified: modified + 2 ** 32 }), Conflict);
    await rejects(db.delete("k", { ifModified: first }), Conflict);
    equal(await db.entry("k"), { key: "k", value: 3, modified });
    equal(await db.delete("k", { ifModified: modified }), true);
    await db.put("k", 5);
    equal([await db.delete("k"), await db.delete("k")], [true, false]);
  },

  async "a list has all keys"({ db }) {
    const keys = Array.from({ length: 2100 }, (_, i) => `p/${1000 + i}`);
    await repeat(21, (i) => db.propose({ op: "txn", then: keys.slice(100 * i, 100 * i + 100).map((key) => ({ op: "set", key, value: 1 })) }));
    const modified = await db.put("q", 1);
    equal((await collect(db.list("p/"))).map(({ key }) => key), keys);
    equal((await db.query({ op: "count" })).result, { count: 2101 });
    equal(await db.deletePrefix("p/"), 2100);
    equal(await collect(db.list()), [{ key: "q", value: 1, modified }]);
  },

  async "counters are exact"({ db }) {
    equal([await db.add("n"), await db.add("n", 2n ** 62n), await db.add("n", -2)], [1, 2n ** 62n + 1n, 2n ** 62n - 1n]);
    equal((await rejects(db.add("n", 2n ** 63n - 1n), Rejected, "invalid_command")).status, 422);
  },

  async "keys expire"({ db }) {
    await db.put("a", 1, { ttlMs: 100 / 3 });
    await db.create("b", 1, { ttlMs: 30 });
    await db.put("c", 1);
    equal([await db.touch("c", 30.5), await db.touch("absent", 30)], [true, false]);
    await db.put("d", 1, { ttlMs: 600_000 });
    await rejects(db.update("d", mustNotRun), Rejected, "ttl_required");
    equal(await db.update("d", (n) => n + 1, { ttlMs: 30 }), 2);
    await waitFor(async () => (await collect(db.list())).length === 0);
  },

  async "update runs again after another write, with a fresh default"({ connect }) {
    const db = connect({ fetch: patientFetch });
    const others = [() => db.put("k", null), () => db.delete("k")];
    const seen = [];
    const change = async (list) => {
      seen.push(JSON.stringify(list));
      await others.shift()?.();
      list?.push(1);
      return list;
    };
    equal([await db.update("k", change, { default: [] }), await db.get("k")], [[1], [1]]);
    equal(seen, ["[]", "null", "[]"]);
    await rejects(db.update("k", () => {}), TypeError);
    await rejects(db.update("k", () => db.put("k", 0), { timeoutMs: 2000 }), Conflict);
  },

  async "an update of several keys depends on each"({ db, direct }) {
    const unwritten = ["a", "b"];
    const transfer = async ([a, b]) => {
      if (unwritten.length > 0) await direct.put(unwritten.pop(), 10);
      return [a - 3, b + 3];
    };
    equal(await db.update(["a", "b"], transfer, { default: 0 }), [7, 13]);
    for (const result of [undefined, [1], [1, undefined], "ab"]) await rejects(db.update(["a", "b"], () => result), TypeError);
    for (const keys of [[], ["a", "a"], ["a", 1]]) await rejects(db.update(keys, mustNotRun), TypeError);
    equal([await db.get("a"), await db.get("b")], [7, 13]);
  },

  async "an update never sees half of a transaction"({ connect, direct }) {
    for (const [command, expected] of [[{ op: "set", value: 1 }, [1, 1]], [{ op: "delete" }, [0, 0]]]) {
      let first, transaction;
      const interfere = async (url, init) => {
        if (!first) return (first = fetch(url, init));
        transaction ??= first.then(() => direct.propose({ op: "txn", then: ["a", "b"].map((key) => ({ ...command, key })) }));
        await transaction;
        return fetch(url, init);
      };
      await connect({ fetch: interfere }).update(["a", "b"], (values) => (equal(values, expected), [2, 2]), { default: 0 });
    }
  },

  async "ifUnchanged covers an absent key"({ db }) {
    const absent = await db.entry("k");
    equal(await db.delete("k", { ifUnchanged: absent }), false);
    await db.put("k", 1, { ifUnchanged: absent });
    const first = await db.entry("k");
    await db.put("k", 2, { ifUnchanged: first });
    for (const ifUnchanged of [absent, first]) {
      await rejects(db.put("k", 3, { ifUnchanged }), Conflict);
      await rejects(db.delete("k", { ifUnchanged }), Conflict);
    }
    for (const options of [{ ifUnchanged: first }, { ifUnchanged: 7 }, { ifUnchanged: absent, ifModified: 7 }]) {
      await rejects(db.put("other", 1, options), TypeError);
    }
    await db.put("k", 3, { ifModified: undefined });
    equal(await db.delete("k", { ifUnchanged: await db.entry("k") }), true);
  },

  async "add takes a TTL"({ db }) {
    equal(await db.add("n", 1, { ttlMs: 30 }), 1);
    await waitFor(async () => !(await db.get("n")));
  },

  async "list reads no more than its limit"({ db, direct, requests }) {
    await direct.propose({ op: "txn", then: await repeat(1010, (i) => ({ op: "set", key: `k${i}`, value: i })) });
    for (const limit of [0, 1002]) equal((await collect(db.list("", { limit }))).length, limit);
    await rejects(collect(db.list("", { limit: -1 })), TypeError);
    equal((await requests()).length, 1);
  },

  async "a list is one state"({ db }) {
    const keys = Array.from({ length: 2500 }, (_, i) => `${1000 + i}/${"x".repeat(200)}`);
    await db.propose({ op: "txn", then: keys.map((key) => ({ op: "set", key, value: 100 })) });
    const move = { op: "txn", then: [{ op: "add", key: keys.at(-1), by: -30 }, { op: "add", key: keys[0], by: 30 }] };
    let total = 0;
    for await (const { value } of db.list()) {
      if (total === 0) await db.propose(move);
      total += value;
    }
    equal(total, 250_000);
  },

  async "update fails rather than round a number"({ db }) {
    for (const number of ["0.1234567890123456789", "1e999", "9007199254740993.0"]) {
      const modified = await db.put("k", { prices: [JSON.rawJSON(number)] });
      for (const keys of ["k", ["other", "k"]]) await rejects(db.update(keys, mustNotRun), Rejected, "lossy_update");
      equal((await db.entry("k")).modified, modified);
    }
    await db.put("k", ["1.0", "1E3", "0.10000000000000001", "12345678901234567890123"].map(JSON.rawJSON));
    equal(await db.update("k", (old) => old), [1, 1000, 0.1, 12345678901234567890123n]);
  },
};
