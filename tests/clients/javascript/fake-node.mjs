// A node's side of docs/service-protocol.md, in the process of the test.
import assert from "node:assert/strict";
import { encode } from "../../../api/javascript/src/json.js";
import { makeHandlers } from "../../../api/javascript/src/machine/handlers.js";
import { ServiceProtocol } from "../../../api/javascript/src/machine/service-protocol.js";

export function compareKeys(first, second) {
  return Buffer.compare(Buffer.from(first), Buffer.from(second));
}

export class FakeNode {
  /** The committed entries by key, each as `{ json, ttl }`. */
  entries = new Map();
  roundTrips = 0;
  /** Length after which the list of a `continue` ends early. */
  listMax = Infinity;
  #protocol;
  #visible;
  #sortedKeys;
  #outcomes;
  #expired = [];
  #isCached = { prepare: false, query: false };

  /** Serves each handler both as a command and as a query. */
  constructor(handlersByOp, limits) {
    const handlers = makeHandlers();
    for (const [op, handler] of Object.entries(handlersByOp)) {
      handlers.commands.add(op, handler);
      handlers.queries.add(op, handler);
    }
    this.#protocol = new ServiceProtocol("test", handlers, (response) => JSON.stringify(this.#serveRead(response)), limits);
  }

  /** Returns the outcomes of the first commands, and a function that commits them. */
  prepare(commands) {
    const prepared = new Map(this.entries);
    const outcomes = this.#sendRequest({ do: "prepare", index: 10, commands, expired: this.#expired.splice(0) }, prepared);
    this.#isCached.prepare = false;
    const commit = () => {
      this.entries = prepared;
      this.#isCached = { prepare: true, query: false };
    };
    return { outcomes, commit };
  }

  /** Commits all commands, and returns their outcomes. */
  propose(...commands) {
    const { outcomes, commit } = this.prepare(commands);
    commit();
    return outcomes.length < commands.length ? [...outcomes, ...this.propose(...commands.slice(outcomes.length))] : outcomes;
  }

  query(query) {
    const [outcome] = this.#sendRequest({ do: "query", query }, this.entries);
    this.#isCached.query = true;
    return outcome;
  }

  expire(key) {
    this.entries.delete(key);
    this.#expired.push(key);
    this.#isCached.query = false;
  }

  #sendRequest(request, visible) {
    this.#visible = visible;
    this.#sortedKeys = undefined;
    this.#outcomes = [];
    this.#applyOutcomes(JSON.parse(this.#protocol.respond(encode({ ...request, cached: this.#isCached[request.do] }))).outcomes);
    this.#visible = undefined;
    assert.ok(this.#outcomes.length > 0);
    return this.#outcomes;
  }

  #applyOutcomes(outcomes) {
    const entries = this.#visible;
    for (const outcome of outcomes) {
      for (const key of outcome.delete ?? []) entries.delete(key);
      for (const [key, value] of Object.entries(outcome.put ?? {})) {
        entries.set(key, { json: JSON.stringify(value), ttl: entries.get(key)?.ttl ?? null });
      }
      for (const [key, ttl] of Object.entries(outcome.expire ?? {})) entries.set(key, { json: entries.get(key).json, ttl });
      this.#outcomes.push(outcome);
      this.#sortedKeys = undefined;
    }
  }

  #serveRead(response) {
    this.roundTrips++;
    const { outcomes = [], get, scan } = JSON.parse(response);
    this.#applyOutcomes(outcomes);
    const head = { do: "continue", count: this.#visible.size };
    const getJson = (key) => this.#visible.get(key)?.json ?? null;
    if (get) return { ...head, values: get.slice(0, this.listMax).map(getJson) };
    assert.equal(scan.prefix, "");
    const keys = (this.#sortedKeys ??= [...this.#visible.keys()].sort(compareKeys));
    let first = 0;
    for (let step = 2 ** 20; step >= 1; step /= 2) {
      if (first + step <= keys.length && compareKeys(keys[first + step - 1], scan.start) < 0) first += step;
    }
    const end = first + Math.min(scan.limit, this.listMax);
    const entries = keys.slice(first, end).map((key) => [key, getJson(key).length > 4096 ? null : getJson(key)]);
    return { ...head, entries, more: end < keys.length };
  }
}
