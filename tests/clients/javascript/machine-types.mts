// Compiled, never run: the same checks as in types.mts, for raftd-client/machine.
import * as declared from "../../../api/javascript/machine.js";
import { Machine, Service } from "../../../api/javascript/src/machine/machine.js";
import { Refused } from "../../../api/javascript/src/machine/refusal.js";
import { Transaction } from "../../../api/javascript/src/machine/transaction.js";

export const implemented: typeof declared = { Machine, Refused, Service };
export const allMembersAreDeclared = (name: keyof Transaction): keyof declared.State => name;

const bank = new declared.Machine("bank", { version: "2" });
bank.command("deposit", (state, { to, amount }) => state.set(to, (state.get(to) ?? 0) + amount));
bank.query("total", (state) => [...state.values<number>()].reduce((sum, balance) => sum + balance, 0));
export const total: number = bank.sandbox().query({ op: "total" });

// @ts-expect-error: A key is a string.
bank.query("balance", (state, { account }: { account: number }) => state.get(account));
// @ts-expect-error: The key may be absent.
bank.query("length", (state) => state.get<string>("key").length);

export class WithFields extends declared.Refused {
  code = 409;
  override data = "seat";
}

export class WithGetters extends declared.Refused {
  #code: number;

  constructor(message: string, options: ErrorOptions & { code: number }) {
    super(message, options);
    this.#code = options.code;
  }

  get code() {
    return this.#code;
  }

  override get data() {
    return this.message;
  }
}

export class WithParameter extends declared.Refused {
  constructor(readonly code: "taken" | "closed") {
    super(code);
  }
}

export class WithOptions extends declared.Refused {
  constructor(seat: number) {
    super("the seat is taken", { code: "taken", data: { seat } });
  }
}
export const details: [string, unknown] = [new WithOptions(1).code, new declared.Refused().data];
// @ts-expect-error: The code for a client is a string.
new declared.Refused("the seat is taken", { code: 409 });
