// Keeps a retry off the connections from before a failure. Behind a load balancer, they may all lead to the failed node.
// Also resets the connection of an abandoned request.
//
// `fetch` has no options for that. In Node, undici's diagnostics channels report its sockets, whichever dispatcher the application
// has set. On other platforms, this module does nothing.
import { loadNodeModule } from "./platform.js";

/** @typedef {{destroy(): void, resetAndDestroy(): void, destroyed: boolean, encrypted?: boolean}} Socket */
/** @typedef {{socket: Socket, requests: number, isRetired: boolean}} Connection `requests` counts those in progress. */

/** @type {Map<string, Map<object, Connection>>} The connections to each origin that a client uses, by socket. */
const origins = new Map();
/** @type {WeakMap<object, Connection>} */
const connectionsByRequest = new WeakMap();
/** @type {WeakMap<object, Socket>} The sockets of the requests whose response has not begun. */
const awaitingResponse = new WeakMap();
/** @type {Map<string, unknown>} The subscribed channels. Node may collect one that has no other reference. */
const channels = new Map();

/** @param {string[]} urls */
export function trackConnections(urls) {
  const diagnostics = loadNodeModule("node:diagnostics_channel");
  if (!diagnostics) return;
  const listeners = {
    "undici:client:connected": onConnected,
    "undici:client:sendHeaders": onRequest,
    "undici:request:headers": onResponseBegin,
    "undici:request:trailers": onResponseEnd,
    "undici:request:error": onRequestError,
  };
  for (const [name, listener] of Object.entries(listeners)) {
    if (channels.has(name)) continue;
    channels.set(name, diagnostics.channel(name));
    diagnostics.subscribe(name, ignoreErrors(listener));
  }
  for (const { origin } of urls.map((url) => new URL(url))) {
    if (!origins.has(origin)) origins.set(origin, new Map());
  }
}

/**
 * Returns a listener that never throws, since that would end the process. Any library or platform may publish on these channels.
 * @param {(message: any) => void} listener @returns {(message: any) => void}
 */
function ignoreErrors(listener) {
  return (message) => {
    try {
      listener(message);
    } catch {
      // The connection stays untracked, so a retry may use it again.
    }
  };
}

/**
 * Closes the idle connections to a URL now, and the others after their responses.
 * @param {string} url
 */
export function retireConnections(url) {
  for (const connection of origins.get(new URL(url).origin)?.values() ?? []) {
    connection.isRetired = true;
    if (connection.requests === 0) connection.socket.destroy();
  }
}

/**
 * Returns the record of a socket, or undefined if no client uses its origin. The channels do not cover HTTP/2 in all versions.
 * @param {string} origin @param {any} socket
 */
function trackSocket(origin, socket) {
  const connections = origins.get(origin);
  if (!connections || !socket || socket.destroyed || socket.alpnProtocol === "h2") return undefined;
  if (typeof socket.once !== "function" || typeof socket.destroy !== "function") return undefined; // Bun reports only the addresses.
  if (!connections.has(socket)) {
    connections.set(socket, { socket, requests: 0, isRetired: false });
    socket.once("close", () => connections.delete(socket));
  }
  return connections.get(socket);
}

/** @param {any} message */
function onConnected({ connectParams, socket }) {
  trackSocket(`${connectParams.protocol}//${connectParams.host}`, socket);
}

/** @param {any} message */
function onRequest({ request, socket }) {
  const connection = trackSocket(String(request.origin).replace(/\/$/, ""), socket); // The origin is a string or a URL.
  if (!connection) return;
  connection.requests++;
  connectionsByRequest.set(request, connection);
  awaitingResponse.set(request, socket);
}

/** @param {any} message */
function onResponseBegin({ request }) {
  awaitingResponse.delete(request);
}

/**
 * Resets the connection, which undici is about to close. The kernel would keep sending the request, and a write that arrives
 * after its idempotency key has expired is applied again. Node cannot reset a connection with TLS.
 * @param {any} message
 */
function onRequestError({ request }) {
  const socket = awaitingResponse.get(request);
  if (socket && !socket.destroyed && !socket.encrypted) socket.resetAndDestroy();
}

/** @param {any} message */
function onResponseEnd({ request }) {
  const connection = connectionsByRequest.get(request);
  if (!connection) return;
  connection.requests--;
  if (connection.isRetired && connection.requests === 0) connection.socket.destroy();
}
