// The driver of the client for JavaScript.
import { once } from "node:events";
import { createInterface } from "node:readline";
import { Client } from "../../../../../api/javascript/raftd.js";

const opened = new Map();

/** @param {object} message */
function send(message) {
  console.log(JSON.stringify(message));
}

/** @param {any} item A result, or an event of a watch. */
function describe({ type, key, value, modified, index, result }) {
  return { reset: [type], put: [type, key, value, modified], delete: [type, key], synced: [type, index] }[type] ?? { index, result };
}

/** @param {number} id @param {(options: { signal: AbortSignal }) => any} start */
async function follow(id, start) {
  const closing = new AbortController();
  const watch = start({ signal: closing.signal });
  opened.set(id, { get connected() { return watch.connected; }, close: () => closing.abort() });
  try {
    for await (const item of watch) send({ id, event: describe(item) });
  } catch (error) {
    if (error !== closing.signal.reason) throw error;
  }
}

/** Returns the fencing token once the block runs. @param {number} id @param {Client} db @param {string} key @param {object} options */
function lock(id, db, key, options) {
  const entered = Promise.withResolvers(), leave = Promise.withResolvers();
  const ended = db.lock(key, ({ fence, signal }) => {
    opened.set(id, { signal, close: () => (leave.resolve(), ended) });
    entered.resolve(fence);
    return leave.promise;
  }, options);
  return Promise.race([entered.promise, ended]);
}

/** @param {number} id @param {number} old */
function passGate(id, old) {
  const { promise, resolve } = Promise.withResolvers();
  opened.set(id, resolve);
  send({ id, event: old });
  return promise.then(() => old + 1);
}

/** @param {any} request */
async function runCall({ id, call, on, key, value, stale, gated, if_absent: ifAbsent, ...rest }) {
  const target = opened.get(on);
  const options = Object.fromEntries(Object.entries(rest).map(([name, x]) => [name.replace(/_(.)/, (_, c) => c.toUpperCase()), x]));
  if (stale) options.consistency = "stale";
  switch (call) {
    case "connect": return void opened.set(id, new Client(options));
    case "propose": case "query": return describe(await target[call](value, options));
    case "get": case "delete": return target[call](key, options);
    case "put": return target[ifAbsent ? "create" : "put"](key, value, options);
    case "add": return target.add(key, 1, options);
    case "update": return target.update(key, (old) => gated ? passGate(id, old) : old + 1, { default: 0, ...options });
    case "resume": return target();
    case "lock": return lock(id, target, key, options);
    case "held": return !target.signal.aborted;
    case "lost": return void (target.signal.aborted || await once(target.signal, "abort"));
    case "register": return void opened.set(id, await target.register(key, value, options));
    case "mirror": return void opened.set(id, await target.mirror(key, options));
    case "peek": return Object.fromEntries(target);
    case "watch": return follow(id, (closing) => target.watch(key, closing));
    case "watch_prefix": return follow(id, (closing) => target.watchPrefix(key, closing));
    case "watch_query": return follow(id, (closing) => target.watchQuery(value, closing));
    case "connected": return target.connected;
    case "close": return target.close();
    default: throw new TypeError(`unknown call ${call}`);
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  runCall(request).then(
    (result) => send({ id: request.id, result }),
    ({ constructor, message, code, status, idempotencyKey }) =>
      send({ id: request.id, error: { kind: constructor.name, message, code, status, key: idempotencyKey } }),
  );
}
process.exit();
