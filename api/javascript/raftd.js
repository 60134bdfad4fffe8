export { Client } from "./src/client.js";
export { Conflict, LockLost, RaftdError, Rejected, ResultOmitted, Unavailable, UnknownOutcome } from "./src/errors.js";
