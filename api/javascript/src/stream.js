// The events of a topic, resumed across connections and nodes.
import { reserveStream } from "./capacity.js";
import { classifyException, classifyProblem } from "./failure.js";
import { decode } from "./json.js";
import { startStopwatch } from "./platform.js";
import { Retry } from "./retry.js";
import { Scope } from "./scope.js";
import { EventParser } from "./sse.js";

const SILENCE_MAX_MS = 20_000; // A node sends at least a comment every 15 s.
const FINAL_STATUSES = [401, 403, 422]; // The errors that end even a stream that has worked before.
const RECONNECT = new Error("the owner of the stream needs a new connection");
// A node has opened a stream, but sent no event in time. The query may just be slow, so other calls stay at that node.
const LATE_EVENT = Object.assign(new Error("the first event is late"), { name: "AbortError" });

/** @typedef {import("../raftd.js").WatchEvent | import("../raftd.js").Result} Event */
/** @typedef {<E extends Event>(stream: Stream<E>) => Stream<E>} Track Returns its argument. */

/**
 * Returns a generator with the member `connected`, which is that of the stream that the generator passes to `track`.
 * @template {Event} E @param {(track: Track) => AsyncIterable<E>} open Runs at the first `next`.
 */
export function makeWatch(open) {
  /** @type {{connected: boolean} | undefined} */
  let tracked;
  async function* iterate() {
    yield* open((stream) => (tracked = stream));
  }
  const watch = Object.defineProperty(iterate(), "connected", { get: () => tracked?.connected ?? false });
  return /** @type {import("../raftd.js").Watch<E>} */ (watch);
}

/** @template {Event} E */
export class Stream {
  #transport;
  #topic;
  /** @type {import("../raftd.js").ReadOptions} */
  #options;
  #retry;
  #connection = new Scope();
  #lastId = "";
  #isEstablished = false;
  /** The present connection has delivered a `synced` or a result. */
  #isUpToDate = false;
  /** @type {{elapsedMs: () => number, hasWarned: boolean} | undefined} Begins with the first 429 since the last event. */
  #overload;
  /** The number of the current connection, from 1. */
  generation = 0;
  /** @type {import("./errors.js").Rejected | undefined} The last failure, until the next `synced`. */
  error;

  /**
   * @param {import("./transport.js").Transport} transport
   * @param {import("./topics.js").Topic<E>} topic
   * @param {import("../raftd.js").ReadOptions} options
   */
  constructor(transport, topic, options) {
    this.#transport = transport;
    this.#topic = topic;
    this.#options = options;
    this.#retry = new Retry(transport.nodes, options.timeoutMs ?? transport.timeoutMs);
  }

  get connected() {
    return this.#isUpToDate && !this.#connection.signal.aborted;
  }

  /** Resumes on a new connection to the same node. */
  reconnect() {
    this.#connection.abort(RECONNECT);
  }

