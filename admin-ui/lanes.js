// The logs of all nodes on one scale, coloured by term. Follows the end until the user scrolls back.

import { element, make, say, setAttribute, setText } from "./dom.js";
import { number } from "./format.js";
import { conflictFrom, findReference, fit, pieces, termAt } from "./logs.js";
import { hostOf, shortId } from "./names.js";
import { circle, draw, label, makeSvg, path, rect, scale, setSize } from "./svg.js";

const lanesHeight = 260;
const lowestLane = 46;
const highestLane = 76;
const cellPx = 24;
const axisHeight = 14;
const termColours = 6;
const repairedForMs = 8000;
const wideForMs = 4000;
const letters = { noop: "∅", configuration: "M", session: "S" };

export class LogLanes {
    // entryAt(index) returns an entry if it is known.
    constructor(onSelect, entryAt) {
        this.onSelect = onSelect;
        this.entryAt = entryAt;
        this.view = null; // {low, each} of the window; null: it follows the end.
        this.shown = { low: 0, each: 1, cells: 1 };
        this.wide = { each: 1, untilMs: 0 };
        this.selected = 0;
        this.cluster = null;
        this.lanes = new Map(); // By node ID.
        this.box = element("lanes");
        this.slider = element("lanes-slider");
        this.width = 600;
        new ResizeObserver(() => this.measure()).observe(this.slider);
        this.slider.addEventListener("keydown", (event) => this.onKey(event));
        this.slider.addEventListener("click", (event) => this.onClick(event));
        for (const [id, act] of [["log-older", () => this.move(-0.5)], ["log-newer", () => this.move(0.5)], ["log-first", () => this.goFirst()],
            ["log-follow", () => this.follow()], ["log-wider", () => this.zoom(2)], ["log-closer", () => this.zoom(0.5)]])
            element(id).addEventListener("click", act);
    }

    measure() {
        this.width = Math.max(120, this.slider.clientWidth / scale());
        if (this.cluster) this.update(this.cluster);
    }

    cells() {
        return Math.max(8, Math.floor(this.width / cellPx));
    }

    update(cluster) {
        this.cluster = cluster;
        const nodes = cluster.nodes;
        const height = Math.min(highestLane, Math.max(lowestLane, Math.floor(lanesHeight / nodes.length)));
        this.lane = { height, top: 12, cell: height - 26, text: height / 2 + 3 };
        this.bringRows(nodes);
        this.reference = findReference(nodes);
        const known = nodes.map((node) => ({ ...node, status: node.known }));
        for (const { id, status } of known) this.lanes.get(id).status = status;
        const window = this.view ?? this.fit(known);
        this.shown = { ...window, cells: this.cells(), high: window.low + this.cells() * window.each };
        this.px = this.width / (this.cells() * window.each);
        for (const node of nodes) this.drawLane(node);
        this.drawAxis();
        this.tellSlider();
        setAttribute(element("log-follow"), "aria-pressed", String(this.view === null));
        const { each } = window;
        say("log-scale", each === 1 ? "one cell is one entry" : `one cell is ${number(each)} entries`);
    }

    // Keeps the wider scale for a while, because the lag jumps under load.
    fit(nodes) {
        const now = performance.now();
        const wanted = fit(nodes, this.reference, this.cells());
        if (wanted.each >= this.wide.each || now > this.wide.untilMs) this.wide = { each: wanted.each, untilMs: now + wideForMs };
        return fit(nodes, this.reference, this.cells(), this.wide.each);
    }

    last() {
        return this.reference?.last_index ?? 0;
    }

    first() {
        return this.reference?.first_index ?? 1;
    }

    setView(low, each) {
        const most = Math.max(0, this.last() + 1 - this.cells() * each);
        this.view = { low: Math.round(Math.min(most, Math.max(0, low))), each };
        if (this.cluster) this.update(this.cluster);
    }

    move(part) {
        this.setView(this.shown.low + Math.round(part * this.cells()) * this.shown.each, this.shown.each);
    }

    zoom(factor) {
        const begin = Math.min(this.first(), ...[...this.lanes.values()].map(({ status }) => status?.last_index ?? Infinity));
        if (factor > 1 && this.cells() * this.shown.each > this.last() - begin) return;
        const each = Math.max(1, this.shown.each * factor);
        this.setView(this.shown.high - this.cells() * each, each);
    }

    goFirst() {
        this.setView(Math.max(0, this.first() - 2), 1);
        this.select(this.first());
    }

    follow() {
        this.view = null;
        if (this.cluster) this.update(this.cluster);
    }

    select(index) {
        this.selected = Math.min(Math.max(1, index), Math.max(1, this.last()));
        const { low, high, each } = this.shown;
        if (this.selected <= low || this.selected > high) this.setView(this.selected - Math.floor(this.cells() / 2) * each, each);
        else if (this.cluster) this.update(this.cluster);
        this.onSelect(this.selected);
    }

