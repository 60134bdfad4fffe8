import { isInputPipe, redirectOutput } from "./src/machine/stdio.js";

export { Machine } from "./src/machine/machine.js";
export { Refused } from "./src/machine/refusal.js";

// The program may print before it calls `run`. Without a pipe there is no node, so a unit test keeps its standard output.
if (isInputPipe()) redirectOutput();
