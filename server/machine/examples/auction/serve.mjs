// Serves the page, the client library and the nodes' URLs: node serve.mjs ADDRESS PORT URLS. Any web server can do that instead.
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";

const [address, port, urls] = process.argv.slice(2);
const library = new URL(".", import.meta.resolve("raftd-client"));
const modules = ["raftd.js", ...readdirSync(new URL("src", library)).map((name) => `src/${name}`)].filter((name) => name.endsWith(".js"));

const files = new Map([
  ["/", ["text/html", readFileSync(new URL("index.html", import.meta.url))]],
  ["/page.mjs", ["text/javascript", readFileSync(new URL("page.mjs", import.meta.url))]],
  ["/urls", ["text/plain", urls]],
]);
for (const name of modules) files.set(`/raftd-client/${name}`, ["text/javascript", readFileSync(new URL(name, library))]);

createServer((request, response) => {
  const [type, body] = files.get(request.url.split("?")[0]) ?? ["text/plain"];
  response.writeHead(body ? 200 : 404, { "Content-Type": type }).end(body);
}).listen(Number(port), address, () => console.log(`The auction's page is at http://localhost:${port}/`));

for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit()); // A container's first process has no default handlers.
