// A state machine that exposes each feature of the library, and makes each mistake. ../python has its twin.
import process from "node:process"; // This import makes the standard streams non-blocking.
import { Machine, Refused } from "raftd-client/machine";
import { STEP } from "./helper.mjs";

console.log("probe: imported");
const probe = new Machine("probe", { version: process.env.PROBE_VERSION });
let calls = 0;

probe.command("put", (state, { key, value }) => {
  state.set(key, value);
  return value;
});

probe.query("get", (state, { key }) => state.get(key));

probe.command("increment", (state) => {
  state.set("counter", (state.get("counter") ?? 0) + STEP);
  return state.get("counter");
});

/** Runs steps such as ["set", KEY, VALUE] in one transaction. Returns the result of each, or null. */
function script(state, { steps }) {
  return steps.map(([name, ...args]) => STEPS[name](state, ...args) ?? null);
}
probe.command("script", script);
probe.query("script", script);

function fill(state, prefix, count, value) {
  for (let number = 0; number < count; number++) state.set(prefix + number, value);
}

function move(state, prefix, target) {
  for (const [key, value] of state.entries(prefix)) {
    state.delete(key);
    state.set(target + key, value);
  }
}

function drain(state, prefix, count) {
  for (let number = 0; number < count; number++) state.delete(state.keys(prefix).next().value);
}

function refuse(state, text) {
  throw new Refused(text);
}

function fail(state, text) {
  throw new TypeError(text); // The failing line.
}

function recurse(state) {
  state.set(`depth/${state.size}`, 1);
  recurse(state);
}

function makeInvalid(kind) {
  const cycle = [];
  cycle.push(cycle);
  let deep = [];
  for (let level = 0; level < 512; level++) deep = [deep];
  return { nan: NaN, set: new Set([1]), cycle, deep }[kind];
}

const STEPS = {
  get: (state, key) => state.get(key),
  set: (state, key, value) => state.set(key, value),
  delete: (state, key) => void state.delete(key),
  has: (state, key) => state.has(key),
  size: (state) => state.size,
  keys: (state, prefix, start) => [...state.keys(prefix, start)],
  entries: (state, prefix) => [...state.entries(prefix)],
  push: (state, key, item) => void state.get(key).push(item),
  set_joined: (state, first, second, value) => state.set(first + second, value),
  fill,
  move,
  drain,
  count_calls: () => calls++,
  expire: (state, key, ms) => state.expire(key, ms),
  stamp: (state) => [state.index, state.now, state.random(), state.random()],
  unique: (state, words) => [...new Set(words)],
  print: (state, text) => console.log(text),
  pid: () => process.pid,
  set_from_environment: (state, key, name) => state.set(key, process.env[name] ?? null),
  refuse,
  fail,
  recurse,
  exhaust_memory: () => new ArrayBuffer(2 ** 50),
  return_invalid: (state, kind) => makeInvalid(kind),
  set_invalid: (state, key, kind) => state.set(key, makeInvalid(kind)),
};

probe.run();
