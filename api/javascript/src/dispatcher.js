// Keeps Node's `fetch` to HTTP/1. If HTTP/2 is allowed, all requests to an origin wait for its first TLS handshake, even if that hangs.
// They may then share one connection, which stays in use for minutes after it has died. Either way, a retry reaches no other node.

/** @param {1 | 2} version The version of undici's interface for handlers. @returns {any} */
function findGlobalDispatcher(version) {
  return Reflect.get(globalThis, Symbol.for(`undici.globalDispatcher.${version}`));
}

/**
 * Returns the option of the global `fetch` for that. Requests still go through the application's dispatcher, with its proxy and its
 * certificates. Returns no option where that dispatcher is not visible, as in a browser or under Jest.
 */
export function makeHttp1Option() {
  const current = findGlobalDispatcher(2);
  if (!current) return {};
  /** @param {object} options @param {object} handler */
  const dispatch = (options, handler) => {
    // The application may have replaced the global `fetch` with that of undici 6, whose handlers differ.
    const dispatcher = "onRequestStart" in handler ? current : findGlobalDispatcher(1);
    return dispatcher.dispatch({ ...options, allowH2: false }, handler);
  };
  return { dispatcher: { dispatch, isMockActive: current.isMockActive } };
}
