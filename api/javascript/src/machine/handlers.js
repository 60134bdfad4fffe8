// Dispatches a request to its handler, and encodes the result and the changes.
import { decode } from "../json.js";
import { parseParameters, stripStringsAndComments } from "./parameters.js";
import { Invalid, InvalidArguments } from "./refusal.js";
import { StrictTransaction, Transaction } from "./transaction.js";
import { encodeValue, quoteName } from "./values.js";

/** @typedef {(state: any, args: any) => unknown} Handler */

/** Converting a much longer integer would exceed the deadline on every node. */
const DIGITS_MAX = 10000;
/** Members that a command may have for the readers of the log. */
const REMARKS = ["comment", "note"];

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
  /** @type {Map<string, { handler: Handler, code: string, isPrivate: boolean } & import("./parameters.js").Parameters>} */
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
    const { required, accepted } = parseParameters(handler);
    if (required.includes("op")) throw new TypeError(`${op}: a request cannot set the parameter "op"`);
    this.#byOp.set(op, { handler, code, required, accepted, isPrivate });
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
   */
  dispatch(store, request, stamp) {
    const drafts = new Map();
    const isStrict = !stamp || stamp.strict; // An older command must replay as it did.
    const state = new (isStrict ? StrictTransaction : Transaction)(store, drafts, stamp);
    if (isStrict) this.checkSurplus(request);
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
      if (!Object.hasOwn(args, name)) throw new InvalidArguments(`${op}: missing argument "${name}"${hint}`);
    }
    return found.handler;
  }

  /**
   * Throws `Invalid` if a request has a member that its handler cannot read.
   * @param {any} request @param {boolean} isTimer
   */
  checkSurplus(request, isTimer = false) {
    const accepted = this.canRun(request?.op, isTimer) && this.#byOp.get(request.op)?.accepted;
    if (!accepted) return;
    for (const name in request) {
      if (name === "op" || accepted.has(name) || (this.#kind === "command" && REMARKS.includes(name))) continue;
      const known = accepted.size > 0 ? `the arguments are: ${[...accepted].join(", ")}` : "it takes none";
      throw new InvalidArguments(`${request.op}: unknown argument ${quoteName(name)}; ${known}`);
    }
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
