// A node sorts keys by code point, but `<` compares UTF-16. So inside the library, a service's keys have a sortable form, in which
// the surrogates come after all other code units.
import { explain } from "./refusal.js";
import { checkKey } from "./transaction.js";

/** A bound above all sortable keys, in which it would be a lone surrogate. */
export const END = "\uffff";
const KEY_BYTES_MAX = 4096;
const HIGH_UNIT = /[\ud800-\uffff]/;
const HIGH_UNITS = new RegExp(HIGH_UNIT, "g");

/**
 * Checks a handler's key, and returns its sortable form.
 * @param {string} key
 */
export function importKey(key) {
  if (checkKey(key).length > KEY_BYTES_MAX / 3 && Buffer.byteLength(key) > KEY_BYTES_MAX) {
    throw explain(new RangeError(`a key has more than ${KEY_BYTES_MAX} bytes`));
  }
  const sortable = toSortable(key);
  if (sortable !== key && /\p{Cs}/u.test(key)) throw explain(new RangeError("a key has a lone surrogate"));
  return sortable;
}

/**
 * Returns the lowest bound above all keys with a prefix. Both are sortable. Unless it is END, it is valid Unicode.
 * @param {string} prefix
 */
export function findPrefixEnd(prefix) {
  const characters = [...fromSortable(prefix)];
  while (characters.at(-1) === "\u{10ffff}") characters.pop();
  const last = characters.pop()?.codePointAt(0);
  if (last === undefined) return END;
  return toSortable(characters.join("") + String.fromCodePoint(last === 0xd7ff ? 0xe000 : last + 1));
}

/** @param {string} key */
export function toSortable(key) {
  return rotateHighUnits(key, 0x2000);
}

/** @param {string} sortable */
export function fromSortable(sortable) {
  return rotateHighUnits(sortable, 0x800);
}

/** @param {string} text @param {number} distance */
function rotateHighUnits(text, distance) {
  if (!HIGH_UNIT.test(text)) return text;
  return text.replace(HIGH_UNITS, (unit) => String.fromCharCode(0xd800 + ((unit.charCodeAt(0) - 0xd800 + distance) % 0x2800)));
}
