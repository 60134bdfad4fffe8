// The errors that callers see. raftd.d.ts documents them.

export class RaftdError extends Error {
  name = "RaftdError";
}

export class Rejected extends RaftdError {
  name = "Rejected";

  /** @param {string} code @param {string} detail @param {number} [status] @param {import("../raftd.js").Refusal} [refusal] */
  constructor(code, detail, status, refusal) {
    super(`${code}: ${detail}`);
    this.code = code;
    this.detail = detail;
    this.status = status;
    if (refusal) this.refusal = refusal;
  }
}

export class Conflict extends Rejected {
  name = "Conflict";
}

export class Unavailable extends Rejected {
  name = "Unavailable";
}

export class UnknownOutcome extends RaftdError {
  name = "UnknownOutcome";

  /** @param {string} idempotencyKey @param {unknown} cause */
  constructor(idempotencyKey, cause) {
    super(`the write with the idempotency key "${idempotencyKey}" may or may not take effect (${describeCause(cause)})`, { cause });
    this.idempotencyKey = idempotencyKey;
  }
}

export class ResultOmitted extends RaftdError {
  name = "ResultOmitted";

  /** @param {number} index */
  constructor(index) {
    super(`the command was applied at index ${index}, but its result was not kept`);
    this.index = index;
  }
}

export class LockLost extends RaftdError {
  name = "LockLost";

  /** @param {string} lockName @param {unknown} cause */
  constructor(lockName, cause) {
    super(`the lock "${lockName}" was lost (${describeCause(cause)})`, { cause });
  }
}

/** @param {unknown} cause */
function describeCause(cause) {
  return cause instanceof Error ? cause.message : String(cause);
}
