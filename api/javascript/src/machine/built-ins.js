// Protects the built-in objects that a JSON value leads to. With a client's "__proto__" as `user`, `users[user][field] = value` would
// otherwise change every object of the process, outside any transaction or snapshot.
import { explain } from "./refusal.js";

export function freezeBuiltIns() {
  /** @type {Set<any>} */
  const reachable = new Set([Object, Array, String, Number, Boolean, BigInt, Function]);
  for (const object of reachable) {
    for (const name of Object.getOwnPropertyNames(object)) {
      const value = Object.getOwnPropertyDescriptor(object, name)?.value;
      if (Object(value) === value) reachable.add(value);
    }
  }
  allowOverrides(Object.prototype);
  allowOverrides(Function.prototype);
  for (const object of reachable) Object.freeze(object);
}

/**
 * Turns the members of a prototype into accessors. A frozen plain member would forbid `counts.constructor = 1` on every object.
 * @param {object} prototype
 */
function allowOverrides(prototype) {
  for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (!member.writable || !member.configurable) continue;
    Object.defineProperty(prototype, name, {
      get: () => member.value,
      set(value) {
        if (Reflect.defineProperty(this, name, { value, writable: true, enumerable: true, configurable: true })) return;
        throw explain(new TypeError("a built-in or frozen object cannot be changed"));
      },
    });
  }
}
