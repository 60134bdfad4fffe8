// Checks the options of a service's state.
import { explain } from "./refusal.js";
import { quoteName } from "./values.js";

/** @typedef {string | { start?: string, reverse?: boolean }} Range The second argument of a loop: its start, or its options. */

/**
 * Returns the start and the direction of a loop. The caller checks the start.
 * @param {Range} range
 */
export function parseRange(range) {
  if (typeof range !== "object" || range === null) return { start: range, reverse: false };
  const { start = "", reverse = false } = checkOptions("a range", range, ["start", "reverse"]);
  if (typeof reverse !== "boolean") throw explain(new TypeError(`reverse must be a boolean, not ${typeof reverse}`));
  return { start, reverse };
}

/**
 * Returns the options. Rejects unknown ones, because ignoring one would give another result.
 * @template {object} T @param {string} subject @param {T} options @param {string[]} known
 */
export function checkOptions(subject, options, known) {
  const isObject = Object.prototype.toString.call(options) === "[object Object]";
  const unknown = isObject ? Object.keys(options).find((name) => !known.includes(name)) : undefined;
  if (isObject && unknown === undefined) return options;
  const problem = unknown === undefined ? "the options must be an object" : `unknown option ${quoteName(unknown)}`;
  throw explain(new TypeError(`${subject}: ${problem}; the options are: ${known.join(", ")}`));
}
