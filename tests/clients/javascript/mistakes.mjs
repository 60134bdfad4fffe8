// A service rejects a request that it cannot serve as its author or its client has meant, and changes nothing.
import assert from "node:assert/strict";
import { Writable } from "node:stream";
import { test } from "node:test";
import { Machine, Service } from "../../../api/javascript/machine.js";
import { hasRoundedNumber } from "../../../api/javascript/src/decimals.js";
import { makeHandlers } from "../../../api/javascript/src/machine/handlers.js";
import { Store } from "../../../api/javascript/src/machine/store.js";
import { FakeNode } from "./fake-node.mjs";

const RUN = { op: "run" };
const LONG = "0.12345678901234567890123";

function makeSandbox(Kind, handler) {
  const program = new Kind("test");
  program.command("run", handler);
  program.query("run", handler);
  return program.sandbox();
}

function checkError(outcome, pattern) {
  assert.deepEqual(Object.keys(outcome), ["refused"]);
  assert.match(outcome.refused, pattern);
}

function checkInvalid({ invalid, ...outcome }, pattern) {
  assert.equal(invalid, true);
  checkError(outcome, pattern);
}

async function creditAtOnce(state) {
  state.set("seller", 1);
}

async function creditLater(state) {
  await null;
  if ("schedule" in state) assert.throws(() => state.set("seller", 1), /only until its handler returns/);
}

test("async work rejects the command", () => {
  const handlers = [
    [(state) => void creditAtOnce(state), /^run: creditAtOnce makes a promise in line \d+; .*synchronous/],
    [(state) => void creditLater(state), /^run: creditLater makes a promise/],
    [(state) => void (state.set("buyer", -1), Promise.resolve().then(() => {})), /makes a promise/],
    [(state) => void (state.set("buyer", -1), setTimeout(() => {})), /^run: the callback of line \d+ .*state.schedule/],
    [() => void setImmediate(() => {}), /callback/],
    [() => queueMicrotask(() => {}), /callback/],
    [() => process.nextTick(() => {}), /callback/],
    [() => [1, 2].forEach(() => setTimeout(() => {})), /callback/],
  ];
  for (const [run, pattern] of handlers) {
    const [failed, next] = new FakeNode({ run, next: (state) => state.size }).propose(RUN, { op: "next" });
    checkError(failed, pattern);
    assert.deepEqual(next, { result: 0 });
    for (const Kind of [Service, Machine]) assert.throws(() => makeSandbox(Kind, run).propose(RUN), { message: pattern });
  }
});

test("a logger may finish after the handler", () => {
  const log = new Writable({ write: (_line, _encoding, done) => setImmediate(done) });
  assert.deepEqual(new FakeNode({ run: () => log.write("line") }).propose(RUN), [{ result: true }]);
});

test("an unknown argument is an error, unless the handler can read it", () => {
  const closed = [() => 1, (state) => state.size + 1, function (state, { amount = 1, to: [first] = [], } = {}) { return first ?? amount; }];
  for (const run of closed) {
    const node = new FakeNode({ run });
    checkInvalid(node.propose({ op: "run", amout: 5 })[0], /^run: unknown argument "amout"; (it takes none|the arguments are: amount, to)$/);
    checkInvalid(node.query({ op: "run", note: "" }), /unknown argument "note"/);
    assert.deepEqual(node.propose({ op: "run", comment: "", note: "" }), [{ result: 1 }]);
  }
  const open = [
    (state, { amount = 1, ...rest }) => rest.amout ?? amount,
    (state, args) => args.amout,
    (state, { "amout": amount }) => amount,
    (state, { half = 1 / 2, amout }) => amout ?? half,
    (...args) => args[1].amout,
    function () { return arguments[1].amout; },
    ((state, { amout }) => amout).bind(null),
  ];
  for (const run of open) assert.deepEqual(new FakeNode({ run }).propose({ op: "run", amout: 5 }), [{ result: 5 }]);
});

test("a timer with an unknown argument is not scheduled", () => {
  const run = (state) => state.schedule("timer", { op: "run", amout: 5 }, { afterMs: 1 });
  checkError(new FakeNode({ run }).propose(RUN)[0], /state.schedule: run: unknown argument "amout"/);
});

test("an option of another call is an error", () => {
  const handlers = [
    [(state) => state.set("key", 1, { ttlMs: 5 }), /state.set got too many arguments; .*state.expire/],
    [(state) => state.get("key", 0), /state.get got too many arguments; .*\?\?/],
    [(state) => state.delete("key", { prefix: true }), /state.delete got too many/],
    [(state) => [...state.keys("", "", 10)], /state.keys got too many/],
    [(state) => state.random(6), /state.random got too many/],
  ];
  for (const [run, pattern] of handlers) {
    checkError(new FakeNode({ run }).propose(RUN)[0], pattern);
    assert.throws(() => makeSandbox(Machine, run).propose(RUN), pattern);
  }
  assert.deepEqual(new FakeNode({ run: (state) => state.has("key", undefined) }).propose(RUN), [{ result: false }]);
});

test("a query cannot write", () => {
  for (const run of [(state) => state.set("key", 1), (state) => state.delete("key"), (state) => state.expire("key", 1)]) {
    checkError(new FakeNode({ run }).query(RUN), /a query cannot change the state/);
    assert.throws(() => makeSandbox(Machine, run).query(RUN), /a query cannot change the state/);
  }
});

test("a Machine applies a stored command as it always has", () => {
  const { commands } = makeHandlers();
  commands.add("run", (state) => void (state.set("buyer", -1, { ttlMs: 5 }), creditAtOnce(state)));
  const { changes } = commands.dispatch(new Store(), { op: "run", amout: 5 }, { index: 1, time_ms: 0 });
  assert.deepEqual(changes.map(({ key }) => key), ["buyer", "seller"]);
});

test("a number counts as rounded unless it is the text of a double", () => {
  const exact = ["1.10", "0.30000000000000004", "0.10000000000000001", "-1.50000000000000000000", "1e308", "5E-324", "0e999", `"${LONG}"`,
    "12345678901234567890123", JSON.stringify(`" ${LONG}${"\n".repeat(1 << 22)}`)];
  for (const json of exact) assert.equal(hasRoundedNumber(`[${json}]`), false, json.slice(0, 40));
  for (const json of [LONG, "-1234567890123456.7", "9007199254740993.0", "1e999", "1e-999"]) assert.equal(hasRoundedNumber(json), true, json);
});

test("an argument that a double would round fails only its command", () => {
  const node = new FakeNode({ run: (state, { value }) => state.set("key", value) });
  const [failed, next] = node.propose({ op: "run", value: [JSON.rawJSON(LONG)] }, { op: "run", value: [0.1, 2n ** 64n] });
  checkError(failed, /a double would round; send it as a string/);
  assert.equal(next.result, null);
  assert.equal(node.entries.size, 1);
});

test("a stored number is never written back rounded", () => {
  const node = new FakeNode({
    read: (state) => [...state.values()].length,
    change: (state) => state.get("order").count++,
    add: (state) => state.set("price", state.get("price") + 1),
    replace: (state) => state.set("price", 1),
  });
  node.entries.set("order", { json: `{"price":${LONG},"count":1}`, ttl: null }).set("price", { json: LONG, ttl: null });
  assert.deepEqual(node.propose({ op: "read" }), [{ result: 2 }]);
  for (const op of ["change", "add"]) checkError(node.propose({ op })[0], /has a number that a double would round/);
  assert.deepEqual(node.propose({ op: "replace" }), [{ result: null, put: { price: 1 } }]);
});
