// The driver of the client for JavaScript.
import { createInterface } from "node:readline";
import { Client, Rejected } from "../../../../../api/javascript/raftd.js";

const db = new Client({ timeoutMs: Number(process.argv[2]) });

/** @param {string} verb @param {number} ms @param {string} argument */
async function runCall(verb, ms, argument) {
  if (verb === "lock") await db.lock(argument, () => {}, { ttlMs: ms });
  else await db[verb](JSON.parse(argument), { timeoutMs: ms });
}

console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [, call, verb, ms, argument] = line.match(/^(\S+) (\S+) (\S+) (.*)/);
  runCall(verb, Number(ms), argument).then(
    () => console.log(call, "ok"),
    (error) => console.log(call, error instanceof Rejected ? "rejected" : "failed", error.message),
  );
}
