// Runs one handler of a service, and encodes its outcome within the node's limits.
import { decode } from "../json.js";
import { formatRefusal, getDetails, Invalid, InvalidArguments, Refused } from "./refusal.js";
import { beginCall, finishCall } from "./service-async.js";
import { fromSortable } from "./service-keys.js";
import { KEPT, ServiceState } from "./service-state.js";
import { describeUnreturnable, encodeStrictly, quoteName } from "./values.js";

/** @typedef {import("./service-state.js").Call} Call */
/** @typedef {import("./service-state.js").Host} Host */
/**
 * @typedef {object} Effect A key after a command.
 * @property {string} key In sortable form.
 * @property {string | undefined} json
 * @property {number | null} ttl May be KEPT.
 * @property {number | undefined} dueMs The time of a timer that the command has scheduled.
 */

export const MIGRATION_HINT = 'see docs/service-production.md: "Migrate in batches"';
const ARGUMENT_HINT = "; a default in the handler makes it optional";
const FIELDS_MAX = 8;
const MIB = 1024 * 1024;
const COMMAND_LIMIT = { bytes: 8 * MIB, text: `the result and the changes exceed 8 MiB; ${MIGRATION_HINT}` };
const QUERY_LIMIT = { bytes: 16 * MIB, text: "the result exceeds 16 MiB; return it in pages" };
/** It leaves space for the text. */
const REFUSAL_LIMIT = { bytes: 8 * MIB - 4096, text: "the refusal exceeds 8 MiB" };

/**
 * Returns the result and the outcome as JSON, and the effects. Throws the handler's exception.
 * @param {Host} host @param {any} command @param {import("./transaction.js").Stamp} stamp
 * @param {string} [timerKey] The sortable key of the timer that runs the command. The effects follow its deletion.
 */
export function runCommand(host, command, stamp, timerKey) {
  const call = { drafts: new Map(), stamp, now: stamp.utc_ms, timerKey, isOver: false, op: command?.op };
  const result = runHandler(host.handlers.commands, host, command, call);
  const { members, effects } = encodeEffects(call, command.op);
  return { result, outcome: checkSize(`{"result":${result}${members}}`, COMMAND_LIMIT, command.op), effects };
}

/**
 * Returns the result and the outcome as JSON. Throws the handler's exception.
 * @param {Host} host @param {any} query @param {Pick<Call, "now" | "reads">} options
 */
export function runQuery(host, query, { now, reads }) {
  const call = { drafts: new Map(), stamp: undefined, now, reads, isOver: false, op: query?.op };
  const result = runHandler(host.handlers.queries, host, query, call);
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
    if (error instanceof InvalidArguments) return JSON.stringify({ refused: text, invalid: true });
    return `{"refused":${JSON.stringify(text)}${refusal ? `,"refusal":${refusal}` : ""}}`;
  } catch {
    return JSON.stringify({ refused: `exception in ${op}` }); // A getter of the exception has thrown.
  }
}

/** @param {string} failure A result of `encodeFailure`. */
export function isDeliberateRefusal(failure) {
  return JSON.parse(failure).refusal !== undefined;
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

/** @param {import("./handlers.js").Handlers} handlers @param {Host} host @param {any} request @param {Call} call */
function runHandler(handlers, host, request, call) {
  try {
    const state = new ServiceState(host, call);
    const isTimer = call.timerKey !== undefined;
    handlers.checkSurplus(request, isTimer);
    beginCall(call);
    const result = encodeStrictly(handlers.callHandler(state, request, ARGUMENT_HINT, isTimer), request.op);
    finishCall(call);
    return result;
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
 * @param {Call} call @param {string} op
 */
function encodeEffects({ drafts, dueTimes, rounded }, op) {
  /** @type {Effect[]} */
  const effects = [];
  let deletions = "";
  let puts = "";
  let expiries = "";
  let timers = "";
  for (const [key, { before, exists, value, deadline }] of drafts) {
    const name = fromSortable(key);
    let json = exists ? encodeStrictly(value, op, name) : undefined;
    const stored = rounded?.get(key);
    if (json !== undefined && stored !== undefined) json = keepStored(stored, json, op, name);
    const dueMs = dueTimes?.get(key);
    const ttl = exists && dueMs === undefined && deadline !== (before ? KEPT : null) ? deadline : KEPT;
    if (json === before?.json && ttl === KEPT && dueMs === undefined) continue;
    effects.push({ key, json, ttl, dueMs });
    const quoted = JSON.stringify(name);
    if (!exists) deletions += `${deletions && ","}${quoted}`;
    else if (json !== before?.json) puts += `${puts && ","}${quoted}:${json}`;
    if (ttl !== KEPT) expiries += `${expiries && ","}${quoted}:${ttl}`;
    if (dueMs !== undefined) timers += `${timers && ","}${quoted}:${dueMs}`;
    if (puts.length > COMMAND_LIMIT.bytes) throw new Invalid(`${op}: ${COMMAND_LIMIT.text}`);
  }
  const writes = (deletions && `,"delete":[${deletions}]`) + (puts && `,"put":{${puts}}`);
  const times = (expiries && `,"expire":{${expiries}}`) + (timers && `,"schedule":{${timers}}`);
  return { members: writes + times, effects };
}

/**
 * Returns the stored JSON of a value whose numbers the handler has got rounded. Throws `Invalid` if the handler has changed it.
 * @param {string} stored @param {string} json @param {string} op @param {string} key
 */
function keepStored(stored, json, op, key) {
  if (json === encodeStrictly(decode(stored), op, key)) return stored;
  throw new Invalid(`${op}: the value of ${quoteName(key)} has a number that a double would round; replace it without reading it`);
}

/** @param {string} json @param {{ bytes: number, text: string }} limit @param {string} op */
function checkSize(json, limit, op) {
  if (json.length > limit.bytes / 3 && Buffer.byteLength(json) > limit.bytes) throw new Invalid(`${op}: ${limit.text}`);
  return json;
}
