// Hedged requests. One silent node would use up a short timeout, so the call also tries the others, without leaving that node.
import { Rejected, Unavailable } from "./errors.js";
import { Scope, sleep } from "./scope.js";

/** @typedef {import("./transport.js").Success} Success */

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
   * Returns the first success. Fails only after all attempts have ended, since any of them may apply a write.
   * @param {() => Promise<Success>} regular @param {() => Promise<Success | undefined>} hedge @param {number} delayMs
   */
  async run(regular, hedge, delayMs) {
    if (delayMs === Infinity) return regular();
    /** @type {Success | undefined} */
    let best;
    /** @param {Success | undefined} success */
    const onSuccess = (success) => {
      if (success && best?.result === undefined) best = success;
      if (best?.result !== undefined) this.attempts.abort(); // A duplicate may lack the result that the other attempt has.
    };
    const { signal } = this.retries;
    const outcomes = await Promise.allSettled([
      regular().then(onSuccess).finally(() => this.retries.abort()),
      sleep(delayMs, signal).then(() => (signal.aborted ? undefined : hedge())).then(onSuccess),
    ]);
    if (best) return best;
    const [error, hedgeError] = outcomes.map((outcome) => (outcome.status === "rejected" ? outcome.reason : undefined));
    const wasSilent = error instanceof Unavailable && error.status === undefined;
    throw wasSilent && hedgeError instanceof Rejected && hedgeError.status !== undefined ? hedgeError : error;
  }
}
