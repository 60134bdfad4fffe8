// Reads the files that `raftctl import` takes (docs/raftctl.md). An item is {key, value, ttlMs, lease, at}: key is a string or bytes,
// and `at` is its offset in the text. Errors are TextErrors.

import { items, members } from "../raw.js";
import { fail, skipSpace, skipValue } from "./json.js";
import { decodeUtf8, fromBase64, fromJson } from "./value.js";

// Returns {text, encoding}, with LF as the line end. Without a byte order mark, the zeros of the first character decide.
export function decodeFile(bytes) {
	const [a, b, c, d] = bytes;
	const isLittle = a !== 0 && a !== 0xfe;
	const is16 = a === 0 || b === 0 || a + b === 0xff + 0xfe;
	let encoding = !is16 ? "UTF-8" : a + b === 0 || c + d === 0 ? "UTF-32" : "UTF-16";
	let text = is16 ? "" : decodeUtf8(bytes);
	try {
		const view = new DataView(bytes.buffer);
		if (encoding === "UTF-16") text = new TextDecoder(isLittle ? "utf-16le" : "utf-16be", { fatal: true }).decode(bytes);
		for (let at = 0; encoding === "UTF-32" && at < bytes.length; at += 4) text += String.fromCodePoint(view.getUint32(at, isLittle));
	} catch {
		throw new Error(`It begins as ${encoding}, but has an invalid character.`);
	}
	if (text === null && /[^\0-\x7f\ufffd]/.test(new TextDecoder().decode(bytes))) throw new Error("It mixes UTF-8 with other bytes. If it is compressed, unpack it.");
	text ??= new TextDecoder((encoding = "Windows-1252")).decode(bytes);
	return { text: text.replace(/\r\n?/g, "\n"), encoding };
}

// -- .env

