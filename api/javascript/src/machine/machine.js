// The class that a program uses. machine.d.ts documents its methods.
import { relative } from "node:path";
import { isatty } from "node:tty";
import { freezeBuiltIns } from "./built-ins.js";
import { Handlers } from "./handlers.js";
import { Protocol } from "./protocol.js";
import { Sandbox } from "./sandbox.js";
import { hashSources, isCalledFromMainFile } from "./sources.js";
import { redirectOutput, serveMessages, writeLog } from "./stdio.js";

export class Machine {
  #name;
  #version;
  #commands = new Handlers("command", "commands", "/v1/propose");
  #queries = new Handlers("query", "queries", "/v1/query");

  /** @param {string} name @param {{ version?: string }} options */
  constructor(name, { version, ...unknown } = {}) {
    if (Object.keys(unknown).length > 0) throw new TypeError("the options of a machine must be an object with only a version");
    this.#name = checkLabel("name", name);
    this.#version = version === undefined ? undefined : checkLabel("version", version);
    this.#commands.other = this.#queries;
    this.#queries.other = this.#commands;
  }

  /** @param {string} op @param {import("./handlers.js").Handler} handler */
  command(op, handler) {
    this.#commands.add(op, handler);
  }

  /** @param {string} op @param {import("./handlers.js").Handler} handler */
  query(op, handler) {
    this.#queries.add(op, handler);
  }

  sandbox() {
    return new Sandbox(this.#commands, this.#queries);
  }

  run() {
    if (!isCalledFromMainFile()) return;
    if (isatty(0)) {
      writeLog(`This is a state machine for raftd. Run it with:\n  raftd --machine 'exec:node ${relative(".", process.argv[1])}'\n`);
      process.exit(2);
    }
    redirectOutput();
    // A service manager signals all processes of the service, but the node still needs its last snapshot.
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => {});
    const protocol = new Protocol(this.#name, this.#version ?? hashSources(), this.#commands, this.#queries);
    freezeBuiltIns();
    serveMessages((request) => protocol.respond(request));
    process.exit(0);
  }
}

/** @param {string} what @param {unknown} label */
function checkLabel(what, label) {
  if (typeof label === "string" && /^[\w.-]{1,64}$/.test(label)) return label;
  throw new TypeError(`the ${what} of a machine must be a string of 1 to 64 letters, digits, '.', '_' or '-'`);
}
