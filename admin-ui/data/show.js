// Renders values: a summary for lists, binary data, and the difference between two values.

import { make } from "../dom.js";
import { bytes, number, plural } from "../format.js";
import { makeButton, makeTag } from "../parts.js";
import { isJson, readable, reveal } from "../raw.js";
import { countEqualEnds, findChanges, splitLines } from "./diff.js";
import { indent, isFlat } from "./json.js";
import { describeObject, isSecret } from "./kubernetes.js";
import { fromByteString, isBinary, toBytes, toByteString, toHex } from "./value.js";

const summaryLength = 200;
const dumpBytes = 64 * 1024;
const contextLines = 3;
const diffRows = 1000;
const longestPart = 2000; // Characters of a line's changed part, or of what precedes or follows it.

/**
 * @param {Tone} tone
 * @param {...Content} words
 * @returns {HTMLElement}
 */
export const makeNote = (tone, ...words) => make("p", { class: "note", "data-tone": tone }, ...words);
/**
 * @param {string} words
 * @returns {HTMLElement}
 */
export const makeHint = (words) => make("p", { class: "hint" }, words);
/**
 * @param {string} label
 * @param {string} text
 */
const makePre = (label, text) => make("pre", { class: "well", tabindex: "0", role: "group", "aria-label": label }, text);

/**
 * A summary never has a Secret's value.
 * @param {Entry} entry
 * @returns {Content[]}
 */
export function summarize({ id, value, size }) {
    const object = describeObject(id, value);
    const isHidden = isSecret(id, value);
    const name = [object?.namespace, object?.name].filter(Boolean).join("/");
    if (object || isHidden) {
        return [
            makeTag(reveal(object?.kind ?? "Secret"), isHidden ? "warn" : "accent"),
            ` ${name && `${reveal(name)} · `}${bytes(size)}`,
        ];
    }
    if (!value) return [makeTag(bytes(size))];
    if (isBinary(value)) return [makeTag("binary"), ` ${toHex(toBytes(value).subarray(0, 16))}${size > 16 ? " …" : ""}`];
    // Quotes set a string apart from the JSON value with the same text.
    const resemblesJson = !value.isJson && !value.bytes && isJson(value.text);
    if (resemblesJson) return [reveal(JSON.stringify(value.text)).slice(0, summaryLength)];
    return [value.text === "" ? makeTag("empty") : (value.isJson ? readable : reveal)(value.text).slice(0, summaryLength)];
}

/**
 * @param {() => void} uncover
 * @returns {HTMLElement}
 */
export const makeCover = (uncover) =>
    make("p", { class: "cover well" }, "The value of a Secret is hidden.", makeButton("Show value", uncover, "small"));

/**
 * Returns makeContent() in a box, behind a cover if isHidden.
 * @param {boolean} isHidden
 * @param {() => Content[]} makeContent
 * @returns {HTMLElement}
 */
export function coverIf(isHidden, makeContent) {
    const box = make("div", { class: "stack", tabindex: "-1" });
    const uncover = () => {
        box.replaceChildren(...makeContent());
        box.focus();
    };
    box.append(...(isHidden ? [makeCover(uncover)] : makeContent()));
    return box;
}

/**
 * @param {Uint8Array} data
 * @param {number} width
 */
function formatDump(data, width) {
    const lines = [];
    for (let at = 0; at < data.length; at += width) {
        const row = data.subarray(at, at + width);
        const printable = toByteString(row).replace(/[^ -~]/g, ".");
        lines.push(`${at.toString(16).padStart(6, "0")}  ${toHex(row).padEnd(3 * width)} ${printable}`);
    }
    return lines.join("\n");
}

/**
 * @param {Value} value
 * @returns {Content[]}
 */
export function showBinary(value) {
    const data = toBytes(value);
    const strings = (toByteString(data).match(/[ -~]{4,}/g) ?? []).join("\n");
    const dump = makePre("Hexadecimal", formatDump(data.subarray(0, dumpBytes), innerWidth < 1200 ? 8 : 16));
    dump.classList.add("dump");
    const title = `Hexadecimal${data.length > dumpBytes ? `, the first ${bytes(dumpBytes)}` : ""}`;
    return [strings && makeSection("Strings", makePre("Strings", strings)), makeSection(title, dump)];
}

/**
 * @param {string} title
 * @param {...Content} content
 */
const makeSection = (title, ...content) => make("div", { class: "part" }, makeHint(title), ...content);

/** @param {string} text */
const clip = (text) =>
    reveal(text.length <= longestPart ? text : `${text.slice(0, longestPart / 2)} … ${text.slice(-longestPart / 2)}`);

