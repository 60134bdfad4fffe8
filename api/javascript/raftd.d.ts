// The symbols of `using`, for projects whose `lib` lacks them.
declare global {
  interface SymbolConstructor {
    readonly dispose: unique symbol;
    readonly asyncDispose: unique symbol;
  }
}

/**
 * A client of one cluster. It retries on other nodes, and applies each write at most once.
 *
 * Values are JSON; integers beyond 2^53 are `bigint`. A type argument `T` is not checked at run time.
 * An invalid argument or an unknown option causes a `TypeError`, and a time that is out of range a `RangeError`.
 */
export class Client {
  /** Opens no connection. */
  constructor(options?: ClientOptions);

  /** Returns the value, or `undefined` if the key is absent. */
  get<T = any>(key: string, options?: ReadOptions): Promise<T | undefined>;
  /** Returns the value with its version, or `undefined` if the key is absent. */
  entry<T = any>(key: string, options?: ReadOptions): Promise<Entry<T> | undefined>;
  /** Yields the entries in byte order of their keys. They are one state, which it reads before it yields the first. */
  list<T = any>(prefix?: string, options?: ListOptions): AsyncGenerator<Entry<T>, void, void>;

  /** Stores a value, and returns its `modified`. */
  put(key: string, value: unknown, options?: WriteOptions & Expiry & Condition): Promise<number>;
  /** Stores a value, and returns its `modified`. Throws `Conflict` if the key exists. */
  create(key: string, value: unknown, options?: WriteOptions & Expiry): Promise<number>;
  /** Deletes a key. Returns whether it existed. */
  delete(key: string, options?: WriteOptions & Condition): Promise<boolean>;
  /** Atomically deletes all keys with a prefix, which must not be empty. Returns their number. */
  deletePrefix(prefix: string, options?: WriteOptions): Promise<number>;
  /** Lets a key expire `ttlMs` from now. Returns whether it exists. */
  touch(key: string, ttlMs: number, options?: WriteOptions): Promise<boolean>;
  /**
   * Adds an integer, by default 1, and returns the sum: a number, or beyond 2^53 a `bigint`. An absent key counts as 0.
   * A counter keeps its expiry, so `ttlMs` applies only if it has none.
   */
  add(key: string, by?: number | bigint, options?: WriteOptions & { ttlMs?: number }): Promise<any>;

  // `Keys` is a type parameter so that a subclass or a mock may still declare `update` for one key only.
  // With `| []`, it is inferred as a tuple, whose values are defined even under `noUncheckedIndexedAccess`.
  /** Updates several keys atomically. `change` takes and returns their values in the same order. The options apply to each key. */
  update<T = any, Keys extends readonly string[] | [] = readonly string[]>(
    keys: Keys, change: (values: Values<Keys, T>) => T[] | Promise<T[]>, options: UpdateOptions<T> & { default: T },
  ): Promise<Values<Keys, T>>;
  update<T = any, Keys extends readonly string[] = readonly string[]>(
    keys: Keys, change: (values: (T | undefined)[]) => T[] | Promise<T[]>, options?: UpdateOptions<T>,
  ): Promise<T[]>;
  /**
   * Atomically replaces a value with the result of `change`, and returns that. If another write comes in between, `change` runs
   * again; after the timeout, the call throws `Conflict`. `default` stands for an absent key. A key that expires needs `ttlMs`.
   * Throws `Rejected` if the old value has a number that a double would round.
   */
  update<T = any>(key: string, change: (value: T) => T | Promise<T>, options: UpdateOptions<T> & { default: T }): Promise<T>;
  update<T = any>(key: string, change: (value: T | undefined) => T | Promise<T>, options?: UpdateOptions<T>): Promise<T>;

  /** Returns all recorded changes of a key, newest first. */
  history<T = any>(key: string, options?: ReadOptions): Promise<History<T>>;
  /** Returns all recorded changes of the keys with a prefix, also of those that are deleted by now. */
  historyPrefix<T = any>(prefix: string, options?: ReadOptions): Promise<History<T>>;
  /**
   * Atomically undoes a key's recorded changes from a log index on, or from a time. A number is always an index.
   * Throws `Rejected` if the history does not reach back that far.
   */
  revert(key: string, before: number | Date, options?: RevertOptions): Promise<Reverted>;
  /** Reverts all keys with a prefix, which must not be empty. */
  revertPrefix(prefix: string, before: number | Date, options?: RevertPrefixOptions): Promise<Reverted>;

  /**
   * Yields the present state of a key, and then its changes. The timeout covers the first connection; after it, the watch resumes
   * for as long as the token is valid. A web page can have four streams at once: watches, mirrors, and waits for a result or a lock.
   */
  watch<T = any>(key: string, options?: ReadOptions): Watch<WatchEvent<T>>;
  /** Watches all keys with a prefix. */
  watchPrefix<T = any>(prefix: string, options?: ReadOptions): Watch<WatchEvent<T>>;
  /** Loads all keys with a prefix, and keeps that copy up to date. The options apply only to the loading: a `stale` one needs no majority. */
  mirror<T = any>(prefix: string, options?: ReadOptions): Promise<Mirror<T>>;

