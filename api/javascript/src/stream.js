// The changes of a key or a prefix, resumed across connections and nodes.
import { reserveStream } from "./capacity.js";
import { classifyException, classifyProblem } from "./failure.js";
import { decode } from "./json.js";
import { Retry } from "./retry.js";
import { Scope } from "./scope.js";
import { EventParser } from "./sse.js";

/** @typedef {AsyncGenerator<import("../raftd.js").WatchEvent, void, void>} Events */

const EVENT_TYPES = ["reset", "put", "delete", "synced"];
const SILENCE_MAX_MS = 20_000; // A node sends at least a comment every 15 s.
const RECONNECT = new Error("the owner of the stream needs a new connection");

export class KeyStream {
  #transport;
  #keys;
  #options;
  #retry;
  #connection = new Scope();
  #lastId = "";
  #isEstablished = false;
  /** The number of the current connection, from 1. */
  generation = 0;
  /** @type {import("./errors.js").Rejected | undefined} The last failure, until the next `synced`. */
  error;

  /**
   * @param {import("./transport.js").Transport} transport
   * @param {{key: string, prefix?: "true"}} keys
   * @param {import("../raftd.js").ReadOptions} options
   */
  constructor(transport, keys, options) {
    this.#transport = transport;
    this.#keys = keys;
    this.#options = options;
    this.#retry = new Retry(transport.nodes, options.timeoutMs ?? transport.timeoutMs);
  }

  /** Resumes on a new connection to the same node. */
  reconnect() {
    this.#connection.abort(RECONNECT);
  }

  /**
   * Yields events until the client closes.
   * @returns {Events}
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
    if (status === 401 || status === 403) throw failure.error;
    if (code === "wrong_cluster") this.#lastId = "";
    else if (!this.#isEstablished) this.#retry.throwIfFinal(failure);
    await this.#retry.advance(failure, signal);
  }

  /**
   * Yields the events of one connection, and throws when it ends.
   * @param {AbortSignal} signal @returns {Events}
   */
  async *#readConnection(signal) {
    const connection = new Scope(signal, this.#transport.sameCluster);
    this.#connection = connection;
    this.generation++;
    this.#retry.beginAttempt();
    connection.signal.addEventListener("abort", () => this.#transport.streams.delete(connection));
    try {
      connection.abortAfter(Math.min(this.#retry.hangUpMs, SILENCE_MAX_MS));
      const reader = await this.#open(connection.signal);
      const parser = new EventParser();
      let hasEvent = false; // A node that cannot serve also opens the stream.
      for (;;) {
        connection.signal.throwIfAborted();
        connection.abortAfter(Math.min(hasEvent ? Infinity : this.#retry.hangUpMs, SILENCE_MAX_MS));
        const { value: chunk } = await reader.read();
        if (!chunk) throw new Error("the stream has ended");
        for (const block of parser.parse(chunk)) {
          connection.signal.throwIfAborted();
          const event = this.#acceptBlock(block);
          if (!event) continue;
          hasEvent = true;
          this.#transport.streams.set(connection, this.#retry.url);
          connection.abortAfter(Infinity); // The caller's time is not the node's silence.
          yield event;
        }
      }
    } finally {
      connection.abort();
    }
  }

  /** @param {AbortSignal} signal */
  async #open(signal) {
    const parameters = { ...this.#keys, watch: "true", ...this.#transport.makeReadParameters(this.#options.consistency) };
    const headers = { Accept: "text/event-stream", ...(this.#lastId ? { "Last-Event-ID": this.#lastId } : {}) };
    const response = await this.#transport.open({ path: "/v1/kv/", parameters, headers }, this.#retry, signal);
    if (!response.body) throw new SyntaxError("the response has no body");
    return response.body.getReader();
  }

  /**
   * Records the position of a block. Returns its event, if it has one for the caller.
   * @param {{id?: string, event?: string, data: string}} block @returns {import("../raftd.js").WatchEvent | undefined}
   */
  #acceptBlock({ id, event: type = "", data }) {
    if (type === "end") {
      const problem = decode(data);
      throw classifyProblem(this.#retry.url, problem.status, problem);
    }
    const event = EVENT_TYPES.includes(type) ? { type, ...decode(data) } : undefined;
    this.#lastId = id ?? this.#lastId;
    if (event) {
      this.#isEstablished = true;
      this.#retry.restart();
    }
    if (type === "synced") {
      this.error = undefined;
      this.#transport.recordIndex(event.index);
    }
    return event;
  }
}
