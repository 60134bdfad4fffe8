// The logs of all nodes on one scale, coloured by term, each in its node's row. Follows the end until the user scrolls back.

import { element, say, setAttribute } from "./dom.js";
import { number } from "./format.js";
import { conflictFrom, findReference, fit, pieces, termAt } from "./logs.js";
import { findPeer } from "./majority.js";
import { shortName } from "./names.js";
import { circle, draw, label, path, rect, scale, setSize } from "./svg.js";

// The height of a lane, the top and height of its cells, and the baseline of their text.
const lane = { height: 42, top: 15, cell: 18, text: 28 };
const cellPx = 20;
const axisHeight = 14;
const letterPx = 6.2;
const termColours = 6;
const wideForMs = 4000;

export class LogLanes {
    // findLane(id) returns the <svg> in a node's row.
    constructor(onSelect, findLane) {
        this.findLane = findLane;
        this.onSelect = onSelect;
        this.view = null; // {low, each} of the window; null: it follows the end.
        this.shown = { low: 0, each: 1, cells: 1 };
        this.wide = { each: 1, untilMs: 0 };
        this.selected = 0;
        this.cluster = null;
        this.slider = element("lanes-slider");
        this.width = 600;
        new ResizeObserver(() => this.measure()).observe(this.slider);
        this.slider.addEventListener("keydown", (event) => this.onKey(event));
        this.slider.addEventListener("click", (event) => this.onClick(event));
        element("nodes").addEventListener("click", (event) => event.target.closest(".lane") && this.onClick(event));
        // A click on a lane also moves the focus to the slider.
        const showButtons = () => (element("log-buttons").hidden = false);
        this.slider.addEventListener("focus", showButtons);
        element("log-legend").addEventListener("toggle", showButtons);
        for (const button of element("log-tools").querySelectorAll("button")) button.title = button.ariaLabel;
        const tools = { older: () => this.move(-0.5), newer: () => this.move(0.5), first: () => this.goFirst(), follow: () => this.follow(), wider: () => this.zoom(2), closer: () => this.zoom(0.5) };
        for (const [name, act] of Object.entries(tools)) element(`log-${name}`).onclick = act;
    }

    measure() {
        this.width = Math.max(120, this.slider.clientWidth / scale());
        this.update();
    }

    cells() {
        return Math.max(8, Math.floor(this.width / cellPx));
    }

    update(cluster = this.cluster) {
        if (!cluster) return;
        this.cluster = cluster;
        const nodes = cluster.nodes;
        this.reference = findReference(nodes);
        const known = nodes.map((node) => ({ ...node, status: node.known }));
        const window = this.view ?? this.fit(known);
        this.shown = { ...window, cells: this.cells(), high: window.low + this.cells() * window.each };
        this.px = this.width / (this.cells() * window.each);
        for (const node of nodes) this.drawLane(node);
        this.drawAxis();
        this.tellSlider();
        setAttribute(element("log-follow"), "aria-pressed", this.view === null);
        const { each, low } = window;
        const [isNewest, count] = [this.view === null && low > 0, number(each * this.cells())];
        if (each === 1) say("log-scale", `${isNewest ? "the newest entries" : "entries"}, one in each cell`);
        else say("log-scale", `${isNewest ? "the newest" : "showing"} ${count} entries`);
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
        this.update();
    }

    move(part) {
        this.setView(this.shown.low + Math.round(part * this.cells()) * this.shown.each, this.shown.each);
    }

    zoom(factor) {
        const begin = Math.min(this.first(), ...(this.cluster?.nodes ?? []).map(({ known }) => known?.last_index ?? Infinity));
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
        this.update();
    }

    select(index) {
        this.selected = Math.min(Math.max(1, index), Math.max(1, this.last()));
        const { low, high, each } = this.shown;
        if (this.selected <= low || this.selected > high) this.setView(this.selected - Math.floor(this.cells() / 2) * each, each);
        else this.update();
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
        this.slider.focus({ preventScroll: true }); // The arrow keys continue from this entry.
    }

    tellSlider() {
        const at = this.selected || this.last();
        setAttribute(this.slider, "aria-valuemax", Math.max(1, this.last()));
        setAttribute(this.slider, "aria-valuenow", at);
        setAttribute(this.slider, "aria-valuetext", `index ${number(at)}, ${holdersWords(this.cluster.nodes, at)}`);
    }

    x(index) {
        return Math.min(this.width, Math.max(0, (index - this.shown.low) * this.px));
    }

