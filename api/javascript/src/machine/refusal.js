// Turns exceptions into refusals. An exception's message may quote other clients' data, so it goes only to the log.
import { inspect } from "node:util";
import { isOwnFile, parseStack } from "./sources.js";
import { writeLog } from "./stdio.js";

const REFUSAL_BYTES_MAX = 1000;
const TRACE_BYTES_MAX = 4096;
const TRACES_PER_PERIOD = 10;
const TRACE_PERIOD_MS = 10000;

/** @type {WeakSet<Error>} */
const explained = new WeakSet();
/** @type {WeakSet<Refused>} Those whose options were no object. A `Machine` accepts them, so the constructor cannot throw. */
const withInvalidOptions = new WeakSet();
let periodEnd = 0;
let tracesLeft = 0;

export class Refused extends Error {
  name = "Refused";

  /** @param {string} [message] @param {{ code?: string, data?: any, cause?: any }} [options] */
  constructor(message, options) {
    super(message, options);
    if (options !== undefined && typeof options !== "object") withInvalidOptions.add(this);
    if (options?.code !== undefined) this.code = options.code;
    if (options?.data !== undefined) this.data = options.data;
  }
}

/** A request or value that the library rejects. For a service, this is an error and no deliberate refusal. */
export class Invalid extends Refused {}

/** @param {Refused} refusal */
export function hasInvalidCode(refusal) {
  return withInvalidOptions.has(refusal) || typeof (refusal.code ?? "") !== "string";
}

/**
 * Marks a misuse of the library. The client gets its message, so that must quote no data.
 * @param {Error} error
 */
export function explain(error) {
  explained.add(error);
  return error;
}

/**
 * Returns the text for the client, and logs an unexpected exception.
 * @param {unknown} error @param {string} op @param {string} detail Follows the place of an exception.
 */
export function formatRefusal(error, op, detail = "") {
  if (!(error instanceof Refused) || error.cause) logException(error, op);
  const text = error instanceof Refused ? String(error.message) : describeException(error, op) + detail;
  return truncateText(text.replace(/[\p{Cc}\p{Cs}\p{Zl}\p{Zp}]/gu, " "), REFUSAL_BYTES_MAX) || "refused";
}

/** @param {unknown} error */
export function isStackOverflow(error) {
  return error instanceof RangeError && error.message === "Maximum call stack size exceeded";
}

/** @param {unknown} error */
export function dependsOnHost(error) {
  if (!(error instanceof Error) || error instanceof Refused) return false;
  if (error instanceof RangeError && error.message === "Array buffer allocation failed") return true;
  const code = Reflect.get(error, "code");
  if (code === "EOVERFLOW" || code === "EINVAL") return false; // These blame an argument.
  return Object.hasOwn(error, "syscall") || code === "ERR_MEMORY_ALLOCATION_FAILED";
}

/** @param {unknown} error @param {string} op */
function describeException(error, op) {
  if (!(error instanceof Error)) return `exception in ${op}`;
  const type = error.constructor.name;
  // The place at which the stack overflows depends on which functions V8 has optimized.
  const frame = isStackOverflow(error) ? undefined : parseStack(error).find(({ file }) => isOwnFile(file));
  const place = frame ? `${frame.name ?? op}, line ${frame.line}` : op;
  return `${type} in ${place}${explained.has(error) ? `: ${error.message}` : ""}`;
}

/** @param {unknown} error @param {string} op */
export function logException(error, op) {
  if (performance.now() >= periodEnd) {
    periodEnd = performance.now() + TRACE_PERIOD_MS;
    tracesLeft = TRACES_PER_PERIOD;
  }
  if (tracesLeft-- <= 0) return;
  // The message may contain a client's text, which must not pass for a line of the node.
  const trace = inspect(error).replace(/\p{Cc}/gu, (character) => (character === "\n" ? "\n  " : " "));
  writeLog(truncateText(`${op} failed: ${trace}`, TRACE_BYTES_MAX) + "\n");
}

/** @param {string} text @param {number} bytes */
function truncateText(text, bytes) {
  return Buffer.byteLength(text) <= bytes ? text : text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytes)).read);
}