    onKey(event) {
        const steps = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1, PageUp: this.cells(), PageDown: -this.cells() };
        const from = this.selected || this.last();
        if (event.key in steps) this.select(from + steps[event.key] * this.shown.each);
        else if (event.key === "Home") this.goFirst();
        else if (event.key === "End") {
            this.follow();
            this.select(this.last());
        } else return;
        event.preventDefault();
    }

    onClick(event) {
        const x = (event.clientX - this.slider.getBoundingClientRect().left) / scale();
        this.select(this.shown.low + 1 + Math.floor(x / this.px));
    }

    tellSlider() {
        const at = this.selected || this.last();
        setAttribute(this.slider, "aria-valuemin", "1");
        setAttribute(this.slider, "aria-valuemax", String(Math.max(1, this.last())));
        setAttribute(this.slider, "aria-valuenow", String(at));
        setAttribute(this.slider, "aria-valuetext", `index ${number(at)}, ${holdersWords(this.cluster.nodes, at)}`);
    }

    bringRows(nodes) {
        for (const node of nodes) if (!this.lanes.has(node.id)) this.lanes.set(node.id, makeLane());
        for (const id of [...this.lanes.keys()]) if (!nodes.some((node) => node.id === id)) this.lanes.delete(id);
        const rows = nodes.map((node) => this.lanes.get(node.id).row);
        if (this.box.children.length !== rows.length || rows.some((row, at) => this.box.children[at] !== row)) this.box.replaceChildren(...rows);
    }

    x(index) {
        return Math.min(this.width, Math.max(0, (index - this.shown.low) * this.px));
    }

    drawLane(node) {
        const parts = this.lanes.get(node.id);
        const { status } = parts;
        const conflict = status ? conflictFrom(this.reference, status) : 0;
        if (conflict === 0 && parts.conflict > 0 && node.reachable) parts.repairedMs = performance.now();
        if (node.reachable) parts.conflict = conflict;
        setAttribute(parts.row, "data-role", node.reachable ? status.role : "unreachable");
        setText(parts.name, `node ${shortId(node.id)}`);
        setText(parts.host, hostOf(node.id));
        setText(parts.role, node.reachable ? status.role.replace("_", "-") : "no response");
        setText(parts.note, this.note(node, status, conflict, parts));
        setSize(parts.svg, this.width, this.lane.height);
        setAttribute(parts.row, "data-state", this.stateOf(node, status, conflict));
        draw(parts.svg, status ? this.shapes(node, status, conflict) : [path("unknown", `M0 ${this.lane.top + this.lane.cell / 2}H${this.width}`)]);
    }

    stateOf(node, status, conflict) {
        if (!node.reachable) return "silent";
        if (conflict > 0) return "conflict";
        return this.reference && status.last_index < this.reference.commit_index ? "behind" : "fine";
    }

    note(node, status, conflict, parts) {
        if (!status) return "unknown";
        if (conflict > 0) return `✕ ${number(status.last_index - conflict + 1)} in conflict`;
        if (performance.now() - (parts.repairedMs ?? -repairedForMs) < repairedForMs) return "✓ repaired";
        const peer = this.reference?.peers?.find((one) => one.id === node.id);
        if (node.reachable && peer?.state === "snapshot") return "gets snapshot";
        const lag = (this.reference?.last_index ?? 0) - status.last_index;
        if (status.last_index === 0) return "empty";
        // A long index needs the whole column.
        return lag > 0 ? `${number(lag)} behind` : `${status.last_index < 1e7 ? "last " : ""}${number(status.last_index)}`;
    }

    shapes(node, status, conflict) {
        const { low, high } = this.shown;
        const { top, cell, text } = this.lane;
        const shapes = [rect("bed", 0, top, this.width, cell)];
        const gone = status.first_index - 1;
        if (gone > low) {
            shapes.push(rect("gone", 0, top, this.x(gone), cell));
            const words = [`snapshot to ${number(status.snapshot?.index ?? gone)}`, "snapshot"].find((one) => 12 + 6.6 * one.length < this.x(gone));
            if (words) shapes.push(label("in", 6, text, words));
            shapes.push(rect("edge", this.x(gone) - 1.5, top - 3, 3, cell + 6));
        }
        const found = pieces(status, low, high);
        for (const piece of found) {
            const x = this.x(piece.from - 1);
            const kind = `term-${piece.term % termColours}${piece.committed ? "" : " loose"}`;
            shapes.push(rect(`cells ${kind}`, x, top + (piece.committed ? 0 : 1), this.x(piece.to) - x, cell - (piece.committed ? 0 : 2)));
        }
        shapes.push(...this.grid(found), ...this.words(status, found));
        if (conflict > 0 && conflict <= high) {
            const x = this.x(conflict - 1);
            shapes.push(rect("conflict", x + 1, top, Math.max(2, this.x(status.last_index) - x - 2), cell));
        }
        shapes.push(...this.marks(node, status));
        return shapes;
    }

    grid(found) {
        if (this.px < 7) return [];
        let lines = "";
        for (const { from, to } of found) for (let at = from; at < to; at += 1) lines += `M${this.x(at).toFixed(1)} ${this.lane.top}v${this.lane.cell}`;
        return [path("grid", lines)];
    }

    words(status, found) {
        const shapes = [];
        let term = 0;
        for (const piece of found) {
            const x = this.x(piece.from - 1);
            const wide = this.x(piece.to) - x > 22;
            if (piece.term !== term && term !== 0) shapes.push(rect("turn", x - 1, this.lane.top - 2, 2, this.lane.cell + 4));
            if (piece.term !== term && wide) shapes.push(label("in", x + 4, this.lane.text, `${this.px >= 20 || this.x(piece.to) - x < 60 ? "" : "term "}${number(piece.term)}`));
            term = piece.term;
        }
        if (this.px < 18) return shapes;
        for (const { from, to } of found)
            for (let at = from; at <= to; at += 1) {
                const entry = this.entryAt(at);
                const starts = found.some((piece) => piece.from === at && (piece === found[0] || termAt(status, at - 1) !== piece.term));
                if (entry && !starts && entry.term === termAt(status, at) && letters[entry.type])
                    shapes.push(label("in letter", this.x(at) - this.px / 2, this.lane.text, letters[entry.type]));
            }
        return shapes;
    }

    marks(node, status) {
        const { low, high } = this.shown;
        const { top, cell, height } = this.lane;
        const shapes = [];
        const seen = (index) => index >= low && index <= high && index > 0;
        if (this.reference && status.last_index < this.reference.last_index && this.x(this.reference.last_index) - this.x(status.last_index) > 3)
            shapes.push(path("missing", `M${this.x(status.last_index) + 2} ${top + cell / 2}H${this.x(this.reference.last_index)}`));
        if (seen(status.commit_index)) {
            const x = this.x(status.commit_index);
            shapes.push(path("commit", `M${x} ${top - 10}v${cell + 12}M${x} ${top - 10}h-9l3 3.5l-3 3.5h9`));
        }
        if (seen(status.applied_index)) shapes.push(circle("applied", this.x(status.applied_index) - Math.min(5, this.px / 2), top + cell - 4, 2.5));
        const peer = this.reference?.role === "leader" ? this.reference.peers.find((one) => one.id === node.id) : undefined;
        const tip = (index) => (index - 0.5 - low) * this.px;
        if (peer && seen(peer.match_index)) shapes.push(path("match", `M${tip(peer.match_index)} ${top + cell + 2}l4.5 8h-9z`));
        if (peer && seen(peer.next_index)) shapes.push(path("next", `M${tip(peer.next_index)} ${top + cell + 3}l4.5 8h-9z`));
        if (this.selected > low && this.selected <= high)
            shapes.push(rect("cursor", this.x(this.selected - 1), 1, Math.max(3, this.px), height - 2));
        return shapes;
    }

    drawAxis() {
        const { low, cells, each } = this.shown;
        const step = Math.ceil(Math.max(90, 12 * number(low).length) / (this.px * each)) * each;
        const shapes = [];
        for (let at = Math.ceil((low + 1) / step) * step; at <= low + cells * each; at += step) {
            const half = Math.max(18, 4 * number(at).length);
            const middle = Math.min(Math.max((at - 0.5 - low) * this.px, half), this.width - half);
            shapes.push(["text", { x: middle, y: 11 }, number(at)]);
        }
        setSize(element("lanes-axis"), this.width, axisHeight);
        draw(element("lanes-axis"), shapes);
    }
}

function makeLane() {
    const svg = makeSvg("svg", { "aria-hidden": "true", preserveAspectRatio: "none" });
    const name = make("b");
    const host = make("span", { class: "lane-host" });
    const role = make("span", { class: "lane-role" });
    const note = make("span", { class: "lane-note" });
    const row = make("div", { class: "lane", role: "listitem" }, make("p", { class: "lane-name" }, make("span", {}, name, host), make("span", {}, role, note)), svg);
    return { row, name, host, role, note, svg, conflict: 0, status: null };
}

export function holdersWords(nodes, index, knownTerm) {
    const byTerm = new Map();
    for (const { id, status } of nodes) {
        const term = status ? termAt(status, index) : 0;
        if (term > 0) byTerm.set(term, [...(byTerm.get(term) ?? []), id]);
    }
    const words = [...byTerm].map(([term, ids]) => `${term === knownTerm && byTerm.size === 1 ? "" : `of term ${number(term)} `}on ${ids.length === 1 ? "node" : "nodes"} ${ids.map(shortId).join(", ")}`);
    return words.length > 0 ? words.join("; ") : "in no reachable log";
}
