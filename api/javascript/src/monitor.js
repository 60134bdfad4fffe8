// Moves streams off a frozen node. By itself, a stream takes 20 s to distinguish that from an idle one.
import { findCause } from "./failure.js";
import { IS_BROWSER } from "./platform.js";
import { Scope, sleepInBackground } from "./scope.js";

const PROBE_AFTER_MS = 3000; // Without a byte on any stream of a node.
const PROBE_TIMEOUT_MS = 1000;
const PAUSE_AFTER_ERROR_MS = 60_000; // A proxy may reject and log every probe.
// A probe's TLS handshake costs a node 2 to 5 ms, so 1,000 clients would take a whole core. Only a few can each have this many streams.
const TLS_STREAMS_MIN = 64;
// These errors of a probe count as silence. Others do not: a full node closes a new connection, but still serves its streams.
const CONNECT_ERRORS = ["ECONNREFUSED", "EHOSTUNREACH", "EHOSTDOWN", "ENETUNREACH"];

/** The streams of one client. While there are any, it probes their nodes. */
export class Monitor {
  /** @type {Map<Scope, string>} The URL of each connection that has delivered an event. */
  #streams = new Map();
  /** @type {Record<string, number>} The time of each URL's next probe. */
  #dueMs;
  #fetchHealth;
  #running = new Scope();

  /** @param {string[]} urls @param {(url: string, signal: Scope) => Promise<Response>} fetchHealth */
  constructor(urls, fetchHealth) {
    this.#dueMs = Object.fromEntries(urls.map((url) => [url, 0]));
    this.#fetchHealth = fetchHealth;
    /** A single URL gets no probes: its streams have nowhere to go. */
    this.hasChoice = new Set(urls).size > 1;
  }

  /**
   * Covers a connection until it aborts.
   * @param {Scope} connection @param {string} url
   */
  add(connection, url) {
    this.#streams.set(connection, url);
    connection.signal.addEventListener("abort", () => {
      this.#streams.delete(connection);
      if (this.#streams.size === 0) this.#running.abort();
    });
    if (IS_BROWSER) return; // A page cannot close the connection of a probe.
    if (this.hasChoice && this.#streams.size === 1) {
      this.#running = new Scope();
      this.#run(this.#running.signal);
    }
  }

  /** @param {string} url */
  recordContact(url) {
    this.#dueMs[url] = Math.max(this.#dueMs[url], performance.now() + PROBE_AFTER_MS);
  }

  /**
   * Makes the streams of a node resume on the next.
   * @param {string} failedUrl
   */
  abortStreams(failedUrl) {
    for (const [connection, url] of this.#streams) {
      if (url === failedUrl) connection.abort();
    }
  }

  /** @param {AbortSignal} signal */
  async #run(signal) {
    while (!signal.aborted) {
      const [url] = [...new Set(this.#streams.values())].sort((first, second) => this.#dueMs[first] - this.#dueMs[second]);
      const leftMs = this.#dueMs[url] - performance.now();
      if (leftMs > 0) await sleepInBackground(Math.min(leftMs, PROBE_AFTER_MS), signal);
      else if (url.startsWith("https:") && this.#streams.size < TLS_STREAMS_MIN) this.#dueMs[url] = performance.now() + PROBE_AFTER_MS;
      else await this.#checkNode(url, signal);
    }
  }

  /** @param {string} url @param {AbortSignal} signal */
  async #checkNode(url, signal) {
    const dueMs = this.#dueMs[url];
    let health = await this.#probe(url, signal);
    if (health === "silent" && (await this.#isOtherAlive(url, signal))) {
      health = await this.#probe(url, signal); // The first may have met a pause of this process, or of its network.
      if (health === "silent" && this.#dueMs[url] === dueMs) this.abortStreams(url);
    }
    if (!signal.aborted) this.#dueMs[url] = performance.now() + (health === "error" ? PAUSE_AFTER_ERROR_MS : PROBE_AFTER_MS);
  }

  /** @param {string} silentUrl @param {AbortSignal} signal */
  async #isOtherAlive(silentUrl, signal) {
    for (const url of Object.keys(this.#dueMs)) {
      if (url !== silentUrl && (await this.#probe(url, signal)) === "alive") return true;
    }
    return false;
  }

  /**
   * Never throws.
   * @param {string} url @param {AbortSignal} signal @returns {Promise<"alive" | "silent" | "error">}
   */
  async #probe(url, signal) {
    const attempt = new Scope(signal);
    attempt.abortAfter(PROBE_TIMEOUT_MS);
    try {
      const response = await this.#fetchHealth(url, attempt);
      await response.text();
      return response.ok ? "alive" : "error";
    } catch (thrown) {
      if (CONNECT_ERRORS.includes(findCause(thrown)?.code)) return "silent";
      return attempt.signal.aborted && !signal.aborted ? "silent" : "error";
    } finally {
      attempt.abort();
    }
  }
}
