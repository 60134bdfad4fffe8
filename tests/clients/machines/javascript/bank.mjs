// A bank that writes before it validates, so that every failed transfer needs a rollback. ../python has its twin.
import { Machine, Refused } from "raftd-client/machine";

const FEE = 1;
const bank = new Machine("bank");

bank.command("create", (state, { balances }) => {
  for (const [account, balance] of Object.entries(balances)) state.set(`account/${account}`, { balance });
});

bank.command("transfer", (state, { name, source, target, amount }) => {
  const payer = state.get(`account/${source}`);
  payer.balance -= amount + FEE;
  const receipt = { source, target, amount, fee: FEE, left: payer.balance };
  state.set(`receipt/${name}`, receipt);
  if (payer.balance < 0) throw new Refused("insufficient funds");
  // With another fee, some accepted amounts are rejected, and the reverse.
  if ((amount + FEE) % 5 === 0) throw new Refused("blocked amount");
  state.get("account/fees").balance += FEE;
  state.get(`account/${target}`).balance += amount;
  return receipt;
});

bank.query("dump", (state, { prefix }) =>
  Object.fromEntries(Array.from(state.entries(prefix), ([key, value]) => [key.slice(prefix.length), value])),
);

bank.run();
