import { isStartedByNode } from "./src/machine/parent.js";
import { redirectOutput } from "./src/machine/stdio.js";

export { Machine, Service } from "./src/machine/machine.js";
export { Refused } from "./src/machine/refusal.js";

// The program may print before it calls `run`. Without a node, the import changes nothing.
if (isStartedByNode()) redirectOutput();
