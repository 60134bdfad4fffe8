// Compares texts by line, and keeps line ends through an edit.

/** @typedef {{from: number, removed: number, to: number, added: number}} Change */

const searchLines = 1000; // If no equal lines are this near, the rest counts as replaced.

/**
 * @param {string} text
 * @returns {string[]}
 */
export const splitLines = (text) => text.match(/[^\r\n]*(?:\r\n?|\n)|[^\r\n]+/g) ?? [];

/**
 * Returns how many items are equal at the start, and how many others at the end.
 * @param {string[]} one
 * @param {string[]} other
 */
export function countEqualEnds(one, other) {
    const most = Math.min(one.length, other.length);
    let [head, tail] = [0, 0];
    while (head < most && one[head] === other[head]) head += 1;
    while (head + tail < most && one[one.length - 1 - tail] === other[other.length - 1 - tail]) tail += 1;
    return [head, tail];
}

/**
 * Returns how many lines to remove and to add in order to reach the nearest equal ones.
 * @param {string[]} old
 * @param {string[]} now
 * @param {number} from
 * @param {number} to
 */
function findMatch(old, now, from, to) {
    for (let distance = 1; distance <= searchLines; distance += 1)
        for (let removed = 0; removed <= distance && from + removed < old.length; removed += 1)
            if (old[from + removed] === now[to + distance - removed]) return [removed, distance - removed];
    return [old.length - from, now.length - to];
}

/**
 * Returns [{from, removed, to, added}]: at index `from` of the old lines and `to` of the new ones, lines are removed
 * and added.
 * @param {[string[], string[]]} texts
 * @returns {Change[]}
 */
export function findChanges(...texts) {
    const [, tail] = countEqualEnds(...texts);
    const [old, now] = texts.map((lines) => lines.slice(0, lines.length - tail));
    const changes = [];
    for (let from = 0, to = 0; from < old.length || to < now.length; ) {
        const isEqual = old[from] === now[to];
        const [removed, added] = isEqual ? [1, 1] : findMatch(old, now, from, to);
        if (!isEqual) changes.push({ from, removed, to, added });
        [from, to] = [from + removed, to + added];
    }
    return changes;
}

/**
 * A textarea turns all line ends into LF. Returns the edited text with those of the original. A changed line gets the
 * end of the line that it replaces, and a new line that of the line before.
 * @param {string} original
 * @param {string} edited
 */
export function restoreLineEnds(original, edited) {
    if (!original.includes("\r")) return edited;
    const ends = original.match(/\r\n?|\n/g);
    const lines = edited.split("\n");
    const changes = findChanges(original.split(/\r\n?|\n/), lines);
    let [next, shift, end] = [0, 0, ends[0]];
    /** @param {string} line @param {number} at */
    const restore = (line, at) => {
        for (; changes[next]?.to + changes[next]?.added <= at; next += 1) {
            shift += changes[next].removed - changes[next].added;
        }
        const isNew = changes[next]?.to + changes[next]?.removed <= at;
        const own = (isNew ? null : ends[at + shift]) ?? end;
        end = line === "" && end === "\r" && own === "\n" ? end : own; // CR and LF would merge into one line end.
        return at === lines.length - 1 ? line : line + end;
    };
    return lines.map(restore).join("");
}
