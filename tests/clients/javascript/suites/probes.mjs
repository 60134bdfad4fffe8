// The probes of a node whose streams are silent.
import { failFetch, GET, listNodes, MockNodes, URLS } from "../mocks.mjs";
import { check, equal, readChanges, repeat, TOKEN, waitFor } from "../support.mjs";

export const rigOptions = { count: 2, tokens: [`write ${TOKEN}`, "read:k token-for-one-prefix"] };

export const tests = {
  async "streams leave a node that refuses connections, but not one that closes them"({ connect }) {
    const watchWith = (code) => new MockNodes(connect, ({ kind, node }) => (kind === "probe" && node === 0 ? failFetch(code) : 200)).watch();
    const [full, gone] = [await watchWith("ECONNRESET"), await watchWith("ECONNREFUSED")];
    await waitFor(() => gone.requests.stream.length === 2);
    equal([full, gone].map(({ requests }) => listNodes(requests.probe)), [[0], [0, 1, 0]]);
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

  async "a probe keeps no connection"({ db, rig, requests }) {
    await db.mirror("");
    await waitFor(async () => (await requests("healthz")).length > 0);
    await waitFor(async () => (await rig("connections")) === 1);
  },

  async "TLS gets probes only for many streams"({ connect }) {
    const urls = URLS.map((url) => url.replace("http", "https"));
    const [few, many] = [new MockNodes(connect, undefined, urls), new MockNodes(connect, undefined, urls)];
    await repeat(63, () => few.watch());
    await repeat(64, () => many.watch());
    await waitFor(() => many.requests.probe.length > 0);
    equal(few.requests.probe, []);
  },
};
