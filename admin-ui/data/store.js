// Reads and writes the keys of `hashmap` and `etcd`. Values go through /v1/kv. Queries and commands serve where a path
// cannot: for folders and search, for keys that no URL can name, and to keep a lease.

import { may, principal } from "../principal.js";
import { items, members, reveal, textWords } from "../raw.js";
import { addParameter, makeProposal, makeWrite, queryObject, readPath, runQuery, send } from "./client.js";
import {
    decodeUtf8, encodeUtf8, fromBase64, fromBytes, fromByteString, fromJson, isBinary, toBase64, toBytes, toByteString,
    toJson, toOneLine,
} from "./value.js";

export const longestListed = 500; // Bytes of a value in a list.
const historyLevel = 8;
const txnKeysMax = 100000; // A transaction of `etcd` may always compare and delete this many keys.

/**
 * Returns true if the state machine records the changes of its keys at that feature level.
 * @param {string} machine
 * @param {number} level
 */
export const keepsHistory = (machine, level) => machine === "hashmap" && level >= historyLevel;

/** @param {Grant} grant */
export const isPrefix = (grant) => "prefix" in grant || "prefix_base64" in grant;
/** @type {(sign: string) => (byte: string) => string} */
const escapeByte = (sign) => (byte) => sign + byte.charCodeAt(0).toString(16).padStart(2, "0").toUpperCase();
/** @param {string} id */
const quote = (id) => reveal(JSON.stringify(id));

// Each subclass adds the members of a KeyCodec.
export class Store {
    /** @type {string | undefined} */
    queryPath; // Replaces /v1/query.
    hasHistory = false; // Whether it takes the queries `history` and `revertible`, and the command `revert`.

    /**
     * Returns the key for display, with invisible characters and bytes that are not UTF-8 as escapes.
     * @this {KeyStore}
     * @param {string} id
     */
    label(id) {
        const text = this.toText(id);
        return text === null ? id.replace(/[^ -[\]-~]/g, escapeByte("\\x")) : textWords(text);
    }

