// The subjects of streams: keys, or the result of a query. Each builds its requests, and parses its events.
import { decode, encode } from "./json.js";

/** @typedef {import("./transport.js").HttpRequest} HttpRequest */
/**
 * @template E
 * @typedef {object} Topic
 * @property {(lastId: string, seenIndex: number) => HttpRequest} makeRequest A healthy node must respond to it with an event.
 * @property {(type: string, data: string) => E | undefined} parseEvent Returns `undefined` for an unknown type.
 * @property {(id: string) => boolean} acceptEvent Records that an event has arrived. Returns false if the caller has it already.
 */

// An event may lack `key` and `value`: etcd's bytes that are not UTF-8 are in `key_base64` and `value_base64`.
const KEY_EVENTS = new Map([["reset", []], ["put", ["modified"]], ["delete", []], ["synced", ["index"]]]);

/** @param {string} data @param {string[]} members Those that the event must have. */
function decodeEvent(data, members) {
  const event = decode(data);
  if (members.some((member) => event?.[member] === undefined)) throw new SyntaxError("the event lacks a member");
  return event;
}

/** @param {{key: string, prefix?: "true"}} keys @returns {Topic<import("../raftd.js").WatchEvent>} */
export function makeKeyTopic(keys) {
  const parameters = { ...keys, watch: "true" };
  return {
    makeRequest: (lastId) => ({ path: "/v1/kv/", parameters, headers: { ...(lastId ? { "Last-Event-ID": lastId } : {}) } }),
    parseEvent(type, data) {
      const members = KEY_EVENTS.get(type);
      return members && { type, ...decodeEvent(data, members) };
    },
    acceptEvent: () => true,
  };
}

/**
 * Returns a topic that resumes with `min_index`, and drops a repeated result itself. With Last-Event-ID, a node would omit that
 * result, and be as silent as one that cannot serve.
 * @param {unknown} query @returns {Topic<import("../raftd.js").Result>}
 */
export function makeQueryTopic(query) {
  const q = encode(query);
  /** @type {string | undefined} */
  let fingerprint;
  return {
    makeRequest: (_, seenIndex) => ({ path: "/v1/query/watch", parameters: { q, min_index: String(seenIndex) }, headers: {}, omitsTimeout: true }),
    parseEvent(type, data) {
      if (type !== "result") return undefined;
      const { index, term, result } = decodeEvent(data, ["index", "result"]);
      return { index, term, result };
    },
    acceptEvent(id) {
      const previous = fingerprint;
      fingerprint = id.replace(/^\d+-/, ""); // The ID is INDEX-HASH-CLUSTER.
      return fingerprint !== previous;
    },
  };
}
