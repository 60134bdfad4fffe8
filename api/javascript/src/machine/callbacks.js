// A `Machine` blocks the event loop, because a callback could change what later commands return, at another point on each node.
import { Writable } from "node:stream";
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
  if (process.getActiveResourcesInfo().some((type) => type === "FSReqCallback" || type === "MessagePort")) {
    writeWarning("a file operation or a worker thread");
  } else {
    warnOfFullStream();
  }
}

/** Warns once when a stream's buffer is full. Some loggers, such as log4js, have no pending work before their first line. */
function warnOfFullStream() {
  const { write } = Writable.prototype;
  let hasWarned = false;
  Writable.prototype.write = function (/** @type {unknown[]} */ ...args) {
    const hasSpace = write.apply(this, args);
    if (!hasSpace && !hasWarned && this.writableLength > 0) {
      hasWarned = true;
      writeWarning("a full stream");
    }
    return hasSpace;
  };
}

/** @param {string} subject */
function writeWarning(subject) {
  writeLog(`warning: ${subject} waits for the event loop, which a Machine blocks. ` +
    "If it is a logger's, its lines will pile up in memory: log synchronously, or use a Service\n");
}