    /**
     * Returns the key's URL, or null if it has none. Browsers and proxies normalize paths, so only a key that offers
     * them nothing to change stands there.
     * @this {KeyStore}
     * @param {string} id
     */
    pathOf(id) {
        if (/^$|\0/.test(id) || !id.isWellFormed()) return null;
        const isFragile = /(^|\/)\.{0,2}(\/|$)|[\\;%?#\t\r\n]| $/.test(id);
        return `v1/kv/${isFragile ? "?key=" : ""}${this.toByteString(id).replace(/[^\w.~/:@,-]/g, escapeByte("%"))}`;
    }

    /**
     * Returns the ids of the prefixes with that access, or undefined for all keys. Each write also reads.
     * @this {KeyStore}
     * @param {"read" | "write"} [access]
     */
    prefixes(access = "read") {
        const grants = principal()
            ?.prefixes?.filter(isPrefix)
            .map((one) => [one.prefix_base64 ? atob(one.prefix_base64) : this.toId(one.prefix), one.access]);
        /** @param {string} id @param {Grant["access"]} than */
        const hasMore = (id, than) => grants.some(([prefix, granted]) => granted !== than && id.startsWith(prefix));
        const ids = grants
            ?.map(([id]) => id)
            .filter((id) => hasMore(id, "write_only") && (access === "read" || hasMore(id, "read")));
        if (ids && !ids.includes("")) return [...new Set(ids)].sort();
    }

    /**
     * @this {KeyStore}
     * @param {"read" | "write"} access
     * @param {string} id
     */
    allows(access, id) {
        return may(access) && (this.prefixes(access)?.some((prefix) => id.startsWith(prefix)) ?? true);
    }

    /**
     * @this {KeyStore}
     * @param {KeyFilter} filter
     */
    async list(filter) {
        return this.parseList(await runQuery(this.listQuery(filter), this.queryPath));
    }

    /**
     * Returns all keys with the prefix, as one state.
     * @this {KeyStore}
     * @param {string} prefix
     * @param {AbortSignal} signal
     */
    async listWhole(prefix, signal) {
        const [inUrl] = prefix.split(/[\0\p{Cs}]/u); // No URL can name the rest.
        const key = this.toByteString(inUrl).replace(/\W/g, escapeByte("%"));
        const { text } = await send({ path: readPath(`v1/kv/?key=${key}&prefix&whole&meta`), isLong: true }, signal);
        const { entries, more } = members(text);
        if (more !== "false") throw new Error("The response is incomplete.");
        return items(entries)
            .map((item) => this.parseListed(members(item)))
            .filter(({ id }) => id.startsWith(prefix));
    }

    /**
     * A key is the first of all keys with itself as their prefix.
     * @this {KeyStore}
     * @param {string} id
     */
    entryQuery(id) {
        return this.listQuery({ prefix: id, limit: 1, longest: longestListed });
    }

    /**
     * @this {KeyStore}
     * @param {string} id
     * @param {string} result
     */
    parseEntry(id, result) {
        return this.parseList(result).entries.find((entry) => entry.id === id);
    }

    /**
     * @this {KeyStore}
     * @param {string} id
     * @returns {Promise<Entry | undefined>}
     */
    async read(id) {
        const entry = this.parseEntry(id, await runQuery(this.entryQuery(id), this.queryPath));
        if (!entry) return undefined;
        const path = entry.version && this.pathOf(id);
        const response =
            path && (await send({ path: readPath(path), headers: { Accept: "application/json" } }).catch(() => null));
        if (response?.headers?.get("ETag") === `"${entry.version}"`) return { ...entry, value: this.parseValue(response) };
        return this.readAtomically(id);
    }

    /**
     * Returns the request that writes a value if the key is still as `seen`, or still absent if that is undefined.
     * @this {KeyStore}
     * @param {string} id
     * @param {Value} value
     * @param {Entry | undefined} seen
     * @param {Expiry} expiry
     */
    saveRequest(id, value, seen, expiry) {
        const keepsExpiry = expiry.lease || expiry.keepsTtl;
        const needsCommand = !this.pathOf(id) || keepsExpiry || isBinary(value) || seen?.version === 0;
        if (needsCommand) return makeProposal(this.saveCommand(id, value, seen, expiry));
        const precondition = seen ? { "If-Match": `"${seen.version}"` } : { "If-None-Match": "*" };
        return this.putRequest(id, value, expiry.ttlMs, precondition);
    }

    /**
     * @this {KeyStore}
     * @param {string} id
     * @param {Value} value
     * @param {number} [ttlMs]
     * @param {Record<string, string>} [condition]
     */
    putRequest(id, value, ttlMs, condition) {
        const path = this.pathOf(id);
        const headers = { "Content-Type": value.isJson ? "application/json" : "text/plain", ...condition };
        const url = ttlMs ? addParameter(path, `ttl=${Math.ceil(ttlMs / 1000)}s`) : path;
        return makeWrite("PUT", url, headers, value.text ?? value.bytes);
    }

    /**
     * @this {KeyStore}
     * @param {string} id
     * @param {Entry} seen
     */
    deleteRequest(id, seen) {
        const path = seen.version && this.pathOf(id);
        return path
            ? makeWrite("DELETE", path, { "If-Match": `"${seen.version}"` })
            : makeProposal(this.deleteCommand(id, seen));
    }

    /**
     * Returns the request that deletes a folder unless it has gained keys since `seen`.
     * @this {KeyStore}
     * @param {string} prefix
     * @param {FolderFacts} seen
     */
    deleteFolderRequest(prefix, seen) {
        return makeProposal(this.deleteFolderCommand(prefix, seen));
    }
}

/**
 * @param {string | undefined} ends
 * @param {string} now
 */
const toPageMs = (ends, now) => ends && performance.now() + (Number(ends) - Number(now));
/**
 * A key has no version while the state is at feature level 0.
 * @param {Entry | undefined} seen
 */
function condition(seen) {
    if (!seen) return '"absent":true';
    return seen.version ? `"modified":${seen.version}` : `"equals":${toJson(seen.value)}`;
}

class HashmapStore extends Store {
    versionName = "Changed at index";
    keyBytesMax = 4096;
    /** @param {string} text */
    toId = (text) => text;
    /** @param {string} id */
    toText = (id) => id;
    /** @param {string} id */
    toByteString = (id) => toByteString(encodeUtf8(id));
    /** @param {{text: string}} response */
    parseValue = ({ text }) => fromJson(text);

    /** @param {KeyFilter} filter */
    listQuery({ prefix, after, folders = "", contains, limit, longest }) {
        const search = contains && { contains };
        return JSON.stringify({ op: "list", prefix, after, folders, ...search, limit, longest, meta: true });
    }

    /**
     * @param {string} result
     * @returns {KeyPage}
     */
    parseList(result) {
        const { entries, more, after, count, now_ms: now } = members(result);
        const found = items(entries).map((item) => {
            const { key, folder, count: inside, ...rest } = members(item);
            return key
                ? this.makeEntry(JSON.parse(key), rest, now)
                : { id: JSON.parse(folder), isFolder: true, count: Number(inside) };
        });
        const last = after ? JSON.parse(after) : found.at(-1)?.id;
        return { entries: found, more: more === "true", after: last, count: count && Number(count) };
    }

