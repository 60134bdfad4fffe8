// Watches and mirrors.
import { Rejected, Unavailable } from "../support.mjs";
import { check, collect, equal, IN_BROWSER, PAGE_HEADERS, problem, readChanges, rejects, repeat, TOKEN, waitFor } from "../support.mjs";

const REVOKED = "token-that-gets-revoked";
export const rigOptions = { tokens: [`write ${TOKEN}`, `read:app/ ${REVOKED}`] };

/** Returns a fault that replaces the next stream with this text. */
const cannedStream = (body) => ({ match: "GET /v1/kv", forward: false, status: 200, headers: PAGE_HEADERS, body });

/** Returns a `fetch` that ends its first response after `limit` bytes, and splits each character of several bytes. */
function cutFirstResponse(limit) {
  const cut = async (url, init) => {
    const response = await fetch(url, init);
    if (cut.requests++ > 0) return response;
    const reader = response.body.getReader();
    let bytes = [];
    const pull = async (controller) => {
      if (limit === 0) return controller.close();
      while (bytes.length === 0) bytes = [...(await reader.read()).value];
      const chunk = bytes.splice(0, Math.min(limit, bytes.findIndex((byte) => byte > 127) + 1 || bytes.length));
      limit -= chunk.length;
      controller.enqueue(Uint8Array.from(chunk));
    };
    return new Response(new ReadableStream({ pull }), response);
  };
  return Object.assign(cut, { requests: 0 });
}

/** Lets the nodes reject a watch twice, with a change in each period. `readValue` returns the next value of the key `k`. */
async function checkOverload({ direct, rig, requests }, watch, readValue) {
  const { warn } = console;
  const warnings = [];
  console.warn = (text) => warnings.push(text);
  try {
    equal(watch.connected, false);
    await direct.put("k", 0);
    equal(await readValue(), 0);
    for (const value of [1, 2]) {
      equal(watch.connected, true);
      await rig("fault", problem(429, "overloaded", { match: "GET /v1/", times: null }));
      await rig("disconnect");
      await direct.put("k", value);
      const changed = readValue();
      await waitFor(() => warnings.length === value);
      await rig("forget_requests");
      await waitFor(async () => (await requests("watch")).length >= 2);
      equal(watch.connected, false);
      await rig("clear");
      equal([await changed, warnings.length], [value, value]);
    }
    check(/for 0.2 s.*http:.* responds with 429 overloaded: injected/.test(warnings[0]), warnings[0]);
    await watch.return();
    equal(watch.connected, false);
  } finally {
    console.warn = warn;
  }
}

