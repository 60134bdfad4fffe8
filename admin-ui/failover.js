// The last failover (GET /v1/failover): a sentence in the banner, and on demand each step that the nodes recorded.

import { element, makeHead, say, setText, updateRows } from "./dom.js";
import { wholeMilliseconds } from "./format.js";
import { withNames } from "./names.js";
import { circle, draw, label, makeSvg, path, rect, scale, setSize } from "./svg.js";
import { authorization } from "./token.js";

const laneHeight = 42;
// The least distance between steps: it keeps their numbers legible on a phone. A tenfold wait adds 3.3.
const minGap = 12;
// A new leader's first commit and response follow shortly after its election.
const settleMs = 3000;
const why = { silent: "no response", unsupported: "older version", refused: "rejected the request", unrecorded: "no record" };
const named = (text) => withNames(text, false);

// After a trailing space, stepText appends the other node.
const acts = {
    last_contact: "receives the last message from ", led: "stops leading", asks_for_votes: "requests votes", votes: "votes for ", leads: "leads",
    follows: "follows ", commits: "commits its first entry", answers: "responds to its first command",
};

function stepText({ step, node, by }) {
    const words = acts[step] ?? step.replaceAll("_", " ");
    return words.endsWith(" ") ? `${words}${node === by ? "itself" : `node ${node}`}` : words;
}

const columns = [
    { name: "number", label: "No.", fill: (cell, { number }) => setText(cell, String(number)) },
    { name: "node", label: "Node", fill: (cell, { id }) => setText(cell, named(`node ${id.split(" ")[0]}`)) },
    { name: "state", label: "Step", fill: (cell, moment) => setText(cell, named(stepText(moment))) },
    { name: "at", label: "After", fill: (cell, { after }) => setText(cell, wholeMilliseconds(after)) },
];

// Returns all steps in order, each with x from 0 to 1. Spreads close steps, and compresses long waits.
export function placeSteps(nodes) {
    const found = nodes.flatMap(({ id, steps = [] }) => steps.map((one, at) => ({ ...one, by: id, id: `${id} ${at}` })));
    found.sort((a, b) => b.ago_ms - a.ago_ms);
    let x = 0;
    for (const [at, moment] of found.entries()) {
        moment.number = at + 1; // In the drawing and in the table.
        moment.after = found[0].ago_ms - moment.ago_ms;
        if (at > 0) x += minGap + Math.log2(1 + (moment.after - found[at - 1].after) / 5);
        moment.x = x;
    }
    for (const moment of found) moment.x /= x || 1;
    return found;
}

export function failoverWords({ before, leader, time, without_leader_ms: lostMs }) {
    if (time === undefined) return `Node ${leader} took over from node ${before}.`;
    const at = new Date(time);
    const day = Date.now() - at < 12 * 3600000 ? "" : `${at.toLocaleDateString()} `;
    return `Node ${before} fell silent at ${day}${at.toLocaleTimeString("en-GB")}. Node ${leader} led ${before === leader ? "again " : ""}${(lostMs / 1000).toFixed(2)} s later.`;
}

export class FailoverPanel {
    constructor() {
        this.svg = makeSvg("svg", { role: "img", class: "time", "aria-label": "Diagram of the table below" });
        element("failover-picture").append(this.svg);
        makeHead(element("failover-table"), columns);
        this.found = null;
        this.seen = "";
        addEventListener("hashchange", () => {
            this.show(true);
            if (location.hash === "#/failover") this.load(); // Nodes may have returned, or recorded more.
        });
        new ResizeObserver(() => this.draw()).observe(this.svg);
    }

    // Called with each cluster update.
    update(leader, term) {
        const seen = `${leader} ${term}`;
        const isFirst = this.seen === "";
        if ((leader === 0 && !isFirst) || seen === this.seen) return;
        this.seen = seen;
        clearTimeout(this.timer);
        this.timer = setTimeout(() => this.load(), isFirst ? 0 : settleMs);
    }

    async load() {
        const response = await fetch("v1/failover", { headers: authorization(), cache: "no-store" }).catch(() => null);
        if (!response?.ok) {
            if (response?.status !== 404) this.seen = "failed"; // The next update retries.
            return;
        }
        this.found = await response.json();
        element("failover-line").hidden = false;
        say("failover-words", named(failoverWords(this.found)));
        this.show(false);
    }

    // The URL decides whether the panel is open, so it can be shared.
    show(byUser) {
        const panel = element("failover");
        panel.hidden = this.found === null || location.hash !== "#/failover";
        if (panel.hidden) return;
        this.moments = placeSteps(this.found.nodes);
        const away = this.found.nodes.filter(({ state }) => why[state]).map(({ id, state }) => named(`node ${id}: ${why[state]}`));
        say("failover-more", [`Term ${this.found.term}`, ...away].join("; "));
        updateRows(element("failover-table"), columns, this.moments, "nothing");
        this.draw();
        if (byUser) panel.scrollIntoView({ block: "nearest" });
    }

    draw() {
        if (!this.moments) return;
        const { nodes } = this.found;
        const width = Math.max(200, this.svg.clientWidth / scale());
        const left = width < 480 ? 78 : 100;
        const x = (at) => left + 12 + at * (width - left - 40);
        const y = (id) => 16 + laneHeight * nodes.findIndex((node) => node.id === id);
        const votes = this.moments.filter(({ step, by, node }) => step === "votes" && by !== node && nodes.some(({ id }) => id === node));
        setSize(this.svg, width, laneHeight * nodes.length);
        draw(this.svg, [
            ...votes.map((vote) => path("way vote", `M${x(vote.x)} ${y(vote.by)}L${x(vote.x) + 10} ${y(vote.node)}`)),
            ...nodes.flatMap((node) => [label("who", 0, y(node.id) + 4, named(`node ${node.id}`)), path("rule", `M${left} ${y(node.id)}H${width}`), ...this.lane(node, x, y(node.id), width)]),
        ]);
    }

    // Draws a node's role over time, and its steps.
    lane({ id }, x, y, width) {
        const shapes = [];
        const own = this.moments.filter(({ by }) => by === id);
        for (const [at, { step, x: from }] of own.entries()) {
            const kind = { leads: "leader", commits: "leader", answers: "leader", follows: "follower" }[step] ?? "lost";
            const to = own[at + 1] ? x(own[at + 1].x) : kind === "lost" ? x(from) : width;
            const height = { leader: 16, follower: 4 }[kind] ?? 1.5;
            shapes.push(rect(`spell ${kind}`, x(from), y - height / 2, Math.max(1, to - x(from)), height));
        }
        const before = own[0] ? rect(`spell ${own[0].step === "led" ? "leader" : "follower"}`, x(0) - 10, y - 2, Math.max(1, x(own[0].x) - x(0) + 10), 4) : path("gone", "");
        return [before, ...shapes, ...own.flatMap(({ x: at, number }) => [circle("chip", x(at), y, 8.5), label("sign", x(at), y + 4, String(number))])];
    }
}
