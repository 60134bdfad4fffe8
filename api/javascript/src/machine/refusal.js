// Turns exceptions into refusals. An exception's message may quote other clients' data, so it goes only to the log.
import { inspect } from "node:util";
import { tryDiagnostic } from "./diagnostics.js";
import { isOwnFile, parseStack } from "./sources.js";
import { writeLog } from "./stdio.js";

/** @typedef {{ code?: any, data?: any, cause?: any }} Options */

const REFUSAL_BYTES_MAX = 1000;
const TRACE_BYTES_MAX = 4096;
const TRACES_PER_PERIOD = 10;
const TRACE_PERIOD_MS = 10000;

/** @type {WeakSet<Error>} */
const explained = new WeakSet();
/** @type {WeakSet<Refused>} Those whose options were no object. A `Machine` accepts them, so the constructor cannot throw. */
const withInvalidOptions = new WeakSet();
/** @type {WeakMap<Refused, Options | undefined>} The options that a subclass's accessors have not accepted. */
const unassignedOptions = new WeakMap();
let periodEnd = 0;
let tracesLeft = 0;

export class Refused extends Error {
  /** @override */
  name = "Refused";

  /** @param {string} [message] @param {Options} [options] */
  constructor(message, options) {
    super(message, options);
    if (options !== undefined && typeof options !== "object") withInvalidOptions.add(this);
    try {
      if (options?.code !== undefined) this.code = options.code;
      if (options?.data !== undefined) this.data = options.data;
    } catch {
      // A subclass has only a getter, or a setter that needs its fields. It manages its members itself, so it gets neither.
      delete this.code;
      unassignedOptions.set(this, options);
    }
  }
}

/** A request or value that the library rejects. For a service, this is an error and no deliberate refusal. */
export class Invalid extends Refused {}

/** A request whose arguments do not fit its handler, which therefore has not run. */
export class InvalidArguments extends Invalid {}

/**
 * Returns the code and data for a service's client, or `undefined` if the code is no string.
 * @param {Refused} refusal
 */
export function getDetails(refusal) {
  const options = unassignedOptions.get(refusal);
  const { code = options?.code, data = options?.data } = refusal;
  if (withInvalidOptions.has(refusal) || typeof (code ?? "") !== "string") return undefined;
  return { code: code ?? undefined, data };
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
 * Returns true for an exception that was not expected, or was caused by one.
 * @param {unknown} error
 */
export function hasTrace(error) {
  return !(error instanceof Refused) || Boolean(tryDiagnostic(() => error.cause));
}

/**
 * Returns the text for the client, and logs an unexpected exception.
 * @param {unknown} error @param {string} op @param {string} detail Follows the place of an exception.
 */
export function formatRefusal(error, op, detail = "") {
  if (hasTrace(error)) logException(error, op);
  const describe = () => (error instanceof Refused ? String(error.message) : describeException(error, op) + detail);
  const text = tryDiagnostic(describe) ?? `exception in ${op}`;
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
  const code = tryDiagnostic(() => Reflect.get(error, "code"));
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
  const trace = formatTrace(error).replaceAll("\n", "\n  ");
  writeLog(truncateText(`${op} failed: ${trace}`, TRACE_BYTES_MAX) + "\n");
}

/**
 * Returns printable lines of a bounded size.
 * @param {unknown} error
 */
export function formatTrace(error) {
  const text = tryDiagnostic(() => inspect(error)) ?? "an exception that cannot be printed";
  const lines = text.split("\n").map((line) => truncateText(line, TRACE_BYTES_MAX / 4)); // A long message must leave the frames.
  return truncateText(lines.join("\n").replace(/(?!\n)\p{Cc}/gu, " "), TRACE_BYTES_MAX);
}

/** @param {string} text @param {number} bytes */
function truncateText(text, bytes) {
  return Buffer.byteLength(text) <= bytes ? text : text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytes)).read);
}
