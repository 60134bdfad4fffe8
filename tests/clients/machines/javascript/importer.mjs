// An ordinary program that prints the parts of its process that the import of the library changes. ../python has its twin.
import fs from "node:fs";
import { Writable } from "node:stream";
import { isDeepStrictEqual } from "node:util";

function describeProcess() {
  return {
    streams: [process.stdout.write, process.stderr.write, Writable.prototype.write, console.log],
    fs: { ...fs },
    environment: { ...process.env },
    globals: [Object.getOwnPropertyNames(globalThis), process.nextTick, setImmediate],
    builtIns: [Object.isFrozen(Object.prototype), Error.prepareStackTrace, Error.stackTraceLimit],
    events: process.eventNames(),
  };
}

const before = describeProcess();
await import("raftd-client");
await import("raftd-client/machine");
const after = describeProcess();
console.log(Object.keys(before).filter((name) => !isDeepStrictEqual(before[name], after[name])));
