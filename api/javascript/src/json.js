// JSON with exact integers.

// npm only warns of an older Node.js, on which a state machine would fail at its first large integer.
if (!JSON.rawJSON || !Uint8Array.prototype.toHex) throw new Error("raftd-client needs Node.js 26, or a current browser");

const JSON_TYPES = ["Null", "Boolean", "Number", "BigInt", "String", "Array", "Object"];

/**
 * Returns a value as JSON. Throws where `JSON.stringify` would silently lose data, but also omits members that are undefined.
 * @param {unknown} root
 */
export function encode(root) {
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
  if (!/(?:^|[^\w".])\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_, value, { source }) => {
    const isInexact = typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER;
    return isInexact && /^-?\d+$/.test(source) ? parseInteger(source) : value;
  });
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
