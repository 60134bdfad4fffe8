// JSON with exact integers.

// npm only warns of an older Node.js, on which a state machine would fail at its first large integer.
if (!JSON.rawJSON || !Uint8Array.prototype.toHex) throw new Error("raftd-client needs Node.js 26, or a current browser");

const JSON_TYPES = ["Null", "Boolean", "Number", "BigInt", "String", "Array", "Object"];
const PLAIN_LEVELS_MAX = 64; // A deeper value may be circular.
/** At least 17 digits, or 16 that begin with 9, where a number may begin. V8 is twice as fast without a counted loop. */
const LARGE_INTEGER = new RegExp(String.raw`[-:,[ \t\n\r]${"\\d".repeat(16)}(?:\d|(?<=9\d{15}))`);

/**
 * Returns a value as JSON. Throws where `JSON.stringify` would silently lose data, but also omits members that are undefined.
 * @param {unknown} root
 */
export function encode(root) {
  if (isPlainJson(root, 0)) return JSON.stringify(root); // A replacer is several times as slow.
  return JSON.stringify(checkDefined(root), function (name, value) {
    if (value === undefined && !Array.isArray(this)) return value;
    if (typeof value === "bigint") return JSON.rawJSON(String(value));
    checkType(ArrayBuffer.isView(this[name]) ? this[name] : value); // A Buffer has `toJSON`.
    if (value === null && this[name] instanceof Date) throw new TypeError("an invalid Date is not a JSON value");
    const isLargeDouble = Number.isInteger(value) && !Number.isSafeInteger(value);
    return isLargeDouble ? JSON.rawJSON(value.toExponential()) : value; // In plain digits, it would be read back as a bigint.
  });
}

/**
 * Parses JSON. Returns integers that a double cannot hold safely as `bigint`.
 * @param {string} text @param {(digits: string) => bigint} parseInteger @returns {any}
 */
export function decode(text, parseInteger = BigInt) {
  if (!mayHaveLargeInteger(text)) return JSON.parse(text); // A reviver is several times as slow.
  return JSON.parse(text, (_, value, { source }) => {
    const isInexact = typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER;
    return isInexact && /^-?\d+$/.test(source) ? parseInteger(source) : value;
  });
}

/**
 * Returns true if no part of a value needs the checks and replacements of `encode`.
 * @param {any} value @param {number} level @returns {boolean}
 */
function isPlainJson(value, level) {
  if (typeof value === "number") return Math.abs(value) <= Number.MAX_SAFE_INTEGER;
  if (typeof value !== "object") return typeof value === "string" || typeof value === "boolean";
  if (value === null) return true;
  return level < PLAIN_LEVELS_MAX && (Array.isArray(value) ? isPlainArray(value, level) : isPlainObject(value, level));
}

/**
 * Is apart from `isPlainJson`, so that V8 can inline that, and need not allocate each fraction.
 * @param {any} value @param {number} level @returns {boolean}
 */
function isPlainObject(value, level) {
  if (value.toJSON) return value.toJSON === Date.prototype.toJSON && Number.isFinite(Number(value));
  const isLiteral = value.constructor === Object && !value[Symbol.toStringTag]; // Is much faster than `toString`.
  if (!isLiteral && Object.prototype.toString.call(value) !== "[object Object]") return false;
  for (const name in value) {
    const member = value[name];
    if (member !== undefined && !isPlainJson(member, level + 1)) return false;
  }
  return true;
}

/** @param {any} array @param {number} level @returns {boolean} */
function isPlainArray(array, level) {
  if (array.toJSON) return false;
  for (let i = 0; i < array.length; i++) if (!isPlainJson(array[i], level + 1)) return false;
  return true;
}

/**
 * Returns false if JSON has no integer from 2^53 on. The first search is fast on words, and the last on fractions.
 * @param {string} text
 */
function mayHaveLargeInteger(text) {
  return /\d{16}/.test(text) && (/^\d/.test(text) || LARGE_INTEGER.test(text));
}

/** @param {unknown} value */
export function checkDefined(value) {
  if (value === undefined) throw new TypeError("undefined is not a JSON value");
  return value;
}

/** @param {unknown} value */
function checkType(value) {
  const type = Object.prototype.toString.call(checkDefined(value)).slice("[object ".length, -1);
  if (!JSON_TYPES.includes(type)) throw new TypeError(`a value of type ${type} is not a JSON value`);
  if (type === "Number" && !Number.isFinite(value)) throw new TypeError(`${value} is not a JSON value`);
}
