// A service whose requests list the calls of the state. ../python has its twin.
import { Refused, Service } from "raftd-client/machine";

const STEPS = {
  get: (state, key) => state.get(key),
  has: (state, _, keys) => keys.map((key) => state.has(key)),
  size: (state) => state.size,
  list(state, prefix, { limit, ...range }) {
    const found = [];
    for (const entry of state.entries(prefix, range)) if (found.push(entry) === limit) break;
    return found;
  },
  set: (state, key, value) => state.set(key, value),
  delete: (state, key) => void state.delete(key),
  expire: (state, key, seconds) => (state.has(key) ? state.expire(key, seconds && seconds * 1000) : null),
  schedule: (state, key, { steps, seconds }) => state.schedule(key, { op: "fire", steps }, { at: seconds * 1000 }),
  refuse() {
    throw new Refused("no");
  },
  fail: (state, key) => state.schedule(key, { op: "absent" }, { afterMs: 1000 }),
};

function run(state, { steps }) {
  return steps.map(([name, ...args]) => STEPS[name](state, ...args) ?? null);
}

const service = new Service("steps");
service.command("run", run);
service.query("run", run);
service.privateCommand("fire", run);
service.run();
