// Dispatches a request to its handler, and encodes the result and the changes.
import { decode, encode } from "../json.js";
import { isStackOverflow, Refused } from "./refusal.js";
import { Transaction } from "./transaction.js";

/** @typedef {import("../../machine.js").Handler} Handler */

const LEVELS_MAX = 512;
/** Converting a much longer integer would exceed the deadline on every node. */
const DIGITS_MAX = 10000;

/** @param {string} json */
export function decodeRequest(json) {
  return decode(json, (digits) => {
    if (digits.replace("-", "").length > DIGITS_MAX) throw new Refused(`an integer has more than ${DIGITS_MAX} digits`);
    return BigInt(digits);
  });
}

/** The handlers of either commands or queries. */
export class Handlers {
  /** @type {Handlers | undefined} The handlers of the other kind. */
  other;
  #kind;
  #plural;
  #path;
  /** @type {Map<string, { handler: Handler, required: string[] }>} */
  #byOp = new Map();

  /** @param {string} kind @param {string} plural @param {string} path */
  constructor(kind, plural, path) {
    this.#kind = kind;
    this.#plural = plural;
    this.#path = path;
  }

  /** @param {string} op @param {Handler} handler */
  add(op, handler) {
    if (typeof op !== "string" || typeof handler !== "function") throw new TypeError(`a ${this.#kind} needs a name and a function`);
    if (Symbol.toStringTag in handler) throw new TypeError(`the ${this.#kind} "${op}" must not be async or a generator`);
    if (this.#byOp.has(op)) throw new TypeError(`the ${this.#kind} "${op}" is already defined`);
    const required = listRequiredArguments(String(handler));
    if (required.includes("op")) throw new TypeError(`${op}: a request cannot set the parameter "op"`);
    this.#byOp.set(op, { handler, required });
  }

  /** Returns a request for each handler, for the console of the web page. */
  listExamples() {
    return Array.from(this.#byOp, ([op, { required }]) => ({ op, ...Object.fromEntries(required.map((name) => [name, null])) }));
  }

  /**
   * Calls the handler of a request. Returns its result as JSON, and the changes for the caller to commit. A query has no stamp.
   * @param {import("./store.js").Store} store @param {any} request @param {import("./transaction.js").Stamp} [stamp]
   */
  dispatch(store, request, stamp) {
    if (typeof request?.op !== "string") throw new Refused(`a ${this.#kind} must be an object with "op"; ${this.#describeOps()}`);
    const { op, ...args } = request;
    const found = this.#byOp.get(op);
    if (!found) throw new Refused(this.#describeUnknown(op));
    const { handler, required } = found;
    for (const name of required) {
      if (!Object.hasOwn(args, name)) throw new Refused(`${op}: missing argument "${name}"`);
    }
    const drafts = new Map();
    const result = encodeValue(handler(new Transaction(store, drafts, stamp), args) ?? null, op);
    return { result, changes: stamp ? listChanges(drafts, op) : [] };
  }

  /** @param {string} op */
  #describeUnknown(op) {
    const other = this.other;
    if (other && other.#byOp.has(op)) return `${quoteName(op)} is a ${other.#kind}: send it to ${other.#path}`;
    return `unknown ${this.#kind} ${quoteName(op)}; ${this.#describeOps()}`;
  }

  #describeOps() {
    return `the ${this.#plural} are: ${[...this.#byOp.keys()].sort().join(", ")}`;
  }
}

/** @param {Map<string, import("./transaction.js").Draft>} drafts @param {string} op */
function listChanges(drafts, op) {
  const changes = [];
  for (const [key, { before, exists, value, deadline }] of drafts) {
    const after = exists ? { json: encodeValue(value, op, key), deadline } : undefined;
    if (after?.json !== before?.json || after?.deadline !== before?.deadline) changes.push({ key, before, after });
  }
  return changes;
}

/**
 * Returns the value of a key, or without a key the result, as JSON. Throws `Refused` if that is impossible.
 * @param {unknown} value @param {string} op @param {string} [key]
 */
function encodeValue(value, op, key) {
  if (value === null || typeof value === "string" || Number.isSafeInteger(value)) return JSON.stringify(value);
  let problem = `has more than ${LEVELS_MAX} levels`;
  let cause;
  try {
    const json = encode(value);
    if (!isTooDeep(json)) return json;
  } catch (error) {
    if (!isStackOverflow(error)) problem = "is not JSON";
    cause = error;
  }
  throw new Refused(`${op}: ${key === undefined ? "the result" : `the value of ${quoteName(key)}`} ${problem}`, { cause });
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
function quoteName(name) {
  return JSON.stringify(name.slice(0, 100));
}

/**
 * Returns the names that a function destructures from its second parameter without a default. Stops at a slash or a template
 * literal, which only a full parser could skip.
 * @param {string} source
 */
function listRequiredArguments(source) {
  const code = source.replace(/"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\/\/.*|\/\*[^]*?\*\//g, " ");
  const pattern = /^[^(=]*\(\s*[\w$]+\s*,\s*\{([^/`]*)/.exec(code)?.[1] ?? "";
  const names = [];
  let level = 0;
  let member = "";
  for (const character of pattern) {
    if (level === 0 && ",}".includes(character)) {
      const name = /^\s*([\p{ID_Continue}$]+)\s*(:[^=]*)?$/u.exec(member)?.[1];
      if (name) names.push(name);
      if (character === "}") break;
      member = "";
    } else if ("([{".includes(character)) level++;
    else if (")]}".includes(character)) level--;
    else if (level === 0) member += character;
  }
  return names;
}
