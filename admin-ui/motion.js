// Replays one traced write in slow motion: a lane for each node, and the messages between them.

import { describeMember } from "./actions.js";
import { element, make, say } from "./dom.js";
import { milliseconds, number } from "./format.js";
import { needed } from "./majority.js";
import { absenceWords, place, stepText } from "./moments.js";
import { labelLanes, withNames } from "./names.js";
import { makeNumeric, makeTable } from "./parts.js";
import { circle, draw, label, makeSvg, path, rect, scale, setSize } from "./svg.js";
import { getJson } from "./token.js";

/** @typedef {import("./moments.js").Moment} Moment */

const laneHeight = 42;
const stepMs = 380;
const pauseMs = 200;
const maxTries = 12;
const still = matchMedia("(prefers-reduced-motion: reduce)");
// Maps a step to the matching step on the other node.
/** @type {Record<string, string>} */
const links = { asked: "passed_on", sent: "received", confirmed: "stored", answered: "told" };
// The entry's state in a node's log; empty if it is gone.
/** @type {Record<string, string>} */
const spells = {
    appended: "in memory",
    received: "in memory",
    stored: "on disk",
    committed: "committed",
    cut: "",
    covered: "",
};
/** @param {string} text */
const named = (text) => withNames(text, false);
/** @param {Moment} moment */
const clock = (moment) => milliseconds(moment.at_us / 1000);

/**
 * Followers learn of the commit with the leader's next message, and a slow disk may confirm an entry after it was applied.
 * @param {Api.TraceOfNode[]} nodes
 */
function isComplete(nodes) {
    /** @param {Api.TraceOfNode} node @param {...Moment["step"]} kinds */
    const has = ({ steps }, ...kinds) => steps?.some(({ step }) => kinds.includes(step));
    /** @param {number} id */
    const isConfirmed = (id) =>
        nodes.some(({ steps }) => steps?.some(({ step, node }) => step === "confirmed" && node === id));
    /** @param {Api.TraceOfNode} one */
    const isDone = (one) => has(one, "applied") && has(one, "stored") && (has(one, "appended") || isConfirmed(one.id));
    return nodes.every((one) => !one.steps || has(one, "cut", "covered") || isDone(one));
}

export class SlowMotion {
    /** @type {Cluster | undefined} */
    cluster;

    constructor() {
        this.svg = makeSvg("svg", { role: "img", class: "time", "aria-label": "Diagram of the table below" });
        this.svg.append(makeSvg("g"), makeSvg("g"));
        element("motion-picture").append(this.svg);
        /** @type {Api.TraceOfNode[]} */
        this.nodes = [];
        /** @type {Moment[]} */
        this.moments = [];
        this.at = 1;
        element("motion-again").addEventListener("click", () => (this.frame ? this.stop(this.at) : this.play(this.at % 1)));
        element("motion-next").addEventListener("click", () =>
            this.stop(this.moments.find(({ x }) => x > this.at)?.x ?? 0),
        );
        new ResizeObserver(() => this.layOut()).observe(this.svg);
    }

    /** @param {number} index */
    async follow(index) {
        this.index = index;
        /** @type {Api.TraceOfNode[]} */
        let nodes = [];
        for (let tries = 0; tries < maxTries && (nodes.length === 0 || !isComplete(nodes)); tries += 1) {
            if (tries > 0) await new Promise((done) => setTimeout(done, pauseMs));
            /** @type {Partial<Api.Trace>} */
            const trace = await getJson(`v1/trace/${index}`);
            nodes = trace.nodes ?? nodes;
            if (this.index !== index) return;
        }
        this.nodes = nodes;
        this.moments = place(nodes);
        this.leader = this.moments.find(({ step }) => step === "appended")?.id;
        this.voters = describeMember(this.cluster).others;
        const hadFocus = element("motion-intro").contains(document.activeElement);
        element("motion-intro").hidden = true;
        element("motion-replay").hidden = false;
        if (hadFocus) element("motion").focus({ preventScroll: true });
        this.describe();
        this.layOut();
        this.play(0);
        element("motion").scrollIntoView({ block: "nearest" });
    }

    /**
     * @param {number} id
     * @param {string} step
     * @param {number} [other]
     */
    find(id, step, other) {
        return this.moments.find(
            (moment) => moment.id === id && moment.step === step && (!other || !moment.node || moment.node === other),
        );
    }

    describe() {
        const answered = this.moments.find(({ step, node }) => step === "answered" && !node);
        const words = this.nodes
            .filter(({ state }) => absenceWords[state])
            .map(({ id, state }) => named(`node ${id}: ${absenceWords[state]}`));
        if (answered) words.unshift(`${clock(answered)} from request to response, in the cluster`);
        say("motion-words", `Entry ${number(this.index)}: ${words.join("; ") || "its trace could not be loaded"}.`);
        const rows = this.moments.map((one) => [named(`node ${one.id}`), named(stepText(one)), makeNumeric(clock(one))]);
        const table = makeTable(["Node", "Step", "By its clock"], rows, "No steps were recorded.");
        element("motion-table").replaceChildren(table);
    }

