// A `Machine` blocks the event loop, because a callback could change what later commands return, at another point on each node.
import { writeLog } from "./stdio.js";

/** Drops the callbacks that streams, and so most loggers, leave at each write. They never run, and would pile up. */
export function discardCallbacks() {
  const schedule = setImmediate;
  process.nextTick = () => {};
  globalThis.setImmediate = (callback) => {
    const immediate = schedule(callback);
    clearImmediate(immediate);
    return immediate;
  };
}

export function warnOfPendingWork() {
  if (!process.getActiveResourcesInfo().some((type) => type === "FSReqCallback" || type === "MessagePort")) return;
  writeLog("warning: a file operation or a worker thread waits for the event loop, which a Machine blocks. " +
    "If it is a logger's, its lines will pile up in memory: log synchronously, or use a Service\n");
}
