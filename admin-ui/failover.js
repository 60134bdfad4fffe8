// The last failover: its steps in the tab Timeline, and a sentence for the overview.

import { element, say } from "./dom.js";
import { number, wholeMilliseconds } from "./format.js";
import { absenceWords } from "./moments.js";
import { addNames, labelLanes, withNames } from "./names.js";
import { makeNumeric, makeTable } from "./parts.js";
import { readAddress } from "./places.js";
import { circle, draw, label, makeSvg, path, rect, scale, setSize } from "./svg.js";
import { getJson } from "./token.js";

/** @typedef {Api.FailoverOfNode["steps"][number] & {by: number, after: number}} Moment */
/**
 * @typedef {object} Label
 * @property {number} x
 * @property {string} words
 * @property {string} [kind]
 * @property {boolean} [isFlipped]
 * @property {number} [left]
 * @property {number} [right]
 * @property {number} [row]
 */

const rowHeight = 16;
const mostRows = 6;
const letterWidth = 6.6;
// If the election takes less than this part of the axis, a second drawing magnifies it.
const magnifiedBelow = 0.3;
// A new leader's first commit and response follow shortly after its election.
const settleMs = 3000;
// No message between running nodes takes this long.
const lateMs = 1000;
/** @param {string} text */
const named = (text) => withNames(text, false);

// After a trailing space, stepText appends the other node.
/** @type {Record<string, string>} */
const acts = {
    last_contact: "receives the last message from ",
    led: "stops leading",
    asks_for_votes: "requests votes",
    votes: "votes for ",
    leads: "leads",
    follows: "follows ",
    commits: "commits its first entry",
    answers: "responds to its first command",
};
/** @type {Record<string, string>} */
const shortActs = { last_contact: "last heartbeat", commits: "first commit", answers: "first response" };
/** @type {Record<string, string>} */
const roles = { leads: "leader", commits: "leader", answers: "leader", follows: "follower" };

/**
 * @param {Moment} moment
 * @param {Map<number, string>} [names]
 */
function stepText({ step, node, by }, names) {
    const words = acts[step] ?? step.replaceAll("_", " ");
    return named(words.endsWith(" ") ? `${words}${node === by ? "itself" : (names?.get(node) ?? `node ${node}`)}` : words);
}

/**
 * Returns all steps in order, each with the node that recorded it (`by`) and the milliseconds since the last contact
 * (`after`).
 * @param {Api.Failover} failover
 * @returns {Moment[]}
 */
function orderSteps({ nodes, leader }) {
    const found = nodes.flatMap(({ id, steps = [] }) => steps.map((one) => ({ ...one, by: id })));
    /** @param {Moment["step"]} step */
    const find = (step) => found.findLast((one) => one.step === step && one.by === leader);
    // The nodes' ages differ by the delay of their responses, which must not put an effect before its cause.
    for (const one of found) {
        const followsWinner = one.step === "follows" && one.term === find("leads")?.term;
        if (followsWinner) one.ago_ms = Math.min(one.ago_ms, find("leads").ago_ms);
    }
    found.sort((a, b) => b.ago_ms - a.ago_ms || Number(a.step === "follows") - Number(b.step === "follows"));
    const zeroMs = (find("last_contact") ?? found[0])?.ago_ms;
    return found.map((moment) => ({ ...moment, after: zeroMs - moment.ago_ms }));
}

/**
 * Returns true if the nodes received a heartbeat long after the old leader had stepped down. They were frozen, so the
 * times are wrong, and the timeline shows an outage instead.
 * @param {Api.Failover} failover
 */
function hasLateContact({ nodes, before }) {
    const led = nodes.find(({ id }) => id === before)?.steps?.find(({ step }) => step === "led");
    const contacts = nodes.flatMap(({ steps = [] }) => steps).filter(({ step }) => step === "last_contact");
    return contacts.length > 0 && contacts.every(({ ago_ms: agoMs }) => led?.ago_ms - agoMs > lateMs);
}

