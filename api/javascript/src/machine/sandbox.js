// Runs handlers without a node. machine.d.ts documents the methods.
import { decode, encode } from "../json.js";
import { decodeRequest } from "./handlers.js";
import { Store } from "./store.js";
import { addDuration } from "./transaction.js";

const START_UTC_MS = Date.UTC(2030, 0, 1);

export class Sandbox {
  #store = new Store();
  #index = 0;
  #time = 0;
  #commands;
  #queries;

  /** @param {import("./handlers.js").Handlers} commands @param {import("./handlers.js").Handlers} queries */
  constructor(commands, queries) {
    this.#commands = commands;
    this.#queries = queries;
  }

  /** @param {unknown} command */
  propose(command) {
    const index = ++this.#index;
    const stamp = { index, time_ms: this.#time, utc_ms: START_UTC_MS + this.#time, seed: index.toString(16).padStart(32, "0") };
    const { result, changes } = this.#commands.dispatch(this.#store, decodeRequest(encode(command)), stamp);
    this.#store.commit(changes);
    return decode(result);
  }

  /** @param {unknown} query */
  query(query) {
    return decode(this.#queries.dispatch(this.#store, decodeRequest(encode(query))).result);
  }

  /** @param {number} ms */
  advance(ms) {
    this.#time = addDuration(this.#time, ms);
    for (let changes; (changes = this.#store.listExpired(this.#time)).length > 0; ) this.#store.commit(changes);
  }
}
