// Reads the files to import (docs/page.md). Errors are TextErrors.

import { items, members } from "../raw.js";
import { fail, findError, matchAt, skipSpace, skipValue } from "./json.js";
import { fromBase64, fromJson, toOneLine } from "./value.js";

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

// -- .env, with the same values as api/raftctl/keys/dotenv.c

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

const continuationLoss = "a backslash does not continue a line, but is part of the value";
const backslashLoss = "docker compose or python-dotenv reads a backslash of this value differently";

/**
 * Returns the reason why other programs read a value without quotes differently, if they do.
 * @param {string} head The text up to the equals sign.
 * @param {string} rest The text after it.
 * @param {string} value
 */
function findUnquotedLoss(head, rest, value) {
    const comment = rest.match(/[ \t]#/)?.[0];
    if (comment === "\t#" || (comment && !value)) return "# begins a comment here, but not for docker compose";
    if (value.endsWith("\\")) return continuationLoss;
    if (/^export[ \t]+[^ \t=]/.test(head) && / .*=/.test(value)) return "the second assignment is part of the first value";
}

/**
 * Like findUnquotedLoss, for the text inside double or single quotes.
 * @param {string | undefined} double
 * @param {string | undefined} single
 */
function findQuotedLoss(double, single) {
    const pairs = double?.match(/\\[^]/g) ?? [];
    if (pairs.some((pair) => pair[1] === "\n")) return continuationLoss;
    if (pairs.some((pair) => "'abfv0$`".includes(pair[1])) || /'\\''|\\\\|\\$/.test(single ?? "")) return backslashLoss;
}

/**
 * @param {string} text
 * @param {ImportFile["addLoss"]} addLoss
 * @returns {Generator<ImportItem>}
 */
function* readDotenv(text, addLoss) {
    for (let at = 0; (at += matchAt(filler, text, at)[0].length) < text.length; ) {
        if (text.includes("=") && matchAt(bareName, text, at)) {
            addLoss("the name has no = and no value", at);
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
        let loss = findQuotedLoss(double, single);
        if (value === undefined) {
            value = rest.split(/[ \t]#/)[0].match(/[^ \t](?:.*[^ \t])?/s)?.[0] ?? "";
            if (/^["']/.test(value)) fail("the closing quote is missing, or text follows it", at);
            loss = findUnquotedLoss(head, rest, value);
        }
        if (loss) addLoss(loss, at);
        const variable = single === undefined ? /\$[{$A-Za-z_]/ : /\$\{/;
        if (variable.test(value)) addLoss("variables such as ${NAME} are not expanded", at);
        yield { key: { text: key }, value: { text: value }, isUntyped: true, at };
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

const lineMember = /^(op|(key|value)(_base64)?|note|ttl_ms|at_ms|lease)$/;
// LockFlagValue and SemaphoreFlagValue. Consul keeps such a key after its release, which raftd would take for held.
const consulLockFlags = [0x2ddccbc058a50c18n, 0xe0f69a2baa414de0n].map(String);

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
 * Returns the value of a line of an export. Its note, `verbatim`, has the line breaks, and counts unless `json` was edited.
 * @param {string} json
 * @param {unknown} verbatim
 */
function readValue(json, verbatim) {
    const isCurrent = typeof verbatim === "string" && toOneLine(verbatim) === json && !findError(verbatim);
    return fromJson(isCurrent ? verbatim : json);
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
 * Returns the item of one entry of Consul, or undefined for a lock.
 * @param {string} json
 * @param {number} at
 * @param {ImportFile} file
 * @returns {ImportItem | undefined}
 */
function readConsulEntry(json, at, file) {
    const { key, value, flags, partition, namespace } = JSON.parse(json) ?? {};
    const isValid = typeof key === "string" && flags !== undefined;
    if (!isValid) fail('expected "key", "flags" and "value", as from consul kv export', at);
    const scope = `${partition || "default"}/${namespace || "default"}`;
    file.consulScope ??= scope;
    if (scope !== file.consulScope) fail("the entry has another namespace or partition; export each by itself", at);
    if (consulLockFlags.includes(members(json).flags)) {
        file.consulLocks += 1;
        return undefined;
    }
    if (flags !== 0) file.addLoss("the key would lose its flags, since raftd has none", at);
    return { key: { text: key }, value: readBase64(value, at), isUntyped: true, at };
}

/**
 * Returns the item of one entry, or undefined for a lease.
 * @param {string} json
 * @param {number} at
 * @param {ImportFile} file
 * @returns {ImportItem | undefined}
 */
function readEntry(json, at, { format, leases, addLoss }) {
    const entry = JSON.parse(json) ?? {};
    const pair = format.startsWith("etcdctl") ? entry : entry.put;
    if (entry.grant?.TTL > 0) return void leases.set(entry.grant.ID, 1000 * entry.grant.TTL);
    if (pair?.key) {
        return {
            key: readBase64(pair.key, at),
            value: readBase64(pair.value, at),
            isUntyped: true,
            lease: pair.lease,
            ttlMs: leases.get(pair.lease),
            at,
        };
    }
    const { op = "put", key, key_base64: key64, value_base64: value64, ttl_ms: ttlMs, lease } = entry;
    if (op !== "put" && op !== "set") fail("an import takes only put and set; use raftctl propose --file", at);
    const hasKey = typeof (key ?? key64) === "string";
    const hasValue = "value" in entry || value64 !== undefined;
    const isValid = Object.keys(entry).every((one) => lineMember.test(one)) && hasKey && hasValue;
    const isTtlValid = /^[1-9]\d*$/.test(ttlMs ?? 1);
    if (!isValid || !isTtlValid) fail('expected "key", "value", and perhaps a whole "ttl_ms" above 0', at);
    if ("at_ms" in entry) addLoss("a service's timer would become a plain key, and never run", at);
    const value = "value" in entry ? readValue(members(json).value, entry.note) : readBase64(value64, at);
    return { key: key64 ? readBase64(key64, at) : { text: key }, value, isUntyped: !("value" in entry), ttlMs, lease, at };
}

/**
 * Returns the pairs of etcdctl's output, as the text of an array.
 * @param {string} json
 * @param {number} at
 * @param {ImportFile} file
 */
function readEtcdList(json, at, { addLoss }) {
    const { kvs = "[]", more } = members(json);
    if (more === "true") addLoss('the list has "more":true, so the file lacks the rest of the keys', at);
    if (kvs.includes('"key"') && !kvs.includes('"value"')) addLoss("no key has a value, as with --keys-only", at);
    return kvs;
}

/**
 * Yields the items of a file. Sets about.format and about.consulLocks, and reports losses to about.addLoss.
 * @param {string} text
 * @param {ImportFile} about
 * @returns {Generator<ImportItem>}
 */
export function* readItems(text, about) {
    if (!/^\s*[[{]/.test(text)) {
        about.format = ".env";
        return yield* readDotenv(text, about.addLoss);
    }
    about.leases = new Map();
    about.consulLocks = 0;
    for (let at = skipSpace(text, 0), next = 0; at < text.length; at = next) {
        const json = text.slice(at, skipValue(text, at));
        next = skipSpace(text, at + json.length);
        about.format ??= detectFormat(JSON.parse(json), next === text.length);
        const isObject = about.format === "JSON object";
        const list = about.format.startsWith("etcdctl") ? readEtcdList(json, at, about) : json;
        const readPart = about.format.startsWith("consul") ? readConsulEntry : readEntry;
        for (const part of list[0] === "[" || isObject ? items(list) : [json]) {
            at = text.indexOf(part, at);
            const [key, value] = isObject ? Object.entries(members(`{${part}}`))[0] : [];
            const item = isObject ? { key: { text: key }, value: fromJson(value), at } : readPart(part, at, about);
            const losesLease = Number(item?.lease) && !item.ttlMs;
            if (losesLease) about.addLoss("the key has a lease but no TTL, so it would never expire", at);
            if (item) yield item;
        }
    }
}
