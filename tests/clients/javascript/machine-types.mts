// Compiled, never run: the same checks as in types.mts, for raftd-client/machine.
import * as declared from "../../../api/javascript/machine.js";
import { Machine, Service } from "../../../api/javascript/src/machine/machine.js";
import { Refused } from "../../../api/javascript/src/machine/refusal.js";
import { ServiceState } from "../../../api/javascript/src/machine/service-state.js";
import { Transaction } from "../../../api/javascript/src/machine/transaction.js";

export const implemented: typeof declared = { Machine, Refused, Service };
export const allMembersAreDeclared = (name: keyof Transaction): keyof declared.State => name;
export const allServiceMembersAreDeclared = (name: keyof ServiceState): keyof declared.ServiceState => name;

const bank = new declared.Machine("bank", { version: "2" });
bank.command("deposit", (state, { to, amount }) => state.set(to, (state.get(to) ?? 0) + amount));
bank.query("total", (state) => [...state.values<number>()].reduce((sum, balance) => sum + balance, 0));
export const total: number = bank.sandbox().query({ op: "total" });

// @ts-expect-error: A key is a string.
bank.query("balance", (state, { account }: { account: number }) => state.get(account));
// @ts-expect-error: The key may be absent.
bank.query("length", (state) => state.get<string>("key").length);

const shop = new declared.Service("shop");
interface Release {
  op: "release";
  seat: string;
}
shop.privateCommand("release", (state, release: Release) => state.schedule("again", release, { at: state.now + 1 }));
shop.command("hold", (state, { seat }) => state.schedule(`release/${seat}`, { op: "release", seat }, { afterMs: 600_000 }));
shop.query("newest", (state) => [...state.values<number>("bid/", { start: "bid/9", reverse: true }), ...state.keys("bid/", "bid/1")]);

// @ts-expect-error: A timer has one time.
shop.command("twice", (state) => state.schedule("key", { op: "release" }, { afterMs: 1, at: 1 }));
// @ts-expect-error: The option has a unit.
shop.command("after", (state) => state.schedule("key", { op: "release" }, { after: 1 }));
// @ts-expect-error: Only a Service has timers.
bank.command("later", (state) => state.schedule("key", { op: "deposit" }, { afterMs: 1 }));
// @ts-expect-error: Only a Service has descending ranges.
bank.query("last", (state) => state.keys("", { reverse: true }));

// A handler for a `State` fits both classes.
const count: declared.Handler = (state: declared.State) => state.size;
shop.query("count", count);
export const shopAsMachine: declared.Machine = shop;
export function addHandlers(program: declared.Machine | declared.Service) {
  program.query("count", count);
  program.command<{ key: string }>("remove", (state, { key }) => state.delete(key));
  program.command("clear", (state, { key }) => state.delete(key));
}

export class LoggedService extends declared.Service {
  override command<Arguments>(op: string, handler: declared.Handler<Arguments>) {
    super.command<Arguments>(op, (state, args) => [op, handler(state, args)]);
  }

  override query(op: string, handler: (state: declared.State, args: any) => unknown) {
    super.query(op, handler);
  }
}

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

// Programs call `privateCommand` through the type, so it cannot be optional for classes that implement it.
export const single: declared.Service = new declared.Service("shop", { queryProcess: false });
single.privateCommand("count", (state) => state.size);
// @ts-expect-error: The option is a boolean.
new declared.Service("shop", { queryProcess: "no" });
