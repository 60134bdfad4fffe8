// Sends commands and queries to a cluster, and remembers its ID and the highest index seen.
import { checkDuration, makeHeaders, parseUrls } from "./arguments.js";
import { getCallLimit, getLargeWriteLimit, getWaiterLimit, OVERFLOW_AFTER, OVERFLOW_MAX, RECONNECT_TURN_MS, RECONNECTS_MAX } from "./capacity.js";
import { retireConnections, trackConnections } from "./connections.js";
import { canBypassFetch, DirectResponse, makeHttp1Option, postDirectly } from "./dispatcher.js";
import { Rejected, ResultOmitted, Unavailable, UnknownOutcome } from "./errors.js";
import { classifyException, classifyProblem } from "./failure.js";
import { Race } from "./hedge.js";
import { decode, encode } from "./json.js";
import { Monitor } from "./monitor.js";
import { IS_BROWSER, makeRandomId, readEnvironment, startStopwatch } from "./platform.js";
import { Queues } from "./queue.js";
import { Retry } from "./retry.js";
import { Scope, sleep } from "./scope.js";
import { classifyTlsError } from "./tls.js";
import { estimateUploadMs, makePlace, makeWindow } from "./window.js";

/** @typedef {import("./dispatcher.js").Message} Message */
/** @typedef {import("./queue.js").Ticket} Ticket */
/**
 * @typedef {object} InternalOptions
 * @property {Retry} [retry] Replaces the usual attempts and the timeout.
 * @property {"renewal" | "release" | "wait"} [role] A renewal or a wait is never queued. A release works while the client closes.
 * @property {number} [conditionWaitMs] How long the leader lets a write wait for its condition.
 * @property {Scope} [sameCluster] The transport's `sameCluster` at an earlier call that this one depends on.
 */
/** @typedef {import("../raftd.js").ReadOptions & import("../raftd.js").WriteOptions & InternalOptions} Options */
/**
 * @typedef {import("../raftd.js").Result & {ageMs: () => number, text: string}} Success `ageMs` counts from the start of its attempt.
 * `text` is the whole body.
 */
/**
 * @typedef {object} HttpRequest
 * @property {string} path
 * @property {Record<string, string>} [parameters]
 * @property {Record<string, string>} headers
 * @property {string} [body]
 * @property {boolean} [omitsTimeout] The path does not have the parameter `timeout`.
 */
/**
 * @typedef {object} Call The state that all attempts of a request share.
 * @property {HttpRequest} request
 * @property {Race} race
 * @property {Scope | undefined} awaited The attempt whose response has not begun yet. Only the hedge reads it, before its first attempt.
 * @property {boolean} isQuery
 * @property {boolean} isHedged
 * @property {boolean} isOverdue An attempt of a query has stayed open beyond its usual timeout.
 * @property {boolean} isUnknown An attempt may have applied a write. Only a success or a recorded rejection settles that.
 * @property {() => number} [ageMs] Counts from the start of the first attempt that may have applied a write.
 */

const DEFAULT_URLS = "http://127.0.0.1:8001 http://127.0.0.1:8002 http://127.0.0.1:8003";
const DEFAULT_TIMEOUT_MS = 30_000;
const WRITE_TIMEOUT_MAX_MS = 600_000; // Idempotency keys expire, and a later retry would be applied again.
const ENDED = new DOMException("the call has ended", "AbortError"); // The default reason is slow to create.

export class Transport {
  #fetch;
  #headers;
  #cluster = new ClusterState();
  #calls = new Queues(getCallLimit);
  #largeWrites = new Queues(getLargeWriteLimit);
  #window = makeWindow();
  #overflow = new Queues(() => OVERFLOW_MAX);
  #reconnects = new Queues(() => RECONNECTS_MAX);
  /** Updates that have met a conflict, by their keys. */
  contenders = new Queues(() => 1);
  /** The waiters of each lock, which have a connection each. */
  waiters = new Queues(getWaiterLimit);
  /** @type {Map<string, {turns: Queues, response?: Success}>} The last reads of `waitFor` that are in progress, by their queries. */
  lastReads = new Map();

