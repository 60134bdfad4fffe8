// The differences between browsers and Node.

export const IS_BROWSER = "document" in globalThis || "importScripts" in globalThis;

/** @param {string} name @returns {string | undefined} */
export function readEnvironment(name) {
  return Reflect.get(globalThis, "process")?.env?.[name] || undefined;
}

/**
 * Returns a module of Node, or undefined on other platforms. An import would break bundles for browsers.
 * @param {string} name @returns {any}
 */
export function loadNodeModule(name) {
  return Reflect.get(globalThis, "process")?.getBuiltinModule?.(name);
}

/** Lets pending events run. It avoids a timer, which a hidden tab would delay, and a test's fake clock would never fire. */
export async function yieldToEventLoop() {
  if (typeof MessageChannel === "undefined") return;
  const { port1, port2 } = new MessageChannel();
  await new Promise((resolve) => {
    port1.onmessage = resolve;
    port2.postMessage(null);
  });
  port1.close();
}

/** Returns 128 random bits as hex digits. Pages without TLS have no `randomUUID`. */
export function makeRandomId() {
  return crypto.getRandomValues(new Uint8Array(16)).toHex();
}

/**
 * Returns a function that returns the milliseconds since this call. The monotonic clock may stop while the machine is suspended,
 * and the wall clock may be set back, so the one that has advanced more counts.
 */
export function startStopwatch() {
  const monotonic = performance.now();
  const wall = Date.now();
  return () => Math.max(performance.now() - monotonic, Date.now() - wall);
}
