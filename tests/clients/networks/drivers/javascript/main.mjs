// The driver of the client for JavaScript.
import { once } from "node:events";
import { createInterface } from "node:readline";
import { Client, Rejected } from "../../../../../api/javascript/raftd.js";

const db = new Client({ timeoutMs: Number(process.argv[2]) });
let mirror;

/** @param {string} verb @param {number} ms @param {string} argument */
async function runCall(verb, ms, argument) {
  if (verb === "lock") await db.lock(argument, () => {}, { ttlMs: ms });
  else if (verb === "hold") await db.lock(argument, ({ signal }) => once(signal, "abort"), { ttlMs: ms });
  else if (verb === "mirror") mirror = await db.mirror("", { timeoutMs: ms, ...(argument === "stale" && { consistency: "stale" }) });
  else if (verb === "peek") return `ok ${mirror.connected} ${mirror.get(argument)}`;
  else await db[verb](JSON.parse(argument), { timeoutMs: ms });
  return "ok";
}

console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [, call, verb, ms, argument] = line.match(/^(\S+) (\S+) (\S+) (.*)/);
  runCall(verb, Number(ms), argument).then(
    (outcome) => console.log(call, outcome),
    (error) => console.log(call, error instanceof Rejected ? "rejected" : "failed", error.message),
  );
}
