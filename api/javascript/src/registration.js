// A key that lives as long as its process.
import { decode, encode } from "./json.js";
import { Lease, RENEW_AFTER } from "./lease.js";
import { Scope, sleepInBackground } from "./scope.js";

export class Registration {
  #lease;
  #scope;

  /**
   * @param {import("./transport.js").Transport} transport @param {string} key @param {unknown} value
   * @param {import("../raftd.js").RegisterOptions} options
   */
  constructor(transport, key, value, options) {
    this.#lease = new Lease(transport, key, decode(encode(value)), options); // The caller may modify its own object later.
    this.#scope = new Scope(transport.closed);
  }

  /** @param {AbortSignal} [signal] */
  async start(signal) {
    await this.#lease.create({ signal, overwrite: true });
    this.#keepRenewing();
  }

  release() {
    this.#scope.abort();
    return this.#lease.release();
  }

  async #keepRenewing() {
    const { signal } = this.#scope;
    const { ttlMs } = this.#lease;
    while (!signal.aborted) {
      await sleepInBackground(ttlMs * RENEW_AFTER, signal);
      try {
        if (!(await this.#lease.renew({ signal, timeoutMs: ttlMs }))) await this.#lease.create({ signal, role: "renewal" });
      } catch {
        // Even a rejection may pass, as after a restore or with a full disk.
      }
    }
  }
}
