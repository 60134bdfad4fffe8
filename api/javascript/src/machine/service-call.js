// Runs one handler of a service, and encodes its outcome within the node's limits.
import { formatRefusal, getDetails, Invalid, Refused } from "./refusal.js";
import { fromSortable } from "./service-keys.js";
import { KEPT, ServiceState } from "./service-state.js";
import { describeUnreturnable, encodeStrictly } from "./values.js";

/** @typedef {import("./handlers.js").Handlers} Handlers */
/** @typedef {import("./service-state.js").Keys} Keys */
/** @typedef {{ key: string, json: string | undefined, ttl: number | null }} Effect A sortable key after a command. `ttl` may be KEPT. */

export const MIGRATION_HINT = 'see docs/own-state-machine.md: "Migrate in batches"';
const ARGUMENT_HINT = "; a default in the handler makes it optional";
const FIELDS_MAX = 8;
const MIB = 1024 * 1024;
const COMMAND_LIMIT = { bytes: 8 * MIB, text: `the result and the changes exceed 8 MiB; ${MIGRATION_HINT}` };
const QUERY_LIMIT = { bytes: 16 * MIB, text: "the result exceeds 16 MiB; return it in pages" };
/** It leaves space for the text. */
const REFUSAL_LIMIT = { bytes: 8 * MIB - 4096, text: "the refusal exceeds 8 MiB" };

/**
 * Returns the result and the outcome as JSON, and the effects. Throws the handler's exception.
 * @param {Handlers} handlers @param {Keys} keys @param {any} command @param {import("./transaction.js").Stamp} stamp
 */
export function runCommand(handlers, keys, command, stamp) {
  const drafts = new Map();
  const result = runHandler(handlers, keys, command, { drafts, stamp, now: stamp.utc_ms, isOver: false });
  const { members, effects } = encodeEffects(drafts, command.op);
  return { result, outcome: checkSize(`{"result":${result}${members}}`, COMMAND_LIMIT, command.op), effects };
}

/**
 * Returns the result and the outcome as JSON. Throws the handler's exception.
 * @param {Handlers} handlers @param {Keys} keys @param {any} query @param {number} [now]
 */
export function runQuery(handlers, keys, query, now) {
  const result = runHandler(handlers, keys, query, { drafts: new Map(), stamp: undefined, now, isOver: false });
  return { result, outcome: checkSize(`{"result":${result}}`, QUERY_LIMIT, query.op) };
}

/**
 * Returns the outcome for anything that was thrown.
 * @param {unknown} error @param {string} op
 */
export function encodeFailure(error, op) {
  try {
    const refusal = encodeRefusal(error, op);
    const text = formatRefusal(error, op, describeValidation(error));
    return `{"refused":${JSON.stringify(text)}${refusal ? `,"refusal":${refusal}` : ""}}`;
  } catch {
    return JSON.stringify({ refused: `exception in ${op}` }); // A getter of the exception has thrown.
  }
}

/**
 * Returns the fields and rules in an error of zod, or "" for other errors.
 * @param {any} error
 */
function describeValidation(error) {
  if (!["ZodError", "$ZodError"].includes(error?.name) || !Array.isArray(error.issues)) return "";
  const fields = [];
  for (const { path, code, message } of error.issues.slice(0, FIELDS_MAX)) {
    // These two messages quote the input, which may be another client's data.
    const rule = code === "invalid_enum_value" || code === "unrecognized_keys" ? code : message;
    fields.push(`${path.join(".") || "value"}: ${rule}`);
  }
  return `: ${fields.join("; ")}`;
}

/** @param {Handlers} handlers @param {Keys} keys @param {any} request @param {import("./service-state.js").Call} call */
function runHandler(handlers, keys, request, call) {
  try {
    return encodeStrictly(handlers.callHandler(new ServiceState(keys, call), request, ARGUMENT_HINT), request.op);
  } catch (error) {
    encodeRefusal(error, request?.op); // A refusal with invalid data becomes an error, also in the sandbox.
    throw error;
  } finally {
    call.isOver = true;
  }
}

/**
 * Returns the code and data of a deliberate refusal as JSON, or `undefined` for any other exception.
 * @param {unknown} error @param {string} op
 */
function encodeRefusal(error, op) {
  if (!(error instanceof Refused) || error instanceof Invalid) return undefined;
  const refusal = getDetails(error);
  if (!refusal) throw new Invalid(`${op}: pass the refusal's code as a string, as in new Refused(text, { code: "taken" })`);
  let json;
  try {
    json = encodeStrictly(refusal, op);
  } catch (cause) {
    throw new Invalid(`${op}: the refusal ${describeUnreturnable(refusal)}`, { cause });
  }
  return checkSize(json, REFUSAL_LIMIT, op);
}

/**
 * Returns the effects of a command, and the members of its outcome that describe them.
 * @param {Map<string, import("./transaction.js").Draft>} drafts @param {string} op
 */
function encodeEffects(drafts, op) {
  /** @type {Effect[]} */
  const effects = [];
  let deletions = "";
  let puts = "";
  let expiries = "";
  for (const [key, { before, exists, value, deadline }] of drafts) {
    const name = fromSortable(key);
    const json = exists ? encodeStrictly(value, op, name) : undefined;
    const ttl = exists && deadline !== (before ? KEPT : null) ? deadline : KEPT;
    if (json === before?.json && ttl === KEPT) continue;
    effects.push({ key, json, ttl });
    const quoted = JSON.stringify(name);
    if (!exists) deletions += `${deletions && ","}${quoted}`;
    else if (json !== before?.json) puts += `${puts && ","}${quoted}:${json}`;
    if (ttl !== KEPT) expiries += `${expiries && ","}${quoted}:${ttl}`;
    if (puts.length > COMMAND_LIMIT.bytes) throw new Invalid(`${op}: ${COMMAND_LIMIT.text}`);
  }
  const members = (deletions && `,"delete":[${deletions}]`) + (puts && `,"put":{${puts}}`) + (expiries && `,"expire":{${expiries}}`);
  return { members, effects };
}

/** @param {string} json @param {{ bytes: number, text: string }} limit @param {string} op */
function checkSize(json, limit, op) {
  if (json.length > limit.bytes / 3 && Buffer.byteLength(json) > limit.bytes) throw new Invalid(`${op}: ${limit.text}`);
  return json;
}