    /**
     * @param {string} id
     * @param {Record<string, string>} members
     * @param {string} now
     * @returns {Entry}
     */
    makeEntry(id, { value, bytes, modified, expires_ms: ends, at_ms: at }, now) {
        const size = Number(bytes ?? encodeUtf8(value).length);
        const times = { endsMs: toPageMs(ends, now), atMs: at && Number(at) };
        const version = Number(modified ?? 0);
        return { id, isFolder: false, json: value, value: value && fromJson(value), size, version, ...times };
    }

    /** @param {Record<string, string>} listed */
    parseListed(listed) {
        return this.makeEntry(JSON.parse(listed.key), { ...listed, expires_ms: listed.ttl_ms }, "0");
    }

    /** @param {string} id */
    async readAtomically(id) {
        const result = members(await runQuery(JSON.stringify({ op: "get", key: id, meta: true }), this.queryPath));
        return result.found === "true" ? this.makeEntry(id, result, result.now_ms) : undefined;
    }

    /**
     * @param {string} id
     * @param {Value} value
     * @param {Entry | undefined} seen
     * @param {Expiry} expiry
     */
    saveCommand(id, value, seen, { ttlMs, keepsTtl }) {
        const set = this.putOperation(id, value, { ttlMs }).slice(0, -1);
        return `${set}${keepsTtl ? ',"keep_ttl":true' : ""},"if":{${condition(seen)}}}`;
    }

    /**
     * @param {string} id
     * @param {Value} value
     * @param {Expiry} expiry
     * @param {string} [op]
     */
    putOperation = (id, value, { ttlMs }, op = "set") =>
        `{"op":"${op}","key":${quote(id)},"value":${toJson(value)}${ttlMs ? `,"ttl_ms":${ttlMs}` : ""}}`;
    /** @param {string[]} operations */
    batchCommand = (operations) => `{"op":"txn","then":[${operations}]}`;

    /**
     * A value with line breaks also has its exact text, as `note`, which a command ignores.
     * @param {Entry} entry
     */
    exportLines({ id, json, endsMs }) {
        const ttlMs = endsMs && Math.max(1, Math.round(endsMs - performance.now()));
        const text = toOneLine(json);
        const command = this.putOperation(id, { text, isJson: true }, { ttlMs }, ttlMs ? "set" : "put");
        return text === json ? `${command}\n` : `${command.slice(0, -1)},"note":${JSON.stringify(json)}}\n`;
    }

    /**
     * @param {string} id
     * @param {Entry} seen
     */
    deleteCommand = (id, seen) =>
        `{"op":"txn","if":[{"key":${quote(id)},${condition(seen)}}],"then":[{"op":"delete","key":${quote(id)}}]}`;
    /**
     * "count" has the same feature level as the history.
     * @param {string} prefix
     * @param {FolderFacts} seen
     */
    deleteFolderCommand = (prefix, { count }) =>
        `{"op":"delete","prefix":${quote(prefix)}${this.hasHistory ? `,"count":${count}` : ""}}`;
}

// A service's keys are those of a `hashmap`, but its handlers get all commands, and all queries to /v1/query.
export class ServiceStore extends HashmapStore {
    queryPath = "v1/kv/";

    /** @param {"read" | "write"} access */
    allows(access) {
        return access === "read";
    }

    /** @param {Entry} entry */
    exportLines(entry) {
        const line = super.exportLines(entry);
        return entry.atMs === undefined ? line : `${line.slice(0, -"}\n".length)},"at_ms":${entry.atMs}}\n`;
    }
}

/**
 * An absent key has revision 0.
 * @param {string} id
 * @param {Entry | undefined} seen
 */
const compare = (id, seen) => JSON.stringify([{ key: btoa(id), target: "MOD", mod_revision: String(seen?.version ?? 0) }]);

class EtcdStore extends Store {
    isEtcd = true;
    versionName = "Revision";
    keyBytesMax = 4080;
    /** @param {string} text */
    toId = (text) => toByteString(encodeUtf8(text));
    /** @param {string} id */
    toText = (id) => decodeUtf8(fromByteString(id));
    /** @param {string} id */
    toByteString = (id) => id;
    /** @param {{bytes: Uint8Array}} response */
    parseValue = ({ bytes }) => fromBytes(bytes);

