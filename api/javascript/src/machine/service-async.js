// Detects a handler that leaves async work on its state behind. It only observes, so that no outcome changes.
//
// The work's late use of the state throws, but only after the response, and the node learns of that with the next one. So the
// usual case is detected at once: an async function begins, uses the state, and awaits.
import * as v8 from "node:v8"; // A named import would fail in a runtime without promise hooks.
import { explain, logException } from "./refusal.js";
import { isOwnFile, parseStack } from "./sources.js";

/** @typedef {import("./service-state.js").Call} Call */

/** @type {Call | undefined} The running or the last call. */
let current;

export function watchPromises() {
  v8.promiseHooks.onInit((_promise, parent) => {
    if (!current || current.isOver) return;
    current.hasUsedState &&= current.isInAsyncFunction === true;
    current.isInAsyncFunction = !parent; // Only `await` and `then` give a promise a parent.
    if (parent && current.hasUsedState) {
      const error = new Error("an async function has used the state, and still waits when its handler returns");
      if (reportOnce(current, error)) logException(error, current.op);
    }
  });
}

/** @param {Call} call */
export function beginCall(call) {
  current = call;
}

/**
 * Reports a use of the state after the end of its handler. Returns the error to throw.
 * @param {Call} call
 */
export function reportLateUse(call) {
  const error = explain(new TypeError("the state is valid only until its handler returns"));
  reportOnce(call, error);
  return error;
}

/**
 * Returns true if this is the call's first warning.
 * @param {Call} call @param {Error} error
 */
function reportOnce(call, error) {
  const { onWarning } = call;
  if (!onWarning) return false;
  call.onWarning = undefined;
  const frame = parseStack(error).find(({ file }) => isOwnFile(file));
  onWarning(call.op, frame ? `${error.message}: ${frame.name ?? call.op}, line ${frame.line}` : error.message);
  return true;
}
