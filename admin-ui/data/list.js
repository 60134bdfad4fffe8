// A long list in chunks. A chunk is polled, and has rows, only while it is visible.

import { make, setPlain } from "../dom.js";
import { makeButton } from "../parts.js";

/** @typedef {{node: HTMLElement, after?: string, query: string, entries: ?Entry[], isSeen: boolean}} Chunk */

const margin = "400px 0px";
const longestName = 56;

/**
 * @param {string} first
 * @param {string} role
 */
const makeCells = (first, role) =>
    ["key", "value", "version", "left", "lease"].map((name, at) =>
        make("span", { role: at ? role : first, class: `cell-${name}` }),
    );

export class KeyList {
    /**
     * changed() is called when the queries change, and onMove(entry) after an arrow key.
     * @param {HTMLElement} frame
     * @param {(cells: HTMLElement[], entry: Entry) => void} fillRow
     * @param {() => void} changed
     * @param {(entry: Entry) => void} onMove
     */
    constructor(frame, fillRow, changed, onMove) {
        this.frame = frame;
        this.fillRow = fillRow;
        this.changed = changed;
        this.onMove = onMove;
        /** @type {Chunk[]} */
        this.chunks = [];
        this.table = make("div", { role: "table", "aria-label": "Keys" });
        this.heads = makeCells("columnheader", "columnheader");
        this.table.append(make("div", { role: "rowgroup", class: "head" }, make("div", { role: "row" }, ...this.heads)));
        frame.append(this.table);
        frame.addEventListener("keydown", (event) => this.onKey(event));
        this.sight = new IntersectionObserver((changes) => this.onIntersect(changes), { root: frame, rootMargin: margin });
    }

    /**
     * makeQuery(after) returns the query for the keys after that one; undefined means from the start. `empty` stands
     * for no keys.
     * @param {(after?: string) => string} makeQuery
     * @param {HTMLElement} empty
     * @param {string[]} labels
     */
    show(makeQuery, empty, labels) {
        for (const [at, head] of this.heads.entries()) setPlain(head, labels[at]);
        if (this.frame.contains(document.activeElement)) this.frame.focus({ preventScroll: true });
        this.makeQuery = makeQuery;
        this.empty?.remove();
        this.frame.append((this.empty = empty));
        this.drop(0);
        this.add(undefined);
        this.showEmpty(false);
        this.frame.scrollTop = 0;
        this.changed();
    }

    /** @param {boolean} isEmpty */
    showEmpty(isEmpty) {
        this.empty.hidden = !isEmpty;
        this.table.firstChild.hidden = isEmpty;
    }

    /** @param {string | undefined} after */
    add(after) {
        const node = make("div", { role: "rowgroup", class: "piece" });
        node.style.height = "3rem";
        this.chunks.push({ node, after, query: this.makeQuery(after), entries: null, isSeen: this.chunks.length === 0 });
        this.table.append(node);
        this.sight.observe(node);
    }

    /** @param {number} from */
    drop(from) {
        for (const { node } of this.chunks.splice(from)) {
            this.sight.unobserve(node);
            node.remove();
        }
    }

    /** @param {IntersectionObserverEntry[]} changes */
    onIntersect(changes) {
        if (this.frame.offsetHeight === 0) return; // The tab is hidden.
        for (const { target, isIntersecting } of changes) {
            const chunk = this.chunks.find(({ node }) => node === target);
            if (!chunk || chunk.isSeen === isIntersecting) continue;
            chunk.isSeen = isIntersecting;
            if (isIntersecting) this.fill(chunk);
            else this.fold(chunk);
        }
        this.changed();
    }

    // An empty chunk of a search is not polled again, unless it is the last.
    get queries() {
        return this.chunks
            .filter(({ isSeen, entries }, at) => isSeen && (entries?.length !== 0 || at === this.chunks.length - 1))
            .map(({ query }) => query);
    }

    get isComplete() {
        return this.chunks.every(({ entries }) => entries);
    }

    get entries() {
        return this.chunks.flatMap(({ entries }) => entries ?? []);
    }