  /**
   * Runs `block` while holding a lock, and returns its result. If the lock was lost meanwhile, throws `LockLost` after the block
   * has ended, unless the block throws. The lock is that of `raftctl lock`. It is fair, and not reentrant.
   */
  lock<T>(name: string, block: (lock: Lock) => T | Promise<T>, options?: LockOptions): Promise<T>;

  /**
   * Stores a key, and renews it until the result or the client is closed. If it has expired in an outage, creates it again.
   * The timeout and the signal cover only the first write. A registration does not keep the process alive.
   */
  register(key: string, value: unknown, options?: RegisterOptions): Promise<Registration>;

  /** Sends a command to any state machine. */
  propose<T = any>(command: unknown, options?: WriteOptions): Promise<Result<T>>;
  /** Sends a query to any state machine. */
  query<T = any>(query: unknown, options?: ReadOptions): Promise<Result<T>>;
  /**
   * Yields what `query` returns: now, and whenever the result changes. It may skip results, but never the last, and never goes back.
   * A slow loop gets the newest result. It resumes as `watch` does, and throws `Rejected` as soon as the state machine rejects the query.
   */
  watchQuery<T = any>(query: unknown, options?: ReadOptions): Watch<Result<T>>;
  /** Returns what `query` returns, as soon as the result is truthy, or `until` accepts it. Starts from a linearizable read. */
  waitFor<T = any>(query: unknown, options?: WaitOptions<T>): Promise<Result<T>>;

  /** Ends all calls, watches, mirrors and registrations. Signals and releases all locks, without waiting for their blocks. Can be repeated. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface ClientOptions {
  /** The nodes; in a string, separated by commas or spaces. Default: `RAFTD_URLS`, or ports 8001 to 8003 of 127.0.0.1. */
  urls?: string | readonly string[] | undefined;
  /** Default: `RAFTD_TOKEN`. */
  token?: string | undefined;
  /**
   * Replaces the global `fetch`, for example to present a client certificate. It must obey `init.signal`, and must not retry.
   * In Node, give it a dispatcher with `allowH2: false`, or else one hung connection blocks all requests to its URL.
   */
  fetch?: (url: string, init: RequestInit) => Promise<Response>;
  /** Further headers of each request. */
  headers?: Record<string, string>;
  /** The timeout of calls that have none of their own. Default: 30,000. */
  timeoutMs?: number;
}

export interface CallOptions {
  /** How long to retry; for writes, at most 10 minutes. A silent node can add a quarter. */
  timeoutMs?: number;
  /** Ends the call with the signal's reason, or with `UnknownOutcome` if a write was already sent. */
  signal?: AbortSignal | undefined;
}

export interface ReadOptions extends CallOptions {
  /** Default: `linearizable`. A `stale` read still reflects all that this client has written or read. */
  consistency?: "linearizable" | "lease" | "stale";
}

export interface ListOptions extends ReadOptions {
  /** The highest number of entries. Default: all. */
  limit?: number;
}

export interface WaitOptions<T = any> extends CallOptions {
  /** Returns a truthy value, or a promise of one, to accept a result. Default: `Boolean`, which also accepts `[]` and `{}`. */
  until?: (result: T) => unknown;
  /** How long to wait before throwing `Unavailable`. Default: no limit, once the first read has succeeded within the client's timeout. */
  timeoutMs?: number;
}

export interface WriteOptions extends CallOptions {
  /** Default: a random one. See `UnknownOutcome`. */
  idempotencyKey?: string;
}

export interface Expiry {
  /** The key expires after this time. Without it, the write removes any expiry. */
  ttlMs?: number;
}

export interface Condition {
  /** The result of `entry`. The write throws `Conflict` unless the key still has that version, or with `undefined` is still absent. */
  ifUnchanged?: Entry<unknown> | undefined;
  /** The `modified` that the key must have. Prefer `ifUnchanged`: here, `undefined` means no condition at all. */
  ifModified?: number;
}

/** One value for each key. */
type Values<Keys extends readonly string[], T> = { -readonly [I in keyof Keys]: T };

export interface UpdateOptions<T> extends CallOptions, Expiry {
  default?: T;
}

export interface RevertOptions extends WriteOptions {
  /** Returns the result, but changes nothing. */
  dryRun?: boolean;
}

export interface RevertPrefixOptions extends RevertOptions {
  /** Up to 100 keys that stay as they are. */
  except?: readonly string[];
}

export interface LockOptions extends CallOptions {
  /** How long the lock outlives a holder that has died. Default: 10,000; at least 1,000. */
  ttlMs?: number;
  /** How long to wait for other holders before throwing `Conflict`; 0 tries once. Default: no limit. */
  waitMs?: number;
}

export interface RegisterOptions extends CallOptions {
  /** How long the key outlives a process that has died. Default: 10,000; at least 1,000. */
  ttlMs?: number;
}

