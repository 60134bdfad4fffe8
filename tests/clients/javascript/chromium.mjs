// Runs tests in pages of a headless Chromium. The pages have a host name and no TLS, so they are not a secure context.
import { spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { json } from "node:stream/consumers";
import { waitFor } from "./support.mjs";

const ROOT = new URL("../../../", import.meta.url);
const FLAGS = [
  "--headless=new", "--no-sandbox", "--disable-gpu", "--no-first-run", "--remote-debugging-pipe", "--no-proxy-server",
  "--disable-background-networking", "--disable-component-update", "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup",
  "--disable-background-timer-throttling", "--disable-renderer-backgrounding", "--process-per-site", "--disable-extensions",
  "--host-resolver-rules=MAP app.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
];
const PAGE = `<!doctype html><script type="module">
  import { runTest } from "/tests/clients/javascript/support.mjs";
  const call = async (request) => (await fetch(location, { method: "POST", body: JSON.stringify(request) })).json();
  const unhandled = [];
  onunhandledrejection = (event) => unhandled.push(event.reason);
  window.runTest = async (...test) => {
    await runTest(...test, call);
    if (unhandled.length > 0) throw unhandled.pop();
  };
</script>`;

/** Serves the modules, and at /N a page that controls rigs[N]. */
async function startServer(rigs) {
  const server = createServer(async (request, response) => {
    const respond = (type, body) => response.setHeader("Content-Type", `${type}; charset=utf-8`).end(body);
    const path = request.url.slice(1);
    if (request.method === "POST") respond("application/json", JSON.stringify(await rigs[path].call(await json(request))));
    else if (/^\w[\w/]*\.m?js$/.test(path)) respond("text/javascript", await readFile(new URL(path, ROOT)));
    else respond("text/html", PAGE);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server.unref();
}

/** Returns a function that calls a method of the DevTools protocol. */
function connectDevTools(child) {
  const responses = new EventEmitter();
  let lastId = 0;
  let partial = "";
  child.stdio[4].setEncoding("utf8").on("data", (chunk) => {
    const messages = (partial + chunk).split("\0");
    partial = messages.pop();
    for (const message of messages.map((text) => JSON.parse(text))) responses.emit(String(message.id), message);
  });
  return async (method, params, sessionId) => {
    child.stdio[3].write(`${JSON.stringify({ id: ++lastId, method, params, sessionId })}\0`);
    const [{ result, error }] = await once(responses, String(lastId));
    if (error || result.exceptionDetails) throw new Error(error?.message ?? result.exceptionDetails.exception.description);
    return result;
  };
}

export async function startChromium() {
  const rigs = [];
  const server = await startServer(rigs);
  const origin = `http://app.test:${server.address().port}`;
  const profile = await mkdtemp(`${tmpdir()}/raftd-chromium-`);
  const stdio = ["ignore", "ignore", "ignore", "pipe", "pipe"];
  const child = spawn("chromium", [...FLAGS, `--user-data-dir=${profile}`, "about:blank"], { stdio });
  await once(child, "spawn");
  const exited = once(child, "exit");
  const call = connectDevTools(child);

  return {
    origin,
    async openPage(rig) {
      const { targetId } = await call("Target.createTarget", { url: `${origin}/${rigs.push(rig) - 1}` });
      const { sessionId } = await call("Target.attachToTarget", { targetId, flatten: true });
      const evaluate = (expression) => call("Runtime.evaluate", { expression, awaitPromise: true }, sessionId);
      await waitFor(() => evaluate("runTest").catch(() => false));
      return { runTest: (suite, name) => evaluate(`runTest(...${JSON.stringify([suite, name, rig.addresses])})`) };
    },
    async close() {
      call("Browser.close");
      await exited;
      server.close();
      await rm(profile, { recursive: true, force: true, maxRetries: 10 });
    },
  };
}
