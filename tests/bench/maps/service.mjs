// The service whose queries and timers are measured. service.py is its twin.
import { Service } from "../../../api/javascript/machine.js";

const DAY_MS = 86_400_000;
const service = new Service("bench");

const pad = (number) => String(number).padStart(11, "0");
const makePut = (number, value) => ({ op: "put", key: `k${pad(number % 1000)}`, value: pad(number) + value });

service.command("put", (state, { key, value }) => {
  state.set(key, value);
});

service.command("fill_expiring", (state, { start, end, value }) => {
  for (let number = start; number < end; number++) {
    state.set(`t${pad(number)}`, makePut(number, value));
    state.expire(`t${pad(number)}`, DAY_MS);
  }
});

service.command("fill_timers", (state, { start, end, value, at_ms: at }) => {
  for (let number = start; number < end; number++) state.schedule(`t${pad(number)}`, makePut(number, value), { at });
});

function scheduleRecurring(state, number, value, at) {
  state.schedule(`t${pad(number)}`, { op: "recur", number, value, at_ms: at }, { at });
}

service.command("fill_recurring", (state, { start, end, value, at_ms: at }) => {
  for (let number = start; number < end; number++) scheduleRecurring(state, number, value, at);
});

service.command("recur", (state, { number, value, at_ms: at }) => {
  state.set(`k${pad(number % 1000)}`, pad(number) + value);
  scheduleRecurring(state, number, value, at + DAY_MS);
});

service.command("tick", (state, { at_ms: at, left, begin_ms: begin }) => {
  if (left) state.schedule("tick", { op: "tick", at_ms: at + 1000, left: left - 1, begin_ms: begin }, { at });
  else state.set(`late/${begin}`, state.now - begin);
});

service.command("set_alarms", (state, { times_ms: times }) => {
  for (const at of times) state.schedule(`alarm/${at}`, { op: "ring", at_ms: at }, { at });
});

service.command("ring", (state, { at_ms: at }) => {
  state.set(`late/${at}`, state.now - at);
});

service.command("pid", () => process.pid);
service.query("pid", () => process.pid);

service.query("get", (state, { key }) => state.get(key));

service.query("values", (state, { prefix }) => [...state.values(prefix)]);

service.query("report", (state, { seconds }) => {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, seconds * 1000);
});

service.query("crash", () => process.exit(1));

service.run();