export const tests = {
  async "a watch that full nodes reject warns once, and resumes"(fixture) {
    const db = fixture.connect({ urls: [fixture.proxied[0], "http://127.0.0.1:1"], timeoutMs: 200 });
    const keys = db.watch("k", { timeoutMs: 40_000 });
    await checkOverload(fixture, keys, async () => Number((await readChanges(keys)).at(-1).split(" ")[2]));
    const results = db.watchQuery({ op: "get", key: "k" }, { timeoutMs: 40_000 });
    await checkOverload(fixture, results, async () => (await results.next()).value.result.value);
  },

  async "a watch reports that an empty prefix is loaded, and then each change"({ db }) {
    const watch = db.watchPrefix("app/");
    equal(await readChanges(watch), ["reset"]);
    await db.put("other", 1);
    const modified = await db.put("app/a", null);
    equal((await watch.next()).value, { type: "put", key: "app/a", value: null, modified });
    await db.delete("app/a");
    equal(await readChanges(watch), ["delete app/a"]);
  },

  async "a watch resumes after a broken connection and a clean end, and replays nothing"({ db, direct, rig, requests }) {
    await direct.put("a", 1);
    const watch = db.watchPrefix("");
    equal(await readChanges(watch), ["reset", "put a 1"]);
    await rig("disconnect");
    await direct.put("b", 2);
    equal(await readChanges(watch), ["put b 2"]);
    await rig("stop", { node: (await requests()).at(-1).node });
    await direct.put("c", 3);
    equal(await readChanges(watch), ["put c 3"]);
  },

  async "a stream leaves a node that a call has found unreachable"({ db, rig, requests }) {
    const mirror = await db.mirror("");
    const before = await requests("watch");
    await rig("fault", { node: before.at(-1).node, match: "POST /", cut_after: 40 });
    await db.put("k", 1);
    await waitFor(async () => (await requests("watch")).length > before.length && mirror.has("k"));
  },

  async "a stream may be cut at any byte"({ connect, direct, urls }) {
    await direct.put("a", "é\u2028😀");
    for (let limit = 0, wasCut = true; wasCut; ) {
      await repeat(4, async () => {
        const fetch = cutFirstResponse(limit);
        limit += IN_BROWSER ? 13 : 1; // The parser is the same, and a browser's requests are slow.
        const watch = connect({ urls, fetch }).watchPrefix("");
        equal(await readChanges(watch), ["reset", "put a é\u2028😀"]);
        await watch.return();
        wasCut &&= fetch.requests > 1;
      });
      check(wasCut || limit > 200);
    }
  },

  async "an id counts when its block is complete, also without an event"({ db, rig, requests }) {
    await rig("fault", { node: 0, ...cannedStream("event: future\ndata: ?\n\nid: complete\n\nid: partial\n") });
    await rejects(db.watch("k").next(), Rejected, "bad_request");
    equal((await requests()).map(({ node, headers }) => [node, headers["last-event-id"]]), [[0, undefined], [1, "complete"]]);
  },

  async "the first connection obeys the timeout, and retries pause"({ db, rig, requests }) {
    await rig("fault", { ...cannedStream("id: 0\n\n"), times: null });
    await rejects(db.watch("k", { timeoutMs: 500 }).next(), Unavailable);
    check((await requests()).length <= 12);
    await rig("clear");
    await rig("fault", { match: "GET /", hold: true, forward: false, times: null });
    await rejects(db.watch("k", { timeoutMs: 100 }).next(), Unavailable);
    await rejects(db.mirror("k", { timeoutMs: 100 }), Unavailable);
  },

  async "later connections never give up"({ db, direct, rig }) {
    const watch = db.watch("k", { timeoutMs: 3000 });
    await readChanges(watch);
    await rig("fault", problem(404, "", { match: "GET /", body: "", headers: { "Retry-After": "3" } }));
    await rig("disconnect");
    await direct.put("k", 1);
    equal(await readChanges(watch), ["put k 1"]);
  },

  async "a watch reads only as fast as its caller"({ connect, direct }) {
    let reads = 0;
    const countReads = async (url, init) => {
      const reader = (await fetch(url, init)).body.getReader();
      const pull = async (controller) => (reads++, controller.enqueue((await reader.read()).value));
      return new Response(new ReadableStream({ pull }, { highWaterMark: 0 }));
    };
    await readChanges(connect({ fetch: countReads }).watch("k"));
    const before = reads;
    for (let i = 0; i < 5; i++) await direct.put("k", i);
    equal(reads, before);
  },

  async "a signal and close end the loops"({ db }) {
    const controller = new AbortController();
    const [aborted, waiting, paused] = [db.watch("k", { signal: controller.signal }), db.watch("k"), db.watch("k")];
    const [mirror] = await Promise.all([db.mirror("k"), readChanges(aborted), readChanges(waiting), paused.next()]);
    globalThis.gc?.(); // Node's fetch follows its signal through a weak reference.
    const ends = [collect(waiting), mirror.changed()];
    const next = aborted.next();
    controller.abort(new EvalError());
    await rejects(next, EvalError);
    await db.close();
    equal([await Promise.all(ends), await collect(paused), mirror.connected, mirror.size], [[[], false], [], false, 0]);
    await rejects(mirror.sync(), Rejected, "closed");
  },

  async "no connection of a stream outlives it"({ db, rig, requests }) {
    for await (const { type } of db.watch("left")) if (type === "synced") break;
    const waitClosed = async (match) => {
      const ports = (await requests(match)).map(({ port }) => port);
      await waitFor(async () => !(await rig("client_ports")).some((port) => ports.includes(port)));
    };
    await waitClosed("left");
    await Promise.all([db.mirror("closed"), db.watch("closed").next()]);
    await db.close();
    await waitClosed("closed");
  },

  async "a mirror shows nothing before its synced"({ db, direct, rig, requests }) {
    await direct.put("a", 1);
    const mirror = await db.mirror("");
    await rig("fault", cannedStream('event: reset\nid: 0\ndata: {}\n\nevent: put\ndata: {"key":"half","value":1,"modified":1}\n\n'));
    await rig("fault", { match: "GET /", hold: true, times: null });
    await rig("disconnect");
    await waitFor(async () => (await requests()).length >= 5);
    equal([[...mirror], mirror.connected], [[["a", 1]], false]);
    await rejects(mirror.sync({ timeoutMs: 50 }), Unavailable);
    await direct.propose({ op: "txn", then: [{ op: "delete", key: "a" }, { op: "set", key: "b", value: 2 }] });
    await rig("clear");
    equal([await mirror.changed(), [...mirror], mirror.connected], [true, [["b", 2]], true]);
  },

  async "after sync, a mirror has all earlier writes"({ db, direct, rig }) {
    const mirror = await db.mirror("");
    await rig("silence");
    await repeat(4, async (writer) => {
      for (let i = 0; i < 5; i++) {
        await direct.put(`k${writer}`, i);
        await mirror.sync({ timeoutMs: 15_000 });
        equal(mirror.get(`k${writer}`), i);
      }
    });
  },

  async "changed misses no change, and an iterator sees one state"({ db }) {
    await db.put("a", 1);
    const mirror = await db.mirror("");
    await mirror.sync();
    equal(await mirror.changed({ timeoutMs: 20 }), false);
    const keys = mirror.keys();
    await db.put("b", 2);
    await mirror.sync();
    equal([await mirror.changed(), await mirror.changed({ timeoutMs: 20 })], [true, false]);
    const visited = [];
    mirror.forEach((value, key) => visited.push(key + value));
    equal([[...keys], visited, mirror.has("b"), mirror.has("c")], [["a"], ["a1", "b2"], true, false]);
  },

  async "a missing permission is raised, also in an open stream"({ connect, rig, requests }) {
    const db = connect({ token: REVOKED });
    await rejects(db.watch("other").next(), Rejected, "forbidden");
    await rejects(db.mirror("other"), Rejected, "forbidden");
    const [watch, mirror] = [db.watch("app/a"), await db.mirror("app/")];
    await readChanges(watch);
    await rig("set_tokens", { tokens: [`write ${TOKEN}`] });
    await rejects(collect(watch), Rejected, "unauthorized");
    await rejects(mirror.changed(), Rejected, "unauthorized");
    await rejects((async () => mirror.get("app/a"))(), Rejected, "unauthorized");
    equal(await requests(REVOKED), []);
  },

  async "each iterator of a mirror gets each change"({ db, direct }) {
    const mirror = await db.mirror("");
    const controller = new AbortController();
    const iterators = [mirror.changes(), mirror.changes({ signal: controller.signal })];
    for (const n of [1, 2]) {
      await direct.put("k", n);
      for (const iterator of iterators) equal((await iterator.next()).value.get("k"), n);
    }
    const [closed, aborted] = iterators.map(collect);
    controller.abort(new EvalError());
    await rejects(aborted, EvalError);
    mirror.close();
    equal(await closed, []);
  },
};
