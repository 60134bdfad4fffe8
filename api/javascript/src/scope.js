// Cancellation and timeouts. Unlike `AbortSignal.any` and `AbortSignal.timeout`, a scope leaves no listener or timer behind.

/** @typedef {AbortSignal | Scope} Signal */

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

/** @param {AbortSignal} signal @param {Scope} scope */
function follow(signal, scope) {
  const siblings = children.get(signal) ?? new Set();
  if (siblings.size === 0) signal.addEventListener("abort", onParentAbort);
  children.set(signal, siblings.add(scope));
}

/** @param {AbortSignal} signal @param {Scope} scope */
function unfollow(signal, scope) {
  const siblings = children.get(signal);
  siblings?.delete(scope);
  if (!siblings?.size) signal.removeEventListener("abort", onParentAbort);
}

/** A signal that aborts with any of its parents. The owner must call `abort` when its work has ended. */
export class Scope {
  aborted = false;
  /** @type {unknown} */
  reason;
  /** @type {AbortController | undefined} */
  #controller;
  #parents;
  /** @type {Set<Scope> | undefined} */
  #children;
  /** @type {(() => void)[] | undefined} */
  #listeners;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {(Signal | undefined)[]} parents */
  constructor(...parents) {
    this.#parents = /** @type {Signal[]} */ (parents.filter((parent) => parent !== undefined && parent !== null));
    for (const parent of this.#parents) {
      if (parent instanceof Scope) (parent.#children ??= new Set()).add(this);
      else follow(parent, this);
    }
    const aborted = this.#parents.find((parent) => parent.aborted);
    if (aborted) this.abort(aborted.reason);
  }

  /** Is created on demand, since an `AbortSignal` is slow to create and to follow. */
  get signal() {
    this.#controller ??= new AbortController();
    if (this.aborted) this.#controller.abort(this.reason);
    return this.#controller.signal;
  }

  throwIfAborted() {
    if (this.aborted) throw this.reason;
  }

  /**
   * Replaces the timeout. `Infinity` removes it.
   * @param {number} ms @param {unknown} [reason]
   */
  abortAfter(ms, reason) {
    clearTimeout(this.#timer);
    if (this.aborted || ms === Infinity) return;
    const onTimer = () => (ms > TIMER_MAX_MS ? this.abortAfter(ms - TIMER_MAX_MS, reason) : this.abort(reason));
    this.#timer = setTimeout(onTimer, Math.max(0, Math.min(ms, TIMER_MAX_MS)));
  }

  /** Lets Node exit before the present timeout. */
  unref() {
    Object(this.#timer).unref?.();
  }

  /**
   * Calls a function when the scope aborts, or at once if it has. The function must not throw.
   * @param {() => void} listener
   */
  onAbort(listener) {
    if (this.aborted) listener();
    else (this.#listeners ??= []).push(listener);
  }

  /** @returns {Promise<void>} */
  waitForAbort() {
    return new Promise((resolve) => this.onAbort(resolve));
  }

  /** @param {unknown} [reason] */
  abort(reason) {
    if (this.aborted) return;
    this.aborted = true;
    this.reason = reason === undefined ? new DOMException("This operation was aborted", "AbortError") : reason;
    clearTimeout(this.#timer);
    for (const parent of this.#parents) {
      if (parent instanceof Scope) parent.#children?.delete(this);
      else unfollow(parent, this);
    }
    this.#controller?.abort(this.reason);
    for (const listener of this.#listeners ?? []) listener();
    for (const child of this.#children ?? []) child.abort(this.reason);
  }
}

/**
 * Returns after a time, or as soon as one of the signals has aborted.
 * @param {number} ms @param {(Signal | undefined)[]} signals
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
