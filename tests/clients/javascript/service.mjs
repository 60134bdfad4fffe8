// Tests `Service` against a fake node. ../machines has the tests with real ones.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { Machine, Refused, Service } from "../../../api/javascript/machine.js";
import { compareKeys, FakeNode } from "./fake-node.mjs";

const RUN = { op: "run" };
const PREFIXES = ["", "a/", "\0", "__proto__", "\ud7ff", "\uffff", "😀", "\u{10ffff}"];

/** A state that changes its entries directly. */
class Model {
  constructor(entries) {
    this.map = new Map(Array.from(entries, ([key, { json, ttl }]) => [key, { value: JSON.parse(json), ttl }]));
  }
  get size() {
    return this.map.size;
  }
  has = (key) => this.map.has(key);
  get = (key) => this.map.get(key)?.value;
  set = (key, value) => void this.map.set(key, { value, ttl: this.map.get(key)?.ttl ?? null });
  delete = (key) => this.map.delete(key);
  expire = (key, ttl) => void (this.map.get(key).ttl = ttl);
  *entries(prefix, { start, reverse }) {
    const compare = reverse ? (first, second) => compareKeys(second, first) : compareKeys;
    const findKey = (accept) => [...this.map.keys()].filter((key) => key.startsWith(prefix) && accept(key)).sort(compare)[0];
    let key = findKey((other) => start === "" || compare(other, start) >= 0);
    for (; key !== undefined; key = findKey((other) => compare(other, key) > 0)) yield [key, this.get(key)];
  }
}

const STEPS = {
  get: (state, key) => state.get(key),
  has: (state, key) => state.has(key),
  size: (state) => state.size,
  set: (state, key, number) => state.set(key, [number === 0 ? "x".repeat(5000) : number]),
  push: (state, key, number) => state.get(key)?.push(number),
  delete: (state, key) => state.delete(key),
  expire: (state, key, number) => state.has(key) && state.expire(key, number % 3 === 0 ? null : number),
  fill(state, key, number) {
    for (let each = 0; each < number; each++) state.set(key.replace(/\d*$/, each || ""), [each]);
  },
  scan: (state, key, number) => scan(state, { start: key }, number),
  scanDown: (state, key, number) => scan(state, { start: number % 3 === 0 ? "" : key, reverse: true }, number),
};

function scan(state, range, number) {
  const found = [];
  for (const entry of state.entries(PREFIXES[number % PREFIXES.length], range)) {
    if (number % 5 === 0) state.delete(entry[0]);
    if (number % 7 === 0) state.set(entry[0].replace(/\d*$/, found.length), [number]);
    if (found.push(entry) > number) break;
  }
  return found;
}

function runSteps(state, { steps, fails }) {
  const results = JSON.stringify(steps.map(([name, ...args]) => JSON.stringify(STEPS[name](state, ...args))));
  if (fails) throw new Refused("no", { data: results });
  return results;
}

/** Returns the result or the refusal's data, and the entries after the request. */
function runOnModel(entries, request) {
  const model = new Model(entries);
  const results = runSteps(model, { steps: request.steps });
  const after = new Map(Array.from(model.map, ([key, { value, ttl }]) => [key, { json: JSON.stringify(value), ttl }]));
  return { results, after: request.fails ? entries : after };
}

function isRead([name, , number]) {
  return name.startsWith("scan") ? number % 5 !== 0 && number % 7 !== 0 : ["get", "has", "size"].includes(name);
}

function makeGenerator(seed) {
  const draw = (limit) => (seed = (seed * 48271) % 2147483647) % limit;
  const pick = (items) => items[draw(items.length)];
  const drawStep = () => [pick(Object.keys(STEPS)), pick(PREFIXES) + (draw(pick([2, 20])) || ""), draw(20)];
  const drawRequest = () => ({ op: "run", steps: Array.from({ length: draw(8) }, drawStep), fails: draw(6) === 0 });
  const drawQuery = () => ({ ...drawRequest(), steps: Array.from({ length: draw(16) }, drawStep).filter(isRead) });
  return { draw, pick, drawRequest, drawQuery };
}

