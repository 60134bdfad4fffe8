// Queues that limit how many calls of one client do the same thing at once.
import { sleep } from "./scope.js";

/** @typedef {{admitted: Set<Ticket>, waiting: Map<Ticket, AbortController>}} Queue */
/** @typedef {{name: string}} Ticket A place in the queue with this name, from the first `wait` until `leave`. */

export class Queues {
  /** @type {Map<string, Queue>} */
  #queues = new Map();
  #getWidth;

  /** @param {() => number} getWidth Returns how many tickets of each queue are admitted at once. */
  constructor(getWidth) {
    this.#getWidth = getWidth;
  }

  /**
   * Returns whether the ticket was admitted within the timeout. The caller must call `leave` in any case.
   * @param {Ticket} ticket @param {number} timeoutMs @param {(AbortSignal | undefined)[]} signals
   */
  async wait(ticket, timeoutMs, ...signals) {
    const queue = this.#queues.get(ticket.name) ?? { admitted: new Set(), waiting: new Map() };
    this.#queues.set(ticket.name, queue);
    if (queue.waiting.size === 0 && queue.admitted.size < this.#getWidth()) queue.admitted.add(ticket);
    if (!queue.admitted.has(ticket)) {
      const admission = new AbortController();
      queue.waiting.set(ticket, admission);
      await sleep(timeoutMs, admission.signal, ...signals);
    }
    for (const signal of signals) signal?.throwIfAborted();
    return queue.admitted.has(ticket);
  }

  /** @param {Ticket} ticket */
  leave(ticket) {
    const queue = this.#queues.get(ticket.name);
    if (!queue) return;
    queue.admitted.delete(ticket);
    queue.waiting.delete(ticket);
    for (const [next, admission] of queue.waiting) {
      if (queue.admitted.size >= this.#getWidth()) break;
      queue.waiting.delete(next);
      queue.admitted.add(next);
      admission.abort("admitted");
    }
    if (queue.admitted.size === 0) this.#queues.delete(ticket.name);
  }
}
