// The warnings of a sandbox, about handlers that would pass their test and go wrong on a cluster.
// It watches a command's only run, since a test's mocks and counters would notice a second one.
import { isOwnFile, parseStack } from "./sources.js";
import { describeLoss } from "./values.js";

/** @typedef {ReturnType<import("./handlers.js").Handlers["dispatch"]>} Outcome */

/** Calls that only a handler's text shows: imported functions cannot be replaced, and another `Date` would break comparisons with it. */
const VARYING_CALL = /\bnew Date\(\)|\b(?:randomUUID|randomUUIDv7|randomBytes|uuidv4|uuidv7|nanoid)(?=\()/;

export class Warnings {
  /** @type {Set<string>} */
  #reported = new Set();

  /**
   * Runs a command of a `Machine`, and returns its outcome.
   * @param {string} op @param {string} code The handler's text. @param {() => Outcome} run
   */
  checkCommand(op, code, run) {
    let varying = VARYING_CALL.exec(code)?.[0];
    const outcome = watchVaryingCalls(run, (name) => {
      // Loggers read the clock, too. The first two frames are this function and the spy.
      if (!varying && isOwnFile(parseStack(new Error())[2]?.file ?? "")) varying = name;
    });
    for (const [key, { exists, value }] of outcome.drafts) {
      const loss = exists && describeLoss(key, value);
      if (loss) this.#warnOnce(op, "a type changes", loss);
    }
    if (varying) {
      this.#warnOnce(op, "two runs may differ", `with ${varying}, the nodes would diverge; use state.now and state.random(), or a Service`);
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
 * Runs a command, and reports its calls of the global clocks, time zone and random numbers.
 * @param {() => Outcome} run @param {(name: string) => void} onCall
 */
function watchVaryingCalls(run, onCall) {
  const webCrypto = Object.getPrototypeOf(crypto);
  const now = Reflect.get(globalThis, "Temporal")?.Now ?? {};
  const removers = [
    addSpy(Date, "Date.now", onCall),
    ...Object.getOwnPropertyNames(now).map((member) => addSpy(now, `Temporal.Now.${member}`, onCall)),
    addSpy(Object.getPrototypeOf(performance), "performance.now", onCall),
    addSpy(Math, "Math.random", onCall),
    addSpy(webCrypto, "crypto.randomUUID", onCall),
    addSpy(webCrypto, "crypto.getRandomValues", onCall),
  ];
  try {
    return run();
  } finally {
    for (const remove of removers) remove();
  }
}

/**
 * Reports the calls of a method. Returns a function that ends this.
 * @param {any} owner @param {string} name @param {(name: string) => void} onCall
 */
function addSpy(owner, name, onCall) {
  const member = name.slice(name.lastIndexOf(".") + 1);
  const original = owner?.[member];
  if (typeof original !== "function") return () => {};
  const spy = new Proxy(original, {
    apply(target, receiver, args) {
      onCall(name);
      return Reflect.apply(target, receiver, args);
    },
  });
  Reflect.set(owner, member, spy);
  return () => {
    if (owner[member] === spy) owner[member] = original;
  };
}
