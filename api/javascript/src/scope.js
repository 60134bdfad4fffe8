// Cancellation and timeouts. Unlike `AbortSignal.any` and `AbortSignal.timeout`, a scope leaves no listener or timer behind.

const TIMER_MAX_MS = 2 ** 31 - 1; // A longer timer would fire at once.

/**
 * The scopes that follow each signal. They share one listener, because Node warns of a leak at the eleventh.
 * @type {WeakMap<AbortSignal, Set<Scope>>}
 */
const children = new WeakMap();

/** @this {AbortSignal} */
function onParentAbort() {
  for (const scope of children.get(this) ?? []) scope.abort(this.reason);
}

/** A signal that aborts with any of its parents. The owner must call `abort` when its work has ended. */
export class Scope {
  #controller = new AbortController();
  #parents;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  signal = this.#controller.signal;

  /** @param {(AbortSignal | undefined)[]} parents */
  constructor(...parents) {
    this.#parents = parents.flatMap((parent) => parent ?? []);
    for (const parent of this.#parents) {
      parent.addEventListener("abort", onParentAbort);
      children.set(parent, (children.get(parent) ?? new Set()).add(this));
    }
    const aborted = this.#parents.find((parent) => parent.aborted);
    if (aborted) this.abort(aborted.reason);
  }

  /**
   * Replaces the timeout. `Infinity` removes it.
   * @param {number} ms @param {unknown} [reason]
   */
  abortAfter(ms, reason) {
    clearTimeout(this.#timer);
    if (this.signal.aborted || ms === Infinity) return;
    const onTimer = () => (ms > TIMER_MAX_MS ? this.abortAfter(ms - TIMER_MAX_MS, reason) : this.abort(reason));
    this.#timer = setTimeout(onTimer, Math.max(0, Math.min(ms, TIMER_MAX_MS)));
  }

  /** Lets Node exit before the present timeout. */
  unref() {
    Object(this.#timer).unref?.();
  }

  async waitForAbort() {
    if (!this.signal.aborted) await new Promise((resolve) => this.signal.addEventListener("abort", resolve));
  }

  /** @param {unknown} [reason] */
  abort(reason) {
    clearTimeout(this.#timer);
    for (const parent of this.#parents) {
      const siblings = children.get(parent);
      siblings?.delete(this);
      if (!siblings?.size) parent.removeEventListener("abort", onParentAbort);
    }
    this.#controller.abort(reason);
  }
}

/**
 * Returns after a time, or as soon as one of the signals has aborted.
 * @param {number} ms @param {(AbortSignal | undefined)[]} signals
 */
export function sleep(ms, ...signals) {
  const scope = new Scope(...signals);
  scope.abortAfter(ms, "elapsed"); // The default reason is an exception, which is slow to create.
  return scope.waitForAbort();
}

/**
 * Sleeps without keeping the process alive.
 * @param {number} ms @param {AbortSignal} signal
 */
export function sleepInBackground(ms, signal) {
  const scope = new Scope(signal);
  scope.abortAfter(ms);
  scope.unref();
  return scope.waitForAbort();
}