    /** @param {KeyFilter} filter */
    listQuery({ prefix, after, folders = "", contains = "", limit, longest }) {
        return JSON.stringify({
            browse: {
                prefix: btoa(prefix),
                after: after && btoa(after),
                folders: btoa(folders),
                contains: btoa(this.toId(contains)),
                limit,
                longest,
            },
        });
    }

    /**
     * @param {string} result
     * @returns {KeyPage}
     */
    parseList(result) {
        /** @typedef {EtcdPair & {folder?: string, count?: string}} PairOrFolder */
        /** @typedef {{revision: string}} Header */
        /** @type {{entries: PairOrFolder[], more?: boolean, after?: string, count?: string, header: Header}} */
        const { entries, more = false, after, count = "0", header } = JSON.parse(result);
        const found = entries.map((one) =>
            one.key ? this.makeEntry(one) : { id: atob(one.folder), isFolder: true, count: Number(one.count) },
        );
        return { entries: found, more, after: after && atob(after), count: Number(count), revision: header.revision };
    }

    /**
     * @param {EtcdPair} pair
     * @returns {Entry}
     */
    makeEntry({ key, value: base64, bytes, mod_revision: version, lease }) {
        const value = bytes ? undefined : fromBase64(base64);
        const size = Number(bytes ?? toBytes(value).length);
        return { id: atob(key), isFolder: false, value, size, version: Number(version), lease };
    }

    /** @param {Record<string, string>} listed */
    parseListed(listed) {
        /** @param {string} name */
        const encode = (name) =>
            listed[name] ? encodeUtf8(JSON.parse(listed[name])).toBase64() : JSON.parse(listed[`${name}_base64`]);
        const lease = listed.lease && JSON.parse(listed.lease);
        const entry = this.makeEntry({ key: encode("key"), value: encode("value"), mod_revision: listed.modified, lease });
        return { ...entry, endsMs: toPageMs(listed.ttl_ms, "0") };
    }

    /**
     * Revision 0 is the current one.
     * @param {string} id
     * @param {number} [revision]
     */
    async readAtomically(id, revision = 0) {
        const [found] = (await queryObject({ range: { key: btoa(id), revision } })).kvs ?? [];
        return found && this.makeEntry(found);
    }

    /**
     * @param {string} id
     * @param {Value} value
     * @param {Entry | undefined} seen
     * @param {Expiry} expiry
     */
    saveCommand(id, value, seen, { lease }) {
        return `{"txn":{"compare":${compare(id, seen)},"success":[${this.putOperation(id, value, { lease })}]}}`;
    }

    /**
     * @param {string} id
     * @param {Value} value
     * @param {Expiry} expiry
     */
    putOperation = (id, value, { lease }) =>
        JSON.stringify({ request_put: { key: btoa(id), value: toBase64(value), lease } });
    /** @param {string[]} operations */
    batchCommand = (operations) => `{"txn":{"success":[${operations}]}}`;

    /**
     * Each lease precedes its first key.
     * @param {Entry} entry
     * @param {Set<string>} leases
     */
    exportLines({ id, value, lease, endsMs }, leases) {
        const put = `${JSON.stringify({ put: { key: btoa(id), value: toBase64(value), lease } })}\n`;
        if (!lease || leases.has(lease)) return put;
        leases.add(lease);
        const seconds = Math.max(1, Math.round((endsMs - performance.now()) / 1000));
        return `{"grant":{"ID":"${lease}","TTL":"${seconds}"}}\n${put}`;
    }

    /**
     * @param {string} id
     * @param {Entry} seen
     */
    deleteCommand = (id, seen) =>
        `{"txn":{"compare":${compare(id, seen)},"success":[{"request_delete_range":{"key":"${btoa(id)}"}}]}}`;

    /**
     * @param {string} prefix
     * @param {FolderFacts} seen
     */
    deleteFolderCommand(prefix, { count, revision }) {
        if (count > txnKeysMax) return JSON.stringify({ deleteprefix: { prefix: btoa(prefix) } });
        const stem = prefix.replace(/\xff+$/, "");
        const end = stem ? stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1) : "\0";
        const range = { key: btoa(prefix), range_end: btoa(end) };
        const hasNoNewKey = { ...range, target: "CREATE", result: "LESS", create_revision: String(BigInt(revision) + 1n) };
        return JSON.stringify({ txn: { compare: [hasNoNewKey], success: [{ request_delete_range: range }] } });
    }
}

/** @type {Map<string, KeyStore>} */
export const stores = new Map(Object.entries({ hashmap: new HashmapStore(), etcd: new EtcdStore() }));
