// Builds commands of `hashmap`, and their conditions.
import { checkDuration, checkKey } from "./arguments.js";
import { checkDefined } from "./json.js";

/** @typedef {{key: string, modified?: number, absent?: boolean}} KeyCondition */

/** @param {number | undefined} ttlMs */
export function makeExpiry(ttlMs) {
  return ttlMs === undefined ? {} : { ttl_ms: checkDuration("ttlMs", ttlMs, 1) };
}

/** @param {string} key @param {unknown} value @param {number | undefined} ttlMs */
export function makeSet(key, value, ttlMs) {
  return { op: "set", key: checkKey(key), value: checkDefined(value), ...makeExpiry(ttlMs) };
}

/** @param {string} key @param {number | undefined} modified Undefined stands for an absent key. @returns {KeyCondition} */
export function makeCondition(key, modified) {
  return modified === undefined ? { key, absent: true } : { key, modified };
}

/**
 * Returns the condition in the options of a write, if they have one. `ifUnchanged` counts even if it is undefined.
 * @param {string} key @param {import("../raftd.js").Condition} options
 */
export function parseCondition(key, options) {
  const { ifModified, ifUnchanged: entry } = options;
  if (!("ifUnchanged" in options)) return ifModified === undefined ? undefined : makeCondition(key, ifModified);
  if (ifModified !== undefined) throw new TypeError("ifUnchanged and ifModified exclude each other");
  if (entry !== undefined && !(entry?.key === key && Number.isSafeInteger(entry.modified))) {
    throw new TypeError(`ifUnchanged must be the result of entry("${key}")`);
  }
  return makeCondition(key, entry?.modified);
}
