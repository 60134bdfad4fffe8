// A service that records each run of a timer. Tests edit the constants. ../python has its twin.
import { Service } from "raftd-client/machine";

const VERSION = 1;
const HAS_HANDLER = 1;
const FAILS = 0;
const service = new Service("alarms");

function setTimer(state, slot, name, seconds) {
  const afterMs = Math.round(seconds * 1000);
  state.schedule(`timer/${slot}`, { op: "ring", name, at: state.now + afterMs }, { afterMs });
}

// Returns the name of the timer that was waiting.
service.command("cancel", (state, { slot }) => {
  const cancelled = state.get(`timer/${slot}`)?.name;
  state.delete(`timer/${slot}`);
  return cancelled;
});

// Returns the name of the timer that it replaces.
service.command("schedule", (state, { slot, name, seconds }) => {
  const replaced = state.get(`timer/${slot}`)?.name;
  setTimer(state, slot, name, seconds);
  return replaced;
});

function ring(state, { name, at }) {
  state.set(`rung/${name}`, [...(state.get(`rung/${name}`) ?? []), { index: state.index, early: state.now < at }]);
  if (FAILS) throw new TypeError(name);
  if (name.startsWith("tick-")) setTimer(state, "tick", `tick-${Number(name.slice(5)) + 1}`, 0.05);
}

if (HAS_HANDLER) service.privateCommand("ring", ring);

service.query("dump", (state, { prefix }) => Object.fromEntries(state.entries(prefix)));

service.query("version", () => VERSION);

service.run();
