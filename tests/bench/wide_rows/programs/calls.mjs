// Makes the same calls by the client and by node:http: calls.mjs URL. For each line "LOAD SIDE", it prints the CPU seconds of one call.
import { deepStrictEqual } from "node:assert";
import { Agent, request } from "node:http";
import { createInterface } from "node:readline";
import { Client } from "../../../../api/javascript/raftd.js";

/** @typedef {{get(key: string): Promise<unknown>, put(key: string, value: unknown): Promise<unknown>}} Side */
/** @typedef {{callers: number, calls: number, call(side: Side): Promise<unknown>}} Load `calls` counts those of one caller. */

const url = process.argv[2];
const { hostname, port } = new URL(url);
const agent = new Agent({ keepAlive: true });

/** @param {string} path @param {object} message @returns {Promise<any>} */
function post(path, message) {
  return new Promise((resolve, reject) => {
    const options = { agent, hostname, port, path, method: "POST", headers: { "Content-Type": "application/json" } };
    request(options, (response) => {
      const chunks = [];
      response.on("data", (chunk) => chunks.push(chunk)).on("error", reject).on("end", () => {
        const text = Buffer.concat(chunks).toString();
        if (response.statusCode === 200) resolve(JSON.parse(text).result);
        else reject(new Error(text));
      });
    }).on("error", reject).end(JSON.stringify(message));
  });
}

const client = new Client({ urls: url });
/** @type {Record<string, Side>} */
const sides = {
  client,
  http: {
    get: async (key) => (await post("/v1/query", { op: "get", key })).value,
    put: (key, value) => post("/v1/propose", { op: "set", key, value }),
  },
};

// About 100 KB.
const document = Array.from({ length: 1000 }, (_, id) => ({ id, name: `sensor ${id}`, mean: id / 7, position: [Math.sin(id), Math.cos(id)] }));
for (const [key, value] of Object.entries({ small: "x".repeat(100), document })) {
  await client.put(key, value);
  for (const side of Object.values(sides)) deepStrictEqual(await side.get(key), value);
}

/** @type {Record<string, Load>} */
const loads = {
  get: { callers: 64, calls: 100, call: (side) => side.get("small") },
  read: { callers: 1, calls: 60, call: (side) => side.get("document") },
  write: { callers: 1, calls: 100, call: (side) => side.put("document", document) },
};

for await (const line of createInterface(process.stdin)) {
  const [load, side] = line.split(" ");
  const { callers, calls, call } = loads[load];
  const begun = process.cpuUsage();
  await Promise.all(Array.from({ length: callers }, async () => {
    for (let i = 0; i < calls; i++) await call(sides[side]);
  }));
  const { user, system } = process.cpuUsage(begun);
  console.log((user + system) / 1e6 / callers / calls);
}
await client.close();