function makeSandbox(handler) {
  const service = new Service("test");
  service.command("run", handler);
  service.query("run", handler);
  return service.sandbox();
}

function getOutcome(handler, command = RUN) {
  return new FakeNode({ run: handler }).propose(command)[0];
}

function take(iterator, count) {
  return Array.from({ length: count }, () => iterator.next().value);
}

function throwValue(value) {
  throw value;
}

test("batches, caches, discards and expiry equal direct execution, and queries see only commits", () => {
  for (let seed = 1; seed <= 30; seed++) {
    const { draw, pick, drawRequest, drawQuery } = makeGenerator(seed);
    const node = new FakeNode({ run: runSteps }, { cacheBytes: pick([3000, 20000, undefined]) });
    node.listMax = pick([1, 3, Infinity]);
    const checkOutcome = (outcome, entries, request) => {
      const { results, after } = runOnModel(entries, request);
      assert.equal(request.fails ? outcome.refusal?.data : outcome.result, results, `seed ${seed}`);
      return after;
    };
    for (let round = 0; round < 50; round++) {
      const commands = Array.from({ length: 1 + draw(5) }, drawRequest);
      const { outcomes, commit } = node.prepare(commands);
      const expected = outcomes.reduce((entries, outcome, at) => checkOutcome(outcome, entries, commands[at]), node.entries);
      for (const query of [drawQuery(), drawQuery()]) checkOutcome(node.query(query), node.entries, query);
      if (draw(5) === 0) continue;
      commit();
      assert.deepEqual(node.entries, expected, `seed ${seed}`);
      for (const [key, { ttl }] of node.entries) if (ttl !== null && draw(4) === 0) node.expire(key);
    }
  }
});

test("changes outside of the reported reads do not change a query's outcome", () => {
  for (let seed = 1; seed <= 30; seed++) {
    const { draw, pick, drawQuery } = makeGenerator(seed);
    const node = new FakeNode({ run: runSteps });
    const drawKey = () => pick(PREFIXES) + (draw(20) || "");
    for (let round = 0; round < 50; round++) {
      const query = drawQuery();
      if (draw(2) === 0) node.query(query); // It fills the cache.
      const outcome = node.query(query, true);
      const { keys, prefixes, count } = node.response.reads;
      const isUnread = (key) => !keys.includes(key) && !prefixes.some((prefix) => key.startsWith(prefix));
      const changed = [...new Set(Array.from({ length: 40 }, drawKey))].filter(isUnread);
      const present = changed.filter((key) => node.entries.has(key));
      const absent = changed.filter((key) => !node.entries.has(key));
      if (count) present.length = absent.length = Math.min(present.length, absent.length);
      const updates = present.map((key) => [count || draw(2) === 0 ? "delete" : "set", key, 1 + round]);
      const steps = [...updates, ...absent.map((key) => ["set", key, 1 + round])];
      assert.ok("result" in node.propose({ op: "run", steps, fails: false })[0]);
      assert.deepEqual(node.query(query), outcome, `seed ${seed}`);
    }
  }
});

test("commands share reads of keys that contain an argument", () => {
  const cycle = (state, { user }) => {
    const key = `😀/${user}/count`;
    const count = state.get(key) ?? 0;
    if (count < 2) state.set(key, count + 1);
    else state.delete(key);
    return count;
  };
  const { draw, pick } = makeGenerator(1);
  const node = new FakeNode({ cycle }, { cacheBytes: 20000 });
  for (let user = 0; user < 2000; user += 2) node.entries.set(`😀/${user}/count`, { json: "1", ttl: null });
  const model = new Model(node.entries);
  for (let round = 0; round < 10; round++) {
    const commands = Array.from({ length: 100 }, () => ({ op: "cycle", user: draw(pick([20, 2000])) }));
    const results = node.propose(...commands, null, { op: "cycle" }).map(({ result }) => result);
    assert.deepEqual(results, [...commands.map((command) => cycle(model, command)), undefined, undefined]);
  }
  assert.ok(node.roundTrips < 150, `${node.roundTrips} round trips`);
});

