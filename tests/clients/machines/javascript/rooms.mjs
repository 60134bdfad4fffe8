// A service with queries that wait, crash and count their runs. ../python has its twin.
import { once } from "node:events";
import { appendFileSync, existsSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { Service } from "raftd-client/machine";

await once(createServer().listen(Number(process.env.ROOMS_PORT ?? 0), "127.0.0.1"), "listening");
const service = new Service("rooms");
const sleeper = new Int32Array(new SharedArrayBuffer(4));

service.command("put", (state, { values }) => {
  for (const [key, value] of Object.entries(values)) state.set(key, value);
});

service.command("pid", () => process.pid);
service.query("pid", () => process.pid);

// Creates the file, and reads once it is deleted.
service.query("held", (state, { gate, prefix }) => {
  writeFileSync(gate, "");
  while (existsSync(gate)) Atomics.wait(sleeper, 0, 0, 5);
  return Object.fromEntries(state.entries(prefix));
});

service.query("crash", () => process.exit(7));

// Adds a byte to the file.
service.query("room", (state, { name, tally }) => {
  appendFileSync(tally, "x");
  return [state.get(name) ?? null, ...state.values(`${name}/`)];
});

function newest(state, { prefix, start, limit }) {
  const found = [];
  for (const entry of state.entries(prefix, { start, reverse: true })) if (found.push(entry) === limit) break;
  return found;
}

service.command("newest", newest);
service.query("newest", newest);
service.run();
