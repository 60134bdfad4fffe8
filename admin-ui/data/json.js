// Locates errors in JSON, and lays it out. All functions keep the text of numbers and strings.

import { layOut, string } from "../raw.js";

const space = /[ \t\r\n]*/y;
const stringStart = /"[^"\\\0-\x1f]*(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})[^"\\\0-\x1f]*)*/y;
const scalar = /(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)(?![\w.])/y;
const longestFlat = 40; // Characters of a document that needs no indentation.

/**
 * Throws a TextError: an Error with the offset `at` in a text.
 * @param {string} message
 * @param {number} [at]
 * @returns {never}
 */
export function fail(message, at) {
    throw Object.assign(new Error(message), { at });
}

/**
 * @param {RegExp} pattern
 * @param {string} text
 * @param {number} at
 */
export function matchAt(pattern, text, at) {
    pattern.lastIndex = at;
    return pattern.exec(text);
}

/**
 * @param {RegExp} pattern
 * @param {string} text
 * @param {number} at
 */
const match = (pattern, text, at) => (matchAt(pattern, text, at) ? pattern.lastIndex : -1);
/**
 * @param {string} text
 * @param {number} at
 */
export const skipSpace = (text, at) => match(space, text, at);

/**
 * @param {string} text
 * @param {number} begin
 */
function skipString(text, begin) {
    const at = match(stringStart, text, begin);
    if (text[at] === '"') return at + 1;
    if (text[at] === "\\") fail("unknown escape; write a backslash as \\\\", at);
    if (at === text.length || "\r\n".includes(text[at])) fail("the closing quote is missing", begin);
    fail("a control character in a string needs an escape, such as \\t", at);
}

/**
 * Returns the offset of the member's value.
 * @param {string} text
 * @param {number} begin
 */
function skipName(text, begin) {
    if (text[begin] !== '"') fail("expected a name in double quotes", begin);
    const at = skipSpace(text, skipString(text, begin));
    if (text[at] !== ":") fail("expected a colon after the name", at);
    return skipSpace(text, at + 1);
}

/**
 * Returns the offset after the value that begins at `at`. Throws a TextError.
 * @param {string} text
 * @param {number} at
 */
export function skipValue(text, at) {
    const closers = [];
    for (;;) {
        const closer = { "[": "]", "{": "}" }[text[at]];
        let end = closer ? skipSpace(text, at + 1) : text[at] === '"' ? skipString(text, at) : match(scalar, text, at);
        if (end < 0) fail("expected a value; strings need double quotes", at);
        if (closer) closers.push(closer);
        if (!closer || text[end] === closer) {
            while (closers.length > 0 && text[(end = skipSpace(text, end))] === closers.at(-1)) {
                closers.pop();
                end += 1;
            }
            if (closers.length === 0) return end;
            if (text[end] !== ",") fail(`expected a comma or ${closers.at(-1)}`, end);
            const comma = end;
            end = skipSpace(text, end + 1);
            if (text[end] === closers.at(-1)) fail("no comma may follow the last item", comma);
        }
        at = closers.at(-1) === "}" ? skipName(text, end) : end;
    }
}

/**
 * @param {string} text
 * @returns {?TextError}
 */
export function findError(text) {
    try {
        const end = skipSpace(text, skipValue(text, skipSpace(text, 0)));
        return end < text.length ? fail("more text follows the value", end) : null;
    } catch (error) {
        return error;
    }
}

/** @param {string} text */
export const isDocument = (text) => /^\s*[[{]/.test(text) && findError(text) === null;

/**
 * @param {string} text
 * @param {number} offset
 */
export function locate(text, offset) {
    const lines = text.slice(0, offset).split("\n");
    return { line: lines.length, column: lines.at(-1).length + 1 };
}

/**
 * Returns true for a long document on one line.
 * @param {string} text
 */
export const isFlat = (text) => text.length > longestFlat && !/[\r\n]/.test(text.trim()) && isDocument(text);

const stringOrGap = new RegExp(`(${string})|([,:])|\\s+`, "g");

/**
 * Puts each item of a document on its own line. Returns any other text, and a very long one, unchanged.
 * @param {string} text
 */
export function indent(text) {
    if (!isDocument(text)) return text;
    const line = text.replace(stringOrGap, (all, quoted, sign) => quoted ?? (sign ? `${sign} ` : ""));
    const lines = layOut(line, 0);
    return lines === line ? text : lines.replace(/\n\n */g, "");
}

const colouredToken = new RegExp(
    `(${string}(?=\\s*:))|(${string})|(?<![\\w.])(?:-?\\d[\\w.+-]*|(?:true|false|null)\\b)`,
    "g",
);

/**
 * Yields [text, kind] for the parts of one line, which need not be valid. kind is "" for punctuation.
 * @param {string} line
 */
export function* eachToken(line) {
    let end = 0;
    for (const { 0: token, 1: name, 2: text, index } of line.matchAll(colouredToken)) {
        yield [line.slice(end, index), ""];
        yield [token, name ? "name" : text ? "string" : "scalar"];
        end = index + token.length;
    }
    yield [line.slice(end), ""];
}
