// The standard streams: the node's messages on 0 and 1, and its log on 2.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { Socket } from "node:net";
import { inspect } from "node:util";
import { BUFFER_BYTES, Input } from "./input.js";

const { fstatSync, writeSync } = fs; // `redirectOutput` replaces the module's functions.

/** Time after which the buffered responses are sent although more requests are waiting. */
const FLUSH_MS = 2;

const input = new Input();
let responseFd = 1;
let isMuted = false;

export function isInputPipe() {
  return fstatSync(0).isFIFO();
}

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
  for (const name of ["write", "writeSync", "writev", "writevSync", "writeFileSync"]) {
    /** @type {ProxyHandler<Function>} */
    const redirection = { apply: (write, self, [fd, ...rest]) => write.call(self, fd === 1 ? 2 : fd, ...rest) };
    Reflect.set(fs, name, new Proxy(Reflect.get(fs, name), redirection));
  }
  syncBuiltinESMExports();
}

/** Switches to the node's separate pipe for responses. An older node has none, and a wrapper may have closed it. */
function claimResponsePipe() {
  const [fd, inode] = (process.env.RAFTD_RESPONSE_PIPE ?? "").split(":").map(Number);
  try {
    const status = fstatSync(fd);
    if (!status.isFIFO() || status.ino !== inode) return;
  } catch {
    return;
  }
  responseFd = fd;
  writeAll(fd, "\n");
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
 * Responds to each message until standard input ends. It blocks, so the event loop never runs.
 * @param {(request: string) => string} respond @param {() => void} [onIdle] Runs before each wait for input.
 */
export function serveMessages(respond, onIdle) {
  openStreams();
  while (input.readMore()) {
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
    onIdle?.();
  }
}

/**
 * Responds to each message from the event loop, and ends the process with standard input. Requests and responses must alternate.
 * @param {(request: string) => string} respond
 */
export function listenForMessages(respond) {
  if (!process.stdin._handle) { // The event loop cannot wait for a file.
    serveMessages(respond);
    process.exit(0);
  }
  const buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  const onRead = (/** @type {number} */ count) => {
    try {
      input.refill(buffer.subarray(0, count));
      writeAll(responseFd, frameMessage(respond(receiveMessage())));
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
  return receiveMessage();
}

function receiveMessage() {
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