test("shared reads keep no change of a discarded batch", () => {
  const increment = (state, { user }) => {
    state.set(user, state.get(user) + 1);
    return state.get(user);
  };
  const node = new FakeNode({ increment }, { cacheBytes: 20000 });
  for (let user = 0; user < 1000; user++) node.entries.set(`${user}`, { json: "0", ttl: null });
  node.propose({ op: "increment", user: "0" }); // The cache learns that the keys do not fit.
  const commands = ["300", "600"].map((user) => ({ op: "increment", user }));
  node.prepare(commands);
  const results = node.propose(...commands).map(({ result }) => result);
  assert.deepEqual(results, [1, 1]);
});

test("the sandbox equals direct execution", () => {
  const { drawRequest } = makeGenerator(1);
  const box = makeSandbox(runSteps);
  let entries = new Map();
  for (let round = 1; round <= 1000; round++) {
    const command = drawRequest();
    const { results, after } = runOnModel(entries, command);
    if (command.fails) assert.throws(() => box.propose(command), { name: "Refused", data: results });
    else assert.equal(box.propose(command), results);
    entries = after;
    if (round % 10 !== 0) continue;
    box.advance(20);
    for (const [key, { ttl }] of entries) if (ttl !== null) entries.delete(key);
  }
});

test("only the author's Refused is a refusal, and anything thrown is an outcome", () => {
  const refusal = { code: "taken", data: { seat: 1 } };
  assert.deepEqual(getOutcome(() => throwValue(new Refused("no", refusal))), { refused: "no", refusal });
  assert.deepEqual(getOutcome(() => throwValue(new Refused("no"))), { refused: "no", refusal: {} });
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const thrown = [null, Symbol(), proxy, new Refused("no", { data: NaN })];
  const handlers = [() => NaN, () => Promise.resolve(), () => process.chdir("missing directory")];
  const outcomes = [
    ...thrown.map((value) => getOutcome(() => throwValue(value))),
    ...handlers.map((handler) => getOutcome(handler)),
    ...[null, { op: "other" }].map((command) => getOutcome(() => 1, command)),
  ];
  for (const outcome of outcomes) assert.deepEqual(Object.keys(outcome), ["refused"]);
  assert.deepEqual(Object.keys(getOutcome((state, { seat }) => seat)), ["refused", "invalid"]);
});

test("an undecodable command fails alone", () => {
  const node = new FakeNode({ run: (state, { list }) => String(list[0]) });
  const outcomes = node.propose(...[2n ** 64n, 10n ** 10000n, 1].map((number) => ({ op: "run", list: [number] })));
  assert.deepEqual(outcomes, [{ result: String(2n ** 64n) }, { refused: "an integer has more than 10000 digits" }, { result: "1" }]);
});

test("a handler that returns too late changes nothing", () => {
  const add = (state) => state.set("sum", (state.get("sum") ?? 0) + 1);
  const slow = (state) => {
    add(state);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1100);
  };
  const node = new FakeNode({ add, slow }, { handlerMs: 1000 });
  node.propose({ op: "add" }, { op: "add" });
  assert.match(node.propose({ op: "slow" })[0].refused, /^slow: the handler took more than 1 s.*Migrate in batches/);
  assert.deepEqual(node.propose({ op: "add" })[0].put, { sum: 3 });
});

test("an endless loop in a batch gets its outcome, and the process serves nothing after it", () => {
  const spin = () => {
    for (;;);
  };
  const node = new FakeNode({ spin, run: () => 1 }, { handlerMs: 1000 });
  assert.match(node.prepare([{ op: "spin" }, RUN]).outcomes[0].refused, /^spin: the handler took more than 1 s.*Migrate in batches/);
  assert.throws(() => node.query(RUN), /needs a new process/);
});

