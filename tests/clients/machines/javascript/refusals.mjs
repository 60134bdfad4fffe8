// A `Service` or `Machine`, as the variable CLASS selects, with each kind of subclass that gives `Refused` a code or data.
import * as library from "raftd-client/machine";

const { Refused } = library;

class CodeGetter extends Refused {
  get code() {
    return "own";
  }
}

class DataGetter extends Refused {
  get data() {
    return "own";
  }
}

class PrivateSetter extends Refused {
  #code;

  constructor(message, options) {
    super(message, options);
    this.code = "own";
  }

  get code() {
    return this.#code;
  }

  set code(code) {
    this.#code = code;
  }
}

class PublicSetter extends Refused {
  get code() {
    return this.upperCode;
  }

  set code(code) {
    this.upperCode = code.toUpperCase();
  }
}

class Fields extends Refused {
  code = "own";
  data = "own";
}

class Assignments extends Refused {
  constructor(message, options) {
    super(message, options);
    this.code = this.data = "own";
  }
}

class Default extends Refused {}
Default.prototype.code = "own";

const CLASSES = { Refused, CodeGetter, DataGetter, PrivateSetter, PublicSetter, Fields, Assignments, Default };
const makeRefusal = (name) => new CLASSES[name]("no", { code: "option", data: "option" });

const program = new library[process.env.CLASS]("refusals");
program.command("inspect", (state, { name }) => {
  const refusal = makeRefusal(name);
  return [refusal.code ?? null, refusal.data ?? null, Object.keys(refusal)];
});
program.command("throw", (state, { name }) => {
  throw makeRefusal(name);
});
program.run();
