// Checks and encodes the values that handlers store and return.
import { encode } from "../json.js";
import { Invalid, isStackOverflow } from "./refusal.js";

const LEVELS_MAX = 512;
const TOO_DEEP = `has more than ${LEVELS_MAX} levels`;
const SMALL_BIGINT = "has a bigint below 2^53, which would come back as a number; store String(bigint) or Number(bigint) instead";
const NAMED_MEMBERS = "has an array with named members, which would be lost; store a plain object or [...array] instead";
const CURES = new Map([
  ["Date", "date.getTime() or date.toISOString()"],
  ["Map", "Object.fromEntries(map)"],
  ["Set", "[...set]"],
  ["Promise", "a value that is computed synchronously"],
  ["Buffer", 'buffer.toString("base64")'],
]);

/**
 * Returns why a later command would not get this value back, with the cure. Returns `undefined` if it would.
 * @param {string} key @param {unknown} value
 */
export function describeLoss(key, value) {
  const loss = findLoss(value, 0, "store");
  return loss && `${describeSubject(key)} ${loss}`;
}

/**
 * Returns why a client could not get this value, as the end of a sentence.
 * @param {unknown} value
 */
export function describeUnreturnable(value) {
  return findLoss(value, 0, "return") ?? "is not JSON";
}

/**
 * Returns the first part of a value that JSON cannot keep, as the end of a sentence.
 * @param {any} value @param {number} level
 * @param {"stringify" | "store" | "return"} use `JSON.stringify` loses integers from 2^53 on. A returned value may change its type.
 * @returns {string | undefined}
 */
function findLoss(value, level, use) {
  if (value === null || typeof value === "string" || typeof value === "boolean") return undefined;
  if (typeof value === "number" && Math.abs(value) <= (use === "stringify" ? Number.MAX_SAFE_INTEGER : Number.MAX_VALUE)) return undefined;
  if (typeof value === "bigint" && use !== "stringify") {
    return use === "store" && Number.isSafeInteger(Number(value)) ? SMALL_BIGINT : undefined;
  }
  if (typeof value === "number" || value === undefined) return `is not JSON: it has ${value}; ${use} null instead`;
  if (use === "return" && typeof value.toJSON === "function" && !ArrayBuffer.isView(value)) return undefined;
  if (typeof value !== "object" || !(use === "return" ? isOrdinary(value) : isPlain(value))) {
    const type = value[Symbol.toStringTag] && !ArrayBuffer.isView(value) ? value[Symbol.toStringTag] : value.constructor?.name;
    const cure = typeof value.next === "function" ? "[...iterator]" : CURES.get(type);
    return `is not JSON: it has the type ${type}; ${use} ${cure ?? "a plain object, an array or a string"} instead`;
  }
  if (level === LEVELS_MAX) return TOO_DEEP;
  const isArray = Array.isArray(value);
  if (isArray && use !== "return" && Object.values(value).length > value.length) return NAMED_MEMBERS;
  for (const member of isArray ? value : Object.values(value)) {
    const loss = (isArray || member !== undefined) && findLoss(member, level + 1, use);
    if (loss) return loss;
  }
  return undefined;
}

/**
 * Returns true for an array or object without a class. It may be of another realm, as under Jest.
 * @param {object} value
 */
function isPlain(value) {
  const prototype = Object.getPrototypeOf(value);
  if (Array.isArray(value)) return Array.isArray(prototype);
  return !(Symbol.toStringTag in value) && (prototype === null || Object.getPrototypeOf(prototype) === null);
}

/**
 * Returns true for an array or object, also of a class, unless that is a built-in one such as `Set`.
 * @param {object} value
 */
function isOrdinary(value) {
  return Array.isArray(value) || Object.prototype.toString.call(value) === "[object Object]";
}

/**
 * Returns the same as `encodeValue`, but names the cure, and rejects a key's value that would come back as another type.
 * @param {unknown} value @param {string} op @param {string} [key]
 */
export function encodeStrictly(value, op, key) {
  if (!findLoss(value, 0, "stringify")) return JSON.stringify(value);
  const loss = findLoss(value, 0, key === undefined ? "return" : "store");
  if (loss) throw new Invalid(`${op}: ${describeSubject(key)} ${loss}`);
  return encodeValue(value, op, key);
}

/**
 * Returns the value of a key, or without a key the result, as JSON. Throws `Invalid` if that is impossible.
 * @param {unknown} value @param {string} op @param {string} [key]
 */
export function encodeValue(value, op, key) {
  if (value === null || typeof value === "string" || Number.isSafeInteger(value)) return JSON.stringify(value);
  let problem = TOO_DEEP;
  let cause;
  try {
    const json = encode(value);
    if (!isTooDeep(json)) return json;
  } catch (error) {
    if (!isStackOverflow(error)) problem = "is not JSON";
    cause = error;
  }
  throw new Invalid(`${op}: ${describeSubject(key)} ${problem}`, { cause });
}

/** @param {string} [key] */
function describeSubject(key) {
  return key === undefined ? "the result" : `the value of ${quoteName(key)}`;
}

/** @param {string} json */
function isTooDeep(json) {
  if (json.length <= 2 * LEVELS_MAX) return false;
  let level = 0;
  let inString = false;
  for (let i = 0; i < json.length && level <= LEVELS_MAX; i++) {
    const character = json[i];
    if (character === "\\") i++;
    else if (character === '"') inString = !inString;
    else if (!inString && (character === "[" || character === "{")) level++;
    else if (!inString && (character === "]" || character === "}")) level--;
  }
  return level > LEVELS_MAX;
}

/**
 * Quotes the start of a client's text, so that the rest of a refusal still fits.
 * @param {string} name
 */
export function quoteName(name) {
  return JSON.stringify(name.slice(0, 100));
}
