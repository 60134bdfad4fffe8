// Uses the global dispatcher of undici, the layer below Node's `fetch`. It has the application's proxy and certificates.
//
// All requests keep to HTTP/1. If HTTP/2 is allowed, all requests to an origin wait for its first TLS handshake, even if that hangs.
// They may then share one connection, which stays in use for minutes after it has died. Either way, a retry reaches no other node.
import { loadNodeModule } from "./platform.js";

/** @typedef {import("./scope.js").Scope} Scope */
/** @typedef {{headers: Record<string, string>, body?: string | undefined, signal: Scope}} Message */

const DISPATCHER_KEYS = { 1: Symbol.for("undici.globalDispatcher.1"), 2: Symbol.for("undici.globalDispatcher.2") };
const StringDecoder = loadNodeModule("node:string_decoder")?.StringDecoder;

/** @type {WeakMap<Function, boolean>} Whether each function that has been the global `fetch` is Node's own. */
const builtIns = new WeakMap();

/** @param {1 | 2} version The version of undici's interface for handlers. @returns {any} */
function findGlobalDispatcher(version) {
  return Reflect.get(globalThis, DISPATCHER_KEYS[version]);
}

/**
 * Returns the option that keeps the global `fetch` to HTTP/1.
 * Returns no option where the dispatcher is not visible, as in a browser or under Jest.
 */
export function makeHttp1Option() {
  const current = findGlobalDispatcher(2);
  if (!current) return {};
  /** @param {object} options @param {object} handler */
  const dispatch = (options, handler) => {
    // The application may have replaced the global `fetch` with that of undici 6, whose handlers differ.
    const dispatcher = "onRequestStart" in handler ? current : findGlobalDispatcher(1);
    return dispatcher.dispatch({ ...options, allowH2: false }, handler);
  };
  return { dispatcher: { dispatch, isMockActive: current.isMockActive } };
}

/**
 * Returns true if the global `fetch` would only pass a request to the dispatcher. A replacement, such as a mock or that of Next.js,
 * must get every request. It may be older than this module, so only the source text identifies Node's own function.
 */
export function canBypassFetch() {
  if (!builtIns.has(fetch)) builtIns.set(fetch, Function.prototype.toString.call(fetch).includes("internal/deps/undici"));
  return Boolean(builtIns.get(fetch) && findGlobalDispatcher(2));
}

/**
 * Sends a POST as `fetch` would, and fails in the same ways. It creates no web streams, which cost more than all the rest of a call.
 * @param {string} url Must be normalized, and have a path. @param {Message} message @returns {Promise<DirectResponse>}
 */
export function postDirectly(url, { headers, body, signal }) {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const pathStart = url.indexOf("/", "https://".length);
    const origin = url.slice(0, pathStart);
    /** @type {Record<string, string>} Some firewalls require a user agent. */
    const fields = { "user-agent": "node", ...headers, "accept-encoding": "identity" };
    if (fields.host) delete fields.host; // `fetch` ignores it, too.
    const allowH2 = origin.startsWith("https:") ? false : undefined;
    // An interceptor of the application must not follow a redirect: that would send the write and its token elsewhere.
    const options = { origin, path: url.slice(pathStart), method: "POST", headers: fields, body, allowH2, maxRedirections: 0 };
    findGlobalDispatcher(2).dispatch(options, new DirectResponse(signal, resolve, reject));
  });
}

/** The handler of one request for undici, and as much of a `Response` as a call needs. */
export class DirectResponse {
  ok = false;
  status = 0;
  headers = { get: (/** @type {string} */ name) => this.#fields[name.toLowerCase()]?.toString() ?? null };
  #signal;
  #resolve;
  #reject;
  /** @type {{abort(reason: unknown): void} | undefined} Exists once the request has a connection. */
  #controller;
  /** @type {Record<string, string | string[]>} */
  #fields = {};
  /** @type {Uint8Array[]} */
  #chunks = [];
  #isComplete = false;
  /** @type {{error: unknown} | undefined} */
  #failure;
  /** @type {((value?: unknown) => void) | undefined} */
  #wakeReader;

  /** @param {Scope} signal @param {(response: DirectResponse) => void} resolve Gets the head. @param {(error: unknown) => void} reject */
  constructor(signal, resolve, reject) {
    this.#signal = signal;
    this.#resolve = resolve;
    this.#reject = reject;
    signal.onAbort(() => this.#abort());
  }

  /** @param {() => void} [onProgress] Runs before each wait for more of the body. */
  async text(onProgress) {
    while (!this.#isComplete) {
      if (this.#failure) throw this.#failure.error;
      onProgress?.();
      await new Promise((resolve) => (this.#wakeReader = resolve));
    }
    const decoder = new StringDecoder();
    return this.#chunks.reduce((text, chunk) => text + decoder.write(chunk), "") + decoder.end();
  }

  /** @param {{abort(reason: unknown): void}} controller */
  onRequestStart(controller) {
    this.#controller = controller;
    if (this.#signal.aborted) controller.abort(this.#signal.reason);
  }

  /** @param {unknown} _ @param {number} status @param {Record<string, string | string[]>} fields */
  onResponseStart(_, status, fields) {
    if (status < 200) return;
    this.ok = status < 300;
    this.status = status;
    this.#fields = fields;
    this.#resolve(this);
  }

  /** @param {unknown} _ @param {Uint8Array} chunk */
  onResponseData(_, chunk) {
    this.#chunks.push(chunk);
    this.#wakeReader?.();
  }

  onResponseEnd() {
    this.#isComplete = true;
    this.#wakeReader?.();
  }

  /** @param {unknown} _ @param {unknown} cause */
  onResponseError(_, cause) {
    this.#fail(new TypeError("the request has failed", { cause }));
  }

  #abort() {
    if (this.#isComplete || this.#failure) return;
    this.#fail(this.#signal.reason);
    this.#controller?.abort(this.#signal.reason);
  }

  /** @param {unknown} error */
  #fail(error) {
    this.#failure ??= { error };
    this.#reject(error);
    this.#wakeReader?.();
  }
}