const filler = /(?:\s+|[#;].*|\/\/(?!\S*\/:).*|\/\*[^]*?\*\/)*/y;
const name = /(export[ \t]+)?((?![!$%&*<>|-])[^\0- \xa0="']+(?<![+:?!]))[ \t]*=/y;
const quoted = /[ \t]*(?:"([^"\\]*(?:\\[^\n][^"\\]*)*)"|'([^']*(?:'\\''[^']*)*)')[ \t]*(?:#[^\n]*)?(?=\n|$)/y;

function matchAt(pattern, text, at) {
	pattern.lastIndex = at;
	return pattern.exec(text);
}

function* readDotenv(text, warnings) {
	for (let at = 0; (at += matchAt(filler, text, at)[0].length) < text.length; ) {
		const [head, isExported, key] = matchAt(name, text, at) ?? fail("expected NAME=VALUE; a file that does not begin with { or [ is read as .env", at);
		const [rest, double, single] = matchAt(quoted, text, at + head.length) ?? matchAt(/[^\n]*/y, text, at + head.length);
		let value = single?.replaceAll("'\\''", "'") ?? double?.replace(/\\([nrt"\\$`])/g, (escape, sign) => ({ n: "\n", r: "\r", t: "\t" })[sign] ?? sign);
		if (value === undefined) {
			value = rest.split(/[ \t]#/)[0].replace(/^[ \t]+|(?<![ \t])[ \t]+$/g, "");
			if (/^["']/.test(value)) fail("the closing quote is missing, or text follows it", at);
			if (/[ \t]\\$|^(?!.:\\$)[^\\]*\\$/.test(value)) fail("a backslash does not continue a line; join the lines, or use single quotes", at);
			if (isExported && /\s\w+=/.test(value)) fail("export has a second assignment; write one a line", at);
		}
		if (value.includes("\0")) fail("the value has a zero byte; is this a text file?", at);
		if (!single && value.includes("${")) warnings.add("Variables such as ${NAME} are not expanded.");
		yield { key, value: { text: value, isJson: false }, at };
		at += head.length + rest.length;
	}
}

// -- JSON

const stringOrComment = /("[^"\\\n]*(?:\\.[^"\\\n]*)*")|(?:\/\/|#).*|\/\*[^]*?\*\/|\ufeff/g;
const stringOrLastComma = /("[^"\\\n]*(?:\\.[^"\\\n]*)*")|,(?=\s*[\]}])/g;
const lineMember = /^(op|(key|value)(_base64)?|ttl_ms|lease|modified)$/;

function readBase64(base64, at) {
	try {
		return fromBase64(base64 === null ? "" : base64?.replaceAll("-", "+").replaceAll("_", "/"));
	} catch {
		return fail("expected base64", at);
	}
}

// Returns the format of a file, and the member of its documents that lists the entries.
function detectFormat(json, isAlone) {
	const first = JSON.parse(json);
	const names = Object.keys(first).sort().join();
	if (Array.isArray(first)) return [first[0]?.op ? "raftd export" : "consul kv export"];
	if (/^(count,?)?(header,?)?(kvs,?)?(more)?$/.test(names) && (first.kvs?.[0]?.key || first.header?.revision)) return ["etcdctl get -w json", "kvs"];
	if (names === "entries,index,more" && Array.isArray(first.entries)) return ["list of /v1/kv", "entries"];
	if (names === "index,result,term") fail("this is a response of /v1/query; save the keys with Export", 0);
	const hasKey = "key" in first || "key_base64" in first;
	const isLine = "op" in first ? hasKey || "then" in first || "prefix" in first : hasKey && (first.modified || first.ttl_ms);
	return [isLine || !isAlone || (names === "put" && first.put?.key) || (names === "grant" && first.grant?.TTL) ? "raftd export" : "JSON object"];
}

// Returns the item of one entry, or null for a lease.
function readEntry(json, at, about) {
	const { format, warnings, leases } = about;
	const entry = JSON.parse(json) ?? {};
	const pair = format.startsWith("etcdctl") ? entry : entry.put;
	if (entry.grant?.TTL > 0) return void leases.set(String(entry.grant.ID), 1000 * entry.grant.TTL);
	if (pair?.key) return { key: readBase64(pair.key, at).bytes, value: readBase64(pair.value, at), lease: pair.lease, ttlMs: leases.get(String(pair.lease)), at };
	if (format.startsWith("consul")) {
		const { key, value, flags, partition, namespace } = Object.fromEntries(Object.entries(entry).map(([one, content]) => [one.toLowerCase(), content]));
		const scope = `${partition || "default"}/${namespace || "default"}`;
		if (typeof key !== "string" || value === undefined || flags === undefined) fail('expected "key", "flags" and a "value" in base64, as from consul kv export', at);
		if (scope !== (about.scope ??= scope)) fail("the entry has another namespace or partition than the first one", at);
		if (flags) warnings.add("Consul's flags are dropped.");
		return { key, value: readBase64(value, at), at };
	}
	const { op = "put", key, key_base64: key64, value_base64: value64, ttl_ms: ttlMs, lease } = entry;
	if (op !== "put" && op !== "set") fail("an import takes only put and set; use raftctl propose --file", at);
	const isValid = Object.keys(entry).every((one) => lineMember.test(one)) && typeof (key ?? key64) === "string" && ("value" in entry || value64 !== undefined);
	if (!isValid || !/^[1-9]\d*$/.test(ttlMs ?? 1)) fail('expected "key", "value", and perhaps a whole "ttl_ms" above 0', at);
	return { key: key ?? readBase64(key64, at).bytes, value: "value" in entry ? fromJson(members(json).value) : readBase64(value64, at), ttlMs: Number(ttlMs), lease, at };
}

// Yields the items of a file. Sets about.format, and adds sentences to the set about.warnings.
export function* readItems(source, about) {
	Object.assign(about, { format: ".env", leases: new Map() });
	if (!/[[{]/.test(source.charAt(matchAt(filler, source, 0)[0].length))) return yield* readDotenv(source, about.warnings);
	const blank = (all, string) => string ?? " ".repeat(all.length);
	const text = source.replace(stringOrComment, blank).replace(stringOrLastComma, blank);
	let [format, list] = [];
	for (let at = skipSpace(text, 0), next = 0; at < text.length; at = next) {
		const json = text.slice(at, skipValue(text, at));
		next = skipSpace(text, at + json.length);
		if (!format) [format, list] = detectFormat(json, next === text.length);
		about.format = format;
		const isObject = format === "JSON object";
		const outer = list && json[0] === "{" && members(json);
		if (outer?.more === "true" && next === text.length) about.warnings.add("The file is one page of a longer list.");
		if (list && !outer?.[list] && !outer?.header) fail(`expected an object with "${list}"`, at);
		for (const part of list ? items(outer[list] ?? "[]") : json[0] === "[" || isObject ? items(json) : [json]) {
			at = text.indexOf(part, at);
			const [key, value] = isObject ? Object.entries(members(`{${part}}`))[0] : [];
			const item = isObject ? { key, value: fromJson(value), at } : readEntry(part, at, about);
			if (Number(item?.lease) && !item.ttlMs) about.warnings.add("The file has leases without a TTL: their keys no longer expire.");
			if (item) yield item;
		}
	}
}
