// Reads and writes the keys of `hashmap` and `etcd`. Values go through /v1/kv. Queries and commands serve where a path cannot: for
// folders and search, for keys that no URL can name, and to keep a lease.
//
// An id is a key as a string: its text with `hashmap`, one character for each byte with `etcd`.
// An entry is {id, isFolder, count, value, size, version, endsMs, lease}. A list omits long values.

import { may, principal } from "../principal.js";
import { items, members, reveal, textWords } from "../raw.js";
import { makeProposal, makeWrite, readPath, runQuery, send } from "./client.js";
import { decodeUtf8, encodeUtf8, fromBase64, fromBytes, fromByteString, fromJson, isBinary, toBase64, toBytes, toByteString, toJson } from "./value.js";

const longestListed = 500; // Bytes of a value in a list.

const escapeByte = (sign) => (byte) => sign + byte.charCodeAt(0).toString(16).padStart(2, "0").toUpperCase();
const quote = (id) => reveal(JSON.stringify(id));

class Store {
	// Returns the key for display, with invisible characters and bytes that are not UTF-8 as escapes.
	label(id) {
		const text = this.toText(id);
		return text === null ? id.replace(/[^ -[\]-~]/g, escapeByte("\\x")) : textWords(text);
	}

	// Returns the key's path, or null if it has none. Browsers resolve the segments "." and "..".
	pathOf(id) {
		if (/^\.{0,2}$|\0/.test(id) || !id.isWellFormed()) return null;
		const path = this.toByteString(id).replace(/[^\w.~/:@,=-]/g, escapeByte("%"));
		return `v1/kv/${/(^|\/)\.\.?(\/|$)/.test(path) ? path.replaceAll("/", "%2F") : path}`;
	}

	// Returns the ids of the token's prefixes with that access, or undefined if the token is not limited.
	prefixes(access = "read") {
		const allowed = principal()?.prefixes?.filter((one) => access === "read" || one.access === access);
		return allowed && [...new Set(allowed.map((one) => (one.prefix ? this.toId(one.prefix) : atob(one.prefix_base64))))];
	}

	// Returns true if the token has that access to the key, or to all keys with this prefix.
	allows(access, id) {
		return may(access) && (this.prefixes(access)?.some((prefix) => id.startsWith(prefix)) ?? true);
	}

	async list(filter) {
		return this.parseList(await runQuery(this.listQuery(filter)));
	}

	// Returns the query for one key's entry. A key is the first of all keys with itself as their prefix.
	entryQuery(id) {
		return this.listQuery({ prefix: id, limit: 1 });
	}

	parseEntry(id, result) {
		return this.parseList(result).entries.find((entry) => entry.id === id);
	}

	// Returns the entry with its whole value, or undefined if the key is absent.
	async read(id) {
		const entry = this.parseEntry(id, await runQuery(this.entryQuery(id)));
		if (!entry) return undefined;
		const path = entry.version && this.pathOf(id);
		const response = path && (await send({ path: readPath(path), headers: { Accept: "application/json" } }).catch(() => null));
		if (response?.headers?.get("ETag") === `"${entry.version}"`) return { ...entry, value: this.parseValue(response) };
		return this.readAtomically(id);
	}

	// Returns the request that writes a value if the key is still as `seen`, or still absent if that is undefined.
	// expiry is {ttlMs}, {lease} or {}.
	saveRequest(id, value, seen, expiry = {}) {
		const path = this.pathOf(id);
		if (!path || expiry.lease || isBinary(value) || !this.hasVersion(seen)) return makeProposal(this.saveCommand(id, value, seen, expiry));
		return this.putRequest(path, value, expiry.ttlMs, seen ? { "If-Match": `"${seen.version}"` } : { "If-None-Match": "*" });
	}

	putRequest(path, value, ttlMs, condition) {
		const ttl = ttlMs ? `?ttl=${ttlMs % 1000 === 0 ? `${ttlMs / 1000}s` : `${ttlMs}ms`}` : "";
		const headers = { "Content-Type": value.isJson ? "application/json" : "text/plain", ...condition };
		return makeWrite("PUT", path + ttl, headers, value.text ?? value.bytes);
	}

	deleteRequest(id, seen) {
		const path = this.hasVersion(seen) && this.pathOf(id);
		return path ? makeWrite("DELETE", path, { "If-Match": `"${seen.version}"` }) : makeProposal(this.deleteCommand(id, seen));
	}

	deleteFolderRequest(prefix) {
		const path = this.pathOf(prefix);
		return path ? makeWrite("DELETE", `${path}?prefix`) : makeProposal(this.deleteFolderCommand(prefix));
	}
}

// Converts cluster time to the page's clock.
const toPageMs = (ends, now) => ends && performance.now() + (ends - now);
const condition = (seen) => (!seen ? '"absent":true' : seen.version ? `"modified":${seen.version}` : `"equals":${toJson(seen.value)}`);

