// Compares texts by line, and keeps line ends through an edit.

const editsMax = 1500; // Beyond this, the part between the first and the last change counts as replaced.

export const splitLines = (text) => text.match(/[^\r\n]*(?:\r\n?|\n)|[^\r\n]+/g) ?? [];

// Returns how many items are equal at the start, and how many others at the end.
export function countEqualEnds(one, other) {
	const most = Math.min(one.length, other.length);
	let [head, tail] = [0, 0];
	while (head < most && one[head] === other[head]) head += 1;
	while (head + tail < most && one[one.length - 1 - tail] === other[other.length - 1 - tail]) tail += 1;
	return [head, tail];
}

// Myers' algorithm. Returns the changes, or null if there are too many.
function findEdits(old, now) {
	const trace = []; // trace[d][k + d] is the furthest old line on diagonal k after d edits.
	const reach = (d, k) => trace[d]?.[k + d] ?? -1;
	const isInsertion = (d, k) => reach(d - 1, k - 1) < reach(d - 1, k + 1);
	for (let d = 0; d <= editsMax; d += 1) {
		trace.push(new Int32Array(2 * d + 1));
		for (let k = -d; k <= d; k += 2) {
			let x = isInsertion(d, k) ? reach(d - 1, k + 1) : reach(d - 1, k - 1) + 1;
			while (x < old.length && old[x] === now[x - k]) x += 1;
			trace[d][k + d] = x;
			if (x < old.length || x - k < now.length) continue;
			const edits = [];
			for (; d > 0; d -= 1) {
				const added = Number(isInsertion(d, k));
				k += added ? 1 : -1;
				edits.push({ from: reach(d - 1, k), to: reach(d - 1, k) - k, removed: 1 - added, added });
			}
			return edits.reverse();
		}
	}
	return null;
}

// Returns [{from, removed, to, added}]: at index `from` of the old lines and `to` of the new ones, lines are removed and added.
export function findChanges(old, now) {
	const [head, tail] = countEqualEnds(old, now);
	const [left, right] = [old, now].map((lines) => lines.slice(head, lines.length - tail));
	const changes = [];
	for (const { from, to, removed, added } of findEdits(left, right) ?? [{ from: 0, to: 0, removed: left.length, added: right.length }]) {
		const last = changes.at(-1);
		if (last && last.from + last.removed === from + head) Object.assign(last, { removed: last.removed + removed, added: last.added + added });
		else changes.push({ from: from + head, to: to + head, removed, added });
	}
	return changes;
}

// Returns "CRLF", "CR", "mixed", or "" for LF.
export function nameLineEnds(text) {
	const kinds = [/\r\n/, /\r(?!\n)/, /(?<!\r)\n/].map((kind) => kind.test(text));
	return kinds.filter(Boolean).length > 1 ? "mixed" : kinds[0] ? "CRLF" : kinds[1] ? "CR" : "";
}

// A textarea turns all line ends into LF. Returns the edited text with those of the original. A changed line gets the end of the
// line that it replaces, and a new line that of the line before.
export function restoreLineEnds(original, edited) {
	if (!original.includes("\r")) return edited;
	const ends = original.match(/\r\n?|\n/g);
	const lines = edited.split("\n");
	const changes = findChanges(original.split(/\r\n?|\n/), lines);
	let [next, shift, end] = [0, 0, ends[0]];
	const restore = (line, at) => {
		for (; changes[next]?.to + changes[next]?.added <= at; next += 1) shift += changes[next].removed - changes[next].added;
		const isNew = changes[next]?.to + changes[next]?.removed <= at;
		const own = (isNew ? null : ends[at + shift]) ?? end;
		end = line === "" && end === "\r" && own === "\n" ? end : own; // CR and LF would merge into one line end.
		return at === lines.length - 1 ? line : line + end;
	};
	return lines.map(restore).join("");
}
