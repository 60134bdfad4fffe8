// Queues that limit how many calls of one client do the same thing at once.
import { Scope, sleep } from "./scope.js";

/** @typedef {{admitted: Set<Ticket>, waiting: Map<Ticket, Scope>, load: number}} Queue `load` is the sum of the admitted sizes. */
/**
 * @typedef {object} Ticket A place in the queue with its name, from the first `wait` until `leave`.
 * @property {string} name
 * @property {number} [size] By default 1.
 * @property {number} [load] That of the queue just after the ticket's admission.
 */

export class Queues {
  /** @type {Map<string, Queue>} */
  #queues = new Map();
  #getWidth;

  /** @param {() => number} getWidth Returns the highest load of each queue. */
  constructor(getWidth) {
    this.#getWidth = getWidth;
  }

  /**
   * Returns whether the ticket was admitted within the timeout. The caller must call `leave` in any case.
   * @param {Ticket} ticket @param {number} timeoutMs @param {(import("./scope.js").Signal | undefined)[]} signals
   */
  async wait(ticket, timeoutMs, ...signals) {
    const queue = this.#queues.get(ticket.name) ?? { admitted: new Set(), waiting: new Map(), load: 0 };
    this.#queues.set(ticket.name, queue);
    if (!queue.admitted.has(ticket) && (queue.waiting.size > 0 || !this.#admit(queue, ticket))) {
      const admission = new Scope();
      queue.waiting.set(ticket, admission);
      await sleep(timeoutMs, admission, ...signals);
    }
    for (const signal of signals) signal?.throwIfAborted();
    return queue.admitted.has(ticket);
  }

  /** @param {Ticket} ticket */
  leave(ticket) {
    const queue = this.#queues.get(ticket.name);
    if (!queue) return;
    if (queue.admitted.delete(ticket)) queue.load -= ticket.size ?? 1;
    queue.waiting.delete(ticket);
    for (const [next, admission] of queue.waiting) {
      if (!this.#admit(queue, next)) break;
      queue.waiting.delete(next);
      admission.abort("admitted");
    }
    if (queue.admitted.size === 0) this.#queues.delete(ticket.name);
  }

  /**
   * Admits the ticket if it fits, and returns whether it did.
   * @param {Queue} queue @param {Ticket} ticket
   */
  #admit(queue, ticket) {
    const load = queue.load + (ticket.size ?? 1);
    if (load > this.#getWidth()) return false;
    queue.load = ticket.load = load;
    queue.admitted.add(ticket);
    return true;
  }
}
