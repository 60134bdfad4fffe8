// Watches and mirrors.
import { Rejected } from "../support.mjs";
import { check, collect, equal, problem, readChanges, rejects, repeat, TOKEN, waitFor } from "../support.mjs";

export const rigOptions = { tokens: [`write ${TOKEN}`] };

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

  async "a stream may arrive byte by byte"({ connect }) {
    const text = 'event: put\ndata: {"key":"a","value":"é\u2028😀","modified":1}\n\nevent: synced\ndata: {"index":1}\n\n';
    const start = (controller) => new TextEncoder().encode(text).forEach((byte) => controller.enqueue(Uint8Array.of(byte)));
    const db = connect({ fetch: async () => new Response(new ReadableStream({ start })) });
    equal(await readChanges(db.watch("a")), ["put a é\u2028😀"]);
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

  async "the time that a loop takes is not the silence of its stream"({ connect, db }) {
    let signal;
    const start = (controller) => controller.enqueue(new TextEncoder().encode("event: reset\ndata: {}\n\n"));
    const fetch = async (url, init) => (({ signal } = init), new Response(new ReadableStream({ start })));
    await connect({ fetch }).watch("k", { timeoutMs: 100 }).next();
    await (await db.mirror("k")).changed({ timeoutMs: 400 }); // It outlasts the watch's attempt.
    equal(signal.aborted, false);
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
