// The `put` of hashmap as a program.
import { Machine } from "../../../api/javascript/machine.js";

const map = new Machine("map");
map.command("put", (state, { key, value }) => state.set(key, value));
map.run();
