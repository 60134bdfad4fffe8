// What machines that have keys are asked, and what they are told. An id is what the machine calls a key: a text, or bytes in
// base64. path is the key as a text, null if it is none.
//
// An entry: {id, path, isFolder, count, shown, size, version, endsMs, lease}; shown is undefined where the value is too long.

import { items, members, readable, reveal } from "../raw.js";

const longestShown = 500; // Bytes of a value in a list: longer ones are fetched when somebody wants to see them.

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
            return { id, path: id, isFolder: !key, count: Number(inside), shown: value && readable(value), size: Number(bytes), version: modified, endsMs: endOf(ends, now) };
        });
        // Older nodes know neither.
        return { entries: found, more: more === "true", after: after ? JSON.parse(after) : found.at(-1)?.id, count: count && Number(count) };
    },

    // undefined: there is no such key.
    readOne(result) {
        const { found, value, modified, expires_ms: ends, now_ms: now } = members(result);
        return found === "true" ? { shown: readable(value), version: modified, endsMs: endOf(ends, now) } : undefined;
    },

    // A change only if the key still is what somebody has seen; undefined: if there is none. Older members do not know `set`.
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

// Cluster time as this page's.
function endOf(ends, now) {
    return ends && performance.now() + (ends - now);
}

// -- etcd: bytes in base64

export function encode(text) {
    const bytes = new TextEncoder().encode(text);
    let binary = "";
    for (let at = 0; at < bytes.length; at += 4096) binary += String.fromCharCode(...bytes.subarray(at, at + 4096));
    return btoa(binary);
}

// null: it is no text.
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
        return when(id, seen, { request_put: { key: id, value, ...(seen && { ignore_lease: true }) } });
    },
    remove: (id, seen) => when(id, seen, { request_delete_range: { key: id } }),
};

// A key that is not there has the revision 0.
function when(key, seen, operation) {
    return JSON.stringify({ txn: { compare: [{ key, target: "MOD", mod_revision: seen?.version ?? "0" }], success: [operation] } });
}

export const dialects = new Map(Object.entries({ hashmap, etcd }));