/**
 * Returns each string as a line, and the bytes between in hexadecimal. Unlike in a dump, an insertion does not shift
 * the rest.
 * @param {Value} value
 */
function listBinaryLines(value) {
    const parts = toByteString(toBytes(value)).match(/[ -~]{4,}|(?:(?![ -~]{4})[^]){1,16}/g) ?? [];
    return parts.map((part) => (/^[ -~]{4}/.test(part) ? part : `‹${toHex(fromByteString(part))}›`));
}

/** @param {(Value | undefined)[]} values */
function listLines(values) {
    const hasBinary = values.some((value) => value && isBinary(value));
    if (hasBinary) return values.map((value) => (value ? listBinaryLines(value) : []));
    return values.map((value) => splitLines(value?.text ?? ""));
}

/**
 * Returns the nodes of a line, and marks where it differs from `other`. Only a marked line end is visible.
 * @param {string} line
 * @param {string} [other]
 */
function markLine(line, other) {
    /** @param {string} text */
    const plain = (text) => clip(text.replace(/[\r\n]/g, ""));
    if (other === undefined) return [plain(line)];
    const signs = [...line];
    const [head, tail] = countEqualEnds(signs, [...other]);
    const ranges = [[0, head], [head, signs.length - tail], [signs.length - tail]];
    const [before, change, after] = ranges.map((range) => signs.slice(...range).join(""));
    return [plain(before), make("mark", {}, clip(change).replace("\r", "␍").replace("\n", "↵")), plain(after)];
}

/**
 * @param {string} tag
 * @param {number} line
 * @param {string} sign
 * @param {Content[]} nodes
 */
function makeRow(tag, line, sign, nodes) {
    const lineNumber = make("span", { class: "hint" }, line ? number(line) : "");
    return make("div", { class: tag }, lineNumber, make("span", {}, sign), make(tag, {}, ...nodes));
}

/**
 * @param {string[]} old
 * @param {string[]} now
 * @param {import("./diff.js").Change[]} changes
 */
function* eachRow(old, now, changes) {
    let shown = 0; // New lines up to here are shown or skipped.
    /** @param {number} end */
    function* eachEqual(end) {
        for (; shown < end; shown += 1) yield makeRow("span", shown + 1, "", markLine(now[shown]));
    }
    for (const [at, { from, removed, to, added }] of changes.entries()) {
        if (to - contextLines > shown) yield makeRow("i", 0, "", [plural(to - contextLines - shown, "unchanged line")]);
        shown = Math.max(shown, to - contextLines);
        yield* eachEqual(to);
        for (let i = 0; i < removed; i += 1) {
            yield makeRow("del", from + i + 1, "−", markLine(old[from + i], i < added ? now[to + i] : undefined));
        }
        for (let i = 0; i < added; i += 1) {
            yield makeRow("ins", to + i + 1, "+", markLine(now[to + i], i < removed ? old[from + i] : undefined));
        }
        shown = to + added;
        yield* eachEqual(Math.min(shown + contextLines, changes[at + 1]?.to ?? now.length));
    }
}

/**
 * Compares the lines as they are stored. A value is undefined if the key is absent.
 * @param {string} title
 * @param {Value | undefined} before
 * @param {Value | undefined} after
 * @returns {HTMLElement}
 */
export function showExactDifference(title, before, after) {
    const [old, now] = listLines([before, after]);
    const changes = findChanges(old, now);
    const sameness = before && after ? "the content is the same" : "the value is empty";
    if (changes.length === 0) return makeHint(`${title}: ${sameness}.`);
    const list = make("div", { class: "diff mono", tabindex: "0", role: "group", "aria-label": title });
    for (const row of eachRow(old, now, changes)) {
        if (list.childElementCount > diffRows) break;
        list.append(list.childElementCount < diffRows ? row : makeRow("i", 0, "", ["The rest is not shown."]));
    }
    return makeSection(title, list);
}

/**
 * Like showExactDifference, but indents long JSON on one line, unless that would hide the difference.
 * @param {string} title
 * @param {Value | undefined} before
 * @param {Value | undefined} after
 * @returns {HTMLElement}
 */
export function showDifference(title, before, after) {
    const areFlat = [before, after].every((value) => !value || (!isBinary(value) && isFlat(value.text)));
    const [old, now] = [before, after].map((value) => (areFlat && value ? { text: indent(value.text) } : undefined));
    const isIndented = areFlat && old?.text !== now?.text && (old ?? now).text !== (before ?? after).text;
    if (isIndented) return showExactDifference(`${title} (shown indented)`, old, now);
    return showExactDifference(title, before, after);
}
