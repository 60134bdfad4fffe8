// Finds the outages: periods without a majority, in the nodes' records, and periods in which no node was ready. Pure.

import { listWords, nameNodes, roundDuration, wholeMilliseconds } from "./format.js";
import { needed } from "./majority.js";
import { cutLayers, isAbsence } from "./records.js";

// After a crash, a downtime can begin this much too early.
const uncertainMs = 1200;
// Nodes that have just started may take this long to get ready.
const startMs = 2000;
// After a longer pause between updates, as in a hidden tab, a node may have been ready in between.
const pauseMs = 5000;
// Restarting all nodes takes at most this long. Docker waits up to 10 s for each to stop.
const briefMs = 60000;
// The starts of nodes that are restarted together are at most this far apart.
const togetherMs = 10000;

/** @typedef {{from: number, to: number, spells: Map<number, Spell>, voters: number[], isBlocked: boolean}} Slice */

/** @type {Record<string, string[]>} */
const absenceWords = {
    minority: ["had no majority", "had no majority"],
    down: ["was down", "were down"],
    frozen: ["was frozen", "were frozen"],
};

/** @param {Spell} [spell] */
const hasMajority = (spell) => ["leader", "follower", "ran"].includes(spell?.kind);
/** @param {Spell} [spell] */
const isPresent = (spell) => spell !== undefined && !isAbsence(spell);
/** @param {{from: number, to: number}[]} periods */
const sumLengths = (periods) => periods.reduce((sum, { from, to }) => sum + to - from, 0);
/** @param {Slice} slice */
const areAllDown = ({ spells, voters }) => voters.every((id) => spells.get(id)?.kind === "down");
/** @param {number} ms */
const formatLength = (ms) => (ms < 1000 ? wholeMilliseconds(ms) : roundDuration(Math.round(ms / 1000)));

/**
 * Returns the outages, oldest first. In an outage, either the voters that recorded an absence leave too few for a
 * majority, or a node recorded that it had none, and no voter that it had one.
 * @param {Map<number, Spell[]>} records The spells of each node.
 * @returns {Outage[]}
 */
export function findOutages(records) {
    const ids = [...records.keys()];
    /** @type {Slice[]} */
    const slices = cutLayers([...records.values()]).map(({ from, to, found }) => {
        const spells = new Map(found.map((spell, at) => [ids[at], spell]));
        // The newest absence knows the newest voters.
        const voters = found.filter(isAbsence).sort((a, b) => a.from - b.from).at(-1)?.voters ?? [];
        const others = voters.filter((id) => !isAbsence(spells.get(id)));
        return { from, to, spells, voters, isBlocked: voters.length > 0 && others.length < needed(voters) };
    });
    /** @type {number[][]} */
    const runs = []; // The first slice of each outage, and the one after its last.
    for (const [at, { spells, voters, isBlocked }] of slices.entries()) {
        const continues = runs.at(-1)?.[1] === at;
        const isLost = continues || [...spells.values()].some((spell) => spell?.kind === "minority");
        if (!isBlocked && !(isLost && voters.length > 0 && !voters.some((id) => hasMajority(spells.get(id))))) continue;
        if (continues) runs.at(-1)[1] = at + 1;
        else runs.push([at, at + 1]);
    }
    return runs
        .map(([begin, end]) => [slices.slice(begin, end), [slices[begin - 1], slices[end]]])
        .filter(([some]) => sumLengths(some) > uncertainMs || some.some(areAllDown))
        .map(([some, neighbours]) => makeOutage(some, neighbours));
}

/**
 * @param {Slice[]} slices
 * @param {Slice[]} neighbours The slices before and after the outage, or undefined.
 * @returns {Outage}
 */