    /**
     * @param {string} query
     * @param {KeyPage} page
     */
    take(query, { entries, more, after }) {
        const at = this.chunks.findIndex((chunk) => chunk.query === query);
        if (at < 0) return;
        const chunk = this.chunks[at];
        chunk.entries = entries;
        if (chunk.isSeen) this.fill(chunk);
        const next = this.chunks[at + 1];
        if (!more) this.drop(at + 1);
        else if (!next) this.add(after);
        else if (next.after !== after) Object.assign(next, { after, query: this.makeQuery(after) });
        this.showEmpty(this.chunks.every(({ entries }) => entries?.length === 0));
        this.changed();
    }

    /** @param {Chunk} chunk */
    fill(chunk) {
        if (!chunk.entries) return;
        chunk.node.style.height = "";
        const shown = [...chunk.node.children];
        const old = new Map(shown.map((row) => [row.getAttribute("data-key"), row]));
        const rows = chunk.entries.map((entry) => {
            const row =
                old.get(entry.id) ?? make("div", { role: "row", "data-key": entry.id }, ...makeCells("rowheader", "cell"));
            row.entry = entry;
            row.classList.toggle("folder", entry.isFolder);
            this.fillRow(row.children, entry);
            return row;
        });
        if (rows.length === shown.length && rows.every((row, at) => row === shown[at])) return;
        const focused = /** @type {HTMLElement} */ (document.activeElement);
        chunk.node.replaceChildren(...rows);
        const hasRowMoved = focused !== document.activeElement;
        if (hasRowMoved) (focused.isConnected ? focused : this.frame).focus({ preventScroll: true });
    }

    /** @param {Chunk} chunk */
    fold({ node }) {
        if (node.contains(document.activeElement)) return;
        node.style.height = `${node.getBoundingClientRect().height}px`;
        node.replaceChildren();
    }

    get rows() {
        return [...this.table.querySelectorAll("[data-key]")];
    }

    /** @returns {Entry[]} */
    get visibleEntries() {
        const { top, bottom } = this.frame.getBoundingClientRect();
        /** @param {DOMRect} box */
        const isVisible = (box) => box.bottom > top && box.top < bottom;
        return this.rows.filter((row) => isVisible(row.getBoundingClientRect())).map(({ entry }) => entry);
    }

    /** @param {KeyboardEvent} event */
    onKey(event) {
        const step = { ArrowDown: 1, ArrowUp: -1, Home: -Infinity, End: Infinity }[event.key];
        if (step === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
        event.preventDefault();
        this.moveFocus(step);
    }

    /**
     * Moves the focus by `step` rows, from the focused row or else from the chosen one.
     * @param {number} step
     */
    moveFocus(step) {
        const { rows } = this;
        const focused = rows.findIndex((row) => row.contains(document.activeElement));
        const from = focused >= 0 ? focused : rows.findIndex((row) => row.classList.contains("chosen"));
        const row = rows[Math.max(0, Math.min(rows.length - 1, from + step))];
        if (!row) return;
        row.firstChild.firstChild.focus({ preventScroll: true });
        row.scrollIntoView({ block: "nearest" });
        this.onMove(row.entry);
    }

    tick() {
        for (const chunk of this.chunks) if (chunk.isSeen) this.fill(chunk);
    }
}

/**
 * The list is one tab stop; arrow keys reach its rows.
 * @param {HTMLElement} cell
 * @param {string} words
 * @param {?string} address
 * @param {() => void} act
 */
export function fillLink(cell, words, address, act) {
    if (cell.firstElementChild?.getAttribute("href") !== address) {
        cell.replaceChildren(address ? make("a", { href: address }) : makeButton("", act));
    }
    cell.firstElementChild.setAttribute("tabindex", "-1");
    const signs = [...words];
    if (signs.length > longestName) cell.title = words;
    const shown = cell.title ? signs.toSpliced(longestName / 2, signs.length - longestName, "…").join("") : words;
    setPlain(cell.firstChild, shown);
}