test("the sandbox has the limits of a node", () => {
  const cycle = [];
  cycle.push(cycle);
  const cases = [
    [(state) => state.set("é".repeat(2049), 1), /more than 4096 bytes/],
    [(state) => state.set("\ud800", 1), /lone surrogate/],
    [(state) => state.set("key", cycle), /more than 512 levels/],
    [(state) => state.set("key", "é".repeat(4 << 20)), /8 MiB.*Migrate in batches/],
    [(state) => (state.set("key", 1), state.expire("key", 1e15 + 1)), /out of range/],
    [() => throwValue(new Refused("no", { data: "x".repeat(8 << 20) })), /8 MiB/],
    [() => throwValue(new Refused("no", { data: new Set() })), /the refusal is not JSON: it has the type Set/],
  ];
  for (const [handler, message] of cases) {
    assert.match(getOutcome(handler).refused, message);
    assert.throws(() => makeSandbox(handler).propose(RUN), message);
  }
  assert.throws(() => makeSandbox(() => "x".repeat(16 << 20)).query(RUN), /16 MiB/);
  assert.throws(() => new Service("x".repeat(56)), /1 to 55/);
});

test("a value that would change is rejected with its key, type and cure", () => {
  class Wallet {}
  class Stack extends Array {}
  for (const value of [new Date(), new Map(), new Set(), Buffer.alloc(1), new Wallet(), new Stack(), Object(1), () => 1]) {
    const message = `the value of "key" .* type ${value.constructor.name}; store .* instead`;
    assert.match(getOutcome((state) => state.set("key", { value })).refused, new RegExp(`line \\d+: ${message}`));
    assert.match(getOutcome((state) => (state.set("key", []), state.get("key").push(value))).refused, new RegExp(message));
  }
  const box = makeSandbox((state) => state.get("key") ?? state.set("key", runInNewContext("[{ a: undefined }, 2n ** 64n, 1e20]")));
  box.propose(RUN);
  assert.deepEqual(box.query(RUN), [{}, 2n ** 64n, 1e20]);
});

test("an array with named members can be returned, but not stored", () => {
  const message = /"key" has an array with named members.*store a plain object/;
  assert.match(getOutcome((state) => state.set("key", Object.assign([], { ann: 5 }))).refused, message);
  assert.match(getOutcome((state) => (state.set("key", [0]), (state.get("key")[-1] = 5))).refused, message);
  assert.deepEqual(getOutcome(() => /a/.exec("a")), { result: ["a"] });
});

test("a small bigint can be returned, but not stored", () => {
  const message = /"key" has a bigint below 2\^53.*store String/;
  assert.match(getOutcome((state) => state.set("key", 2n ** 53n - 1n)).refused, message);
  assert.match(getOutcome((state) => (state.set("key", []), state.get("key").push(0n))).refused, message);
  assert.deepEqual(getOutcome(() => 1n), { result: 1 });
  const large = [2n ** 53n, -(2n ** 53n), 2 ** 53, -(2 ** 60)];
  const box = makeSandbox((state) => state.get("key") ?? state.set("key", large));
  box.propose(RUN);
  assert.deepEqual(box.query(RUN), large);
});

test("a rejected result is named with its type and cure", () => {
  class Wallet {}
  const cases = [
    [(state) => state.keys(), "the type Generator; return [...iterator]"],
    [() => [new Date(), new Wallet(), 1n, new Set()], "the type Set; return [...set]"],
    [() => Object.assign(new Wallet(), { coins: new Map() }), "the type Map; return Object.fromEntries(map)"],
    [() => Promise.resolve(), "the type Promise; return a value that is computed synchronously"],
    [() => NaN, "NaN; return null"],
    [() => [undefined], "undefined; return null"],
  ];
  for (const [handler, text] of cases) assert.equal(getOutcome(handler).refused, `run: the result is not JSON: it has ${text} instead`);
});

test("an error of zod names its fields, and no values", () => {
  const issues = [
    { path: ["seats", 0], code: "invalid_type", message: "Required" },
    { path: [], code: "invalid_enum_value", message: "received 'secret'" },
  ];
  const error = Object.assign(new Error("secret"), { name: "ZodError", issues });
  assert.match(getOutcome(() => throwValue(error)).refused, /line \d+: seats.0: Required; value: invalid_enum_value$/);
});

test("a missing argument and a wrong code name their cures", () => {
  assert.match(getOutcome((state, { seat }) => seat).refused, /missing argument "seat"; a default/);
  for (const error of [new Refused("no", "taken"), new Refused("no", { code: 7 })]) {
    assert.match(getOutcome(() => throwValue(error)).refused, /code as a string/);
    assert.throws(() => makeSandbox(() => throwValue(error)).propose(RUN), /code as a string/);
  }
});

