// The types that the modules of the tab Data share.

/** The value of a key. */
interface Value {
    /** Null unless the value is UTF-8. */
    text?: string | null;
    /** Whether `hashmap` stores it as JSON other than a string. */
    isJson?: boolean;
    /** The JSON string from which the text was decoded, with its escapes. */
    json?: string;
    /** Set only if the value was read as bytes. */
    bytes?: Uint8Array;
}

/** A key or a folder. A list omits long values. */
interface Entry {
    /** The key as a string: its text with `hashmap`, one character for each byte with `etcd`. */
    id: string;
    isFolder?: boolean;
    /** The number of keys in a folder. */
    count?: number;
    value?: Value;
    /** The value as `hashmap` has sent it. */
    json?: string;
    size?: number;
    version?: number;
    /** When the key expires, on the page's clock. */
    endsMs?: number;
    /** When a service's timer is due, since 1970. */
    atMs?: number;
    /** The decimal ID of its lease. */
    lease?: string;
}

/** Without a member, the key does not expire. */
interface Expiry {
    /** Whether a key of `hashmap` keeps the time that it has left. */
    keepsTtl?: boolean;
    ttlMs?: number;
    lease?: string;
}

interface KeyFilter {
    prefix: string;
    after?: string;
    /** The separator of folders. */
    folders?: string;
    contains?: string;
    limit?: number;
    /** Longer values are omitted. */
    longest?: number;
}

interface KeyPage {
    entries?: Entry[];
    more: boolean;
    after?: string;
    count?: number;
    /** The store's revision, with `etcd`. */
    revision?: string;
}

/** One key, or all keys with a prefix. */
interface KeyRange {
    key?: string;
    prefix?: string;
}

/** A recorded change of `hashmap`. */
interface KeyChange {
    /** "prefix" is a deletion by prefix whose values were not recorded. */
    kind: "created" | "changed" | "deleted" | "expires" | "purged" | "prefix";
    /** The key, or the deleted prefix. */
    id: string;
    index: number;
    utcMs: number;
    author?: string;
    /** The JSON text of the value before the change. */
    previous?: string;
    /** The JSON text of the value after the change. */
    value?: string;
}

/** A folder that is about to be deleted. */
interface FolderFacts {
    count: number;
    /** The revision at which the keys were counted, with `etcd`. */
    revision?: string;
    /** Whether the history would record the deletion with its values. */
    revertible: boolean;
    /** The number of keys with a TTL, which a revert would not restore. */
    expiring: number;
}

/** A request of this tab. */
type DataRequest<Body = string | Uint8Array> = Omit<ApiRequest, "body"> & { body?: Body; isLong?: boolean };

/** A write of one key, to be confirmed. */
interface KeyWrite {
    verb: string;
    id: string;
    value?: Value;
    seen?: Entry;
    expiry?: Expiry;
    /** Whether the user has uncovered a Secret's value. */
    isRevealed: boolean;
    /** Further sentences about its effects. */
    notes: string[];
}

/** An unsaved edit. `seen` is the entry from which it began. */
interface Draft {
    seen?: Entry;
    key: string;
    text: string;
    isJson: boolean;
    seconds: string;
}

/** A key of a file to import. `at` is its offset in the text. */
interface ImportItem extends Expiry {
    key: Value;
    value: Value;
    /** Whether the file does not state the value's type. */
    isUntyped?: boolean;
    at: number;
}

/** What is known of a file to import so far. */
interface ImportFile {
    warnings: Set<string>;
    /** What the import cannot carry over whole, each with the offset of its first occurrence. */
    losses: Map<string, number>;
    addLoss(cause: string, at: number): void;
    /** The number of keys of Consul's locks, which are left out. */
    consulLocks?: number;
    /** The partition and namespace of Consul's first entry. */
    consulScope?: string;
    /** The cluster's entries for the keys of the file. */
    existing?: Map<string, Entry>;
    /** Whether set takes "untyped" and "unless_ttl". */
    hasGuards?: boolean;
    /** The bytes that the quota leaves. */
    freeBytes?: number;
    text?: string;
    format?: string;
    /** The TTL in milliseconds of each lease that the file grants. */
    leases?: Map<string, number>;
    limits?: Api.Status["accepts"];
}

/** An error at an offset in a text. */
interface TextError extends Error {
    at: number;
}

/** The requests, and the encoding of keys, of one state machine. */
interface KeyCodec {
    isEtcd?: boolean;
    versionName: string;
    keyBytesMax: number;
    toId(text: string): string;
    toText(id: string): string | null;
    toByteString(id: string): string;
    parseValue(response: { text: string; bytes: Uint8Array }): Value;
    listQuery(filter: KeyFilter): string;
    parseList(result: string): KeyPage;
    /** Parses the members of an entry of /v1/kv. */
    parseListed(listed: Record<string, string>): Entry;
    readAtomically(id: string, revision?: number): Promise<Entry | undefined>;
    saveCommand(id: string, value: Value, seen: Entry | undefined, expiry: Expiry): string;
    putOperation(id: string, value: Value, expiry: Expiry): string;
    batchCommand(operations: string[]): string;
    exportLines(entry: Entry, leases: Set<string>): string;
    deleteCommand(id: string, seen: Entry): string;
    deleteFolderCommand(prefix: string, seen: FolderFacts): string;
}

type KeyStore = import("../data/store.js").Store & KeyCodec;
type KeysView = import("../data/keys.js").KeysView;
type DataPanel = import("../data/panel.js").DataPanel;

/** A view of the tab. */
interface PanelView {
    node: HTMLElement;
    queries?: string[];
    store?: KeyStore;
    choose?(): void;
    tick?(): void;
    /** Shows a result. Returns a notice, or undefined to keep the current one. */
    take?(result: string, query: string): string | void;
}

/** A key of `etcd`. Keys and values are base64, and integers are decimal strings. `bytes` replaces a long value in a list. */
interface EtcdPair {
    key: string;
    value?: string;
    bytes?: string;
    mod_revision: string;
    lease?: string;
}

/** The members that the page reads from the results of its own queries. */
interface QueryResult {
    header?: { revision: string };
    kvs?: EtcdPair[];
    changes?: { revision: string }[];
    next?: string;
    compact_revision?: string;
    TTL?: string;
    columns?: string[];
    revertible?: boolean;
    expiring?: number;
}

/** The members that the page reads from the results of its writes. */
interface WriteResult {
    /** Whether the node has not kept the result of a repeated write. */
    isOmitted?: boolean;
    deleted?: number | string;
    restored?: number;
    /** The first keys that a revert changes. */
    keys?: string[];
    /** The first keys whose changes with a TTL or by `add` a revert does not undo. */
    skipped?: string[];
    skipped_count?: number;
    /** False if the history may not keep the revert itself. */
    revertible?: boolean;
    /** The ID of a granted lease. */
    ID?: string;
    /** The outcome of each operation of a transaction, with `hashmap`. */
    results?: { done: boolean }[];
    /** The outcome of each operation of a transaction, with `etcd`. */
    responses?: { response_txn?: { succeeded?: boolean }; response_delete_range?: { deleted?: string } }[];
}

/** What a dialog has done, for the line above the list. */
interface DialogOutcome {
    tone: Tone;
    words: string;
}

/** A key that was pressed in a field, or in an element without `form`. */
type FieldKeyEvent = ElementEvent<KeyboardEvent, HTMLElement & { form?: HTMLFormElement }>;
