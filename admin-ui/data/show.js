// Renders values: a summary for lists, binary data, and the difference between two values.

import { make } from "../dom.js";
import { bytes, number, plural } from "../format.js";
import { makeButton, makeTag } from "../parts.js";
import { readable, reveal } from "../raw.js";
import { countEqualEnds, findChanges, splitLines } from "./diff.js";
import { unfold } from "./json.js";
import { describeObject, isSecret } from "./kubernetes.js";
import { isBinary, toBytes, toByteString, toHex } from "./value.js";

const summaryLength = 200;
const dumpBytes = 4096; // Shown at first, and four times as many after each click.
const stringsLength = 100000;
const contextLines = 3;
const diffRows = 200;
const contextLength = 100; // Characters around a change within a line.
const changeLength = 2000;
const printable = /[ -~]{4,}/g;

export const makeNote = (tone, ...words) => make("p", { class: "note", "data-tone": tone }, ...words);
export const makePre = (label, text) => make("pre", { class: "well", tabindex: "0", role: "group", "aria-label": label }, text);

// Returns the nodes of a one-line summary. It never has a Secret's value. `object` is known if a long value was fetched.
export function summarize({ id, value, size }, object = describeObject(id, value)) {
	const isHidden = object?.kind === "Secret" || isSecret(id, value);
	if (object) {
		const name = [object.namespace, object.name].filter(Boolean).join("/");
		return [makeTag(reveal(object.kind), isHidden ? "warn" : "accent"), ` ${reveal(name)} · ${bytes(size)}${object.encryption ? " · encrypted" : ""}`];
	}
	if (isHidden) return [makeTag("Secret", "warn"), ` ${bytes(size)}`];
	if (!value) return [bytes(size)];
	if (isBinary(value)) return [makeTag("binary"), ` ${toHex(toBytes(value).subarray(0, 16))}${size > 16 ? " …" : ""}`];
	const text = value.isJson && value.text.length < 5 * summaryLength ? readable(value.text) : value.text;
	return [text === "" ? makeTag("empty") : reveal(text.slice(0, summaryLength))];
}

// Returns a placeholder whose button replaces it with makeContent().
export function makeCover(makeContent) {
	const uncover = () => {
		const content = make("div", { class: "stack", tabindex: "-1" }, ...makeContent());
		cover.replaceWith(content);
		content.focus();
	};
	const cover = make("p", { class: "cover well" }, "The value of a Secret is hidden.", makeButton("Show value", uncover, "small"));
	return cover;
}

// -- binary values

function formatDump(data, width) {
	const lines = [];
	for (let at = 0; at < data.length; at += width) {
		const row = data.subarray(at, at + width);
		lines.push(`${at.toString(16).padStart(6, "0")}  ${toHex(row).padEnd(3 * width)} ${toByteString(row).replace(/[^ -~]/g, ".")}`);
	}
	return lines.join("\n");
}

export function showBinary(value) {
	const data = toBytes(value);
	const strings = toByteString(data).match(printable) ?? [];
	const dump = makePre("Hexadecimal", "");
	let shown = dumpBytes / 4;
	const extend = () => {
		shown *= 4;
		dump.textContent = formatDump(data.subarray(0, shown), innerWidth < 1200 ? 8 : 16);
		more.textContent = `Show more than ${bytes(shown)}`;
		more.hidden = shown >= data.length;
	};
	const more = makeButton("", extend, "small");
	extend();
	dump.classList.add("dump");
	const list = clip(strings.join("\n"), stringsLength);
	return [...(list ? [makeSection("Strings", makePre("Strings", list))] : []), makeSection("Hexadecimal", dump, more)];
}

const makeSection = (title, ...content) => make("div", { class: "part" }, make("p", { class: "hint" }, title), ...content);

// -- differences

const clip = (text, most) => (text.length <= most ? text : `${text.slice(0, most / 2)} … ${plural(text.length - most, "character")} … ${text.slice(-most / 2)}`);