test("a program warns if a wrapper has replaced the node's pipes", () => {
  const library = new URL("../../../api/javascript/src/machine/stdio.js", import.meta.url);
  const args = ["-e", `import("${library}").then(({ serveMessages }) => serveMessages(String))`];
  const readLog = (pipes) => String(spawnSync(process.execPath, args, { env: { RAFTD_RESPONSE_PIPE: pipes } }).stderr);
  assert.match(readLog("1:2"), /node --import tsx/);
  assert.equal(readLog(undefined), "");
});

test("handlers have the time, an index and random numbers", (context) => {
  context.mock.method(Date, "now", () => 5);
  const node = new FakeNode({ run: (state) => [state.index, state.now, state.random() === state.random()], now: (state) => state.now });
  const { outcomes } = node.prepare([RUN, RUN]);
  assert.deepEqual(outcomes, outcomes.map((_, at) => ({ result: [10 + at, 5, false] })));
  assert.deepEqual(node.query({ op: "now" }), { result: 5 });
  assert.equal(makeSandbox((state) => state.now).query(RUN), Date.UTC(2030, 0, 1));
});

test("a state and its iterators end with their handler", () => {
  let uses;
  getOutcome((state) => {
    state.set("a", 1);
    const iterators = [state.keys(), state.values()].map((iterator) => () => iterator.next());
    for (const advance of iterators) advance();
    uses = [...iterators, () => state.get("b"), () => state.set("b", 1), () => state.size];
  });
  for (const use of uses) assert.throws(use, /only until its handler returns/);
});

test("loops over many keys take few round trips", () => {
  const keys = Array.from({ length: 10000 }, (_, number) => String(10000 + number));
  const shuffled = keys.map((_, number) => keys[(number * 7919) % keys.length]);
  const cases = [
    [0, (state) => keys.every((key) => state.set(key, 2) === undefined)],
    [25, (state) => keys.forEach((key) => state.set(`${key}+`, 2)) ?? state.size === 2 * keys.length],
    [40, (state) => keys.every((key) => state.get(key) === 1)],
    [40, (state) => [...state.keys()].every((key) => state.get(key) === 1)],
    [40, (state) => keys.every(() => state.delete(state.keys().next().value))],
    [2, (state) => take(state.keys("1", { reverse: true }), 50).at(-1) === "19950"],
    [2, (state) => take(state.values("1", { start: "15000", reverse: true }), 50).length === 50],
    [40, (state) => [...state.values("", { reverse: true })].length === keys.length],
    [40, (state) => keys.every(() => state.delete(state.keys("", { reverse: true }).next().value))],
    [500, (state) => shuffled.every((key) => !state.has(`${key}+`))],
  ];
  for (const [roundTripsMax, run] of cases) {
    const node = new FakeNode({ run }, { handlerMs: 60000 });
    for (const key of keys) node.entries.set(key, { json: "1", ttl: null });
    assert.equal(node.propose(RUN)[0].result, true);
    assert.ok(node.roundTrips <= roundTripsMax, `${node.roundTrips} round trips for ${run}`);
  }
});

test("the pages of a drained queue do not fill the cache", () => {
  for (const reverse of [false, true]) {
    const pop = (state) => state.delete(state.keys("queue/", { reverse }).next().value);
    const node = new FakeNode({ pop, run: (state) => state.get("a") }, { cacheBytes: 10000 });
    node.listMax = 2;
    const queue = Array.from({ length: 100 }, (_, number) => `queue/${number}`);
    for (const key of [..."abcd", ...queue]) node.entries.set(key, { json: "1", ttl: null });
    node.propose(RUN, ...Array(100).fill({ op: "pop" }));
    node.roundTrips = 0;
    node.propose(RUN);
    assert.equal(node.roundTrips, 0);
  }
});

