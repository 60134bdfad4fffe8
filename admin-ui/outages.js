// Finds the outages: periods in which too few voters were running, from the downtimes that each node keeps across
// restarts, and periods in which no node was ready. Pure.

import { needed } from "./majority.js";

// After a crash, a downtime can begin this much too early.
const uncertainMs = 1200;
// Nodes that have just started may take this long to get ready.
const startMs = 2000;
// After a longer pause between updates, as in a hidden tab, a node may have been ready in between.
const pauseMs = 5000;
// Restarting all nodes takes at most this long. Docker waits up to 10 s for each to stop.
const briefMs = 60000;

/**
 * `downtimes` has a list for each node's ID. A moment is judged by the voters that the last node to stop knew.
 * Returns the outages, oldest first.
 * @param {Map<number, Downtime[]>} downtimes
 * @returns {Outage[]}
 */
export function findOutages(downtimes) {
    const all = [...downtimes].flatMap(([id, list]) => list.map((one) => ({ ...one, id }))).sort((a, b) => a.from - b.from);
    const times = all.flatMap(({ from, to }) => [from, to]).sort((a, b) => a - b);
    /** @type {Outage[]} */
    const outages = [];
    for (const [at, from] of times.entries()) {
        const down = all.filter((one) => one.from <= from && from < one.to);
        const voters = down.at(-1)?.voters ?? [];
        const ids = voters.filter((id) => down.some((one) => one.id === id));
        if (ids.length === 0 || voters.length - ids.length >= needed(voters)) continue;
        if (outages.at(-1)?.to !== from) outages.push({ from, to: from, voters, ids });
        const last = outages.at(-1);
        Object.assign(last, { to: times[at + 1], ids: voters.filter((id) => ids.includes(id) || last.ids.includes(id)) });
    }
    return outages.filter(({ from, to, ids, voters }) => to - from > uncertainMs || ids.length === voters.length);
}

/**
 * Returns true if all voters are known to have been down at once, and only briefly. That may have been a restart or a
 * crash: nodes do not record why they stopped.
 * @param {Outage} outage
 * @param {Map<number, Downtime[]>} downtimes
 */
export function isBriefStop({ from, to, voters }, downtimes) {
    const stops = voters.map((id) => downtimes.get(id)?.find((one) => one.from < to && from < one.to));
    if (to - from > briefMs || stops.includes(undefined)) return false;
    const lastMs = Math.max(...stops.map((one) => one.from));
    return stops.every((one) => lastMs < one.to);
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
            else this.periods.push({ from: now, to: now, ids: [], readyMs: this.readyMs });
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