    layOut() {
        const width = Math.max(200, this.svg.clientWidth / scale());
        const lanes = labelLanes(this.nodes.map(({ id }) => id), width);
        const left = Math.max(width < 480 ? 58 : 84, lanes.left);
        this.size = [width, laneHeight * (this.nodes.length + 1)];
        /** @param {number} x */
        this.x = (x) => left + 18 + x * (width - left - 36);
        // The first lane is the client's.
        /** @param {number} id */
        this.y = (id) => 12 + laneHeight * (1 + this.nodes.findIndex((node) => node.id === id));
        this.ways = this.moments.flatMap((moment) => this.lineOf(moment));
        /** @param {number} y */
        const rail = (y) => path("rule", `M${left} ${y}H${width}`);
        const commit = this.find(this.leader, "committed");
        const x = this.x(commit?.x);
        const majority = commit
            ? [
                  path("majority", `M${x} 0V${this.size[1]}`),
                  label("in majority", x - 5, 30, `majority: ${needed(this.voters)} of ${this.voters.length}`),
              ]
            : [];
        setSize(this.svg, ...this.size);
        const shapes = [
            label("who", 0, 16, "client"),
            rail(12),
            ...this.nodes.flatMap((node) => [rail(this.y(node.id)), ...this.lane(node, lanes.labels.get(node.id))]),
            ...this.ways.map(({ from, to, kind }) => path(`way ${kind}`, `M${from.x} ${from.y}L${to.x} ${to.y}`)),
            ...majority,
        ];
        draw(this.svg.firstChild, shapes.sort(([a], [b]) => Number(a === "text") - Number(b === "text")));
        this.show(this.at);
    }

    /**
     * Returns the line between a step and its match in another lane. Without a match, it ends beside the step.
     * @param {Moment} moment
     */
    lineOf({ id, step, node, x }) {
        const learned = step === "committed" && id !== this.leader;
        const other = learned ? this.find(this.leader, step) : this.find(node, links[step], id);
        if (!(learned ? other : links[step])) return [];
        const out = step === "sent" || step === "answered";
        const here = { x: this.x(x), y: this.y(id) };
        const stub = { x: here.x + (out ? 14 : -14), y: this.y(node) };
        const there = other ? { x: this.x(other.x), y: this.y(other.id) } : stub;
        const down = 8 * Math.sign(there.y - here.y);
        here.y += down;
        there.y -= down;
        const kind = learned ? "probe" : step === "sent" && !this.find(id, "confirmed", node) ? "cut" : "";
        return [out ? { from: here, to: there, kind } : { from: there, to: here, kind }];
    }

    /**
     * @param {Api.TraceOfNode} node
     * @param {string} name
     */
    lane({ id, state }, name) {
        const y = this.y(id);
        const role = this.leader === id ? "leader" : "follower";
        const shapes = [label("who", 0, y, name), label("when", 0, y + 13, absenceWords[state] ?? role)];
        const seen = this.moments.filter((moment) => moment.id === id && moment.step in spells);
        let kind = "loose";
        for (const [at, { x, step }] of seen.entries()) {
            const words = spells[step];
            if (!words) break;
            if (step === "committed") kind = "safe";
            else if (step === "stored" && kind === "loose") kind = "loose stored";
            const [from, to] = [x, seen[at + 1]?.x ?? 1].map(this.x);
            shapes.push(rect(`cells ${kind}`, from, y - 8, Math.max(1, to - from), 16));
            if (to - from > 5 + 7 * words.length) shapes.push(label("in", from + 5, y + 4, words));
        }
        const applied = this.find(id, "applied");
        return applied ? [...shapes, circle("applied", this.x(applied.x), y + 13, 3)] : shapes;
    }

    /** @param {number} from */
    play(from) {
        const whole = still.matches || this.moments.length === 0;
        element("motion-again").hidden = whole;
        element("motion-next").hidden = this.moments.length === 0;
        this.stop(whole ? 1 : from);
        const begun = performance.now();
        const next = () => {
            const at = from + (performance.now() - begun) / (stepMs * this.moments.length);
            if (at >= 1) return this.stop(1);
            this.show(at);
            say("motion-again", "Pause");
            this.frame = requestAnimationFrame(next);
        };
        if (!whole) next();
    }

    /** @param {number} at */
    stop(at) {
        cancelAnimationFrame(this.frame);
        this.frame = 0;
        say("motion-again", at < 1 ? "Play" : "Play again");
        this.show(at);
    }

    /**
     * Hides the steps after `at`, and draws each message in flight as a dot.
     * @param {number} at
     */
    show(at) {
        this.at = at;
        const x = this.x(at);
        const [width, height] = this.size;
        const under = this.ways.filter(({ from, to, kind }) => from.x <= x && x < to.x && kind !== "cut");
        const tips = under.map(({ from, to }) => {
            const progress = (x - from.x) / (to.x - from.x);
            return circle("tip", x, from.y + progress * (to.y - from.y), 5);
        });
        const cursor = [rect("chip", x, 0, width - x, height), path("now", `M${x} 0V${height}`), ...tips];
        draw(this.svg.lastChild, at === 1 ? [] : cursor);
        const last = this.moments.findLast((moment) => moment.x <= at);
        const stage = ["appended", "committed", "applied"].filter((step) => this.find(this.leader, step)?.x <= at).length;
        for (const [place, item] of element("motion").querySelectorAll(".stages li").entries()) {
            item.ariaCurrent = last && place === stage ? "step" : null;
        }
        if (last) {
            element("motion-step").replaceChildren(make("b", {}, named(`node ${last.id}`)), ` ${named(stepText(last))}`);
        }
    }
}
