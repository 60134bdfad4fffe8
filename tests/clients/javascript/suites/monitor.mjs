// Many streams of one client: their reconnects, the probes of their node, and the last read of `waitFor`.
import { check, collect, equal, IN_BROWSER, readChanges, rejects, repeat, TOKEN, Unavailable, waitFor } from "../support.mjs";

export const rigOptions = { count: 2, tokens: [`write ${TOKEN}`, "read:k token-for-one-prefix"] };
const GET = { op: "get", key: "k" };
const URLS = ["http://127.0.0.1:1", "http://127.0.0.1:2"];
const KINDS = { "/healthz": "probe", "/v1/query": "read", "/v1/propose": "write", "/v1/query/watch": "stream" };
const listNodes = (requests) => requests.map(({ node }) => node);

function failFetch(code) {
  throw new TypeError("fetch failed", { cause: { code } });
}

/** Nodes behind a `fetch`. `getStatus` returns the status for a request, or 0 for silence. A stream begins with `result`, if there is one. */
class MockNodes {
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

export const tests = {
  async "streams take turns, which neither a stalled one nor a call waits for"({ connect }) {
    const count = IN_BROWSER ? 4 : 200;
    const nodes = new MockNodes(connect);
    await repeat(count, () => nodes.watch());
    const { stream: streams } = nodes.requests;
    let beforeWrite;
    nodes.getStatus = ({ kind }) => {
      // Without turns, all pauses end within 20 ms of each other, so their timers precede this one.
      if (kind === "stream") beforeWrite ??= new Promise((end) => setTimeout(end, 50)).then(() => nodes.db.propose(1)).then(() => streams.length);
      return kind === "stream" ? 0 : 200;
    };
    for (const { body } of streams.splice(0)) body.close();
    await waitFor(() => streams.length >= count);
    check((await beforeWrite) <= 100, `${await beforeWrite} streams came first`);
  },

  async "a read that another node serves moves the streams"({ connect }) {
    const read = async (fail) => {
      const { db, requests } = await new MockNodes(connect, ({ kind, node }) => (kind === "read" && node === 0 ? fail() : 200)).watch();
      await db.query(GET, { timeoutMs: 2000 });
      return requests.stream[0].signal.aborted;
    };
    equal([await read(() => 0), await read(() => failFetch("ECONNRESET"))], [true, true]);
  },

  async "streams leave a node that refuses connections, but not one that closes them"({ connect }) {
    const watchWith = (code) => new MockNodes(connect, ({ kind, node }) => (kind === "probe" && node === 0 ? failFetch(code) : 200)).watch();
    const [full, gone] = [await watchWith("ECONNRESET"), await watchWith("ECONNREFUSED")];
    await waitFor(() => gone.requests.stream.length === 2);
    equal([full, gone].map(({ requests }) => listNodes(requests.probe)), [[0], [0, 1, 0]]);
  },

  async "equal waits share their last read, even if its sender leaves"({ connect }) {
    const [nodes, sender] = [new MockNodes(connect), new AbortController()];
    nodes.getStatus = ({ kind }) => {
      if (kind !== "read" || nodes.requests.read.length !== 4) return 200;
      nodes.result = [1];
      setTimeout(() => sender.abort(), 500); // The timers of the other waits precede this one.
      return 0;
    };
    nodes.db.waitFor(GET, { signal: sender.signal, timeoutMs: 4000 }).catch(() => {});
    const [first, second] = await repeat(2, () => nodes.db.waitFor(GET, { timeoutMs: 4200 }));
    equal([first.result.pop(), second.result.pop(), nodes.requests.read.length], [1, 1, 5]);
  },

  async "a slow query moves no calls, and streams only at a single URL"({ connect }) {
    const read = async (urls) => {
      const { db, requests } = await new MockNodes(connect, ({ kind }) => (kind === "read" ? 0 : 200), urls).watch();
      await rejects(db.query(GET, { timeoutMs: 200 }), Unavailable, "unreachable");
      return requests.stream[0].signal.aborted;
    };
    const slow = new MockNodes(connect);
    slow.result = undefined;
    collect(slow.db.watchQuery(GET));
    equal(await Promise.all([read(URLS), read(URLS[0])]), [false, true]);
    await waitFor(() => slow.requests.stream.length >= 2);
    await slow.db.put("k", 1);
    equal(listNodes(slow.requests.write), [0]);
  },

  async "streams share the probes, and leave a frozen node"({ connect, direct, rig, requests }) {
    const db = connect({ token: "token-for-one-prefix" });
    const [watch, query, mirror] = [db.watch("k"), db.watchQuery(GET), await db.mirror("k")];
    let results = 0;
    const found = db.waitFor(GET, { until: (result) => (results++, result.found) });
    await Promise.all([readChanges(watch), query.next(), waitFor(() => results === 2)]);
    await rig("fault", { node: 0, match: "GET /", stall_after: 0, times: null });
    await rig("silence", { node: 0 });
    await rig("forget_requests");
    await direct.put("k", 1);
    await Promise.all([readChanges(watch), query.next(), mirror.changed(), found]);
    const probes = listNodes(await requests("healthz"));
    equal([probes.slice(0, 3), listNodes(await requests("watch"))], [[0, 1, 0], [1, 1, 1, 1]]);
    check(probes.length < 8);
  },

  async "streams stay unless another node responds instead"({ connect }) {
    const watchWith = (onProbe) => new MockNodes(connect, (request) => (request.kind === "probe" ? onProbe(request) : 200)).watch();
    let probes = 0;
    const lostOnce = await watchWith(() => (++probes === 1 ? 0 : 200));
    const alone = await watchWith(({ node }) => (node === 0 ? 0 : 502));
    const rejected = await watchWith(() => 404);
    const sending = await watchWith(({ node }) => (node === 0 ? sending.requests.stream[0].send(":\n\n") : 200));
    await waitFor(() => lostOnce.requests.probe.length >= 4);
    equal([lostOnce, alone, rejected, sending].map(({ requests }) => requests.stream[0].signal.aborted), [false, false, false, false]);
    equal(rejected.requests.probe.length, 1);
  },

  async "a single URL gets no probe, and the last stream ends one"({ connect }) {
    const single = await new MockNodes(connect, undefined, [URLS[0], URLS[0]]).watch();
    const controller = new AbortController();
    let onProbe;
    const { requests } = await new MockNodes(connect, ({ kind }) => (kind === "probe" ? onProbe() : 200)).watch({ signal: controller.signal });
    await new Promise((resolve) => (onProbe = resolve));
    controller.abort();
    equal([single.requests.probe, requests.probe[0].signal.aborted, requests.stream[0].signal.aborted], [[], true, true]);
  },

  async "waitFor reads again before its deadline"({ connect }) {
    const [frozen, changing, unchanged] = [new MockNodes(connect), new MockNodes(connect), new MockNodes(connect)];
    let results = 0;
    const freezeDuringWatch = (result) => {
      if (++results === 2) Object.assign(frozen, { result: 1, getStatus: ({ node }) => (node === 0 ? 0 : 200) });
      return result;
    };
    const [first, second] = await Promise.all([
      frozen.db.waitFor(GET, { until: freezeDuringWatch, timeoutMs: 4000 }),
      changing.db.waitFor(GET, { until: () => changing.result++ === 3, timeoutMs: 4000 }),
      rejects(unchanged.db.waitFor(GET, { timeoutMs: 4000 }), Unavailable, "timeout"),
    ]);
    equal([first.result, second.result], [1, 3]);
    equal([frozen, changing, unchanged].map(({ requests }) => [requests.read.length, requests.stream.length]), [[3, 1], [2, 2], [2, 1]]);
  },
};
