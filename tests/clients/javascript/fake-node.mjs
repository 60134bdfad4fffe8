// A node's side of docs/service-protocol.md, in the process of the test.
import assert from "node:assert/strict";
import { encode } from "../../../api/javascript/src/json.js";
import { makeHandlers } from "../../../api/javascript/src/machine/handlers.js";
import { ServiceProtocol } from "../../../api/javascript/src/machine/service-protocol.js";

export function compareKeys(first, second) {
  return Buffer.compare(Buffer.from(first), Buffer.from(second));
}

function countKeysBelow(sorted, bound) {
  assert.doesNotMatch(bound, /\p{Cs}/u);
  let count = 0;
  for (let step = 2 ** 20; step >= 1; step /= 2) {
    if (count + step <= sorted.length && compareKeys(sorted[count + step - 1], bound) < 0) count += step;
  }
  return count;
}

export class FakeNode {
  /** The committed entries by key, each as `{ json, ttl }`. A timer also has `atMs`. */
  entries = new Map();
  roundTrips = 0;
  /** Length after which the list of a `continue` ends early. */
  listMax = Infinity;
  /** The last response to a request. */
  response;
  #protocol;
  #visible;
  #sortedKeys;
  #outcomes;
  #timers;
  #expired = [];
  #isCached = { prepare: false, query: false };

  /** Serves each handler both as a command and as a query. One whose name begins with "private" is only a private command. */
  constructor(handlersByOp, limits) {
    const handlers = makeHandlers();
    for (const [op, handler] of Object.entries(handlersByOp)) {
      const isPrivate = op.startsWith("private");
      handlers.commands.add(op, handler, isPrivate);
      if (!isPrivate) handlers.queries.add(op, handler);
    }
    this.#protocol = new ServiceProtocol("test", handlers, (response) => JSON.stringify(this.#serveRead(response)), limits);
  }

  hello() {
    return JSON.parse(this.#protocol.respond('{"do":"hello","version":1}'));
  }

  /** Returns the outcomes of the first commands, and a function that commits them. */
  prepare(commands, timers) {
    const prepared = new Map(this.entries);
    const outcomes = this.#sendRequest({ do: "prepare", index: 10, commands, timers, expired: this.#expired.splice(0) }, prepared);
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

  /** Sends all timers in one `prepare`, due or not, and commits their outcomes. Returns those, which may be fewer. */
  runTimers() {
    const timers = Array.from(this.entries, ([key, { atMs }]) => ({ key, at_ms: atMs })).filter((timer) => timer.at_ms !== undefined);
    timers.sort((first, second) => first.at_ms - second.at_ms || compareKeys(first.key, second.key));
    const { outcomes, commit } = this.prepare(timers.map(({ key }) => JSON.parse(this.entries.get(key).json)), timers);
    commit();
    return outcomes;
  }

  query(query, watched) {
    const [outcome] = this.#sendRequest({ do: "query", query, watched }, this.entries);
    this.#isCached.query = true;
    return outcome;
  }

  /** Runs a watched query, and returns its reads. */
  watch(query) {
    this.query(query, true);
    return this.response.reads;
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
    this.#timers = request.timers;
    this.response = JSON.parse(this.#protocol.respond(encode({ ...request, cached: this.#isCached[request.do] })));
    this.#applyOutcomes(this.response.outcomes);
    this.#visible = undefined;
    assert.ok(this.#outcomes.length > 0);
    return this.#outcomes;
  }

  #applyOutcomes(outcomes) {
    const entries = this.#visible;
    for (const outcome of outcomes) {
      if (this.#timers && ("result" in outcome || "refusal" in outcome)) entries.delete(this.#timers[this.#outcomes.length].key);
      for (const key of outcome.delete ?? []) entries.delete(key);
      for (const [key, value] of Object.entries(outcome.put ?? {})) {
        entries.set(key, { ttl: null, ...entries.get(key), json: JSON.stringify(value) });
      }
      for (const [key, ttl] of Object.entries(outcome.expire ?? {})) entries.set(key, { json: entries.get(key).json, ttl });
      for (const [key, atMs] of Object.entries(outcome.schedule ?? {})) {
        assert.ok(Number.isSafeInteger(atMs) && !Object.hasOwn(outcome.expire ?? {}, key));
        entries.set(key, { json: entries.get(key).json, ttl: null, atMs });
      }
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
    const limit = Math.min(scan.limit, this.listMax);
    const listEntries = (first, end) => keys.slice(first, end).map((key) => [key, getJson(key).length > 4096 ? null : getJson(key)]);
    if (scan.before === undefined) {
      const first = countKeysBelow(keys, scan.start);
      return { ...head, entries: listEntries(first, first + limit), more: first + limit < keys.length };
    }
    const end = scan.before === null ? keys.length : countKeysBelow(keys, scan.before);
    return { ...head, entries: listEntries(Math.max(end - limit, 0), end).reverse(), more: end > limit };
  }
}