  /** @param {import("../raftd.js").ClientOptions} options @param {Scope} closed Aborts when the client closes. */
  constructor(options, closed) {
    this.#fetch = options.fetch === globalThis.fetch ? undefined : options.fetch;
    this.#headers = Object.fromEntries(makeHeaders(options.headers, options.token, readEnvironment("RAFTD_TOKEN")));
    this.nodes = { urls: parseUrls(options.urls ?? readEnvironment("RAFTD_URLS") ?? DEFAULT_URLS), preferred: 0 };
    this.timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS;
    this.closed = closed;
    this.monitor = new Monitor(this.nodes.urls, (url, signal) => this.#fetchHealth(url, signal));
    trackConnections(this.nodes.urls);
  }

  /** A signal that aborts when the URLs turn out to lead to another cluster. */
  get sameCluster() {
    return this.#cluster.replaced;
  }

  get seenIndex() {
    return this.#cluster.index;
  }

  /** @param {number} index */
  recordIndex(index) {
    this.#cluster.index = Math.max(this.#cluster.index, index);
  }

  /** @param {unknown} query @param {Options} options */
  read(query, options) {
    return this.post("/v1/query", query, options);
  }

  /**
   * Reads a whole list. The result is the array of its entries.
   * @param {Record<string, string>} parameters @param {Options} options
   */
  list(parameters, options) {
    return this.#call({ path: "/v1/kv/", parameters, headers: {} }, options);
  }

  /** @param {unknown} command @param {Options} options */
  write(command, options) {
    checkDuration("timeoutMs of a write", options.timeoutMs ?? this.timeoutMs, 1, WRITE_TIMEOUT_MAX_MS);
    return this.post("/v1/propose", command, { ...options, idempotencyKey: options.idempotencyKey ?? makeRandomId() });
  }

  /** @param {string} path @param {unknown} message @param {Options} options */
  async post(path, message, options) {
    const { conditionWaitMs: waitMs } = options;
    const parameters = waitMs === undefined ? undefined : { wait: `${Math.max(Math.ceil(waitMs), 1)}ms` };
    return this.#call({ path, parameters, body: encode(message), headers: { "Content-Type": "application/json" } }, options);
  }

  /**
   * Retries a request until it succeeds. Without an idempotency key, it must be safe to repeat.
   * @param {HttpRequest} request @param {Options} options @returns {Promise<Success>}
   */
  async #call(request, options) {
    const { idempotencyKey, consistency, timeoutMs = this.timeoutMs, sameCluster = this.sameCluster } = options;
    const { path, body = "" } = request;
    if (idempotencyKey) request.headers["Idempotency-Key"] = idempotencyKey;
    request.parameters = { ...request.parameters, ...this.makeReadParameters(consistency) };

    const retry = options.retry ?? new Retry(this.nodes, timeoutMs);
    const race = new Race(options.signal, sameCluster, options.role === "release" ? undefined : this.closed);
    const isQuery = path !== "/v1/propose";
    const place = isQuery || options.role ? undefined : makePlace(body);
    const ticket = { name: chooseQueue(options) };
    const call = { request, race, awaited: undefined, isQuery, isHedged: false, isOverdue: false, isUnknown: false };
    let outcome;
    try {
      const isQueued = options.role !== "renewal" && options.role !== "wait";
      if (isQueued && !((await this.#waitForAdmission(ticket, place, retry, race.retries)) && retry.leftMs > 0)) {
        throw new Unavailable("timeout", "the call has timed out behind other calls of this client");
      }
      outcome = await race.run(() => this.#repeat(call, retry, place), () => this.#hedge(call, retry), retry.chooseHedgeDelayMs());
    } catch (error) {
      throw call.isUnknown && idempotencyKey ? new UnknownOutcome(idempotencyKey, error) : error;
    } finally {
      this.#calls.leave(ticket);
      this.#largeWrites.leave(ticket);
      this.#overflow.leave(ticket);
      if (place) this.#window.leave(place);
      race.attempts.abort(ENDED);
    }
    if (outcome instanceof Rejected) throw outcome;
    return outcome;
  }

  /**
   * Returns whether the call was admitted within its timeout.
   * @param {Ticket} ticket @param {Ticket | undefined} place @param {Retry} retry @param {Scope} signal
   */
  async #waitForAdmission(ticket, place, retry, signal) {
    if (!place) return this.#waitInQueue(this.#calls, ticket, retry, signal);
    // In a browser, a large write also takes one of the connections that all calls share.
    for (const queues of IS_BROWSER ? [this.#largeWrites, this.#calls] : []) {
      if (!(await queues.wait(ticket, retry.leftMs, signal))) return false;
    }
    return this.#window.wait(place, retry.leftMs, signal);
  }

  /** @param {Queues} queues @param {Ticket} ticket @param {Retry} retry @param {Scope} signal */
  async #waitInQueue(queues, ticket, retry, signal) {
    // Further calls would only wait in the browser's own queue, ahead of the renewals.
    if (IS_BROWSER) return queues.wait(ticket, retry.leftMs, signal);
    if (await queues.wait(ticket, retry.leftMs * OVERFLOW_AFTER, signal)) return true;
    queues.leave(ticket);
    return this.#overflow.wait(ticket, retry.leftMs, signal);
  }

  /**
   * Returns after a stream's turn, or after the timeout.
   * @param {number} timeoutMs @param {AbortSignal} signal
   */
  async waitToReconnect(timeoutMs, signal) {
    if (IS_BROWSER) return; // A page has few streams, and a hidden one runs its timers late.
    const ticket = { name: "streams" };
    try {
      if (await this.#reconnects.wait(ticket, timeoutMs, signal)) await sleep(RECONNECT_TURN_MS, signal);
    } finally {
      this.#reconnects.leave(ticket);
    }
  }

  /** @param {Call} call @param {Retry} retry @param {Ticket} [place] Only a large write has one, and its hedge does not. */
  async #repeat(call, retry, place) {
    const signal = call.race.retries;
    /** @type {Set<string>} A query may just be slow, so the streams of these URLs move only once another has served it. */
    const suspects = new Set();
    for (;;) {
      signal.throwIfAborted();
      try {
        const success = await this.#postOnce(call, retry, estimateUploadMs(place));
        suspects.delete(retry.url);
        for (const url of suspects) this.monitor.abortStreams(url);
        return success;
      } catch (thrown) {
        const failure = classifyException(retry.url, thrown);
        if (failure.isRecorded || (call.isQuery && !(failure.error instanceof Unavailable))) return failure.error;
        call.isUnknown ||= failure.isUnknown;
        if (failure.error.code === "unreachable" && !signal.aborted) {
          if (call.isQuery && this.monitor.hasChoice) suspects.add(retry.url);
          else this.monitor.abortStreams(retry.url);
        }
        retry.throwIfFinal(failure);
        await retry.advance(failure, signal);
        if (!place) continue;
        this.#window.leave(place); // Each attempt joins the end of the queue, so that other writes pass one that keeps failing.
        if (!((await this.#window.wait(place, retry.leftMs, signal)) && retry.leftMs > 0)) throw retry.cause;
      }
    }
  }

  /**
   * Tries the other nodes if the call is waiting for one. That counts as failed only if another responds first.
   * @param {Call} call @param {Retry} regular
   */
  async #hedge(call, regular) {
    const { awaited, isOverdue } = call;
    if (!awaited) return undefined;
    call.isHedged = true;
    const silentUrl = regular.url;
    const retry = regular.makeHedge(isOverdue); // Perhaps only the connection is dead.
    const ticket = { name: "calls" };
    try {
      // A browser has too few connections to give each call two. If none is free, an overdue attempt makes way for the next.
      const waitMs = isOverdue ? regular.graceMs : retry.leftMs;
      const isAdmitted = !IS_BROWSER || (await this.#calls.wait(ticket, waitMs, call.race.retries));
      if (!isAdmitted && isOverdue && call.awaited === awaited) awaited.abort();
      if (!isAdmitted || retry.leftMs <= 0) return undefined;
      if (isOverdue || retry.url === silentUrl) retireConnections(silentUrl);
      const outcome = await this.#repeat(call, retry);
      if (retry.url !== silentUrl) {
        this.nodes.preferred = this.nodes.urls.indexOf(retry.url);
        retireConnections(silentUrl);
      }
      this.monitor.abortStreams(silentUrl);
      return outcome;
    } finally {
      this.#calls.leave(ticket);
    }
  }

  /** @param {Call} call @param {Retry} retry @param {number} uploadMs */
  async #postOnce(call, retry, uploadMs) {
    const signal = call.race.attempts;
    const ageMs = startStopwatch();
    const attempt = new Scope(signal);
    const restartTimer = () => attempt.abortAfter(retry.hangUpMs);
    retry.beginAttempt(uploadMs);
    // A slow query cannot be distinguished from a dead node. So the first overdue attempt stays open, and the hedge does the retries.
    const isExtended = call.isQuery && !call.isOverdue && retry.extendedMs > retry.attemptMs;
    const onOverdue = () => {
      call.isOverdue = true;
      attempt.abortAfter(retry.leftMs + retry.graceMs);
      call.race.startHedge(() => this.#hedge(call, retry));
    };
    const timer = isExtended ? setTimeout(onOverdue, retry.attemptMs) : undefined;
    restartTimer();
    try {
      const request = stateRetryAge(call, ageMs);
      call.awaited = attempt;
      const response = await this.open(request, retry, attempt, isExtended ? retry.extendedMs : retry.attemptMs).finally(() => {
        call.awaited = undefined;
        clearTimeout(timer);
      });
      const text = await readText(response, restartTimer);
      const { index, term, entries, result = entries, result_omitted: isOmitted } = decode(text);
      if (typeof index !== "number") throw new SyntaxError("the response has no index");
      if (!signal.aborted) this.recordIndex(index); // Otherwise it may be an index of the former cluster.
      return { index, term, result: isOmitted ? undefined : result, ageMs, text };
    } finally {
      attempt.abort(ENDED);
    }
  }

  /** @param {Options["consistency"]} consistency @returns {Record<string, string>} */
  makeReadParameters(consistency) {
    if (consistency === "stale") return { consistency, min_index: String(this.#cluster.index) };
    return consistency ? { consistency } : {};
  }

  /**
   * Sends one request. Returns a successful response with its body unread; throws a `Failure` for any other.
   * @param {HttpRequest} request @param {Retry} retry @param {Scope} signal @param {number} timeoutMs The time that the node gets.
   */
  async open(request, retry, signal, timeoutMs = retry.attemptMs) {
    const cluster = this.#cluster;
    const headers = { ...this.#headers };
    for (const [name, value] of Object.entries(request.headers)) headers[name.toLowerCase()] = value.trim();
    if (cluster.id) headers["raft-cluster"] = cluster.id;
    const parameters = new URLSearchParams(request.parameters);
    if (!request.omitsTimeout) parameters.set("timeout", `${timeoutMs}ms`);

    const response = await this.#send(retry.url, `${request.path}?${parameters}`, { headers, body: request.body, signal });
    if (response.ok) {
      cluster.id ??= response.headers.get("Raft-Cluster");
      return response;
    }

    const problem = await readProblem(response);
    const failure = classifyProblem(retry.url, response.status, problem, response.headers.get("Retry-After"));
    if (failure.error.code === "wrong_cluster" && cluster === this.#cluster) {
      this.#cluster = new ClusterState();
      cluster.replaced.abort(failure.error);
    }
    throw failure;
  }

  /**
   * Needs no permission or leader. Keeps no connection open, because a proxy may allow only one per client.
   * @param {string} url @param {Scope} signal
   */
  #fetchHealth(url, signal) {
    return this.#send(url, "/healthz", { headers: { ...this.#headers, connection: "close" }, signal });
  }

  /**
   * The response to a request with a body may be a `DirectResponse`, which has no stream.
   * @param {string} url @param {string} target @param {Message} message @returns {Promise<Response>}
   */
  async #send(url, target, message) {
    const hasTls = url.startsWith("https:");
    const send = this.#fetch ?? fetch;
    try {
      if (!this.#fetch && message.body !== undefined && canBypassFetch()) return /** @type {any} */ (await postDirectly(url + target, message));
      return await send(url + target, { ...makeInit(message), ...(hasTls && !this.#fetch ? makeHttp1Option() : {}) });
    } catch (thrown) {
      throw (hasTls && classifyTlsError(url, thrown, Boolean(this.#fetch))) || thrown;
    }
  }
}

/**
 * Returns the request of an attempt. A write's retry or hedge states its age, because the cluster may have dropped the idempotency key.
 * @param {Call} call @param {() => number} ageMs The stopwatch of this attempt. @returns {HttpRequest}
 */
function stateRetryAge(call, ageMs) {
  const { request } = call;
  if (!call.ageMs || !(call.isUnknown || call.isHedged) || !request.headers["Idempotency-Key"]) {
    call.ageMs = ageMs;
    return request;
  }
  return { ...request, headers: { ...request.headers, "Raft-Retry-Age": String(Math.ceil(call.ageMs())) } };
}

/** @param {Message} message @returns {RequestInit} */
function makeInit({ headers, body, signal: scope }) {
  return {
    method: body === undefined ? "GET" : "POST",
    headers,
    body,
    redirect: "manual",
    // Next.js caches even a POST. Browsers do not, and with this option they may repeat the preflight for each request.
    ...(IS_BROWSER ? {} : { cache: "no-store" }),
    signal: scope.signal,
  };
}

/**
 * Returns the name of a call's queue. Stale reads have their own, because they work while other calls wait for a leader.
 * A browser has too few connections for that.
 * @param {Options} options
 */
function chooseQueue({ role, consistency }) {
  if (role === "release") return "releases";
  return consistency === "stale" && !IS_BROWSER ? "stale reads" : "calls";
}

/**
 * Returns the body of a response.
 * @param {Response} response @param {() => void} onProgress
 */
async function readText(response, onProgress) {
  if (response instanceof DirectResponse) return response.text(onProgress);
  const reader = response.body?.getReader?.();
  if (!reader) return response.text(); // The caller's `fetch` may have another kind of stream.
  const decoder = new TextDecoder();
  let text = "";
  for (;;) {
    onProgress();
    const { value, done } = await reader.read();
    if (done) return text + decoder.decode();
    text += decoder.decode(value, { stream: true });
  }
}

/**
 * Returns the body of an error if it is JSON. Throws if it is incomplete, because the outcome of a write may be in the rest.
 * @param {Response} response
 */
async function readProblem(response) {
  const text = await response.text();
  // A browser accepts a head that ends early.
  if (!text && response.status >= 400 && response.headers.get("Content-Length") !== "0") throw new Error("the response is incomplete");
  try {
    return decode(text);
  } catch (error) {
    if (response.headers.get("Content-Type")?.includes("json")) throw error;
    return undefined;
  }
}

class ClusterState {
  /** @type {string | null} */
  id = null;
  index = 0;
  replaced = new Scope();
}

/**
 * Returns the result of a write. The response to a retry may lack it.
 * @param {Success} success
 */
export function requireResult({ index, result }) {
  if (result === undefined) throw new ResultOmitted(index);
  return result;
}
