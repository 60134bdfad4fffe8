// Dispatches a request to its handler, and encodes the result and the changes.
import { decode } from "../json.js";
import { Invalid } from "./refusal.js";
import { Transaction } from "./transaction.js";
import { encodeValue, quoteName } from "./values.js";

/** @typedef {(state: any, args: any) => unknown} Handler */

/** Converting a much longer integer would exceed the deadline on every node. */
const DIGITS_MAX = 10000;

/** @param {string} json */
export function decodeRequest(json) {
  return decode(json, parseInteger);
}

/** @param {string} digits */
export function parseInteger(digits) {
  if (digits.replace("-", "").length > DIGITS_MAX) throw new Invalid(`an integer has more than ${DIGITS_MAX} digits`);
  return BigInt(digits);
}

/** Returns empty sets of handlers for commands and for queries. */
export function makeHandlers() {
  const commands = new Handlers("command", "commands", "/v1/propose");
  const queries = new Handlers("query", "queries", "/v1/query");
  commands.other = queries;
  queries.other = commands;
  return { commands, queries };
}

/** The handlers of either commands or queries. */
export class Handlers {
  /** @type {Handlers | undefined} The handlers of the other kind. */
  other;
  /** @type {Map<string, string>} For an unknown op, the likely misunderstanding. */
  hints = new Map();
  #kind;
  #plural;
  #path;
  /** @type {Map<string, { handler: Handler, code: string, required: string[], isPrivate: boolean }>} */
  #byOp = new Map();

  /** @param {string} kind @param {string} plural @param {string} path */
  constructor(kind, plural, path) {
    this.#kind = kind;
    this.#plural = plural;
    this.#path = path;
  }

  /** @param {string} op @param {Handler} handler @param {boolean} isPrivate Only a timer can run it. */
  add(op, handler, isPrivate = false) {
    if (typeof op !== "string" || typeof handler !== "function") throw new TypeError(`a ${this.#kind} needs a name and a function`);
    if (Symbol.toStringTag in handler) throw new TypeError(`the ${this.#kind} "${op}" must not be async or a generator`);
    if (this.#byOp.has(op)) throw new TypeError(`the ${this.#kind} "${op}" is already defined`);
    const code = stripStringsAndComments(String(handler));
    const required = listRequiredArguments(code);
    if (required.includes("op")) throw new TypeError(`${op}: a request cannot set the parameter "op"`);
    this.#byOp.set(op, { handler, code, required, isPrivate });
  }

  /**
   * Returns a handler's text without strings and comments, or "" if there is no such handler.
   * @param {string} op
   */
  getCode(op) {
    return this.#byOp.get(op)?.code ?? "";
  }

  /**
   * Returns a request for each public handler, for the console of the web page.
   * @param {?string} sample The value of each required argument.
   */
  listExamples(sample = null) {
    return this.#listPublic().map(([op, { required }]) => ({ op, ...Object.fromEntries(required.map((name) => [name, sample])) }));
  }

  /** Returns a request without arguments for each private handler. */
  listPrivate() {
    return [...this.#byOp].filter(([, { isPrivate }]) => isPrivate).map(([op]) => ({ op }));
  }

  /** @param {any} op @param {boolean} isTimer Only a timer can run a private command. */
  canRun(op, isTimer) {
    const found = this.#byOp.get(op);
    return found !== undefined && (isTimer || !found.isPrivate);
  }

  /**
   * Runs a request of a `Machine`. Returns its result as JSON, the drafts, and the changes to commit. A query has no stamp.
   * @param {import("./store.js").Store} store @param {any} request @param {import("./transaction.js").Stamp} [stamp]
   * @param {import("./service-state.js").Host["onState"]} [onState]
   */
  dispatch(store, request, stamp, onState) {
    const drafts = new Map();
    const state = new Transaction(store, drafts, stamp);
    onState?.(state, request?.op);
    const result = encodeValue(this.callHandler(state, request), request.op);
    return { result, drafts, changes: stamp ? listChanges(drafts, request.op) : [] };
  }

  /**
   * Calls the handler of a request, and returns its result.
   * @param {import("../../machine.js").State} state @param {any} request @param {string} hint Follows the name of a missing argument.
   * @param {boolean} isTimer Only a timer can run a private command.
   */
  callHandler(state, request, hint = "", isTimer = false) {
    const { op, ...args } = typeof request?.op === "string" ? request : { op: undefined };
    const handler = this.findHandler(op, args, hint, isTimer);
    return handler(state, args) ?? null;
  }

  /**
   * Returns the handler of a request. Throws `Invalid` if there is none, or if an argument is missing.
   * @param {unknown} op @param {object} args @param {string} hint @param {boolean} isTimer
   */
  findHandler(op, args, hint, isTimer) {
    if (typeof op !== "string") throw new Invalid(`a ${this.#kind} must be an object with "op"; ${this.#describeOps()}`);
    const found = this.#byOp.get(op);
    if (!found || (found.isPrivate && !isTimer)) throw new Invalid(this.#describeUnknown(op, isTimer));
    for (const name of found.required) {
      if (!Object.hasOwn(args, name)) throw new Invalid(`${op}: missing argument "${name}"${hint}`);
    }
    return found.handler;
  }

  /** @param {string} op @param {boolean} isTimer */
  #describeUnknown(op, isTimer) {
    const other = this.other;
    if (other && other.#byOp.get(op)?.isPrivate === false) {
      return `${quoteName(op)} is a ${other.#kind}: ${isTimer ? "a timer runs a command" : `send it to ${other.#path}`}`;
    }
    const hint = this.hints.has(op) && !isTimer ? `${this.hints.get(op)}; ` : "";
    return `unknown ${this.#kind} ${quoteName(op)}; ${hint}${this.#describeOps()}`;
  }

  #describeOps() {
    return `the ${this.#plural} are: ${this.#listPublic().map(([op]) => op).sort().join(", ")}`;
  }

  #listPublic() {
    return [...this.#byOp].filter(([, { isPrivate }]) => !isPrivate);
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
 * Returns the names that a function destructures from its second parameter without a default. Stops at a slash or a template
 * literal, which only a full parser could skip.
 * @param {string} code
 */
function listRequiredArguments(code) {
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

/** @param {string} source */
function stripStringsAndComments(source) {
  return source.replace(/"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\/\/.*|\/\*[^]*?\*\//g, " ");
}
