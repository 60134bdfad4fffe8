// The states of a node's lane in the timeline: its own record, and what others saw of it. The rest is unknown. Pure.

import { isAbsence, overlay } from "./records.js";

// Any of these events shows that an unreachable node is back.
const returns = new Set([
    "answers", "started", "ran", "resumes", "leader", "follows", "no_leader", "pre_candidate", "candidate",
]);

/**
 * Returns the spells of node `id`, oldest first. They leave out only the time in which it was no member.
 * @param {number} id
 * @param {Map<number, Spell[]>} records The spells that each node has recorded.
 * @param {TimelineEvent[]} events The events about this node, oldest first.
 * @param {{from: number, to: number, seenMs: number, silentMs?: number}} range `seenMs` is the time of the page's last
 *     update, and `silentMs` since when the page has found the node unreachable.
 */
export function findSpells(id, records, events, { from, to, seenMs, silentMs }) {
    const own = records.get(id) ?? [];
    // A node that is down, or has restarted since, does not report that it led: its followers do.
    const followed = [...records.values()].map((spells) => spells
        .filter(({ kind, leader }) => kind === "follower" && leader === id)
        .map((spell) => ({ ...spell, kind: "leader" })));
    return overlay([
        [{ kind: "unknown", from, to }],
        own.filter(({ kind }) => kind === "ran"),
        ...followed,
        own.filter(({ kind }) => kind !== "ran"),
        silentMs === undefined ? [] : [{ kind: "silent", from: silentMs, to: seenMs }],
        listPeriods(events, "silent", seenMs, ({ kind }) => kind === "silent", ({ kind }) => returns.has(kind)),
        own.filter(isAbsence),
        listPeriods(events, "none", to, ({ change }) => change === "removed", ({ change }) => change === "added"),
        events.filter(({ change }) => change).slice(0, 1).filter(({ change }) => change === "added")
            .map(({ atMs }) => ({ kind: "none", from, to: atMs })),
    ]).filter(({ kind }) => kind !== "none");
}

/**
 * Returns the spells from each event that `begins` one to the next that `ends` it, or else to `endMs`.
 * @param {TimelineEvent[]} events
 * @param {string} kind
 * @param {number} endMs
 * @param {(event: TimelineEvent) => boolean} begins
 * @param {(event: TimelineEvent) => boolean} ends
 */
function listPeriods(events, kind, endMs, begins, ends) {
    /** @type {Spell[]} */
    const spells = [];
    let isOpen = false;
    for (const event of events) {
        if (!isOpen && begins(event)) spells.push({ kind, from: event.atMs, to: Math.max(endMs, event.atMs) });
        if (isOpen && ends(event)) spells.at(-1).to = event.atMs;
        isOpen = isOpen ? !ends(event) : begins(event);
    }
    return spells;
}