// A cluster that an earlier raftd has created stays at this level until it gets a newer command.
export const isLevelZero = () => document.body.dataset.level === "0";

class HashmapStore extends Store {
	versionName = "Index";
	keyBytesMax = 4096;
	toId = (text) => text;
	toText = (id) => id;
	toByteString = (id) => toByteString(encodeUtf8(id));
	parseValue = ({ text }) => fromJson(text);
	hasVersion = (seen) => (seen ? Boolean(seen.version) : !isLevelZero());

	listQuery({ prefix, after, folders = "", contains, limit, longest = longestListed }) {
		return JSON.stringify({ op: "list", prefix, after, folders, ...(contains && { contains }), limit, longest, meta: true });
	}

	parseList(result) {
		const { entries, more, after, count, now_ms: now } = members(result);
		const found = items(entries).map((item) => {
			const { key, folder, count: inside, ...rest } = members(item);
			return key ? this.makeEntry(JSON.parse(key), rest, now) : { id: JSON.parse(folder), isFolder: true, count: Number(inside) };
		});
		return { entries: found, more: more === "true", after: after ? JSON.parse(after) : found.at(-1)?.id, count: count && Number(count) };
	}

	makeEntry(id, { value, bytes, modified, expires_ms: ends }, now) {
		const size = Number(bytes ?? encodeUtf8(value).length);
		return { id, isFolder: false, value: value && fromJson(value), size, version: Number(modified ?? 0), endsMs: toPageMs(ends, now) };
	}

	async readAtomically(id) {
		const result = members(await runQuery(JSON.stringify({ op: "get", key: id, meta: true })));
		return result.found === "true" ? this.makeEntry(id, result, result.now_ms) : undefined;
	}

	// Older members lack `set`.
	saveCommand(id, value, seen, { ttlMs }) {
		const pair = `"key":${quote(id)},"value":${toJson(value)}`;
		if (!ttlMs && !seen?.version) return `{"op":"cas",${pair}${seen ? `,"expected":${toJson(seen.value)}` : ""}}`;
		return `{"op":"set",${pair}${ttlMs ? `,"ttl_ms":${ttlMs}` : ""},"if":{${condition(seen)}}}`;
	}

	deleteCommand = (id, seen) => `{"op":"txn","if":[{"key":${quote(id)},${condition(seen)}}],"then":[{"op":"delete","key":${quote(id)}}]}`;
	deleteFolderCommand = (prefix) => `{"op":"delete","prefix":${quote(prefix)}}`;
}

// An absent key has revision 0.
const compare = (id, seen) => [{ key: btoa(id), target: "MOD", mod_revision: String(seen?.version ?? 0) }];

class EtcdStore extends Store {
	isEtcd = true;
	versionName = "Revision";
	keyBytesMax = 4080;
	toId = (text) => toByteString(encodeUtf8(text));
	toText = (id) => decodeUtf8(fromByteString(id));
	toByteString = (id) => id;
	parseValue = ({ bytes }) => fromBytes(bytes);
	hasVersion = () => true;

	listQuery({ prefix, after, folders = "", contains = "", limit, longest = longestListed }) {
		return JSON.stringify({ browse: { prefix: btoa(prefix), after: after && btoa(after), folders: btoa(folders), contains: btoa(this.toId(contains)), limit, longest } });
	}

	parseList(result) {
		const { entries, more = false, after, count = 0 } = JSON.parse(result);
		const found = entries.map((one) => (one.key ? this.makeEntry(one) : { id: atob(one.folder), isFolder: true, count: Number(one.count) }));
		return { entries: found, more, after: after && atob(after), count: Number(count) };
	}

	makeEntry({ key, value: base64, bytes, mod_revision: version, lease }) {
		const value = bytes ? undefined : fromBase64(base64);
		return { id: atob(key), isFolder: false, value, size: Number(bytes ?? toBytes(value).length), version: Number(version), lease };
	}

	// Revision 0 is the current one.
	async readAtomically(id, revision = 0) {
		const [found] = JSON.parse(await runQuery(JSON.stringify({ range: { key: btoa(id), revision } }))).kvs ?? [];
		return found && this.makeEntry(found);
	}

	saveCommand(id, value, seen, { ttlMs, lease }) {
		const put = { key: btoa(id), value: toBase64(value) };
		if (ttlMs) return JSON.stringify({ putexpiring: { ...put, ttl_ms: ttlMs, compare: compare(id, seen) } });
		return JSON.stringify({ txn: { compare: compare(id, seen), success: [{ request_put: { ...put, lease } }] } });
	}

	deleteCommand = (id, seen) => JSON.stringify({ txn: { compare: compare(id, seen), success: [{ request_delete_range: { key: btoa(id) } }] } });
	deleteFolderCommand = (prefix) => JSON.stringify({ deleteprefix: { prefix: btoa(prefix) } });
}

export const stores = new Map([["hashmap", new HashmapStore()], ["etcd", new EtcdStore()]]);
