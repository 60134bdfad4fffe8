// Translates between the Console's text and the JSON of `etcd`, whose keys and values are base64. In the Console's JSON they are
// text, or {"base64":"…"} for other bytes.

import { findError, locate } from "../data/json.js";
import { encodeUtf8, fromBase64, isBinary, toBase64 } from "../data/value.js";
import { reveal } from "../raw.js";

const string = /"[^"\\]*(?:\\.[^"\\]*)*"/.source;
// Other strings match too, so that no match begins inside one.
const bytesMember = new RegExp(`("(?:key|value|range_end|rangeEnd|prefix|after|folders|contains)"\\s*:\\s*)(${string}|\\{\\s*"base64"\\s*:\\s*${string}\\s*\\})?|${string}`, "g");
const wordPart = /'([^']*)'|"((?:[^"\\$`]+|\\[^]|\$(?![\w{(]))*)("?)|\\([^])|[^]/g;

const commands = {
	get: ["range", "get KEY [END] [--prefix] [--from-key] [--keys-only] [--count-only] [--limit=N] [--rev=N]"],
	put: ["put", "put KEY VALUE [--lease=HEX] [--prev-kv]"],
	del: ["deleterange", "del KEY [--range END] [--prefix] [--from-key] [--prev-kv]"],
};

function reject(message) {
	throw new Error(message);
}

// Splits a line as a POSIX shell does, and rejects what a shell would expand or run.
function splitWords(line) {
	const words = [];
	let word = null;
	for (const [part, single, double, end, escaped] of `${line.trim()} `.matchAll(wordPart)) {
		if (part === "'" || end === "") reject("A quote is not closed, or has $ or ` inside double quotes. Use single quotes for those.");
		if (part === "\n") reject("Send one command at a time. A value with several lines needs quotes.");
		if (/^[$`|&;<>()]$/.test(part) || (word === null && /^[#{[]$/.test(part))) reject(`The Console is no shell: put text with ${part} in single quotes.`);
		if (part === " " || part === "\t") {
			if (word !== null) words.push(word);
			word = null;
		} else if (escaped !== "\n") word = (word ?? "") + (single ?? double?.replace(/\\(?:\n|([$`"\\]))/g, "$1") ?? escaped ?? part);
	}
	return word === null ? words : reject("The command ends with a backslash.");
}

// Returns the first key after all keys with the prefix. UTF-8 has no byte 255.
const findPrefixEnd = (prefix) => toBase64({ bytes: encodeUtf8(prefix).map((byte, at, all) => byte + (at === all.length - 1)) });

function parseCommand(line) {
	const [verb, ...words] = splitWords(line.replace(/^\s*(ETCDCTL_API=3 +)?etcdctl /, ""));
	if (!Object.hasOwn(commands, verb)) reject('The Console takes get, put and del. Write other requests as JSON, such as {"grant":{"TTL":60}}.');
	const [call, usage] = commands[verb];
	const [flags, texts] = [{}, []];
	while (words.length > 0) {
		const word = words.shift();
		const [, name, value] = word.match(/^--([a-z-]+)(?:=(.*))?$/) ?? [];
		const type = name && usage.match(`--${name}([= \\]]\\w*)`)?.[1];
		if (word === "--") texts.push(...words.splice(0));
		else if (!/^-./.test(word)) texts.push(word);
		else if (!type) reject(`Unknown option ${word}. Put -- before text that begins with a dash. Usage: ${usage}`);
		else {
			const given = value ?? (type[0] === "=" ? (words.shift() ?? "") : "true");
			if (!({ "=N": /^\d+$/, "=HEX": /^[\da-f]+$/i }[type] ?? /^(true|false)$/).test(given)) reject(`Invalid value of --${name}. Usage: ${usage}`);
			if (given !== "false") flags[name.replace("-", "_")] = type === "=HEX" ? String(BigInt(`0x${given}`)) : given === "true" || given;
		}
	}
	const { prefix, from_key: isOpen, range, rev: revision, ...rest } = flags;
	const most = prefix || isOpen || (verb === "del" && !range) ? 1 : 2;
	if (texts.length > most) reject(`Too many arguments. Put text with spaces in quotes. Usage: ${usage}`);
	if (texts.length < (verb === "put" ? 2 : 1)) reject(`An argument is missing. Usage: ${usage}`);
	if (prefix && isOpen) reject("Use either --prefix or --from-key.");
	const [key, second] = texts.map((text) => toBase64({ text }));
	const isAll = key === "" && (prefix || isOpen);
	const end = isAll || isOpen ? "AA==" : prefix ? findPrefixEnd(texts[0]) : second;
	return JSON.stringify({ [call]: { key: isAll ? end : key, [verb === "put" ? "value" : "range_end"]: end, revision, ...rest } });
}

// Returns the body of the request. Throws an Error with the cause. Numbers keep all their digits.
export function encodeRequest(text) {
	if (!/^\s*[[{]/.test(text)) return parseCommand(text);
	const error = findError(text);
	const place = error && locate(text, error.at);
	if (error) reject(`Invalid JSON in line ${place.line}, column ${place.column}: ${error.message}.`);
	return text.replace(bytesMember, (all, name, json) => {
		if (!name) return all;
		const value = JSON.parse(json ?? "0");
		if (value.base64 === undefined && !value.isWellFormed?.()) reject(`${name.trim()} expected text in double quotes, or {"base64":"…"}.`);
		return name + JSON.stringify(value.base64 ?? toBase64({ text: value }));
	});
}

// Returns "query" or "propose" if the text can only be that.
export function findKind(text) {
	const [, name] = text.match(/^\s*(?:\{\s*"|(?:\S+ +)?etcdctl +)?(\w+)[\s"]/) ?? [];
	return /^(get|range|leases)$/.test(name) ? "query" : /^(put|del|deleterange|grant|revoke)$/.test(name) ? "propose" : null;
}

function decodeBytes(base64) {
	const value = fromBase64(base64);
	return isBinary(value) ? { base64 } : value.text;
}

// Returns {text, words, isError} for a response with status 200. The 64-bit integers of `etcd` are strings, so parsing keeps them.
export function decodeResponse(json, body) {
	const decode = (name, value) => (name === "keys" && value.map ? value.map(decodeBytes) : /^(key|value|folder)$/.test(name) ? decodeBytes(value) : value);
	const response = JSON.parse(json, decode);
	const { error, count, deleted } = response.result ?? {};
	const isEmpty = /^\s*\{\s*"(delete)?range"/.test(body) && !count && !deleted;
	return { text: reveal(JSON.stringify(response)), words: error ?? (isEmpty ? "No key matches." : ""), isError: Boolean(error) };
}
