// Many streams of one client: their reconnects, and the last read of `waitFor`.
import { failFetch, GET, listNodes, MockNodes, URLS } from "../mocks.mjs";
import { check, collect, equal, IN_BROWSER, rejects, repeat, Unavailable, waitFor } from "../support.mjs";

export const rigOptions = { count: 1 };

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

  async "a silent stream causes a probe, except in a page"({ connect }) {
    const { db, requests } = new MockNodes(connect);
    await rejects(db.waitFor(GET, { timeoutMs: 4000 }), Unavailable, "timeout");
    equal(requests.probe.length === 0, IN_BROWSER);
  },
};
