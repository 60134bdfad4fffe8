// A `Machine` blocks the event loop. But streams, and so most loggers, leave callbacks for it at each write, which would pile up.
import { logException } from "./refusal.js";

/** Returns a function that runs the pending callbacks of `process.nextTick` and `setImmediate`. Their own ones wait for the next call. */
export function captureCallbacks() {
  /** @type {(() => void)[]} */
  const pending = [];
  process.nextTick = (callback, ...args) => void pending.push(() => callback(...args));
  return () => {
    for (const callback of [...pending.splice(0), ...takeImmediates()]) {
      try {
        callback();
      } catch (error) {
        logException(error, "a callback");
      }
    }
  };
}

/** Empties Node's list of immediates, which has no public interface. Returns their callbacks, oldest first. */
function takeImmediates() {
  const immediates = [];
  for (let each = /** @type {Immediate["_idlePrev"]} */ (setImmediate(() => {})); each?._onImmediate; each = each._idlePrev) {
    immediates.push(each);
  }
  return immediates.reverse().map((immediate) => {
    const { _onImmediate: callback, _argv: args = [] } = immediate;
    clearImmediate(immediate);
    return () => callback?.(...args);
  });
}