/** @param {string} time */
function formatTime(time) {
    const at = new Date(time);
    const isRecent = Date.now() - at.getTime() < 12 * 3600000;
    return `${isRecent ? "" : `${at.toLocaleDateString()} `}${at.toLocaleTimeString("en-GB")}`;
}

/** @param {number} ms */
const formatGap = (ms) => (ms < 1000 || ms >= 10000 ? wholeMilliseconds(ms) : `${(ms / 1000).toFixed(2)} s`);

/**
 * @param {Api.Failover} failover
 * @param {boolean} [hasTime]
 */
function failoverWords({ before, leader, time, without_leader_ms: lostMs }, hasTime) {
    if (time === undefined) return `Node ${leader} took over from node ${before}.`;
    const when = hasTime ? ` at ${formatTime(time)}` : "";
    const elected = before === leader ? "was elected again" : `node ${leader} was elected`;
    return `Node ${before} became unreachable${when}, and ${elected} ${formatGap(lostMs)} later.`;
}

/**
 * Returns the times that the drawings need. A step long before or after the failover would squeeze the others, and is
 * only in the table.
 * @param {Api.Failover} failover
 * @param {Moment[]} moments
 */
function measure({ leader }, moments) {
    /** @param {Moment["step"]} step @param {number} [by] */
    const find = (step, by) => moments.find((one) => one.step === step && (!by || one.by === by))?.after;
    const ledMs = find("leads") ?? find("follows") ?? moments.at(-1).after;
    const lostMs = Math.min(ledMs, find("last_contact", leader) ?? find("last_contact") ?? 0);
    const reachMs = Math.max(50, (ledMs - lostMs) / 4);
    const near = moments.filter(
        ({ after, step }) => after >= lostMs - reachMs && after <= ledMs + (step === "answers" ? 20 : reachMs),
    );
    const election = near.filter(({ step }) => step !== "last_contact" && step !== "led");
    return { lostMs, ledMs, near, election };
}

/**
 * Returns round times between `from` and `to`, at least 80 units of the drawing apart.
 * @param {number} from
 * @param {number} to
 * @param {number} width
 */
function listTicks(from, to, width) {
    const least = Math.max(1, ((to - from) * 80) / width);
    const step = [1, 2, 5, 10].map((digit) => digit * 10 ** Math.floor(Math.log10(least))).find((one) => one >= least);
    const first = Math.ceil(Math.max(0, from) / step);
    return Array.from({ length: Math.floor(to / step) - first + 1 }, (_, at) => [(first + at) * step, step]);
}

/**
 * Puts each label {x, words} into the lowest row above its lane in which it covers no other. Sets `row`, `left` and
 * `right`.
 * @param {Label[]} labels
 * @param {number} width
 */
function stackLabels(labels, width) {
    for (const one of labels) {
        const length = letterWidth * one.words.length + 4;
        one.isFlipped = one.x + length > width;
        one.left = one.isFlipped ? Math.max(0, one.x - length) : one.x;
        one.right = one.left + length;
    }
    // In this order, the stem of a label passes beside the lower ones.
    const ordered = [...labels.filter((one) => one.isFlipped), ...labels.filter((one) => !one.isFlipped).reverse()];
    for (const [at, one] of ordered.entries()) {
        const covered = ordered.slice(0, at).filter((other) => other.left < one.right + 6 && one.left < other.right + 6);
        one.row = Math.max(-1, ...covered.map(({ row }) => row)) + 1;
    }
    return ordered.filter(({ row }) => row < mostRows);
}

/**
 * @param {string} id
 * @returns {SVGSVGElement}
 */
const addDrawing = (id) =>
    element(id).appendChild(
        makeSvg("svg", { role: "img", class: "time", "aria-label": "Diagram of the steps; the table below has them all" }),
    );