  /** Makes later calls start at the next node, if the first attempt has outlasted the caller's timeout. */
  leaveSilentNode() {
    if (!this.#isEstablished && !this.error) this.#retry.leaveNode();
  }

  get isStale() {
    return this.#options.consistency === "stale";
  }

  /** Makes a stale stream resume as a linearizable one. */
  endStaleReads() {
    if (!this.isStale) return;
    this.#options = { ...this.#options, consistency: "linearizable" };
    this.reconnect();
  }

  /**
   * Yields events until the client closes.
   * @returns {AsyncGenerator<E, void, void>}
   */
  async *[Symbol.asyncIterator]() {
    this.#transport.closed.throwIfAborted();
    const scope = new Scope(this.#options.signal, this.#transport.closed);
    try {
      reserveStream(scope.signal);
      for (;;) {
        scope.signal.throwIfAborted();
        try {
          yield* this.#readConnection(scope.signal);
        } catch (thrown) {
          if (this.#connection.signal.reason !== RECONNECT) await this.#recover(thrown, scope.signal);
        }
      }
    } catch (error) {
      if (!this.#transport.closed.aborted) throw error;
    } finally {
      scope.abort();
    }
  }

  /**
   * Prepares the next connection, or throws if the stream must end.
   * @param {unknown} thrown @param {AbortSignal} signal
   */
  async #recover(thrown, signal) {
    const failure = classifyException(this.#retry.url, thrown);
    this.error = failure.error;
    const { code, status } = failure.error;
    if (status !== undefined && FINAL_STATUSES.includes(status)) throw failure.error;
    if (code === "wrong_cluster") this.#lastId = "";
    else if (!this.#isEstablished) this.#retry.throwIfFinal(failure);
    if (status === 429) this.#warnIfOverdue(failure.error);
    await this.#retry.advance(failure, signal, this.#connection.signal.reason !== LATE_EVENT);
    await this.#transport.waitToReconnect(this.#retry.leftMs, signal);
  }

  /**
   * Warns once if nodes have had no capacity for the client's timeout. Other failures may come between, as from a dead node.
   * @param {import("./errors.js").Rejected} error
   */
  #warnIfOverdue({ code, detail }) {
    const { timeoutMs } = this.#transport;
    this.#overload ??= { elapsedMs: startStopwatch(), hasWarned: false };
    if (this.#overload.hasWarned || this.#overload.elapsedMs() < timeoutMs) return;
    this.#overload.hasWarned = true;
    const cause = `${this.#retry.url} responds with 429 ${code}: ${detail}`;
    console.warn(`raftd: no node has accepted a watch for ${timeoutMs / 1000} s; it gets no changes, and keeps retrying. ${cause}`);
  }

  /**
   * Yields the events of one connection, and throws when it ends.
   * @param {AbortSignal} signal @returns {AsyncGenerator<E, void, void>}
   */
  async *#readConnection(signal) {
    const connection = new Scope(signal, this.#transport.sameCluster);
    this.#connection = connection;
    this.#isUpToDate = false;
    this.generation++;
    this.#retry.beginAttempt();
    try {
      connection.abortAfter(Math.min(this.#retry.hangUpMs, SILENCE_MAX_MS));
      const reader = await this.#open(connection);
      const parser = new EventParser();
      let hasEvent = false; // A node that cannot serve also opens the stream.
      for (;;) {
        connection.signal.throwIfAborted();
        if (hasEvent) connection.abortAfter(SILENCE_MAX_MS);
        else connection.abortAfter(Math.min(this.#retry.hangUpMs, SILENCE_MAX_MS), LATE_EVENT);
        const { value: chunk } = await reader.read();
        if (!chunk) throw new Error("the stream has ended");
        this.#transport.monitor.recordContact(this.#retry.url);
        for (const block of parser.parse(chunk)) {
          connection.signal.throwIfAborted();
          const event = this.#acceptBlock(block);
          if (!event) continue;
          if (!hasEvent) this.#transport.monitor.add(connection, this.#retry.url);
          hasEvent = true;
          connection.abortAfter(Infinity); // The caller's time is not the node's silence.
          if (this.#topic.acceptEvent(this.#lastId)) yield event;
        }
      }
    } finally {
      connection.abort();
    }
  }

  /** @param {Scope} signal */
  async #open(signal) {
    const request = this.#topic.makeRequest(this.#lastId, this.#transport.seenIndex);
    const parameters = { ...request.parameters, ...this.#transport.makeReadParameters(this.#options.consistency) };
    const headers = { Accept: "text/event-stream", ...request.headers };
    const response = await this.#transport.open({ ...request, parameters, headers }, this.#retry, signal);
    if (!response.body) throw new SyntaxError("the response has no body");
    return response.body.getReader();
  }

  /**
   * Records the position of a block. Returns its event, if it has one for the caller.
   * @param {{id?: string, event?: string, data: string}} block @returns {E | undefined}
   */
  #acceptBlock({ id, event: type = "", data }) {
    if (type === "end") {
      const problem = decode(data);
      throw classifyProblem(this.#retry.url, problem.status, problem);
    }
    const event = this.#topic.parseEvent(type, data);
    this.#lastId = id ?? this.#lastId;
    if (!event) return undefined;
    this.#isEstablished = true;
    this.#overload = undefined;
    this.#retry.restart();
    if (type === "synced") this.error = undefined;
    if ("index" in event) {
      this.#isUpToDate = true;
      this.#transport.recordIndex(event.index);
    }
    return event;
  }
}
