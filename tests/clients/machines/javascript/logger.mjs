// Logs in the ways of the usual packages. It is imported before the library.
import { write, writeSync } from "node:fs";
import { Writable } from "node:stream";
import { Worker } from "node:worker_threads";

const stream = new Writable({ write: (line, _, done) => process.nextTick(setImmediate, () => process.stdout.write(line, done)) });
const queue = new Writable({ write: (line, _, done) => write(1, String(line), done) });

export const LOGGERS = {
  descriptor: (line) => writeSync(1, line),
  stream: (line) => stream.write(line),
  thread: (line) => new Worker(`require("node:fs").writeSync(1, ${JSON.stringify(line)})`, { eval: true }),
  queue: (line) => queue.write(line),
};

if (process.env.EARLY_LOGGER) LOGGERS[process.env.EARLY_LOGGER]("logged before the import\n");
