// Classifies a failed attempt: can a retry help, and can a write have taken effect?
import { Rejected, Unavailable } from "./errors.js";
import { IS_BROWSER } from "./platform.js";

const TOO_LARGE_CURE = "the response is too large for this runtime, so read a long list in pages, with the query list";
/** No retry helps, but the same request may have succeeded a moment earlier: access has ended, or the space has run out. */
const CUT_OFF_STATUSES = [401, 403, 507];

export class Failure extends Error {
  /**
   * @param {Rejected} error The error for the caller if no attempt follows. Only `Unavailable` is worth a retry.
   * @param {boolean} isUnknown A write may have taken effect.
   * @param {number} retryAfterMs
   * @param {boolean} isRecorded The log holds the rejection, so every attempt with the same idempotency key has this outcome.
   */
  constructor(error, isUnknown, retryAfterMs = 0, isRecorded = false) {
    super(error.message);
    this.error = error;
    this.isUnknown = isUnknown;
    this.retryAfterMs = retryAfterMs;
    this.isRecorded = isRecorded;
  }
}

/**
 * Classifies an error response of a node or a proxy, or the `end` event of a stream.
 * @param {string} url @param {number} status @param {any} problem The body, if it is JSON. @param {string | null} [retryAfter]
 */
export function classifyProblem(url, status, problem, retryAfter) {
  const isTransient = status === 429 || (status >= 500 && status !== 507 && problem?.code !== "retry_too_late");
  const isFromNode = typeof problem?.code === "string";
  const code = isFromNode ? problem.code : "bad_response";
  const detail = isFromNode ? problem.detail : `${url} responded with ${status < 400 ? "a redirect" : `status ${status}`}`;
  const outcome = problem?.outcome ?? (status >= 500 ? "unknown" : "rejected");
  // If a reused connection breaks, a browser silently resends the request. The outcome then covers only the second copy.
  const isUnknown = outcome !== "rejected" || (IS_BROWSER && (isTransient || CUT_OFF_STATUSES.includes(status)));
  const retryAfterMs = Number(retryAfter) * 1000 || 0;
  const error = new (isTransient ? Unavailable : Rejected)(code, detail, status, problem?.refusal);
  return new Failure(error, isUnknown, retryAfterMs, status === 422 && problem?.recorded === true);
}

/**
 * Returns whether the cause of an unknown outcome is a lack of access or space.
 * @param {any} cause
 */
export function isCutOff(cause) {
  return CUT_OFF_STATUSES.includes(cause?.status);
}

/**
 * Classifies whatever an attempt has thrown. Only Node reveals why `fetch` failed.
 * Rethrows the exception with which the `fetch` of Next.js stops rendering a page at build time.
 * @param {string} url @param {any} thrown
 */
export function classifyException(url, thrown) {
  if (thrown instanceof Failure) return thrown;
  if (thrown?.digest === "DYNAMIC_SERVER_USAGE") throw thrown;
  if (thrown instanceof SyntaxError) return new Failure(new Unavailable("bad_response", `${url} sent an invalid response`), true);
  if (thrown instanceof RangeError) return new Failure(new Rejected("too_large", `${url}: ${thrown.message}; ${TOO_LARGE_CURE}`), true);
  const cause = findCause(thrown);
  const detail = `${url}: ${cause?.name === "AbortError" ? "no response in time" : cause?.message}${suggestCause(url, thrown, cause)}`;
  const neverConnected = ["connect", "getaddrinfo"].includes(cause?.syscall) || cause?.code === "UND_ERR_CONNECT_TIMEOUT";
  return new Failure(new Unavailable("unreachable", detail), !neverConnected);
}

/** @param {any} thrown An exception of `fetch`. */
export function findCause(thrown) {
  return thrown?.cause?.errors?.[0] ?? thrown?.cause ?? thrown; // A name with several addresses has several errors.
}

/** @param {string} url @param {unknown} thrown @param {any} cause */
function suggestCause(url, thrown, cause) {
  if (IS_BROWSER && thrown instanceof TypeError) return "; is the node running, and this site in its --allow-origin?";
  if (IS_BROWSER && cause?.name === "AbortError") {
    return "; all tabs share six connections to a node, and each watch holds one: close some, or start the nodes with TLS and --prefer-http2";
  }
  const wasClosed = ["UND_ERR_SOCKET", "ECONNRESET", "EPIPE"].includes(cause?.code) && !cause.socket?.bytesRead;
  return wasClosed && url.startsWith("http:") ? "; if the node uses TLS, its URL must begin with https://" : "";
}
