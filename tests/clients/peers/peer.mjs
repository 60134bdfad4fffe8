// The peer in JavaScript; ../java_peers_test.py describes its commands.
import { once } from "node:events";
import { Client, Conflict } from "../../../api/javascript/raftd.js";

const db = new Client();

/** @param {string} name */
async function holdLock(name) {
  try {
    await db.lock(name, async ({ fence }) => {
      console.log(String(fence));
      await once(process.stdin.resume(), "end");
    }, { waitMs: 0 });
  } catch (error) {
    if (!(error instanceof Conflict)) throw error;
    process.exitCode = 4;
  }
}

/** @param {string} from @param {string} to */
async function copyValues(from, to) {
  for await (const { key, value } of db.list(from)) await db.put(to + key.slice(from.length), value);
}

const [command, ...rest] = process.argv.slice(2);
await (command === "lock" ? holdLock : copyValues)(...rest);
await db.close();
