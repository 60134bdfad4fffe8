// JSON with exact integers. Node 20 cannot access the text of a number, so large ones pass through `JSON` as marked strings.
import { makeRandomId } from "./platform.js";

const JSON_TYPES = ["Null", "Boolean", "Number", "BigInt", "String", "Array", "Object"];

/**
 * Returns a value as JSON. Throws where `JSON.stringify` would silently lose data, but also omits members that are undefined.
 * @param {unknown} root
 */
export function encode(root) {
  let mark = "";
  const text = JSON.stringify(checkDefined(root), function (name, value) {
    if (value === undefined && !Array.isArray(this)) return value;
    checkType(ArrayBuffer.isView(this[name]) ? this[name] : value); // A Buffer has `toJSON`.
    if (value === null && this[name] instanceof Date) throw new TypeError("an invalid Date is not a JSON value");
    const isLargeDouble = Number.isInteger(value) && !Number.isSafeInteger(value);
    if (typeof value !== "bigint" && !isLargeDouble) return value;
    mark ||= makeRandomId();
    return mark + (isLargeDouble ? value.toExponential() : value); // In plain digits, a double would be read back as a bigint.
  });
  return mark ? text.replace(new RegExp(`"${mark}([^"]+)"`, "g"), "$1") : text;
}

/**
 * Parses JSON. Returns integers that a double cannot hold safely as `bigint`.
 * @param {string} text @param {(digits: string) => bigint} parseInteger @returns {any}
 */
export function decode(text, parseInteger = BigInt) {
  if (!/(?:^|[^\w"])\d{16}/.test(text)) return JSON.parse(text);
  const mark = makeRandomId();
  let inString = false;
  const marked = text.replace(/\\.|"|-?\d[\d.eE+-]*/g, (token) => {
    if (token === '"') inString = !inString;
    return !inString && /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${mark}${token}"` : token;
  });
  return JSON.parse(marked, (_, value) =>
    typeof value === "string" && value.startsWith(mark) ? parseInteger(value.slice(mark.length)) : value,
  );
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