export class FailoverPanel {
    /** @param {(summary: {term: number, time: string, words: string}) => void} onLoad */
    constructor(onLoad) {
        this.onLoad = onLoad;
        this.whole = addDrawing("failover-picture");
        this.magnified = addDrawing("failover-election");
        /** @type {?Api.Failover} */
        this.found = null;
        this.seen = "";
        addEventListener("hashchange", () => {
            // Nodes may have returned, or recorded more.
            if (readAddress(location.hash)?.place === "timeline") this.load();
            this.scrollIfWanted();
        });
        new ResizeObserver(() => this.draw()).observe(this.whole);
    }

    /**
     * @param {number} leader
     * @param {number} term
     */
    update(leader, term) {
        const seen = `${leader} ${term}`;
        const isFirst = this.seen === "";
        if ((leader === 0 && !isFirst) || seen === this.seen) return;
        this.seen = seen;
        clearTimeout(this.timer);
        this.timer = setTimeout(() => this.load(), isFirst ? 0 : settleMs);
    }

    async load() {
        /** @type {Api.Failover & {status?: number}} */
        const found = await getJson("v1/failover");
        if (!found.nodes) {
            if (found.status !== 404) this.seen = "failed"; // The next update retries.
            return;
        }
        if (hasLateContact(found)) {
            element("failover").hidden = true;
            this.onLoad(null);
            return;
        }
        addNames(found.names);
        const isFirst = this.found === null;
        const away = found.nodes
            .filter(({ id, state }) => absenceWords[state] && id !== found.before)
            .map(({ id, state }) => ` Node ${id} is not shown (${absenceWords[state]}).`);
        this.found = found;
        this.moments = orderSteps(found);
        element("failover").hidden = false;
        const time = found.time ? formatTime(found.time) : "";
        this.onLoad({ term: found.term, time, words: named(failoverWords(found)) });
        const term = `That began term ${number(found.term)}.`;
        say("failover-more", named(`${failoverWords(found, true)} ${term}${away.join("")}`));
        const rows = this.moments.map((one) => [
            makeNumeric(wholeMilliseconds(one.after)),
            named(`node ${one.by}`),
            stepText(one),
        ]);
        element("failover-table").replaceChildren(makeTable(["After", "Node", "Step"], rows, "No steps were recorded."));
        this.draw();
        if (isFirst) this.scrollIfWanted();
    }

    // Waits for a frame, because another listener switches the tab.
    scrollIfWanted() {
        if (location.hash === "#/failover") {
            requestAnimationFrame(() => element("failover").scrollIntoView({ block: "nearest" }));
        }
    }

    draw() {
        if (!this.moments?.length) return;
        const times = measure(this.found, this.moments);
        const { near, election } = times;
        /** @param {Moment[]} steps */
        const length = (steps) => steps.at(-1).after - steps[0].after;
        const isMagnified = election.length > 1 && length(election) < magnifiedBelow * length(near);
        element("failover-election").hidden = !isMagnified;
        /** @param {Moment} moment */
        const isLabelled = ({ step }) => !isMagnified || ["last_contact", "led", "leads", "follows"].includes(step);
        this.drawSteps(this.whole, near, isLabelled, times, true);
        if (isMagnified) this.drawSteps(this.magnified, election, () => true, times, false);
    }

