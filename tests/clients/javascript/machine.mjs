// Tests raftd-client/machine without a node. ../machines has the tests that it shares with Python.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomUUID, randomUUIDv7 } from "node:crypto";
import { test } from "node:test";
import { Machine, Refused } from "../../../api/javascript/machine.js";
import { Store } from "../../../api/javascript/src/machine/store.js";
import { Transaction } from "../../../api/javascript/src/machine/transaction.js";

/** Returns a sandbox whose command and query "run" have this handler. */
function makeSandbox(handler) {
  const machine = new Machine("test");
  machine.command("run", handler);
  machine.query("run", handler);
  return machine.sandbox();
}

/** Returns a function that draws integers below a limit, in a fixed sequence. */
function makeGenerator() {
  let seed = 1;
  return (limit) => (seed = (seed * 48271) % 2147483647) % limit;
}

function writeEntry(store, key, after) {
  return store.commit([{ key, before: store.get(key), after }]);
}

function readChunks(store, afterChunk = () => {}) {
  const chunks = [];
  store.freeze();
  for (let chunk; (chunk = store.readChunk()); afterChunk()) chunks.push(chunk);
  store.release();
  return chunks;
}

test("the sandbox has a clock, and rethrows after the rollback", () => {
  const box = makeSandbox((state, { key = null, ms = 60000 }) => {
    if (key === null) return [...state];
    state.set(key, new Date(state.now));
    state.expire(key, ms);
    return state.index;
  });
  assert.equal(box.propose({ op: "run", key: "a" }), 1);
  assert.throws(() => box.propose({ op: "run", key: "b", ms: -1 }), RangeError);
  box.advance(59999);
  assert.deepEqual(box.query({ op: "run" }), [["a", "2030-01-01T00:00:00.000Z"]]);
  box.advance(1);
  assert.equal(box.propose({ op: "run", key: "c" }), 3);
  assert.deepEqual(box.query({ op: "run" }), [["c", "2030-01-01T00:01:00.000Z"]]);
});

test("mistakes in the definition throw at once", () => {
  assert.throws(() => new Machine("my shop"), /name/);
  for (const options of ["2", { version: 2 }, { verison: "2" }]) assert.throws(() => new Machine("shop", options), /version/);
  const shop = new Machine("shop");
  shop.command("add", () => {});
  assert.throws(() => shop.command("add", () => {}), /already/);
  assert.throws(() => shop.command(() => {}), /a name and a function/);
  assert.throws(() => shop.query("list", function* () {}), /generator/);
  assert.throws(() => shop.command("calculate", (state, { op }) => op), /parameter "op"/);
});

test("only destructured names without a default are required", () => {
  const cases = [
    [(state, { a, b = 1, c: d, e: f = 2, ...rest }) => [a, b, d, f, rest], ["a", "c"]],
    [(state, { a = "x, y}", /* z, */ b = [1, state, 2], c: { d = 1 } }) => [a, b.length, d], ["c"]],
    [function run(state, { größe } = {}) { return größe; }, ["größe"]],
    [(state, { a, b = /x,y,/.source }) => [a, b], ["a"]],
    [state => Object.is(state, { state }), []],
    [(state, args) => args, []],
  ];
  for (const [handler, required] of cases) {
    const box = makeSandbox(handler);
    const command = { op: "run", ...Object.fromEntries(required.map((name) => [name, 0])) };
    box.propose(command);
    for (const name of required) {
      assert.throws(() => box.propose({ ...command, [name]: undefined }), { message: `run: missing argument "${name}"` });
    }
  }
});

test("values that JSON would change are refused", () => {
  for (const value of [undefined, [undefined], { sum: Infinity }, new Map([[1, 2]]), Promise.resolve(), { toJSON() {} }]) {
    assert.throws(() => makeSandbox((state) => state.set("key", value)).propose({ op: "run" }), Refused);
  }
});

test("the state is no plain object, also in sloppy mode", () => {
  const box = makeSandbox(new Function("state", "args", "state[args.key] = 1"));
  for (const key of ["ann", 7, "get", "size", "constructor", "__proto__"]) {
    assert.throws(() => box.propose({ op: "run", key }), /use state.set/);
  }
  assert.throws(() => makeSandbox((state) => state).query({ op: "run" }), /the result is not JSON/);
});

test("a transaction behaves as a sorted map while it changes", () => {
  const draw = makeGenerator();
  const model = new Map();
  const box = makeSandbox((state) => {
    for (let step = 0; step < 60; step++) {
      const key = String(draw(60));
      const action = draw(3);
      if (action === 0) {
        for (const map of [state, model]) map.set(key, [step]);
      } else if (action === 1) {
        assert.equal(state.delete(key), model.delete(key));
      } else {
        const [found] = state.entries("", key);
        const next = [...model.keys()].sort().find((other) => other >= key);
        assert.deepEqual(found, next && [next, model.get(next)]);
        for (const value of [found?.[1], model.get(next)]) value?.push(step);
      }
      assert.equal(state.size, model.size);
    }
  });
  for (let round = 0; round < 100; round++) box.propose({ op: "run" });
});

test("draining a queue from its head takes a linear number of seeks", (context) => {
  const store = new Store();
  for (let number = 0; number < 300; number++) writeEntry(store, String(number), { json: "1", deadline: null });
  const seeks = context.mock.method(store, "findKey").mock;
  const state = new Transaction(store, new Map(), { index: 1, time_ms: 0 });
  while (state.size > 0) state.delete(state.keys().next().value);
  assert.ok(seeks.callCount() <= 3 * 300);
});