export interface Registration {
  /** Stops the renewals, and deletes the key unless it has another value by now. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface Entry<T = any> {
  key: string;
  value: T;
  /** The log index of the key's last change. */
  modified: number;
}

export interface Result<T = any> {
  index: number;
  term: number;
  result: T;
}

export interface History<T = any> {
  /** Newest first. */
  changes: Change<T>[];
  /** The log index from which the changes are complete. */
  since: number;
  /** The time from which they are complete; `undefined` until the cluster has recorded a time. */
  sinceTime: Date | undefined;
}

/**
 * One entry of a history. `expires` means that the key got a time to live, and `purged` that the change's values were erased.
 * `delete_prefix` is a deletion that was too large to record key by key: its `key` is the prefix, and it has no values.
 */
export type Change<T = any> = {
  key: string;
  index: number;
  time: Date;
  /** The name of the writer, if that had one. */
  author: string | undefined;
  /** `undefined` if the key was absent. */
  previous: T | undefined;
} & ({ type: "put"; value: T } | { type: "delete" | "delete_prefix" | "expires" | "purged"; value: undefined });

export interface Reverted {
  /** The first 100 keys that the revert has changed, in byte order. */
  keys: string[];
  /** The number of keys that got an earlier value. */
  restored: number;
  /** The number of keys that were absent before. */
  deleted: number;
  /** The first 100 of `skippedCount` keys with changes that are not undone, because they expire or `add` has written them. */
  skipped: string[];
  skippedCount: number;
  /** False if the history may be too small to undo the revert itself. */
  revertible: boolean;
}

/** After `reset`, all present keys follow as `put`. At `synced`, the events so far add up to the state at `index`. */
export type WatchEvent<T = any> =
  | { type: "reset" }
  | ({ type: "put" } & Entry<T>)
  | { type: "delete"; key: string }
  | { type: "synced"; index: number };

/** The events or results of a watch. It connects at the first `next`. */
export interface Watch<E> extends AsyncGenerator<E, void, void> {
  /**
   * True from the first result or `synced` of a connection until the watch notices its end.
   * A watch of keys notices that only while it is being read. A client always sets it; it is optional so that a plain generator
   * can replace a watch, as in a mock.
   */
  readonly connected?: boolean;
}

/** A live copy of a prefix. It may lag, but never shows part of a transaction. Once its token is revoked, reading it throws. */
export interface Mirror<T = any> extends ReadonlyMap<string, T> {
  /** False from a failure of the connection, or a `stale` start, until the copy has caught up again. */
  readonly connected: boolean;
  /** Waits until the copy has all writes that were acknowledged before the call. */
  sync(options?: CallOptions): Promise<void>;
  /** Yields the mirror whenever it has changed, from this call until it is closed. Each iterator has its own position. */
  changes(options?: Pick<CallOptions, "signal">): AsyncGenerator<Mirror<T>, void, void>;
  /** Waits for a change since `changed` last returned to any caller. Returns false once closed, or after `timeoutMs`, which has no default. */
  changed(options?: CallOptions): Promise<boolean>;
  /** Stops the updates. The last state stays readable. */
  close(): void;
  [Symbol.dispose](): void;
}

export interface Lock {
  /** The fencing token: each later holder has a higher one. */
  readonly fence: number;
  /** Aborts when the block must stop: the lock is lost or released, or the caller's signal has aborted. */
  readonly signal: AbortSignal;
}

/** The base class of the errors below. */
export class RaftdError extends Error {}

/** The call had no effect, and never will. */
export class Rejected extends RaftdError {
  constructor(code: string, detail: string, status?: number, refusal?: Refusal);
  /** A code of raftd or of the client. Codes are stable, while the words of `detail` may change. */
  readonly code: string;
  readonly detail: string;
  /** The HTTP status, if a response reported the error. */
  readonly status: number | undefined;
  /** Present only if a handler of a service has thrown `Refused`. */
  readonly refusal?: Refusal | undefined;
}

/** The options that a service has passed to `Refused`. */
export interface Refusal {
  code?: string;
  data?: any;
}

/** A condition did not hold (`condition_failed`), or the wait for a lock is over (`locked`). */
export class Conflict extends Rejected {}

/** No node served the call in time. `code` is that of the last error response, or else of the last failure. */
export class Unavailable extends Rejected {}

/** The write may have been applied, or still may be. Repeat it with `idempotencyKey`: a success or a service's rejection settles it. */
export class UnknownOutcome extends RaftdError {
  constructor(idempotencyKey: string, cause: unknown);
  readonly idempotencyKey: string;
}

/** The command was applied at `index`, but the response was lost, and the cluster has not kept the result. */
export class ResultOmitted extends RaftdError {
  constructor(index: number);
  readonly index: number;
}

/** The lock was lost before its block ended, so another holder may have run at the same time. */
export class LockLost extends RaftdError {
  constructor(lockName: string, cause: unknown);
}
