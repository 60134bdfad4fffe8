// Locates errors in JSON, and lays it out. All functions keep the text of numbers and strings.

const string = /"[^"\\]*(?:\\.[^"\\]*)*"/.source;
const space = /[ \t\r\n]*/y;
const stringStart = /"[^"\\\0-\x1f]*(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})[^"\\\0-\x1f]*)*/y;
const scalar = /(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)(?![\w.])/y;
const deepestIndent = 40;

// Throws a TextError: an Error with the offset `at` in a text.
export function fail(message, at) {
	throw Object.assign(new Error(message), { at });
}

function match(pattern, text, at) {
	pattern.lastIndex = at;
	return pattern.test(text) ? pattern.lastIndex : -1;
}

export const skipSpace = (text, at) => match(space, text, at);

function skipString(text, begin) {
	const at = match(stringStart, text, begin);
	if (text[at] === '"') return at + 1;
	if (text[at] === "\\") fail("unknown escape; write a backslash as \\\\", at);
	if (at === text.length || "\r\n".includes(text[at])) fail("the closing quote is missing", begin);
	fail("a control character in a string needs an escape, such as \\t", at);
}

// Returns the offset of the member's value.
function skipName(text, begin) {
	if (text[begin] !== '"') fail("expected a name in double quotes", begin);
	const at = skipSpace(text, skipString(text, begin));
	if (text[at] !== ":") fail("expected a colon after the name", at);
	return skipSpace(text, at + 1);
}

// Returns the offset after the value that begins at `at`. Throws a TextError.
export function skipValue(text, at) {
	const closers = [];
	for (;;) {
		const closer = { "[": "]", "{": "}" }[text[at]];
		let end = closer ? skipSpace(text, at + 1) : text[at] === '"' ? skipString(text, at) : match(scalar, text, at);
		if (end < 0) fail(/[\p{L}']/u.test(text[at] ?? "") ? "expected a value; strings need double quotes" : "expected a value", at);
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

// Returns a TextError, or null if the text is JSON.
export function findError(text) {
	try {
		const end = skipSpace(text, skipValue(text, skipSpace(text, 0)));
		return end < text.length ? fail("more text follows the value", end) : null;
	} catch (error) {
		return error;
	}
}

export const isDocument = (text) => /^\s*[[{]/.test(text) && findError(text) === null;

export function locate(text, offset) {
	let [line, begin] = [1, 0];
	for (let at = text.indexOf("\n"); at >= 0 && at < offset; at = text.indexOf("\n", begin)) [line, begin] = [line + 1, at + 1];
	return { line, column: offset - begin + 1 };
}

// Returns valid JSON on one line. `gap` follows each comma and colon.
function joinLines(json, gap) {
	return json.replace(new RegExp(`(${string})|([,:])|\\s+`, "g"), (all, text, sign) => text ?? (sign ? sign + gap : ""));
}

export function indent(json) {
	let depth = 0;
	const newLine = (step) => `\n${"  ".repeat(Math.min((depth += step), deepestIndent))}`;
	return joinLines(json, "").replace(new RegExp(`${string}|\\[]|\\{}|[[\\]{},:]`, "g"), (token) => {
		if (token.length > 1) return token;
		return token === ":" ? ": " : token === "," ? `,${newLine(0)}` : "[{".includes(token) ? token + newLine(1) : newLine(-1) + token;
	});
}

// Breaks valid JSON after a comma whenever a line is full.
function wrap(json) {
	let begin = 0;
	return json.replace(new RegExp(`${string}|,`, "g"), (token, at) => (token === "," && at - begin > 60 && (begin = at) ? ",\n" : token));
}

// Returns {text, restore} if the text is a document on one line, and restore(text) returns exactly that line. Otherwise null.
// A text longer than `longestIndented` is only wrapped.
export function unfold(line, longestIndented = Infinity) {
	const body = line.trimEnd();
	if (body.length <= 40 || body.includes("\n") || !isDocument(body)) return null;
	const gap = ["", " "].find((one) => joinLines(body, one) === body);
	if (gap === undefined) return null;
	return { text: body.length > longestIndented ? wrap(body) : indent(body), restore: (text) => joinLines(text, gap) + line.slice(body.length) };
}

const colouredToken = new RegExp(`(${string}(?=\\s*:))|(${string})|(?<![\\w.])(?:-?\\d[\\w.+-]*|(true|false|null)\\b)`, "g");

// Yields [text, kind] for the parts of one line, which need not be valid. kind is "" for punctuation.
export function* eachToken(line) {
	let end = 0;
	for (const { 0: token, 1: name, 2: text, 3: word, index } of line.matchAll(colouredToken)) {
		yield [line.slice(end, index), ""];
		yield [token, name ? "name" : text ? "string" : word ? "word" : "number"];
		end = index + token.length;
	}
	yield [line.slice(end), ""];
}
