// Substitutes for nodes in the tests of streams.

export const GET = { op: "get", key: "k" };
export const URLS = ["http://127.0.0.1:1", "http://127.0.0.1:2"];
const KINDS = { "/healthz": "probe", "/v1/query": "read", "/v1/propose": "write", "/v1/query/watch": "stream" };
export const listNodes = (requests) => requests.map(({ node }) => node);

export function failFetch(code) {
  throw new TypeError("fetch failed", { cause: { code } });
}

/** Nodes behind a `fetch`. `getStatus` returns the status for a request, or 0 for silence. A stream begins with `result`, if there is one. */
export class MockNodes {
  requests = { probe: [], read: [], write: [], stream: [] };
  result = 0;

  constructor(connect, getStatus = () => 200, urls = URLS) {
    this.getStatus = getStatus;
    this.db = connect({ urls, fetch: (url, { signal }) => this.#respond(new URL(url), signal) });
  }

  #respond({ origin, pathname }, signal) {
    const request = { node: URLS.indexOf(origin), kind: KINDS[pathname], signal };
    this.requests[request.kind].push(request);
    const status = this.getStatus(request);
    if (!status) return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
    const data = JSON.stringify({ index: 1, term: 1, result: this.result });
    if (request.kind !== "stream") return new Response(data, { status });
    const body = new ReadableStream({ start: (controller) => (request.body = controller) });
    request.send = (text) => request.body.enqueue(new TextEncoder().encode(text));
    signal.addEventListener("abort", () => request.body.error(signal.reason));
    if (this.result !== undefined) request.send(`event: result\nid: 1-${this.result}-c\ndata: ${data}\n\n`);
    return new Response(body);
  }

  async watch(options) {
    await this.db.watchQuery(GET, options).next();
    return this;
  }
}
