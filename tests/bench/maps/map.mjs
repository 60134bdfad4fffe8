// The `put` of hashmap as a program: map.mjs Machine|Service write|read|work.
import { Machine, Service } from "../../../api/javascript/machine.js";

const [kind, handler] = process.argv.slice(2);
const map = kind === "Service" ? new Service("map") : new Machine("map");

function readCpuMicroseconds() {
  const { user, system } = process.cpuUsage();
  return user + system;
}

map.command("put", (state, { key, value }) => {
  if (handler === "read") {
    // A service would omit the write of an unchanged value.
    value = state.get(key).slice(1) + value[state.index % value.length];
  } else if (handler === "work") {
    const end = readCpuMicroseconds() + 1000;
    while (readCpuMicroseconds() < end);
  }
  state.set(key, value);
});

map.command("fill", (state, { start, end, value }) => {
  for (let number = start; number < end; number++) state.set(`k${String(number).padStart(11, "0")}`, value);
});

map.run();
