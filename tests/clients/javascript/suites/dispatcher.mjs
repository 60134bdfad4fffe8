// Calls that go straight to undici's dispatcher, and those that must go through a `fetch`.
import { subscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { createServer } from "node:http";
import { runProgram } from "../program.mjs";
import { check, equal, Rejected, rejects, repeat, Unavailable, UnknownOutcome } from "../support.mjs";

export const rigOptions = { count: 1 };

const SUCCESS = '{"index":1,"term":1,"result":"€"}';

/** Calls a function with the URL of a server. */
async function withServer(respond, use) {
  const server = createServer(respond).listen(0, "127.0.0.1");
  await once(server, "listening");
  try {
    await use(`http://127.0.0.1:${server.address().port}`);
  } finally {
    server.close().closeAllConnections();
  }
}

export const tests = {
  async "a call bypasses Node's fetch, and asks for no compression"({ connect, proxied, requests }) {
    await connect({ headers: { "Accept-Encoding": "gzip", Host: "other" } }).put("k", 1, { idempotencyKey: "key " });
    const [{ headers }] = await requests();
    equal(headers["sec-fetch-mode"], undefined); // `fetch` always sets it.
    const names = ["accept-encoding", "host", "user-agent", "idempotency-key"];
    equal(names.map((name) => headers[name]), ["identity", new URL(proxied[0]).host, "node", "key"]);
  },

  "a call keeps the path of a URL, and each write has a new idempotency key"({ connect }) {
    const requests = [];
    return withServer((request, response) => {
      requests.push(request);
      response.end(SUCCESS);
    }, async (url) => {
      const db = connect({ urls: `${url.toUpperCase()}/a/../é/` });
      await repeat(200, () => db.put("k", 1, { timeoutMs: 600_000 }));
      equal([...new Set(requests.map((request) => request.url.split("?")[0]))], ["/%C3%A9/v1/propose"]);
      const keys = new Set(requests.map(({ headers }) => headers["idempotency-key"]));
      equal([...keys].filter((key) => /^[0-9a-f]{32}$/.test(key)).length, 200);
    });
  },

  async "a global fetch gets every request while it is replaced"({ urls }) {
    const source = `
      const original = fetch;
      const paths = [];
      const record = (url, init) => (paths.push(new URL(url).pathname), original(url, init));
      const replacements = [
        Object.assign((...all) => record(...all), { toString: () => String(original) }),
        new Proxy(original, { apply: (_, __, all) => record(...all) }),
        original,
      ];
      await db.put("k", 0);
      for (globalThis.fetch of replacements) await db.get("k");
      console.log(paths.join(" "));`;
    equal(await runProgram(urls, source), "/v1/query /v1/query");
  },

  async "a call forbids the global dispatcher to follow redirects"({ urls }) {
    const source = `
      await db.put("k", 0);
      const dispatcher = globalThis[Symbol.for("undici.globalDispatcher.2")];
      const dispatch = dispatcher.dispatch.bind(dispatcher);
      dispatcher.dispatch = (options, handler) => (console.log(options.maxRedirections), dispatch(options, handler));
      await db.get("k");`;
    equal(await runProgram(urls, source), "0");
  },

  async "a global fetch may be replaced before the import"({ urls }) {
    const preload = `globalThis.fetch = async () => new Response('${SUCCESS}')`;
    const variables = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(preload).replaceAll("'", "%27")}` };
    equal(await runProgram(urls, "console.log((await db.query({})).result)", variables), "€");
  },

  "a call uses the proxy of NODE_USE_ENV_PROXY": ({ urls }) => withServer((request, response) => {
    response.end(JSON.stringify({ index: 1, term: 1, result: request.url.split("?")[0] }));
  }, async (proxy) => {
    const variables = { NODE_USE_ENV_PROXY: "1", http_proxy: proxy, no_proxy: "", NO_PROXY: "" };
    equal(await runProgram(urls, "console.log((await db.query({})).result)", variables), `${urls[0]}/v1/query`);
  }),

  async "a request that is aborted before it has a connection is never sent"({ urls }) {
    const source = `
      const controller = new AbortController();
      const { subscribe } = await import("node:diagnostics_channel");
      subscribe("undici:client:beforeConnect", () => queueMicrotask(() => controller.abort()));
      const failed = new Promise((resolve) => subscribe("undici:request:error", resolve));
      await db.add("n", 1, { signal: controller.signal }).catch((error) => console.log(error.name));
      await failed;
      console.log(await db.add("n"));`;
    equal(await runProgram(urls, source), "UnknownOutcome\n1");
  },

  "a response may follow an interim one, and split a character": ({ connect }) => withServer(async (_, response) => {
    const { promise, resolve } = Promise.withResolvers();
    subscribe("undici:request:headers", (message) => message.response.statusCode === 103 && setImmediate(resolve));
    response.writeEarlyHints({ link: "</a>; rel=preload" });
    await promise;
    response.writeHead(400);
    for (const byte of Buffer.from('{"code":"invalid","detail":"€"}')) response.write(Buffer.of(byte));
    response.end();
  }, async (urls) => equal((await rejects(connect({ urls }).query({}), Rejected, "invalid")).detail, "€")),

  "a redirect is not followed": ({ connect }) => withServer((request, response) => {
    if (request.url === "/moved") response.end(SUCCESS);
    else response.writeHead(307, { Location: "/moved" }).end();
  }, (urls) => rejects(connect({ urls }).query({}), Rejected, "bad_response")),

  async "a write has an unknown outcome only if it may have been sent"({ connect, rig }) {
    const { detail } = await rejects(connect({ urls: await rig("dead_url"), timeoutMs: 500 }).add("n"), Unavailable, "unreachable");
    check(detail.includes("ECONNREFUSED"), detail);
    const stall = (_, response) => response.write(SUCCESS);
    await withServer(stall, (urls) => rejects(connect({ urls, timeoutMs: 1000 }).add("n"), UnknownOutcome));
  },
};
