// A service for a bank that stores random IDs. Tests edit FEE, or turn it into a Machine. ../python has its twin.
import { randomUUID } from "node:crypto";
import { Refused, Service } from "raftd-client/machine";

const FEE = 1;
const ledger = new Service("ledger");

ledger.command("put", (state, { values, seconds = null }) => {
  for (const [key, value] of Object.entries(values)) {
    state.set(key, value);
    state.expire(key, seconds === null ? null : seconds * 1000);
  }
  return state.size;
});

ledger.command("transfer", (state, { name, source, target, amount }) => {
  const payer = state.get(`account/${source}`);
  payer.balance -= amount + FEE;
  const receipt = { id: randomUUID(), name, source, target, amount, fee: FEE, left: payer.balance };
  state.set(`receipt/${receipt.id}`, receipt);
  // With another fee, some accepted amounts are refused, and the reverse.
  if ((amount + FEE) % 5 === 0) throw new Refused("blocked amount", { code: "blocked", data: { case: randomUUID() } });
  state.get("account/fees").balance += FEE;
  state.get(`account/${target}`).balance += amount;
  return receipt;
});

ledger.command("defer", (state, { key, command, seconds }) => {
  state.schedule(key, command, { afterMs: seconds * 1000 });
});

ledger.query("dump", (state, { prefix = "" }) => Object.fromEntries(state.entries(prefix)));

ledger.query("describe", (state) => ({ keys: state.size, fee: FEE }));

ledger.run();
