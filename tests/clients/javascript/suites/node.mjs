// Processes and the environment.
import { getEventListeners, once } from "node:events";
import { createServer } from "node:net";
import { inspect } from "node:util";
import { runProgram } from "../program.mjs";
import { Rejected, Unavailable, UnknownOutcome } from "../support.mjs";
import { check, collect, equal, problem, rejects, repeat, TOKEN, waitFor } from "../support.mjs";

export const rigOptions = { count: 1, tokens: [`write ${TOKEN}`] };

export const tests = {
  async "calls overflow a slow queue, up to a limit"({ connect }) {
    const sent = new Set();
    const gate = new EventTarget();
    const opened = once(gate, "open");
    const fetch = async (url, { body }) => {
      sent.add(body);
      await opened;
      return Response.json({ index: 1, term: 1, result: {} });
    };
    const db = connect({ fetch, timeoutMs: 6000 });
    const calls = Promise.all(Array.from({ length: 32 + 384 }, (_, n) => db.propose({ n })));
    await Promise.race([calls, waitFor(() => sent.size === 32 + 384)]);
    await rejects(db.put("late", 1, { timeoutMs: 100 }), Unavailable, "timeout");
    equal(sent.size, 32 + 384);
    gate.dispatchEvent(new Event("open"));
    await calls;
  },

  async "foreign messages on undici's channels do not end the process"({ urls, rig }) {
    await rig("fault", { match: "retried", forward: false });
    const source = `
      const { channel } = await import("node:diagnostics_channel");
      const url = new URL("${urls[0]}");
      const sockets = [{ remotePort: url.port }, { once() {} }]; // Bun's are like the first.
      const messages = [null, {}, ...sockets.map((socket) => ({ connectParams: url, request: { origin: url.origin }, socket }))];
      for (const name of ["client:connected", "client:sendHeaders", "request:trailers"]) {
        for (const message of messages) channel("undici:" + name).publish(message);
      }
      console.log(await db.add("retried", 1));`;
    equal(await runProgram(urls, source), "1");
  },

  async "close leaves nothing that keeps the process alive"({ urls }) {
    const source = `
      const timers = new Set(); // The client's timers that it has not cleared. Node's fetch has some of its own.
      const { setTimeout, clearTimeout } = globalThis;
      globalThis.clearTimeout = (timer) => (timers.delete(timer), clearTimeout(timer));
      globalThis.setTimeout = (...all) => {
        const timer = setTimeout(...all);
        if (new Error().stack.split("\\n")[2].includes("api/javascript")) timers.add(timer);
        return timer;
      };
      const { signal } = await hold(db, "l", { ttlMs: 600_000 });
      await repeat(20, () => db.add("n", 1, { signal }));
      hold(db, "l", { waitMs: 600_000 }).catch(() => {});
      const [mirror] = await repeat(12, () => db.mirror(""));
      mirror.changed({ timeoutMs: 600_000 });
      await db.watch("n").next();
      const hadTimers = timers.size > 0;
      await db.close();
      console.log(hadTimers, timers.size);`;
    equal(await runProgram(urls, source), "true 0");
  },

  async "a lock is lost after a suspension, which only the wall clock counts"({ urls }) {
    const source = `
      const suspend = () => {
        const { now } = Date;
        Date.now = () => now() + 480_000;
      };
      for (const block of [suspend, ({ signal }) => (suspend(), waitFor(() => signal.reason))]) {
        await db.lock("l", block, { ttlMs: 600_000 }).catch((error) => console.log(error.name));
      }`;
    equal(await runProgram(urls, source), "LockLost\nLockLost");
  },

  async "a block that lets no timer run still sees the loss"({ urls }) {
    const source = `
      for (const check of [(signal) => signal.aborted, (signal) => signal.throwIfAborted()]) {
        const block = ({ signal }) => {
          const { now } = Date;
          Date.now = () => now() + 480_000;
          if (!check(signal)) console.log("still held");
        };
        await db.lock("l", block, { ttlMs: 600_000 }).catch((error) => console.log(error.name));
      }`;
    equal(await runProgram(urls, source), "LockLost\nLockLost");
  },

  async "RAFTD_TOKEN does not replace the caller's header"({ urls }) {
    const source = `console.log(await new Client({ headers: { authorization: "Bearer ${TOKEN}" } }).add("n"))`;
    equal(await runProgram(urls, source, { RAFTD_TOKEN: "another-token" }), "1");
  },

  async "calls remove their listeners"({ db }) {
    const { signal } = new AbortController();
    await db.update("k", () => 1, { signal });
    await rejects(db.propose({}, { signal }), Rejected);
    await collect(db.list("", { signal }));
    await db.lock("l", () => {}, { signal });
    await (await db.mirror("", { signal })).sync({ signal });
    for await (const { type } of db.watch("k", { signal })) if (type === "synced") break;
    equal(getEventListeners(signal, "abort").length, 0);
  },

  async "the token appears only in its header"({ connect, requests }) {
    const token = "a-wrong-and-secret-token";
    const db = connect({ token, headers: { "X-Trace": "7" } });
    const error = await rejects(db.put("k", 1), Rejected, "unauthorized");
    const [{ path, headers }] = await requests();
    check(!inspect([db, error, path], { depth: null, showHidden: true }).includes(token));
    equal([headers.authorization, headers["x-trace"]], [`Bearer ${token}`, "7"]);
  },

  async "using closes a client, a registration, a mirror and a watch"({ urls }) {
    const source = `
      let ended;
      {
        await using registration = await db.register("k", 7, { ttlMs: 600_000 });
        using mirror = await db.mirror("");
        await using watch = db.watch("k");
        await using client = new Client();
        await Promise.all([watch.next(), client.register("other", 8, { ttlMs: 600_000 })]);
        ended = { mirror, watch, client };
      }
      console.log(await db.get("k"), await db.get("other"), ended.mirror.connected, (await ended.watch.next()).done);
      await ended.client.get("k").catch((error) => console.log(error.code));`;
    equal(await runProgram(urls, source), "undefined undefined false true\nclosed");
  },

  async "neither the probes nor the last read of waitFor keep the process alive"({ urls, proxied }) {
    const source = `
      let results = 0;
      await db.waitFor({ op: "count" }, { until: () => ++results === 2, timeoutMs: 600_000 });
      const withoutSockets = new Client({ fetch: async () => new Response("event: reset\\ndata: {}\\n\\n") });
      console.log((await withoutSockets.watch("k").next()).value.type);`;
    equal(await runProgram([...urls, ...proxied], source), "reset");
  },

  async "a registration does not keep the process alive"({ urls }) {
    equal(await runProgram(urls, 'await db.register("k", 7, { ttlMs: 600_000 }); console.log(await db.get("k"))'), "7");
  },

  async "the fetch of Next.js caches nothing, and can stop a static rendering"({ connect }) {
    const modes = [];
    const stop = async (_, { cache }) => {
      modes.push(cache);
      throw Object.assign(new EvalError(), { digest: "DYNAMIC_SERVER_USAGE" });
    };
    const db = connect({ fetch: stop });
    await Promise.all([db.get("k"), db.add("k"), db.mirror("")].map((call) => rejects(call, EvalError)));
    equal(modes, ["no-store", "no-store", "no-store"]);
  },

  // The server does not read, so most of the request stays in the client's kernel, as it would on a link that is down.
  async "an attempt that has timed out is not delivered later"({ connect }) {
    const server = createServer({ pauseOnConnect: true }).listen(0, "127.0.0.1");
    await once(server, "listening");
    try {
      const accepted = once(server, "connection");
      const command = "x".repeat(500_000);
      await rejects(connect({ urls: [`http://127.0.0.1:${server.address().port}`] }).propose(command, { timeoutMs: 1000 }), UnknownOutcome);
      const [socket] = await accepted;
      await new Promise((resolve) => socket.on("error", () => {}).on("close", resolve).resume());
      check(socket.bytesRead < command.length, "the whole request has arrived");
    } finally {
      server.close();
    }
  },

  async "no connection from before a failure is used again"({ db, rig, requests }) {
    const startHeld = async (key, count) => {
      await rig("fault", { match: key, hold: true, times: null });
      const calls = repeat(count, () => db.get(key));
      await waitFor(async () => (await requests(key)).length >= count);
      return () => Promise.all([rig("clear"), calls]);
    };
    await (await startHeld("before", 6))();
    const finishBusy = await startHeld("busy", 2);
    const old = await rig("client_ports");
    await rig("fault", problem(503, "no_leader", { match: "after" }));
    await db.get("after");
    await finishBusy();
    await (await startHeld("afterwards", 6))();
    equal((await requests("after")).slice(1).filter(({ port }) => old.includes(port)), []);
    equal((await requests("busy")).length, 2);
  },
};
