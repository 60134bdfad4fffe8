import { webcrypto } from "node:crypto";
import { isInputPipe, redirectOutput } from "./src/machine/stdio.js";

export { Machine, Service } from "./src/machine/machine.js";
export { Refused } from "./src/machine/refusal.js";

// Debian 12 has Node 18, which lacks this global. The first large integer would end the program on every node.
globalThis.crypto ??= webcrypto;

// The program may print before it calls `run`. Without a pipe there is no node, so a unit test keeps its standard output.
if (isInputPipe()) redirectOutput();
