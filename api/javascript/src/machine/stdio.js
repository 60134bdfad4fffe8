// The standard streams: the node's messages on 0 and 1, and its log on 2. All I/O blocks, so no other code runs between two messages.
import { fstatSync, readSync, writeSync } from "node:fs";

const BUFFER_BYTES = 256 * 1024;
/** Time after which the buffered responses are sent although more requests are waiting. */
const FLUSH_MS = 2;
const LINE_FEED = 10;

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
 * Responds to each message until standard input ends.
 * @param {(request: string) => string} respond
 */
export function serveMessages(respond) {
  // Node makes a pipe non-blocking when any module touches its stream, and has no public call to undo that.
  for (const stream of [process.stdin, process.stdout]) stream._handle?.setBlocking(true);
  const input = new Input();
  while (input.readMore()) {
    let output = "";
    let flushAt = performance.now() + FLUSH_MS;
    for (let request; (request = input.takeMessage()) !== undefined; ) {
      const response = respond(request);
      output += `${Buffer.byteLength(response)}\n${response}\n`;
      if (performance.now() >= flushAt) {
        writeAll(1, output);
        output = "";
        flushAt = performance.now() + FLUSH_MS;
      }
    }
    writeAll(1, output);
  }
}

/** @param {number} fd @param {string | Uint8Array} data */
function writeAll(fd, data) {
  const bytes = Buffer.from(data);
  for (let written = 0; written < bytes.length; ) written += writeSync(fd, bytes, written);
}

class Input {
  #buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  #start = 0;
  #end = 0;

  /** Waits for more bytes. Returns false at the end of the input. */
  readMore() {
    if (this.#start > 0) this.#buffer.copyWithin(0, this.#start, this.#end);
    this.#end -= this.#start;
    this.#start = 0;
    if (this.#end === this.#buffer.length) this.#buffer = Buffer.concat([this.#buffer], 2 * this.#end);
    const count = readSync(0, this.#buffer, this.#end, this.#buffer.length - this.#end, null);
    this.#end += count;
    return count > 0;
  }

  /** Returns the next message, or `undefined` if it is incomplete. */
  takeMessage() {
    let at = this.#start;
    let size = 0;
    for (; at < this.#end && this.#buffer[at] !== LINE_FEED; at++) {
      const digit = this.#buffer[at] - "0".charCodeAt(0);
      if (digit < 0 || digit > 9) throw new Error("standard input has no message of raftd: start this program with raftd --machine");
      size = 10 * size + digit;
    }
    const end = at + 1 + size;
    if (end >= this.#end) return undefined;
    this.#start = end + 1;
    return this.#buffer.toString("utf8", at + 1, end);
  }
}
