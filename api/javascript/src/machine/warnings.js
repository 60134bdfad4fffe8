// The warnings of a `Machine`'s sandbox, about commands that would pass their test and go wrong on a cluster.
import { describeLoss } from "./values.js";

/** @typedef {ReturnType<import("./handlers.js").Handlers["dispatch"]>} Outcome */

/** Number of calls of each handler whose second run waits for the clock to change. */
const DELAYED_CALLS = 5;

export class Warnings {
  /** @type {Map<string, number>} */
  #callsByOp = new Map();
  /** @type {Set<string>} */
  #reported = new Set();

  /**
   * Runs a command twice, and returns the first outcome.
   * @param {string} op @param {() => Outcome} run
   */
  checkCommand(op, run) {
    const outcome = run();
    for (const [key, { exists, value }] of outcome.drafts) {
      const loss = exists && describeLoss(key, value);
      if (loss) this.#warnOnce(op, "a type changes", loss);
    }
    const calls = this.#callsByOp.get(op) ?? 0;
    this.#callsByOp.set(op, calls + 1);
    if (calls < DELAYED_CALLS) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
    if (!isRepeatable(outcome, run)) {
      this.#warnOnce(op, "two runs differ", "the nodes would diverge; use state.now and state.random(), or a Service");
    }
    return outcome;
  }

  /** @param {string} op @param {string} problem @param {string} detail */
  #warnOnce(op, problem, detail) {
    const title = `${op}: ${problem}`;
    if (!this.#reported.has(title)) process.emitWarning(`${title}: ${detail}`, "RaftdWarning");
    this.#reported.add(title);
  }
}

/**
 * Runs a command again, without its output. Returns true if the outcome is the same.
 * @param {Outcome} first @param {() => Outcome} run
 */
function isRepeatable(first, run) {
  const { stdout, stderr } = process;
  const writers = [stdout.write, stderr.write];
  stdout.write = stderr.write = () => true;
  try {
    const second = run();
    return second.result === first.result && JSON.stringify(second.changes) === JSON.stringify(first.changes);
  } catch {
    return false;
  } finally {
    [stdout.write, stderr.write] = writers;
  }
}
