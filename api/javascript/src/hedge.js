// Hedged requests. One silent node would use up a short timeout, so the call also tries the others, without leaving that node.
import { Rejected, Unavailable } from "./errors.js";
import { Scope, sleep } from "./scope.js";

/** @typedef {import("./transport.js").Success | Rejected} Outcome A success, or a rejection that is in the log. It settles all attempts. */

/** The regular attempts of one call, and its hedge: a second series of attempts, which begins after a delay. */
export class Race {
  /** @param {(AbortSignal | undefined)[]} signals */
  constructor(...signals) {
    /** Aborts the attempts in progress. The owner must do so when the call has ended. */
    this.attempts = new Scope(...signals);
    /** Aborts when no further attempt may begin. */
    this.retries = new Scope(this.attempts.signal);
  }

  /**
   * Returns the first outcome. Fails only after all attempts have ended, since any of them may apply a write.
   * @param {() => Promise<Outcome>} regular @param {() => Promise<Outcome | undefined>} hedge @param {number} delayMs
   */
  async run(regular, hedge, delayMs) {
    if (delayMs === Infinity) return regular();
    /** @type {Outcome | undefined} */
    let best;
    /** @param {Outcome | undefined} outcome */
    const onOutcome = (outcome) => {
      if (outcome && !isComplete(best)) best = outcome;
      if (isComplete(best)) this.attempts.abort();
    };
    const { signal } = this.retries;
    const ends = await Promise.allSettled([
      regular().then(onOutcome).finally(() => this.retries.abort()),
      sleep(delayMs, signal).then(() => (signal.aborted ? undefined : hedge())).then(onOutcome),
    ]);
    if (best) return best;
    const [error, hedgeError] = ends.map((end) => (end.status === "rejected" ? end.reason : undefined));
    const wasSilent = error instanceof Unavailable && error.status === undefined;
    throw wasSilent && hedgeError instanceof Rejected && hedgeError.status !== undefined ? hedgeError : error;
  }
}

/**
 * Returns whether no other attempt can add to an outcome. A duplicate may lack the result that the other attempt has.
 * @param {Outcome | undefined} outcome
 */
function isComplete(outcome) {
  return outcome instanceof Rejected || outcome?.result !== undefined;
}