// Returns each string as a line, and the bytes between in hexadecimal. Unlike in a dump, an insertion does not shift the rest.
function listBinaryLines(value) {
	const data = toBytes(value);
	const lines = [];
	let end = 0;
	for (const { 0: text, index } of [...toByteString(data).matchAll(printable), { 0: "", index: data.length }]) {
		for (; end < index; end += 16) lines.push(`‹${toHex(data.subarray(end, Math.min(end + 16, index)))}›`);
		if (text) lines.push(text);
		end = index + text.length;
	}
	return lines;
}

// Lays out JSON that is stored on one line, unless that would hide the difference.
function listLines(values) {
	if (values.some((value) => value && isBinary(value))) return values.map((value) => (value ? listBinaryLines(value) : []));
	const texts = values.map((value) => value?.text ?? "");
	const unfolded = texts.map((text) => unfold(text)?.text ?? text);
	return (unfolded[0] === unfolded[1] ? texts : unfolded).map(splitLines);
}

// Returns the nodes of a line, and marks where it differs from `other`. Only a marked line end is visible.
function markLine(line, other) {
	const plain = (text) => reveal(text.replace(/[\r\n]/g, ""));
	if (other === undefined) return [plain(clip(line, changeLength))];
	let [head, tail] = countEqualEnds(line, other);
	if (/[\ud800-\udbff]/.test(line[head - 1])) head -= 1;
	if (/[\udc00-\udfff]/.test(line[line.length - tail])) tail -= 1;
	const [before, change, after] = [line.slice(0, head), line.slice(head, line.length - tail), line.slice(line.length - tail)];
	const mark = make("mark", {}, reveal(clip(change, changeLength)).replace("\r", "␍").replace("\n", "↵"));
	return [plain(head > contextLength ? `…${before.slice(-contextLength)}` : before), mark, plain(tail > contextLength ? `${after.slice(0, contextLength)}…` : after)];
}

function makeRow(tag, line, sign, nodes) {
	return make("div", { class: tag }, make("span", { class: "hint" }, line ? number(line) : ""), make("span", {}, sign), make(tag, {}, ...nodes));
}

function* eachRow(old, now, changes) {
	let shown = 0; // New lines up to here are shown or skipped.
	function* eachEqual(end) {
		for (; shown < end; shown += 1) yield makeRow("span", shown + 1, "", markLine(now[shown]));
	}
	for (const [at, { from, removed, to, added }] of changes.entries()) {
		if (to - contextLines > shown) yield makeRow("i", 0, "", [plural(to - contextLines - shown, "unchanged line")]);
		shown = Math.max(shown, to - contextLines);
		yield* eachEqual(to);
		for (let i = 0; i < removed; i += 1) yield makeRow("del", from + i + 1, "−", markLine(old[from + i], i < added ? now[to + i] : undefined));
		for (let i = 0; i < added; i += 1) yield makeRow("ins", to + i + 1, "+", markLine(now[to + i], i < removed ? old[from + i] : undefined));
		shown = to + added;
		yield* eachEqual(Math.min(shown + contextLines, changes[at + 1]?.to ?? now.length));
	}
}

// Returns the difference between two values. Either is undefined if the key is absent.
export function showDifference(title, before, after) {
	const [old, now] = listLines([before, after]);
	const changes = findChanges(old, now);
	if (changes.length === 0) return make("p", { class: "hint" }, `${title}: ${before && after ? "the content is the same" : "the value is empty"}.`);
	const count = (name) => changes.reduce((sum, change) => sum + change[name], 0);
	const rows = eachRow(old, now, changes);
	const list = make("div", { class: "diff mono", tabindex: "0", role: "group", "aria-label": title });
	const extend = () => {
		for (let left = diffRows; left > 0 && !more.hidden; left -= 1) {
			const { value: row, done } = rows.next();
			if (done) more.hidden = true;
			else list.append(row);
		}
	};
	const more = makeButton("Show more lines", extend, "small");
	extend();
	const counts = ["removed", "added"].filter(count).map((name) => `${plural(count(name), "line")} ${name}`);
	return makeSection(`${title}: ${counts.join(", ")}`, list, more);
}