    drawLane(node) {
        const [svg, status] = [this.findLane(node.id), node.known];
        if (!svg) return;
        setSize(svg, this.width, lane.height);
        draw(svg, status ? this.shapes(node, status, conflictFrom(this.reference, status)) : [label("remark", 0, lane.text, "not known")]);
    }

    shapes(node, status, conflict) {
        const { low, high } = this.shown;
        const { top, cell, text } = lane;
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
        shapes.push(...this.grid(found), ...this.words(found));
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
        for (const { from, to } of found) for (let at = from; at < to; at += 1) lines += `M${this.x(at).toFixed(1)} ${lane.top}v${lane.cell}`;
        return [path("grid", lines)];
    }

    words(found) {
        const shapes = [];
        let term = 0;
        for (const piece of found) {
            const x = this.x(piece.from - 1);
            const space = this.x(found.findLast((one) => one.term === piece.term).to) - x;
            const words = `term ${number(piece.term)}`;
            if (piece.term !== term && term !== 0) shapes.push(rect("turn", x - 1, lane.top - 2, 2, lane.cell + 4));
            if (piece.term !== term && space > letterPx * words.length + 2) shapes.push(label("in", x + 3, lane.text, words));
            term = piece.term;
        }
        return shapes;
    }

    marks(node, status) {
        const { low, high } = this.shown;
        const { top, cell } = lane;
        const shapes = [];
        const seen = (index) => index >= low && index <= high && index > 0;
        const [held, end] = [this.x(status.last_index), this.x(this.last())];
        if (end - held > 3) shapes.push(path("missing", `M${held + (end - held > 70 ? 64 : 2)} ${top + cell / 2}H${end}`));
        if (end - held > 70) shapes.push(label("remark", held + 6, lane.text, node.reachable ? "missing" : "unknown"));
        if (seen(status.commit_index)) {
            const x = this.x(status.commit_index);
            const words = `committed up to ${number(status.commit_index)}`;
            const isLeft = x > letterPx * words.length + 4 || x > this.width / 2;
            shapes.push(path("commit", `M${x} 2V${top + cell + 2}`), label("committed", x + (isLeft ? -4 : 4), top - 4, words, isLeft ? "end" : "start"));
        }
        if (seen(status.applied_index)) shapes.push(circle("applied", this.x(status.applied_index) - Math.min(5, this.px / 2), top + cell - 4, 2));
        const peer = findPeer(this.reference, node.id);
        const tip = (index) => (index - 0.5 - low) * this.px;
        if (peer && seen(peer.match_index)) shapes.push(path("match", `M${tip(peer.match_index)} ${top + cell + 1}l4 7h-8z`));
        if (peer && seen(peer.next_index)) shapes.push(path("next", `M${tip(peer.next_index)} ${top + cell + 1}l4 7h-8z`));
        if (this.selected > low && this.selected <= high)
            shapes.push(rect("cursor", this.x(this.selected - 1), top - 2, Math.max(3, this.px), cell + 4));
        return shapes;
    }

    // The labels stay at their cells while the log moves.
    drawAxis() {
        const { low, cells, each } = this.shown;
        const step = Math.ceil(Math.max(120, 60 + 9 * number(low).length) / (this.px * each));
        const shapes = [];
        const margin = Math.floor((20 + 4 * number(this.shown.high).length) / cellPx);
        for (let cell = (cells - 1 - 2 * margin) % step + margin; cell < cells - margin; cell += step) {
            const offset = cell * each + Math.ceil(each / 2);
            if (low + offset <= this.last()) shapes.push(["text", { x: (offset - 0.5) * this.px, y: 11 }, `entry ${number(low + offset)}`]);
        }
        setSize(element("lanes-axis"), this.width, axisHeight);
        draw(element("lanes-axis"), shapes);
    }
}

export function holdersWords(nodes, index, knownTerm) {
    const byTerm = new Map();
    for (const { id, status } of nodes) {
        const term = status ? termAt(status, index) : 0;
        if (term > 0) byTerm.set(term, [...(byTerm.get(term) ?? []), id]);
    }
    const words = [...byTerm].map(([term, ids]) => `${term === knownTerm && byTerm.size === 1 ? "" : `of term ${number(term)} `}on ${ids.length === 1 ? "node" : "nodes"} ${ids.map((id) => shortName(id)).join(", ")}`);
    return words.length > 0 ? words.join("; ") : "in no reachable log";
}
