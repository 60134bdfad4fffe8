// A service whose handlers wait for the test. ../python has its twin.
import { existsSync, writeFileSync } from "node:fs";
import { Service } from "raftd-client/machine";

const service = new Service("gated");
const sleeper = new Int32Array(new SharedArrayBuffer(4));

/** Reports the process, and waits while the file exists. */
function waitAt(gate) {
  writeFileSync(`${gate}.pid`, String(process.pid));
  while (existsSync(gate)) Atomics.wait(sleeper, 0, 0, 5);
}

function count(state, { gate, early }) {
  if (early) state.get("count");
  waitAt(gate);
  state.set("count", (state.get("count") ?? 0) + 1);
  return state.get("count");
}

service.command("count", count);
service.query("count", count);
service.run();
