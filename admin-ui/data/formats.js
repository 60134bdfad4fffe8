// Reads the files to import (docs/limits.md). Errors are TextErrors.

import { items, members } from "../raw.js";
import { fail, matchAt, skipSpace, skipValue } from "./json.js";
import { fromBase64, fromJson } from "./value.js";

/**
 * Returns the text without a byte order mark, and with LF as the line end.
 * @param {Uint8Array} bytes
 * @param {string} encoding A label of TextDecoder.
 */
export function decodeFile(bytes, encoding) {
    const advice = "Enter the file's encoding, such as UTF-16LE or Windows-1252.";
    let text;
    try {
        text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    } catch (error) {
        if (error instanceof RangeError) throw new Error(`The encoding "${encoding}" is unknown. ${advice}`);
    }
    // ASCII in UTF-16 is also valid UTF-8, with a NUL in each character.
    if (text === undefined || text.includes("\0")) throw new Error(`It is not text in ${encoding}. ${advice}`);
    return text.replace(/\r\n?/g, "\n");
}

// -- .env, with the same values as api/raftctl/keys/key_file.c

const filler = /(?:[ \t\n\ufeff]+|(?:[#;]|\/\/(?= |[^=\n]*(?:\n|$)))[^\n]*|\/\*[^]*?\*\/)*/y;
const bareName = /(?!export[ \t]*(?:\n|$))(?:export[ \t]+)?[A-Za-z_]\w*[ \t]*(?=\n|$)/y;
const name = /(?:export[ \t]+)?(?![!$%&*<>|-]|\/\*|\/\/(?![^\s=]*(?<=\/):))([^\0- \xa0="']+(?<![+:?!]))[ \t]*=/y;
// A quote inside single quotes is '\'' or \', unless the latter can end the value.
const innerQuote = /'\\''|\\'(?!\\''|[ \t]*(?:[#\n]|$))/;
/** @type {Record<string, string>} */
const escapes = { n: "\n", r: "\r", t: "\t" };
const doubleQuoted = String.raw`"([^"\\]*(?:\\[^][^"\\]*)*)"`;
// The lookahead prevents backtracking.
const singleQuoted = String.raw`'(?=((?:[^'\\]+|${innerQuote.source}|\\)*))\2'`;
const quoted = new RegExp(String.raw`[ \t]*(?:${doubleQuoted}|${singleQuoted})[ \t]*(?:#[^\n]*)?(?=\n|$)`, "y");

/**
 * @param {string} text
 * @param {Set<string>} warnings
 * @returns {Generator<ImportItem>}
 */
function* readDotenv(text, warnings) {
    for (let at = 0; (at += matchAt(filler, text, at)[0].length) < text.length; ) {
        if (text.includes("=") && matchAt(bareName, text, at)) {
            warnings.add("Names without = and a value are skipped.");
            at = bareName.lastIndex;
            continue;
        }
        const [head, key] =
            matchAt(name, text, at) ??
            fail("expected NAME=VALUE; a file that does not begin with { or [ is read as .env", at);
        const valueAt = at + head.length;
        const [rest, double, single] = matchAt(quoted, text, valueAt) ?? matchAt(/[^\n]*/y, text, valueAt);
        let value =
            single?.replace(/'\\''|\\'(?!\\'')/g, "'") ??
            double?.replace(/\\([nrt"\\$`])/g, (escape, sign) => escapes[sign] ?? sign);
        if (value === undefined) {
            value = rest.split(/[ \t]#/)[0].match(/[^ \t](?:.*[^ \t])?/s)?.[0] ?? "";
            if (/^["']/.test(value)) fail("the closing quote is missing, or text follows it", at);
        }
        const variable = single === undefined ? /\$[{$A-Za-z_]/ : /\$\{/;
        if (variable.test(value)) warnings.add("Variables such as ${NAME} are not expanded.");
        yield { key: { text: key }, value: { text: value }, at };
        at += head.length + rest.length;
    }
}

// -- JSON

/**
 * The members of a file's first JSON value that identify its format.
 * @typedef {object} FirstValue
 * @property {string} [op]
 * @property {string} [type]
 * @property {string} [key]
 * @property {string} [key_base64]
 * @property {unknown} [entries]
 * @property {{revision?: number}} [header]
 * @property {{key?: string}} [put]
 */

const lineMember = /^(op|(key|value)(_base64)?|ttl_ms|at_ms|lease)$/;

/**
 * @param {string | undefined} base64
 * @param {number} at
 */
function readBase64(base64, at) {
    try {
        return fromBase64(base64 ?? "");
    } catch {
        return fail("expected base64", at);
    }
}

/**
 * @param {FirstValue | FirstValue[]} first
 * @param {boolean} isAlone
 */
function detectFormat(first, isAlone) {
    if (Array.isArray(first)) return first[0]?.op ? "raftd export" : "consul kv export";
    const names = Object.keys(first).sort().join();
    const isProblem = first.type === "about:blank" && "status" in first;
    const isEtcdError = names === "code,error,message";
    if (isProblem || isEtcdError) fail("this is an error response, not keys: the request that wrote it has failed", 0);
    if (names === "index,result,term") fail("this is a response of /v1/query; save the keys with Export", 0);
    const isKeyList = names === "entries,index,more" && Array.isArray(first.entries);
    if (isKeyList) fail("this is a list of /v1/kv; use raftctl import", 0);
    if (first.header?.revision) return "etcdctl get -w json";
    const isCommand = first.op && (first.key ?? first.key_base64) !== undefined;
    return !isAlone || isCommand || first.put?.key ? "raftd export" : "JSON object";
}

/**
 * Returns the item of one entry, or undefined for a lease.
 * @param {string} json
 * @param {number} at
 * @param {ImportFile} file
 * @returns {ImportItem | undefined}
 */
function readEntry(json, at, { format, leases, warnings }) {
    const entry = JSON.parse(json) ?? {};
    const pair = format.startsWith("etcdctl") ? entry : entry.put;
    if (entry.grant?.TTL > 0) return void leases.set(entry.grant.ID, 1000 * entry.grant.TTL);
    if (pair?.key) {
        return {
            key: readBase64(pair.key, at),
            value: readBase64(pair.value, at),
            lease: pair.lease,
            ttlMs: leases.get(pair.lease),
            at,
        };
    }
    const { op = "put", key, key_base64: key64, value_base64: value64, ttl_ms: ttlMs, lease, flags } = entry;
    if (format.startsWith("consul")) {
        const isConsulEntry = typeof key === "string" && flags !== undefined;
        if (!isConsulEntry) fail('expected "key", "flags" and "value", as from consul kv export', at);
        return { key: { text: key }, value: readBase64(entry.value, at), at };
    }
    if (op !== "put" && op !== "set") fail("an import takes only put and set; use raftctl propose --file", at);
    const hasKey = typeof (key ?? key64) === "string";
    const hasValue = "value" in entry || value64 !== undefined;
    const isValid = Object.keys(entry).every((one) => lineMember.test(one)) && hasKey && hasValue;
    const isTtlValid = /^[1-9]\d*$/.test(ttlMs ?? 1);
    if (!isValid || !isTtlValid) fail('expected "key", "value", and perhaps a whole "ttl_ms" above 0', at);
    if ("at_ms" in entry) warnings.add("The file has timers of a service: they become plain keys, and will not run.");
    const value = "value" in entry ? fromJson(members(json).value) : readBase64(value64, at);
    return { key: key64 ? readBase64(key64, at) : { text: key }, value, ttlMs, lease, at };
}

/**
 * Yields the items of a file. Sets about.format, and adds sentences to the set about.warnings.
 * @param {string} text
 * @param {ImportFile} about
 * @returns {Generator<ImportItem>}
 */
export function* readItems(text, about) {
    if (!/^\s*[[{]/.test(text)) {
        about.format = ".env";
        return yield* readDotenv(text, about.warnings);
    }
    about.leases = new Map();
    for (let at = skipSpace(text, 0), next = 0; at < text.length; at = next) {
        const json = text.slice(at, skipValue(text, at));
        next = skipSpace(text, at + json.length);
        about.format ??= detectFormat(JSON.parse(json), next === text.length);
        const isObject = about.format === "JSON object";
        const list = about.format.startsWith("etcdctl") ? (members(json).kvs ?? "[]") : json;
        for (const part of list[0] === "[" || isObject ? items(list) : [json]) {
            at = text.indexOf(part, at);
            const [key, value] = isObject ? Object.entries(members(`{${part}}`))[0] : [];
            const item = isObject ? { key: { text: key }, value: fromJson(value), at } : readEntry(part, at, about);
            const losesLease = Number(item?.lease) && !item.ttlMs;
            if (losesLease) about.warnings.add("The file has leases without a TTL: their keys no longer expire.");
            if (item) yield item;
        }
    }
}
