// Splits standard input into the node's messages.
import { readSync } from "node:fs";

export const BUFFER_BYTES = 256 * 1024;
const LINE_FEED = 10;

export class Input {
  #buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  #start = 0;
  #end = 0;

  get isEmpty() {
    return this.#start === this.#end;
  }

  /**
   * Takes bytes that the event loop has read. The input must be empty.
   * @param {Uint8Array} bytes At most BUFFER_BYTES.
   */
  refill(bytes) {
    this.#buffer.set(bytes);
    this.#start = 0;
    this.#end = bytes.length;
  }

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
