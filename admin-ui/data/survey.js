// Compares the keys of a file with those that the cluster has, so that an import can fail before its first write. The
// rules are those of api/raftctl/keys/import.c.

import { fail, findError } from "./json.js";
import { longestListed } from "./store.js";
import { toBytes } from "./value.js";

const pageKeys = 1000;
const keyOverheadBytes = 48; // The least that a key counts towards the quota, besides its name and value.
/** @type {Record<string, string>} */
const typeNames = { n: "null", t: "a Boolean", f: "a Boolean", '"': "text", "[": "an array", "{": "an object" };

/** @param {string} json */
const nameType = (json) => typeNames[json.trimStart()[0]] ?? "a number";

/** @param {Entry | undefined} entry */
export const hasTtl = (entry) => Boolean(entry?.lease || entry?.endsMs);

/**
 * Returns the longest prefix of `id` that `last` shares, if the token may read it, or else the token's own.
 * @param {KeyStore} store
 * @param {string} id
 * @param {string} last
 */
function findPrefix(store, id, last) {
    let size = 0;
    while (size < id.length && id[size] === last[size]) size += 1;
    const shared = id.slice(0, size).replace(/[\ud800-\udbff]$/, "");
    return store.allows("read", shared) ? shared : store.prefixes().find((prefix) => id.startsWith(prefix));
}

/**
 * Returns the entries of those keys that exist. Reads the next key, and then the page after it, so that keys far apart
 * cost no scan of all that lie between them.
 * @param {KeyStore} store
 * @param {Map<string, ImportItem>} items
 * @param {() => boolean} isWanted Returns false to end early.
 */
export async function readExisting(store, items, isWanted) {
    const sorted = [...items.keys()].map((id) => ({ id, order: store.toByteString(id) }));
    sorted.sort((left, right) => (left.order < right.order ? -1 : 1));
    /** @type {Map<string, Entry>} */
    const existing = new Map();
    for (let next = 0; next < sorted.length && isWanted(); ) {
        const { id } = sorted[next++];
        const prefix = findPrefix(store, id, sorted.at(-1).id);
        const filter = { prefix, after: id, limit: pageKeys, longest: longestListed };
        const [own, page] = await Promise.all([store.readAtomically(id), store.list(filter)]);
        for (const listed of [own, ...page.entries].filter((one) => items.has(one?.id))) {
            const needsValue = !listed.value && (hasTtl(listed) || (items.get(listed.id).isUntyped && !store.isEtcd));
            const entry = needsValue ? await store.readAtomically(listed.id) : listed;
            if (entry) existing.set(entry.id, entry);
        }
        const end = page.more ? store.toByteString(page.after) : null;
        while (sorted[next]?.id.startsWith(prefix) && (end === null || sorted[next].order <= end)) next += 1;
    }
    return existing;
}

/**
 * Returns the value that the item will have: untyped text takes the type of the old value. Throws a TextError if it
 * cannot.
 * @param {ImportItem} item
 * @param {Entry | undefined} old
 * @param {ImportFile} file
 * @returns {Value}
 */
export function resolveValue({ value, isUntyped, at }, old, file) {
    const type = isUntyped && old?.value?.isJson ? nameType(old.value.text) : "text";
    if (type === "text") return value;
    if (!file.hasGuards) fail(`the key holds ${type}, which text can replace only after the cluster's upgrade`, at);
    const text = value.text?.replace(/^\ufeff/, "") ?? "";
    const fits = findError(text) === null && nameType(text) === type;
    if (!fits) fail(`the key holds ${type}, but the text does not; to change the type, import a JSON object`, at);
    return { text: text.trim(), isJson: true };
}

/**
 * Returns the items to write, which are those whose key has no TTL. Records the losses in `file`.
 * @param {KeyStore} store
 * @param {Map<string, ImportItem>} items
 * @param {Map<string, Entry>} existing
 * @param {ImportFile} file
 */
export function selectItems(store, items, existing, file) {
    /** @type {Map<string, ImportItem>} */
    const selected = new Map();
    let growth = 0;
    for (const [id, item] of items) {
        const old = existing.get(id);
        if (!hasTtl(old)) {
            const size = toBytes(resolveValue(item, old, file)).length;
            growth += size + (old ? -old.size : keyOverheadBytes + id.length);
            selected.set(id, item);
        } else if (!item.ttlMs || !isSameValue(old.value, item.value)) {
            file.addLoss("the key has a TTL in the cluster, and an import overwrites no such key", item.at);
        }
    }
    if (growth > file.freeBytes) file.addLoss("only some keys fit beside the present ones (--max-state-bytes)", 0);
    return selected;
}

/**
 * An export replaces the line ends between the tokens of JSON.
 * @param {Value} left
 * @param {Value} right
 */
function isSameValue(left, right) {
    /** @param {Value} value */
    const normalize = (value) => (value.isJson ? value.text.replace(/[\r\n]/g, " ") : (value.text ?? value.bytes.toHex()));
    return normalize(left) === normalize(right);
}
