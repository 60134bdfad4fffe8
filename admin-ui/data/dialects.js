// Queries and commands for each state machine that has keys. id is the key as the machine encodes it: text or base64. path is the
// key as text, or null if it is binary.
//
// An entry: {id, path, isFolder, count, shown, size, version, endsMs, lease}; shown is undefined if the value is too long.

import { items, members, readable, reveal } from "../raw.js";

const longestShown = 500; // Bytes of a value in a list. Longer values are fetched on demand.

const hashmap = {
    columns: ["Changed by entry", "Time left"],
    isJson: true,
    toId: (text) => text,
    list: ({ prefix, after, folders, contains, limit }) =>
        JSON.stringify({ op: "list", prefix, ...(after !== null && { after }), folders, ...(contains && { contains }), limit, longest: longestShown, meta: true }),
    get: (id) => JSON.stringify({ op: "get", key: id, meta: true }),

    read(result) {
        const { entries, more, after, count, now_ms: now } = members(result);
        const found = items(entries).map((item) => {
            const { key, folder, value, bytes, count: inside, modified, expires_ms: ends } = members(item);
            const id = JSON.parse(key ?? folder);
            return { id, path: id, isFolder: !key, count: Number(inside), shown: value && readable(value), size: Number(bytes), version: modified, endsMs: toPageMs(ends, now) };
        });
        // Older nodes omit after and count.
        return { entries: found, more: more === "true", after: after ? JSON.parse(after) : found.at(-1)?.id, count: count && Number(count) };
    },

    // Returns undefined if the key is absent.
    readOne(result) {
        const { found, value, modified, expires_ms: ends, now_ms: now } = members(result);
        return found === "true" ? { shown: readable(value), version: modified, endsMs: toPageMs(ends, now) } : undefined;
    },

    // Writes only if the key still matches `seen`, or is absent if that is undefined. Older members lack `set`.
    save(id, text, seen, lifeMs) {
        const pair = `"key":${reveal(JSON.stringify(id))},"value":${text}`;
        if (!lifeMs && !seen?.version) return `{"op":"cas",${pair}${seen ? `,"expected":${seen.shown}` : ""}}`;
        return `{"op":"set",${pair}${lifeMs ? `,"ttl_ms":${lifeMs}` : ""},"if":{${condition(seen)}}}`;
    },
    remove(id, seen) {
        const key = `"key":${reveal(JSON.stringify(id))}`;
        return `{"op":"txn","if":[{${key},${condition(seen)}}],"then":[{"op":"delete",${key}}]}`;
    },
};

function condition(seen) {
    return !seen ? '"absent":true' : seen.version ? `"modified":${seen.version}` : `"equals":${seen.shown}`;
}

// Converts cluster time to the page's clock.
function toPageMs(ends, now) {
    return ends && performance.now() + (ends - now);
}

// -- etcd: bytes in base64

export function encode(text) {
    const bytes = new TextEncoder().encode(text);
    let binary = "";
    for (let at = 0; at < bytes.length; at += 4096) binary += String.fromCharCode(...bytes.subarray(at, at + 4096));
    return btoa(binary);
}

// Returns null unless it is UTF-8.
function decode(base64 = "") {
    try {
        return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(Uint8Array.from(atob(base64), (one) => one.charCodeAt(0)));
    } catch {
        return null;
    }
}

const etcd = {
    columns: ["Revision", "Lease"],
    toId: encode,
    list: ({ prefix, after, folders, contains, limit }) =>
        JSON.stringify({ browse: { prefix, ...(after !== null && { after }), folders: encode(folders), contains: encode(contains), limit, longest: longestShown } }),
    get: (id) => JSON.stringify({ range: { key: id } }),

    read(result) {
        const { entries, more = false, after, count = "0" } = JSON.parse(result);
        const found = entries.map(({ key, folder, count: inside, value, bytes, mod_revision: version, lease }) => {
            const id = folder ?? key;
            const shown = bytes ? undefined : decode(value);
            return { id, path: decode(id), isFolder: !key, count: Number(inside), shown: shown === null ? `binary, in base64: ${value}` : shown && reveal(shown), size: Number(bytes), version, lease };
        });
        return { entries: found, more, after, count: Number(count) };
    },

    readOne(result) {
        const [found] = JSON.parse(result).kvs ?? [];
        if (!found) return undefined;
        const text = decode(found.value);
        return { shown: text ?? found.value, isBinary: text === null, base64: found.value, version: found.mod_revision, lease: found.lease };
    },

    // A key keeps its lease.
    save(id, text, seen, lifeMs, value = encode(text)) {
        return txnIf(id, seen, { request_put: { key: id, value, ...(seen && { ignore_lease: true }) } });
    },
    remove: (id, seen) => txnIf(id, seen, { request_delete_range: { key: id } }),
};

// An absent key has revision 0.
function txnIf(key, seen, operation) {
    return JSON.stringify({ txn: { compare: [{ key, target: "MOD", mod_revision: seen?.version ?? "0" }], success: [operation] } });
}

export const dialects = new Map(Object.entries({ hashmap, etcd }));
