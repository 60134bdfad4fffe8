// Translates between the Console's text and the JSON of `etcd`, whose keys and values are base64. In the Console's JSON
// they are text, or {"base64":"…"} for other bytes.

import { fail, findError, locate } from "../data/json.js";
import { encodeUtf8, fromBase64, isBinary, toBase64 } from "../data/value.js";
import { reveal, string } from "../raw.js";

const bytesName = '"(?:key|value|range_end|rangeEnd|prefix|after|folders|contains)"';
const bytesValue = `${string}|\\{\\s*"base64"\\s*:\\s*${string}\\s*\\}`;
// Other strings match too, so that no match begins inside one.
const bytesMember = new RegExp(`(${bytesName}\\s*:\\s*)(${bytesValue})?|${string}`, "g");
// A word in quotes, or one that a shell would not change. Anything else matches without a group.
const word = /(?:'([^']*)'|"([^"\\$`]*)"|(?!-\D|#)([^\s'"\\$`|&;<>()]+))(?!\S)|\S+/g;
/** @type {Record<string, string>} */
const calls = { get: "range", put: "put", del: "deleterange" };
const usage =
    "Use get [--prefix] KEY, put KEY VALUE or del [--prefix] KEY, with spaces and special characters in single quotes. " +
    'Other requests are JSON, such as {"grant":{"TTL":60}}.';
const mostListed = 100;

/**
 * Returns the first key after all keys with the prefix. UTF-8 has no byte 255.
 * @param {string} prefix
 */
const findPrefixEnd = (prefix) =>
    toBase64({ bytes: encodeUtf8(prefix).map((byte, at, all) => byte + Number(at === all.length - 1)) });

/** @param {string} line */
function parseCommand(line) {
    const [[verb] = [], ...words] = line.replace(/^\s*etcdctl /, "").matchAll(word);
    const texts = words
        .filter(([all]) => all !== "--prefix")
        .map(([all, single, double, plain]) => single ?? double ?? plain ?? fail(`Cannot read ${all}. ${usage}`));
    const isPrefix = texts.length < words.length;
    if (!Object.hasOwn(calls, verb) || (verb === "put" ? isPrefix || texts.length !== 2 : texts.length !== 1)) fail(usage);
    const [key, value] = texts.map((text) => toBase64({ text }));
    const limit = verb === "get" && { limit: mostListed };
    // A zero byte at both ends means all keys.
    const range = isPrefix && { key: key || "AA==", range_end: findPrefixEnd(texts[0]) || "AA==", ...limit };
    return JSON.stringify({ [calls[verb]]: range || { key, value } });
}

/**
 * Returns the body of the request. Throws an Error with the cause. Numbers keep all their digits.
 * @param {string} text
 */
export function encodeRequest(text) {
    if (!/^\s*[[{]/.test(text)) return parseCommand(text);
    const error = findError(text);
    const place = error && locate(text, error.at);
    if (error) fail(`Invalid JSON in line ${place.line}, column ${place.column}: ${error.message}.`);
    return text.replace(bytesMember, (all, name, json) => {
        if (!name) return all;
        const value = JSON.parse(json ?? "0");
        const isValid = value.base64 !== undefined || value.isWellFormed?.();
        if (!isValid) fail(`${name.trim()} expected text in double quotes, or {"base64":"…"}.`);
        return name + JSON.stringify(value.base64 ?? toBase64({ text: value }));
    });
}

/**
 * Returns "query" or "propose" if the text can only be that.
 * @param {string} text
 */
export function findKind(text) {
    const [, name] = text.match(/^\s*(?:\{\s*"|etcdctl +)?(\w+)[\s"]/) ?? [];
    if (/^(get|range|leases)$/.test(name)) return "query";
    return /^(put|del|deleterange|grant|revoke)$/.test(name) ? "propose" : null;
}

/** @param {string} base64 */
function decodeBytes(base64) {
    const value = fromBase64(base64);
    return isBinary(value) ? { base64 } : value.text;
}

/**
 * Returns {text, words, isError} for a response with status 200. The 64-bit integers of `etcd` are strings, so parsing
 * keeps them.
 * @param {string} json
 * @param {string} body
 * @returns {{text: string, words: string, isError: boolean}}
 */
export function decodeResponse(json, body) {
    const response = JSON.parse(json, (name, value) => {
        if (name === "keys" && value.map) return value.map(decodeBytes);
        return /^(key|value|folder)$/.test(name) ? decodeBytes(value) : value;
    });
    const { error, count, deleted } = response.result ?? {};
    const isEmpty = /^\s*\{\s*"(delete)?range"/.test(body) && !count && !deleted;
    const remark = isEmpty ? "No key matches." : "";
    return { text: reveal(JSON.stringify(response)), words: error ?? remark, isError: Boolean(error) };
}
