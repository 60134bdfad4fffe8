// The standard streams: the node's messages on 0 and 1, and its log on 2.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { Socket } from "node:net";
import { inspect } from "node:util";
import { BUFFER_BYTES, Input } from "./input.js";

const { fstatSync, writeSync } = fs; // `redirectOutput` replaces the module's functions.

/** Time after which the buffered responses are sent although more requests are waiting. */
const FLUSH_MS = 2;
const RESPONSE_PIPE_FD = 3;
const WRAPPER_WARNING =
  "warning: behind a wrapper such as npx or tsx, a logger can break the program's messages; " +
  "start it with `node FILE` or `node --import tsx FILE`\n";

const input = new Input();
let responseFd = 1;
let isMuted = false;

/** Sends all that the program prints to the node's log. */
export function redirectOutput() {
  process.stdout.write = (data, ...rest) => {
    writeLog(data);
    rest.find((argument) => typeof argument === "function")?.(null);
    return true;
  };
  // Node's own stream needs the event loop, and would make the log non-blocking for the node, too.
  Object.defineProperty(process, "stderr", { value: process.stdout, configurable: true });
  if (fs.writeSync === writeSync) redirectDescriptor();
}

/** Redirects writes to descriptor 1 through `node:fs`, such as those of pino. It cannot reach other threads. */
function redirectDescriptor() {
  for (const name of ["writeSync", "writevSync", "writeFileSync"]) {
    interceptCalls(name, (write, [fd, ...rest]) => write(fd === 1 ? 2 : fd, ...rest));
  }
  // Without the event loop, an asynchronous write would never complete, and the logger would keep all later lines.
  interceptCalls("write", (write, [fd, data, ...rest]) => {
    if ((fd !== 1 && fd !== 2) || typeof data !== "string") return write(fd === 1 ? 2 : fd, data, ...rest);
    writeLog(data);
    return void rest.at(-1)(null, Buffer.byteLength(data), data);
  });
  syncBuiltinESMExports();
}

/** @param {string} name A function of `node:fs`. @param {(original: Function, args: any[]) => unknown} replacement */
function interceptCalls(name, replacement) {
  Reflect.set(fs, name, new Proxy(Reflect.get(fs, name), { apply: (original, _, args) => replacement(original, args) }));
}

/** Switches to the node's separate pipe for responses. A wrapper may have replaced either pipe. */
function claimResponsePipe() {
  if (hasOriginalPipes()) {
    responseFd = RESPONSE_PIPE_FD;
    writeAll(responseFd, "\n");
  } else if (process.env.RAFTD_RESPONSE_PIPE) {
    writeLog(WRAPPER_WARNING);
  }
}

function hasOriginalPipes() {
  try {
    return process.env.RAFTD_RESPONSE_PIPE === `${fstatSync(1).ino}:${fstatSync(RESPONSE_PIPE_FD).ino}`;
  } catch {
    return false;
  }
}

/**
 * Calls a function, and discards what it prints.
 * @template T @param {() => T} action
 */
export function callMuted(action) {
  isMuted = true;
  try {
    return action();
  } finally {
    isMuted = false;
  }
}

/** @param {string | Uint8Array} data */
export function writeLog(data) {
  if (isMuted) return;
  try {
    writeAll(2, data);
  } catch {
    // A broken log must not change the outcome of a command.
  }
}

/**
 * Responds to each message, and ends the process with standard input. It blocks, so the event loop never runs.
 * @param {(request: string) => string} respond
 */
export function serveMessages(respond) {
  openStreams();
  while (input.readMore()) respondToInput(respond);
  process.exit(0);
}

/**
 * Responds to the complete messages that have been read.
 * @param {(request: string) => string} respond
 */
function respondToInput(respond) {
  let output = "";
  let flushAt = performance.now() + FLUSH_MS;
  for (let request; (request = input.takeMessage()) !== undefined; ) {
    output += frameMessage(respond(request));
    if (performance.now() >= flushAt) {
      writeAll(responseFd, output);
      output = "";
      flushAt = performance.now() + FLUSH_MS;
    }
  }
  writeAll(responseFd, output);
}

/**
 * Responds to each message from the event loop, and ends the process with standard input.
 * @param {(request: string) => string} respond
 */
export function listenForMessages(respond) {
  if (!process.stdin._handle) serveMessages(respond); // The event loop cannot wait for a file.
  const buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  const onRead = (/** @type {number} */ count) => {
    try {
      input.refill(buffer.subarray(0, count));
      do respondToInput(respond);
      while (!input.isEmpty && input.readMore());
    } catch (error) {
      writeLog(`${inspect(error)}\n`);
      process.exit(1);
    }
  };
  new Socket({ fd: 0, writable: false, onread: { buffer, callback: onRead } }).on("close", () => process.exit(0));
  openStreams();
}

/**
 * Sends a response, and returns the next request.
 * @param {string} response
 */
export function exchangeMessages(response) {
  writeAll(responseFd, frameMessage(response));
  let message;
  while ((message = input.takeMessage()) === undefined) {
    if (!input.readMore()) process.exit(0);
  }
  return message;
}

function openStreams() {
  // Node makes a pipe non-blocking when any module touches its stream, and has no public call to undo that.
  for (const stream of [process.stdin, process.stdout]) stream._handle?.setBlocking(true);
  claimResponsePipe();
}

/** @param {string} json */
function frameMessage(json) {
  return `${Buffer.byteLength(json)}\n${json}\n`;
}

/** @param {number} fd @param {string | Uint8Array} data */
function writeAll(fd, data) {
  const bytes = Buffer.from(data);
  for (let written = 0; written < bytes.length; ) written += writeSync(fd, bytes, written);
}
