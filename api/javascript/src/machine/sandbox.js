// Runs handlers without a node. machine.d.ts documents the methods.
import { decode, encode } from "../json.js";
import { decodeRequest } from "./handlers.js";
import { runCommand, runQuery } from "./service-call.js";
import { KEPT } from "./service-state.js";
import { Store } from "./store.js";
import { addDuration } from "./transaction.js";
import { Warnings } from "./warnings.js";

/** @typedef {ReturnType<typeof import("./handlers.js").makeHandlers>} AllHandlers */
/** @typedef {Required<import("./transaction.js").Stamp>} Stamp */
/**
 * @typedef {object} Runner Runs requests, and returns their results as JSON.
 * @property {(json: string, stamp: Stamp) => { result: string, changes: import("./store.js").Change[] }} propose
 * @property {(json: string, now: number) => string} query
 */

const START_UTC_MS = Date.UTC(2030, 0, 1);

/** @param {AllHandlers} handlers */
export function makeMachineSandbox({ commands, queries }) {
  const store = new Store();
  const warnings = new Warnings();
  return new Sandbox(store, {
    propose(json, stamp) {
      const command = decodeRequest(json);
      return warnings.checkCommand(command?.op, commands.getCode(command?.op), () => commands.dispatch(store, command, stamp));
    },
    query: (json) => queries.dispatch(store, decodeRequest(json)).result,
  });
}

/** @param {AllHandlers} handlers */
export function makeServiceSandbox({ commands, queries }) {
  const store = new Store();
  /** @type {import("./service-state.js").Keys} */
  const keys = {
    get size() {
      return store.size;
    },
    get(key) {
      const entry = store.get(key);
      return entry && { json: entry.json, deadline: KEPT };
    },
    findKey: (start) => store.findKey(start),
    countAbsent: (list) => list.filter((key) => !store.get(key)).length,
  };
  return new Sandbox(store, {
    propose(json, stamp) {
      const { result, effects } = runCommand(commands, keys, decodeRequest(json), { ...stamp, time_ms: 0 });
      return { result, changes: effects.map((effect) => convertEffect(effect, store.get(effect.key), stamp.time_ms)) };
    },
    query: (json, now) => runQuery(queries, keys, decodeRequest(json), now).result,
  });
}

/**
 * Returns the change that a node would make for an effect.
 * @param {import("./service-call.js").Effect} effect @param {import("./store.js").Entry | undefined} before @param {number} time
 */
function convertEffect({ key, json, ttl }, before, time) {
  let deadline = before?.deadline ?? null;
  if (ttl !== KEPT) deadline = ttl === null ? null : time + ttl;
  return { key, before, after: json === undefined ? undefined : { json, deadline } };
}

class Sandbox {
  #store;
  #runner;
  #index = 0;
  #time = 0;

  /** @param {Store} store @param {Runner} runner */
  constructor(store, runner) {
    this.#store = store;
    this.#runner = runner;
  }

  /** @param {unknown} command */
  propose(command) {
    const index = ++this.#index;
    const stamp = { index, time_ms: this.#time, utc_ms: START_UTC_MS + this.#time, seed: index.toString(16).padStart(32, "0") };
    const { result, changes } = this.#runner.propose(encode(command), stamp);
    this.#store.commit(changes);
    return decode(result);
  }

  /** @param {unknown} query */
  query(query) {
    return decode(this.#runner.query(encode(query), START_UTC_MS + this.#time));
  }

  /** @param {number} ms */
  advance(ms) {
    this.#time = addDuration(this.#time, ms);
    for (let changes; (changes = this.#store.listExpired(this.#time)).length > 0; ) this.#store.commit(changes);
  }
}
