// Watched queries, and the refusals of a service.
import { Rejected, Unavailable, UnknownOutcome } from "../support.mjs";
import { check, collect, equal, PAGE_HEADERS, problem, rejects, TOKEN } from "../support.mjs";

export const rigOptions = { tokens: [`write ${TOKEN}`] };
const GET = { op: "get", key: "k" };
const REFUSAL = { code: "taken", data: 2n ** 60n + 1n };
const REFUSED = `,"refusal":{"code":"taken","data":${REFUSAL.data}}`;

const readValue = async (watch) => (await watch.next()).value.result.value;
const formatRejection = (members) => `{"status":422,"code":"invalid_command","detail":"no","outcome":"rejected"${members}}`;
const rejection = (members, fault) => problem(422, "", { body: formatRejection(members), ...fault });

export const tests = {
  async "a watch yields the result and each change"({ db, direct }) {
    const key = "a b&c+%Å";
    const watch = db.watchQuery({ op: "get", key });
    equal(await readValue(watch), undefined);
    for (const value of [1, 2n ** 60n, "Å\u2028"]) {
      await direct.put("other", value);
      const { index, term } = await direct.propose({ op: "set", key, value });
      equal((await watch.next()).value, { index, term, result: { found: true, value } });
    }
    const rest = collect(watch);
    await db.close();
    equal(await rest, []);
  },

  async "a slow loop gets the newest result, even if it has changed back"({ connect }) {
    let node;
    let index = 0;
    const body = new ReadableStream({ start: (controller) => (node = controller) });
    const send = (value) => {
      const data = JSON.stringify({ index: ++index, term: 1, result: { value } });
      node.enqueue(new TextEncoder().encode(`event: result\nid: ${index}-${value}-c\ndata: ${data}\n\n`));
    };
    const watch = connect({ fetch: async () => new Response(body) }).watchQuery(GET);
    send(1);
    equal(await readValue(watch), 1);
    [2, 3, 4, 0, 1].forEach(send);
    equal(await readValue(watch), 1);
    send(5);
    node.enqueue(new TextEncoder().encode(`event: end\ndata: ${formatRejection("")}\n\n`));
    equal(await readValue(watch), 5);
    await rejects(watch.next(), Rejected, "invalid_command");
  },

  async "a result does not wait for a timer"({ connect }) {
    const event = 'event: result\nid: 1-1-c\ndata: {"index":1,"term":1,"result":{"value":1}}\n\n';
    const body = new ReadableStream({ start: (controller) => controller.enqueue(new TextEncoder().encode(event)) });
    const watch = connect({ fetch: async () => new Response(body) }).watchQuery(GET);
    const original = globalThis.setTimeout;
    const delays = [];
    globalThis.setTimeout = (callback, ms, ...rest) => {
      if (new Error().stack.includes("watchNewest")) delays.push(ms); // Other suites run at the same time.
      return original(callback, ms, ...rest);
    };
    equal(await readValue(watch).finally(() => (globalThis.setTimeout = original)), 1);
    check(!delays.includes(0));
  },

  async "the end of a loop or its signal stops the reader"({ connect }) {
    const signals = [];
    const db = connect({ fetch: (url, init) => (signals.push(init.signal), fetch(url, init)) });
    const controller = new AbortController();
    const [left, aborted] = [db.watchQuery(GET), db.watchQuery(GET, { signal: controller.signal })];
    await left.next();
    await left.return();
    await aborted.next();
    controller.abort(new RangeError());
    await rejects(aborted.next(), RangeError);
    check(signals.every((signal) => signal.aborted));
  },

  async "a watch never goes back on a node that lags"({ connect, rig, requests, urls, proxied }) {
    const leader = await rig("leader");
    const [behind, writer] = [(leader + 1) % 3, connect({ urls: urls[leader] })];
    await rig("cut_off", { node: behind });
    await writer.put("k", 1);
    const watch = connect({ urls: [proxied[leader], proxied[behind]] }).watchQuery(GET, { consistency: "stale" });
    equal(await readValue(watch), 1);
    await rig("disconnect");
    await writer.put("k", 2);
    equal(await readValue(watch), 2);
    check((await requests("watch")).some(({ node }) => node === behind));
  },

  async "each waitFor starts from a fresh read"({ db, direct, requests }) {
    for (let i = 0; i < 2; i++) {
      await direct.delete("k");
      const { index, term } = await direct.propose({ op: "set", key: "k", value: 1 });
      equal(await db.waitFor(GET, { until: ({ found }) => found }), { index, term, result: { found: true, value: 1 } });
    }
    equal(await requests("watch"), []);
  },

  async "waitFor waits for a truthy result"({ db, rig }) {
    await rig("fault", problem(200, "", { body: { index: 1, term: 1, result: 0 } }));
    equal((await db.waitFor(GET)).result, { found: false });
  },

  async "waitFor finds a change before its watch, and one whose event was lost"({ db, direct, rig }) {
    const until = async ({ value = 0 }) => {
      if (value === 2) return true;
      await rig("silence");
      await direct.add("k");
      await rig("disconnect");
      return false;
    };
    equal((await db.waitFor(GET, { until })).result.value, 2);
  },

  async "waitFor ends with an error, its timeout, its signal or its client"({ connect }) {
    const signals = [];
    const db = connect({ fetch: (url, init) => (signals.push(init.signal), fetch(url, init)) });
    const duringWatch = (action) => {
      let calls = 0;
      return () => void (++calls === 2 && action());
    };
    const controller = new AbortController();
    await rejects(db.waitFor({ op: "none" }), Rejected, "invalid_command");
    await rejects(db.waitFor(GET, { until: () => false, timeoutMs: 3000 }), Unavailable, "timeout");
    await rejects(db.waitFor(GET, { until: duringWatch(() => JSON.parse("")) }), SyntaxError);
    await rejects(db.waitFor(GET, { until: duringWatch(() => controller.abort(new RangeError())), signal: controller.signal }), RangeError);
    const stuck = new AbortController();
    await rejects(db.waitFor(GET, { until: () => new Promise(() => stuck.abort(new RangeError())), signal: stuck.signal }), RangeError);
    check(signals.every((signal) => signal.aborted));
    await rejects(db.waitFor(GET, { until: duringWatch(() => db.close()) }), Rejected, "closed");
  },

  async "the error has the refusal"({ db, rig }) {
    const calls = [["POST /", () => db.propose(1)], ["POST /", () => db.query(1)], ["GET /", () => db.watchQuery(1).next()]];
    for (const [members, expected] of [[REFUSED, REFUSAL], [',"refusal":{}', {}], ["", undefined]]) {
      for (const [match, call] of calls) {
        await rig("fault", rejection(members, { node: 0, match }));
        equal((await rejects(call(), Rejected, "invalid_command")).refusal, expected);
      }
    }
  },

  async "a later refusal ends a watch"({ db, rig }) {
    const body = formatRejection(REFUSED);
    for (const response of [{ status: 422, body }, { status: 200, body: `event: end\ndata: ${body}\n\n` }]) {
      const watch = db.watchQuery(GET);
      await watch.next();
      await rig("fault", { match: "GET /", forward: false, headers: PAGE_HEADERS, ...response });
      await rig("disconnect");
      equal((await rejects(watch.next(), Rejected, "invalid_command")).refusal, REFUSAL);
      await rig("clear");
    }
  },

  async "only a recorded rejection settles an unknown outcome"({ connect, rig }) {
    for (const [members, type] of [[',"recorded":true', Rejected], [REFUSED, UnknownOutcome]]) {
      await rig("fault", problem(504, "timeout", { node: 0, outcome: "unknown" }));
      await rig("fault", rejection(members, { node: 1 }));
      await rejects(connect().propose(1), type);
    }
  },
};
