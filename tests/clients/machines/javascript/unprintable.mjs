// A program whose exceptions are hard to describe, in a runtime that lacks diagnostics. Its argument is Service or Machine.
import { promiseHooks } from "node:v8";
import * as machine from "raftd-client/machine";

function fail() {
  throw new Error("not implemented");
}

/** Returns the error, with a getter that throws. */
function breakMember(error, name) {
  return Object.defineProperty(error, name, { get: fail });
}

promiseHooks.onInit = process.getActiveResourcesInfo = fail;
const program = new machine[process.argv[2]]("unprintable");

for (const name of ["stack", "constructor", "code"]) {
  program.command(name, () => {
    throw breakMember(new Error(), name);
  });
}

program.command("cause", () => {
  throw breakMember(new machine.Refused("taken"), "cause");
});

const unprintable = { [Symbol.for("nodejs.util.inspect.custom")]: fail };

program.command("refuse", () => {
  throw new machine.Refused("taken", { cause: unprintable });
});

program.command("later", () => {
  setTimeout(() => {
    throw unprintable;
  });
});

program.run();
