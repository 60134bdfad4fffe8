// Hedged requests: a call also tries the other nodes, without leaving a silent one.
// That node would otherwise use up a short timeout. Or it is running a slow query, which would be no faster on the next.
import { Rejected, Unavailable } from "./errors.js";
import { Scope } from "./scope.js";

/** @typedef {import("./transport.js").Success | Rejected} Outcome Settles all attempts: a success, or a rejection of a query or in the log. */

/** The regular attempts of one call, and its hedge: a second series of attempts, which begins after a delay or on demand. */
export class Race {
  /** @type {Outcome | undefined} */
  #best;
  /** @type {Promise<unknown> | undefined} The end of the hedge, with its error. */
  #hedging;

  /** @param {(import("./scope.js").Signal | undefined)[]} signals */
  constructor(...signals) {
    /** Aborts the attempts in progress. The owner must do so when the call has ended. */
    this.attempts = new Scope(...signals);
    /** Aborts when no further attempt may begin. */
    this.retries = new Scope(this.attempts);
  }

  /**
   * Returns the first outcome. Fails only after all attempts have ended, since any of them may apply a write.
   * @param {() => Promise<Outcome>} regular @param {() => Promise<Outcome | undefined>} hedge @param {number} delayMs
   */
  async run(regular, hedge, delayMs) {
    const timer = delayMs === Infinity ? undefined : setTimeout(() => this.startHedge(hedge), delayMs);
    const error = await this.#runSeries(regular);
    clearTimeout(timer);
    if (this.#hedging) this.retries.abort();
    const hedgeError = await this.#hedging;
    if (this.#best) return this.#best;
    const wasSilent = error instanceof Unavailable && error.status === undefined;
    throw wasSilent && hedgeError instanceof Rejected && hedgeError.status !== undefined ? hedgeError : error;
  }

  /**
   * Starts the hedge at most once.
   * @param {() => Promise<Outcome | undefined>} hedge
   */
  startHedge(hedge) {
    if (!this.retries.aborted) this.#hedging ??= this.#runSeries(hedge);
  }

  /**
   * Records the outcome of a series of attempts. Returns its error, if it fails.
   * @param {() => Promise<Outcome | undefined>} series
   */
  async #runSeries(series) {
    try {
      const outcome = await series();
      if (outcome && !isComplete(this.#best)) this.#best = outcome;
      if (this.#hedging && isComplete(this.#best)) this.attempts.abort();
      return undefined;
    } catch (error) {
      return error;
    }
  }
}

/**
 * Returns whether no other attempt can add to an outcome. A duplicate may lack the result that the other attempt has.
 * @param {Outcome | undefined} outcome
 */
function isComplete(outcome) {
  return outcome instanceof Rejected || outcome?.result !== undefined;
}
