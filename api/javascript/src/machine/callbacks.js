// A `Machine` blocks the event loop. But streams, and so most loggers, leave callbacks for it at each write, which would pile up.
import { logException } from "./refusal.js";

/** Length of a chain of callbacks that runs at once. An endless one must not keep the program from its requests. */
const ROUNDS_MAX = 1000;

/** Returns true if a file operation or a worker thread waits for the event loop, as those of a logger's transport do at the start. */
export function needsEventLoop() {
  return process.getActiveResourcesInfo().some((type) => type === "FSReqCallback" || type === "MessagePort");
}

/** Returns a function that runs the pending callbacks of `process.nextTick` and `setImmediate`. */
export function captureCallbacks() {
  /** @type {(() => void)[]} */
  const pending = [];
  process.nextTick = (callback, ...args) => void pending.push(() => callback(...args));
  return () => {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const callbacks = [...pending.splice(0), ...takeImmediates()];
      if (callbacks.length === 0) break;
      callbacks.forEach(runCallback);
    }
  };
}

/** @param {() => void} callback */
function runCallback(callback) {
  try {
    callback();
  } catch (error) {
    logException(error, "a callback");
  }
}

/** Empties Node's list of immediates, which has no public interface. Returns their callbacks, oldest first. */
function takeImmediates() {
  const immediates = [];
  const last = setImmediate(() => {});
  for (let each = last._idlePrev; each?._onImmediate; each = each._idlePrev) immediates.push(each);
  clearImmediate(last);
  return immediates.reverse().map((immediate) => {
    const { _onImmediate: callback, _argv: args = [] } = immediate;
    clearImmediate(immediate);
    return () => callback?.(...args);
  });
}