function makeOutage(slices, neighbours) {
    const [{ from, voters }, { to, spells }] = [slices[0], slices.at(-1)];
    const isOngoing = [...spells.values()].some((spell) => spell?.isOngoing && spell.to === to);
    const isExact = neighbours.every((slice) => voters.some((id) => isPresent(slice?.spells.get(id))));
    const length = `${isExact ? "" : "at least "}${formatLength(to - from)}`;
    if (!isOngoing && isRestart(slices)) {
        const downMs = sumLengths(slices.filter(areAllDown));
        const rest = to - from - downMs > uncertainMs ? `, and writes were stopped for ${length}` : "";
        const words = `${describeNodes(voters, "down", voters)} for ${formatLength(downMs)}${rest}`;
        return { from, to, isBriefStop: true, words };
    }
    const groups = Map.groupBy([...spells.keys()], (id) => findMainState(slices, id));
    const unknown = voters.filter((id) => findMainState(slices, id) === "unknown");
    const known = Object.keys(absenceWords).filter((kind) => groups.has(kind));
    const clauses = known.map((kind) => describeNodes(groups.get(kind), kind, voters));
    const isCertain = sumLengths(slices.filter(({ isBlocked }) => !isBlocked)) < (to - from) / 2;
    if (isCertain) {
        const head = isOngoing ? "writes have been stopped since then" : `writes were stopped for ${length}`;
        return { from, to, isOngoing, words: clauses.length > 0 ? `${head}: ${listWords(clauses)}` : head };
    }
    const absent = [...spells.keys()].filter((id) => slices.some((slice) => slice.spells.get(id)?.kind === "minority"));
    const verb = absent.length === 1 ? "has" : "have";
    const time = isOngoing ? `${verb} had no majority since then` : `had no majority for ${length}`;
    const rest = unknown.length > 0 ? `; nothing is known about ${nameNodes(unknown, "node")} in that time` : "";
    return { from, to, isOngoing, words: `${absent.length > 0 ? nameNodes(absent, "node") : "the nodes"} ${time}${rest}` };
}

/**
 * Returns true if all voters stopped and started together. Nodes do not record whether that was a crash.
 * @param {Slice[]} slices
 */
function isRestart(slices) {
    const at = slices.findIndex(areAllDown);
    if (at < 0 || slices.at(-1).to - slices[0].from > briefMs) return false;
    const { spells, voters } = slices[at];
    const starts = voters.map((id) => spells.get(id).to);
    const wasLost = slices.slice(0, at).some((slice) => voters.some((id) => slice.spells.get(id)?.kind === "minority"));
    return !wasLost && Math.max(...starts) - Math.min(...starts) <= togetherMs;
}

/**
 * Returns the state in which a node spent most of an outage, or undefined if there is none.
 * @param {Slice[]} slices
 * @param {number} id
 */
function findMainState(slices, id) {
    const groups = Map.groupBy(slices, ({ spells }) => spells.get(id)?.kind ?? "unknown");
    return [...groups].find(([, some]) => sumLengths(some) > sumLengths(slices) / 2)?.[0];
}

/** @param {number[]} ids @param {string} kind @param {number[]} voters */
function describeNodes(ids, kind, voters) {
    const areVoters = ids.length > 1 && ids.length === voters.length && ids.every((id) => voters.includes(id));
    const all = ids.length > 2 ? `all ${ids.length} voters` : "both voters";
    return `${areVoters ? all : nameNodes(ids, "node")} ${absenceWords[kind][ids.length > 1 ? 1 : 0]}`;
}

/** The periods in which a majority ran, but no node was ready. Nodes do not record them, so only an open page has them. */
export class Standstills {
    /** @type {(Outage & {readyMs: number})[]} */
    periods = [];
    readyMs = -Infinity; // When a node was last ready.

    /**
     * @param {{state: string, hasReadyNode?: boolean}} verdict
     * @param {number} now
     */
    update({ state, hasReadyNode }, now) {
        const last = this.periods.at(-1);
        const isOpen = last && this.isOpen(last);
        if (hasReadyNode) {
            if (isOpen && last.to - last.from < startMs) this.periods.pop();
            this.readyMs = now;
        } else if (["none-ready", "halted", "diverged"].includes(state)) {
            if (isOpen && now - last.to < pauseMs) last.to = now;
            else this.periods.push({ from: now, to: now, readyMs: this.readyMs });
        }
    }

    /**
     * Returns true if no node has been ready since a standstill.
     * @param {Outage & {readyMs?: number}} outage
     */
    isOpen({ readyMs }) {
        return readyMs === this.readyMs;
    }

    /**
     * Returns true if the page saw a ready node after the outage, and before any further standstill.
     * @param {Outage} outage
     */
    hasEnded({ to }) {
        return this.readyMs >= to && !this.periods.some((period) => period.readyMs < to && to < period.to);
    }
}