    /**
     * @param {SVGSVGElement} svg
     * @param {Moment[]} steps
     * @param {(moment: Moment) => boolean} isLabelled
     * @param {{lostMs: number, ledMs: number}} times
     * @param {boolean} isWhole
     */
    drawSteps(svg, steps, isLabelled, { lostMs, ledMs }, isWhole) {
        const { before, nodes, time } = this.found;
        const width = Math.max(200, this.whole.clientWidth / scale());
        const { labels: names, left } = labelLanes([before, ...nodes.map(({ id }) => id)], width);
        const margin = Math.max(0.5, (steps.at(-1).after - steps[0].after) * 0.08);
        const [from, to] = [steps[0].after - margin, steps.at(-1).after + margin];
        /** @param {number} ms */
        const x = (ms) => left + (width - left) * Math.min(1, Math.max(0, (ms - from) / (to - from)));
        // The old leader's last contact is the newest message that any node received from it.
        const contactMs = steps.findLast(({ step }) => step === "last_contact")?.after ?? lostMs;
        const allIds = [...new Set([...(isWhole ? [before] : []), ...nodes.map(({ id }) => id)])];
        const ids = allIds.filter((id) => isWhole || steps.some(({ by }) => by === id));
        const hasRounds = new Set(steps.filter(({ step }) => step === "votes").map(({ term }) => term)).size > 1;
        /** @param {Moment} moment */
        const nameTerm = ({ step, term }) => (hasRounds && step === "votes" ? `, term ${number(term)}` : "");
        const shapes = [];
        let y = isWhole ? 14 : -6;
        for (const id of ids) {
            const own = steps.filter(({ by }) => by === id);
            /** @type {Label[]} */
            const labels = own
                .filter(isLabelled)
                .map((one) => ({ x: x(one.after), words: (shortActs[one.step] ?? stepText(one, names)) + nameTerm(one) }));
            if (id === before && isWhole) {
                labels.unshift({
                    x: x(contactMs),
                    words: `last contact${time ? `, ${formatTime(time)}` : ""}`,
                    kind: "outage",
                });
            }
            const stacked = stackLabels(labels, width);
            y += 20 + rowHeight * Math.max(1, ...stacked.map(({ row }) => row + 1));
            shapes.push(label("who", 0, y + 4, names.get(id)), ...this.drawRoles(id, contactMs, x, y));
            for (const { x: at, row, left: begin, right, words, isFlipped, kind = "" } of stacked) {
                const top = y - 13 - rowHeight * row;
                const caption = isFlipped ? label(kind, right - 4, top, words, "end") : label(kind, begin + 4, top, words);
                shapes.push(path("stem", `M${at} ${y}V${top - 9}`), caption);
            }
            shapes.push(...own.map(({ after }) => circle("moment", x(after), y, 3.5)));
            if (id === before && isWhole) shapes.push(path("cross", `M${x(contactMs) - 4} ${y - 4}l8 8m0 -8l-8 8`));
        }
        const bottom = y + 14;
        const ticks = listTicks(from, to, width - left)
            .filter(([ms]) => x(ms) < width - 26)
            .flatMap(([ms, step]) => [
                path("rule", `M${x(ms)} ${bottom}v5`),
                label("when middle", x(ms), bottom + 18, step >= 1000 ? `${number(ms / 1000)} s` : `${number(ms)} ms`),
            ]);
        const gapWords = `no leader for ${formatGap(this.found.without_leader_ms ?? ledMs - lostMs)}`;
        const gap = isWhole ? [label("gap-words middle", (x(lostMs) + x(ledMs)) / 2, 15, gapWords)] : [];
        setSize(svg, width, bottom + 22);
        const shade = rect("gap", x(lostMs), 0, x(ledMs) - x(lostMs), bottom);
        draw(svg, [shade, ...gap, path("rule", `M${left} ${bottom}H${width}`), ...ticks, ...shapes]);
    }

    /**
     * Draws a node's role over time. Nothing is drawn for a node that recorded no steps, unless it is the old leader.
     * @param {number} id
     * @param {number} contactMs
     * @param {(ms: number) => number} x
     * @param {number} y
     */
    drawRoles(id, contactMs, x, y) {
        const isOld = id === this.found.before;
        /** @type {[number, string][]} */
        const changes = this.moments.filter(({ by }) => by === id).map(({ after, step }) => [after, roles[step] ?? "lost"]);
        if (!isOld && changes.length === 0) return [path("rule", `M${x(-Infinity)} ${y}H${x(Infinity)}`)];
        /** @type {[number, string][]} */
        const spells = isOld
            ? [[-Infinity, "leader"], [contactMs, "silent"], ...changes]
            : [[-Infinity, "follower"], ...changes];
        return spells.flatMap(([begin, kind], at) => {
            const height = { leader: 12, follower: 4 }[kind] ?? 1.5;
            const length = x(spells[at + 1]?.[0] ?? Infinity) - x(begin);
            return length > 0 ? [rect(`spell ${kind}`, x(begin), y - height / 2, length, height)] : [];
        });
    }
}