test("draining a queue from its tail takes a linear number of seeks", (context) => {
  const store = new Store();
  for (let number = 0; number < 300; number++) writeEntry(store, String(number), { json: "1", deadline: null });
  const seeks = context.mock.method(store, "findKeyBefore").mock;
  const state = new Transaction(store, new Map(), { index: 1, time_ms: 0 });
  while (state.size > 0) state.delete(Transaction.descendKeys(state, "", "a").next().value);
  assert.ok(seeks.callCount() <= 3 * 300);
});

test("chunks depend only on the state at the freeze, with records of any size", () => {
  const draw = makeGenerator();
  const model = new Map();
  const store = new Store();
  for (const deletionPercent of [0, 30, 95, 10, 100, 50]) {
    const changeKeys = (count) => {
      for (let step = 0; step < count; step++) {
        const key = ["", "\ud800", "\uffff"][draw(3)] + draw(300);
        const entry = { json: `"${"é".repeat(draw(draw(30) === 0 ? 20000 : 200))}"`, deadline: draw(2) ? draw(1000) : null };
        assert.deepEqual(store.get(key), model.get(key));
        model.set(key, draw(100) < deletionPercent ? undefined : entry);
        writeEntry(store, key, model.get(key));
      }
    };
    changeKeys(8000);
    const fresh = new Store();
    for (const [key, entry] of model) writeEntry(fresh, key, entry);
    for (const member of ["size", "bytes", "nextDeadline"]) assert.equal(store[member], fresh[member]);
    const keys = [...model.keys()].filter((key) => model.get(key)).sort();
    const chunks = readChunks(store, () => changeKeys(200));
    assert.deepEqual(chunks.flatMap(({ entries }) => entries.map(([key]) => key)), keys);
    assert.deepEqual(chunks, readChunks(fresh));
  }
});

test("the digest covers keys, values, deadlines and deletions", () => {
  const entries = [undefined, { json: "1", deadline: null }, { json: "2", deadline: null }, { json: "1", deadline: 5 }];
  const digests = ["a", "b"].flatMap((key) => entries.map((entry) => writeEntry(new Store(), key, entry)));
  assert.equal(new Set(digests).size, 8);
});

test("the sandbox warns once about a type that changes, and about runs that differ", (context) => {
  const warnings = context.mock.method(process, "emitWarning", () => {}).mock;
  const cases = [
    [(state, { list = [1] }) => state.set("key", [state.now, state.random(), list.pop()]), /^$/],
    [(state) => state.set("key", new Date(0)), /^run: a type changes.*"key".*Date.*$/],
    [(state) => state.set("key", Date.now()), /^run: two runs may differ.*$/],
    [() => randomUUID(), /^run: two runs may differ: with randomUUID.*$/],
    [() => crypto.getRandomValues(new Uint8Array(1))[0], /^run: two runs may differ.*$/],
    [() => new Date().toISOString(), /^run: two runs may differ.*$/],
    [(state) => [new Date(state.now), "new Date()", BigInt(2 ** 60)], /^$/],
    [() => Math.random(), /^run: two runs may differ.*$/],
    [() => randomUUIDv7(), /^run: two runs may differ: with randomUUIDv7.*$/],
    [() => performance.now(), /^run: two runs may differ: with performance.now.*$/],
    [() => Temporal.Now.instant(), /^run: two runs may differ: with Temporal.Now.instant.*$/],
    [() => Temporal.Now.plainDateISO("UTC"), /^run: two runs may differ: with Temporal.Now.plainDateISO.*$/],
    [() => Temporal.Now.timeZoneId(), /^run: two runs may differ: with Temporal.Now.timeZoneId.*$/],
    [(state) => Temporal.Instant.fromEpochMilliseconds(state.now).toZonedDateTimeISO("UTC"), /^$/],
    [(state) => state.set("key", Temporal.PlainDate.from("2030-01-01")), /^run: a type changes.*Temporal.PlainDate.*$/],
  ];
  for (const [handler, expected] of cases) {
    const earlier = warnings.callCount();
    const box = makeSandbox(handler);
    for (let round = 0; round < 2; round++) box.propose({ op: "run" });
    assert.match(warnings.calls.slice(earlier).map((call) => call.arguments[0]).join("\n"), expected);
  }
});

test("the sandbox calls a test's mock once, and leaves it in place", (context) => {
  context.mock.method(process, "emitWarning", () => {});
  const random = context.mock.method(Math, "random", () => 0.5);
  assert.equal(makeSandbox(() => Math.random()).propose({ op: "run" }), 0.5);
  assert.equal(random.mock.callCount(), 1);
  assert.equal(Math.random, random);
});

test("a stream that fills up causes one warning", () => {
  const countWarnings = (write) => {
    const script = `import("${new URL("../../../api/javascript/src/machine/callbacks.js", import.meta.url)}").then((library) => {
      library.warnOfPendingWork();
      const log = new stream.Writable({ highWaterMark: 1, write: ${write} });
      for (const line of "abc") log.write(line);
    })`;
    return String(spawnSync(process.execPath, ["-e", script]).stderr).split("a full stream").length - 1;
  };
  assert.equal(countWarnings((line, encoding, done) => void Promise.resolve().then(done)), 1);
  assert.equal(countWarnings((line, encoding, done) => done()), 0);
});

test("the library does not load on an older runtime", () => {
  for (const entry of ["raftd.js", "machine.js"]) {
    const url = new URL(`../../../api/javascript/${entry}`, import.meta.url);
    const script = `delete JSON.rawJSON; await import(${JSON.stringify(url)});`;
    const { stderr } = spawnSync(process.execPath, ["--input-type=module", "--eval", script], { encoding: "utf8" });
    assert.match(stderr, /Error: raftd-client needs Node\.js 26/);
  }
});
