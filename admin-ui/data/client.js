// Sends the requests of the Data tab.

import { findOutcome, problemWords } from "../answer.js";
import { members, parseJson } from "../raw.js";
import { fetchApi } from "../token.js";

const timeoutMs = 20000; // Longer than the node's own timeout, whose response has the outcome.
const pauseMs = 1000;
const errorPauseMs = 5000;
/** @type {AbortSignalClass} */
const signals = AbortSignal;

let consistency = "linearizable";

/** @param {boolean} isAllowed */
export function allowStaleReads(isAllowed) {
    consistency = isAllowed ? "stale" : "linearizable";
}

/**
 * @param {string} path
 * @param {string} parameter
 */
export const addParameter = (path, parameter) => `${path}${path.includes("?") ? "&" : "?"}${parameter}`;
/** @param {string} path */
export const readPath = (path) => addParameter(path, `consistency=${consistency}`);

/**
 * @param {string} message
 * @param {number} [status]
 * @returns {never}
 */
function fail(message, status) {
    throw Object.assign(new Error(message), { status });
}

/** @type {WeakMap<object, number>} The time of a write's first attempt, by its headers, unless that was rejected. */
const firstSentMs = new WeakMap();

/**
 * Returns the headers for an attempt of a write. A retry states its age, because the cluster may have dropped the key.
 * @param {Record<string, string>} headers The same object for all attempts.
 * @returns {Record<string, string>}
 */
export function beginAttempt(headers) {
    const sentMs = firstSentMs.get(headers);
    if (sentMs !== undefined) return { ...headers, "Raft-Retry-Age": String(Math.max(Date.now() - sentMs, 0)) };
    firstSentMs.set(headers, Date.now());
    return headers;
}

/**
 * Records that an attempt has had no effect. If it was the first, the next one is the first again.
 * @param {Record<string, string>} sent The result of beginAttempt.
 */
export const recordRejection = (sent) => firstSentMs.delete(sent);

/**
 * Returns true if a write without a result may have taken effect.
 * @param {DataRequest} request
 */
export const isInDoubt = ({ headers }) => firstSentMs.has(headers);

/**
 * Throws an Error with a sentence for the user, and with the HTTP status if there is one. A long request has no timeout.
 * @param {DataRequest} request
 * @param {AbortSignal} [stop]
 * @returns {Promise<{headers: Headers, bytes: Uint8Array, text: string}>}
 */
export async function send({ method = "GET", path, headers = {}, body, isLong }, stop = new AbortController().signal) {
    const isWrite = "Idempotency-Key" in headers;
    // Raft-Probe keeps the reads out of the verdict and the charts.
    headers = isWrite ? beginAttempt(headers) : { ...headers, "Raft-Probe": "1" };
    let response, bytes;
    try {
        const request = { method, body, headers, signal: isLong ? stop : signals.any([stop, signals.timeout(timeoutMs)]) };
        response = await fetchApi(path, request);
        bytes = new Uint8Array(await response.arrayBuffer());
    } catch {
        fail(`This node did not respond.${isWrite ? " The change may have been applied. It is safe to try again." : ""}`);
    }
    const text = new TextDecoder().decode(bytes);
    const { ok, status } = response;
    if (!ok && findOutcome(parseJson(text), status) === "rejected") recordRejection(headers);
    if (!ok) fail(problemWords(text, isWrite, status) || `The node responded with ${status}.`, status);
    return { headers: response.headers, bytes, text };
}

/**
 * Returns the JSON text of a result. `etcd` reports its errors there, with status 200.
 * @param {string} text
 */
function takeResult(text) {
    const { result = '{"isOmitted":true}' } = members(text);
    if (/^\{"error":"etcdserver/.test(result)) fail(JSON.parse(result).error);
    return result;
}

/**
 * @param {string} query
 * @param {string} [path]
 */
const makeQueryUrl = (query, path = "v1/query") => `${readPath(path)}&q=${encodeURIComponent(query)}`;

/**
 * `path` replaces /v1/query, and takes the query in its URL.
 * @param {string} query
 * @param {string} [path]
 */
export async function runQuery(query, path) {
    const request = path
        ? { path: makeQueryUrl(query, path) }
        : { method: "POST", path: readPath("v1/query"), body: query };
    return takeResult((await send(request)).text);
}

/**
 * @param {object} query
 * @returns {Promise<QueryResult>}
 */
export const queryObject = async (query) => JSON.parse(await runQuery(JSON.stringify(query)));

// Returns 128 random bits. crypto.randomUUID would need HTTPS.
export const makeKey = () => crypto.getRandomValues(new Uint32Array(4)).join("-");

/**
 * Adds an idempotency key, so that a retry of the request is applied once.
 * @template {string | Uint8Array} Body
 * @param {string} method
 * @param {string} path
 * @param {Record<string, string>} headers
 * @param {Body} [body]
 * @returns {DataRequest<Body>}
 */
export function makeWrite(method, path, headers, body) {
    return { method, path, headers: { ...headers, "Idempotency-Key": makeKey() }, body };
}

/** @param {string} command */
export const makeProposal = (command) => makeWrite("POST", "v1/propose", {}, command);

/**
 * Returns the result as an object, or null if the condition of the write did not hold.
 * @param {DataRequest} request
 * @returns {Promise<?WriteResult>}
 */
export async function runWrite(request) {
    try {
        const { text } = await send(request);
        if (request.method !== "POST") return JSON.parse(text);
        const result = JSON.parse(takeResult(text));
        // etcd omits "succeeded" if it is false.
        const hasFailed = String(request.body).startsWith('{"txn"') && "header" in result;
        return (result.done ?? result.succeeded ?? !hasFailed) ? result : null;
    } catch (error) {
        if (error.status === 412) return null;
        throw error;
    }
}

/**
 * Calls onResult(text) for each new result, and onError(error) for a rejection, until `signal` aborts. It does not
 * stream: a browser opens only six connections to a node for all its windows.
 * @param {string} query
 * @param {AbortSignal} signal
 * @param {(text: string) => void} onResult
 * @param {(error: Error) => void} onError
 * @param {string} [path]
 */
export async function poll(query, signal, onResult, onError, path) {
    /** @type {?string} */
    let seen = null;
    while (!signal.aborted) {
        let waitMs = pauseMs;
        try {
            const request = { path: makeQueryUrl(query, path), headers: seen ? { "If-None-Match": seen } : {} };
            const { headers, text } = await send(request, signal);
            seen = headers.get("ETag");
            if (!signal.aborted) onResult(text);
        } catch (error) {
            if (error.status >= 400 && !signal.aborted) {
                [seen, waitMs] = [null, errorPauseMs];
                onError(error);
            }
        }
        await new Promise((resolve) => setTimeout(resolve, waitMs));
    }
}