test("a range takes a start or options, and rejects others", () => {
  const list = (range) => {
    const node = new FakeNode({ run: (state) => [...state.keys("a", range)].join() });
    for (const key of ["a", "a1", "a2", "b"]) node.entries.set(key, { json: "1", ttl: null });
    const { result, refused } = node.query(RUN);
    return result ?? refused;
  };
  for (const range of ["a1", { start: "a1" }, { start: "a1", reverse: false }]) assert.equal(list(range), "a1,a2");
  for (const start of [undefined, "", "a2", "c"]) assert.equal(list({ start, reverse: true }), "a2,a1,a");
  assert.equal(list({ start: "A", reverse: true }), "");
  assert.match(list({ reversed: true }), /unknown option "reversed"; the options are: start, reverse/);
  assert.match(list({ reverse: "false" }), /reverse must be a boolean, not string/);
  assert.match(list({ start: 1, reverse: true }), /a key must be a string, not number/);
  assert.match(list(["a1"]), /the options must be an object/);
});

test("a Machine has neither descending ranges nor timers", () => {
  const machine = new Machine("test");
  machine.query("list", (state) => [...state.keys("", { reverse: true })]);
  machine.query("schedule", (state) => typeof state.schedule);
  assert.throws(() => machine.sandbox().query({ op: "list" }), /a key must be a string/);
  assert.deepEqual([machine.sandbox().query({ op: "schedule" }), machine.privateCommand], ["undefined", undefined]);
});

test("only a watched query reports reads, and only if nothing else can change its outcome", () => {
  const run = (state) => [state.get("b"), state.has("😀"), [...state.values("a/")], state.get("a/1")].length;
  const refuse = (state) => throwValue(new Refused(String(state.size)));
  const node = new FakeNode({ run, refuse, fail: (state) => state.get("b").missing, now: (state) => state.now });
  for (const key of ["a/1", "a/2", "b1"]) node.entries.set(key, { json: "1", ttl: null });
  node.query(RUN);
  assert.deepEqual(Object.keys(node.response), ["outcomes", "report"]);
  assert.deepEqual(node.watch(RUN), { keys: ["b", "😀"], prefixes: ["a/"], count: false });
  assert.deepEqual(node.watch({ op: "refuse" }), { keys: [], prefixes: [], count: true });
  for (const op of ["now", "fail"]) assert.equal(node.watch({ op }), undefined);
  assert.equal(new FakeNode({ run: () => 1 }, { handlerMs: 0 }).watch(RUN), undefined);
  assert.equal(node.hello().parallel, true);
});

test("too many reads become prefixes", () => {
  const node = new FakeNode({ run: (state, { keys }) => keys.map((key) => state.has(key)) });
  const watch = (length, makeKey) => node.watch({ op: "run", keys: ["a", ...Array.from({ length }, (_, number) => makeKey(number))] });
  assert.equal(watch(255, (number) => `k/${1000 + number}`).keys.length, 256);
  assert.deepEqual(watch(256, (number) => `k/${1000 + number}`).prefixes.slice(0, 2), ["k/100", "k/101"]);
  assert.deepEqual(watch(256, (number) => `k/${String.fromCodePoint(0x1f000 + number)}`), { keys: ["a"], prefixes: ["k/"], count: false });
  assert.deepEqual(watch(256, (number) => String.fromCodePoint(0x1f000 + number)), { keys: [], prefixes: [""], count: false });
  const long = watch(5, (number) => `${number}`.repeat(4096));
  assert.ok(long.prefixes.length === 5 && JSON.stringify(long).length <= 16 * 1024);
});

test("the cache follows a growing state until it is full", () => {
  const keys = Array.from({ length: 3000 }, (_, number) => String(number));
  const fill = (state) => keys.forEach((key) => state.has(key) || state.set(key, 1));
  for (const cacheBytes of [undefined, 100000]) {
    const node = new FakeNode({ fill, run: (state) => [...state.keys()] }, { cacheBytes });
    assert.deepEqual(node.propose({ op: "fill" }, RUN)[1].result, [...keys].sort());
    assert.equal(node.roundTrips > 2, cacheBytes !== undefined);
  }
});

test("reverse as a third argument is an error, and not an ascending loop", () => {
  const service = new Service("test");
  service.query("loop", (state, { method }) => [...state[method]("", "z", { reverse: true })]);
  for (const method of ["keys", "values", "entries"]) assert.throws(() => service.sandbox().query({ op: "loop", method }), /second argument/);
});
