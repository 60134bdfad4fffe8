// The record of one node: its roles and its absences, as spells on the page's clock. No spell covers a time that the node
// has not reported. Pure.

import { dayMs } from "./span.js";

// The number of events that a node keeps.
const eventsKept = 1024;
// The record of a node that has returned can arrive this long before the update that shows it as reachable.
const raceMs = 1000;

/** @type {Record<string, string>} */
const roles = {
    leader: "leader", follows: "follower", no_leader: "lost", pre_candidate: "lost", candidate: "lost", started: "lost",
    removed: "none",
};

/**
 * Returns true if the node was down, frozen, or without a majority.
 * @param {Spell} [spell]
 */
export const isAbsence = (spell) => ["down", "frozen", "minority"].includes(spell?.kind);

/**
 * Returns the spells that are visible if each layer covers those before it. A layer is sorted, and has no overlaps.
 * @param {Spell[][]} layers
 */
export function overlay(layers) {
    /** @type {Spell[]} */
    const spells = [];
    for (const { from, to, found } of cutLayers(layers)) {
        const [top, last] = [found.findLast(Boolean), spells.at(-1)];
        if (!top) continue;
        const isSame = last?.to === from && last.kind === top.kind && last.term === top.term && last.leader === top.leader;
        if (isSame) Object.assign(last, top, { from: last.from, to });
        else spells.push({ ...top, from, to });
    }
    return spells;
}

/**
 * Cuts the time wherever a spell begins or ends. Returns the periods, each with the spell of every layer, or undefined.
 * @param {Spell[][]} layers
 */
export function cutLayers(layers) {
    const times = [...new Set(layers.flat().flatMap(({ from, to }) => [from, to]))].sort((a, b) => a - b);
    const positions = layers.map(() => 0);
    return times.slice(0, -1).map((from, at) => {
        const found = layers.map((layer, row) => {
            while (layer[positions[row]]?.to <= from) positions[row] += 1;
            return layer[positions[row]]?.from <= from ? layer[positions[row]] : undefined;
        });
        return { from, to: times[at + 1], found };
    });
}

export class NodeRecord {
    /** @type {TimelineEvent[]} */
    events = []; // Oldest first, including those of earlier runs that this page has received.
    runStart = 0; // The position of the current run in `events`.
    /** @type {Spell[]} */
    earlier = []; // The spells as of the last restart. The node keeps only its absences.
    /** @type {Spell[]} */
    absences = [];
    /** @type {?Api.Status} */
    status = null; // The newest status.
    runName = -1; // The length of the downtime before the current run.
    eventsMs = Infinity; // The time from which the events of the current run are complete.
    absencesMs = Infinity; // The time from which `absences` is complete.
    takenMs = -Infinity; // When the node sent its record.
    answeredMs = -Infinity; // When the page last received a new status.
    knownMs = -Infinity; // The time up to which the record is complete.
    isReachable = false;
    isCurrent = false; // Whether the node has been reachable since `takenMs`, and so would have reported any change.

    /** @param {Api.Events} response @param {number} now */
    take(response, now) {
        const events = response.events.map(({ age_ms: ageMs, ...event }) => ({ ...event, atMs: now - ageMs }));
        const [name, hasStart] = [response.downtimes.at(-1)?.duration_ms, events[0]?.kind === "started"];
        if (hasStart && name !== this.runName) {
            this.earlier = this.listSpells().slice(-eventsKept).map((spell) => ({ ...spell, isOngoing: false }));
            this.events = this.events.slice(-eventsKept);
            this.runStart = this.events.length;
        }
        this.runName = name;
        this.events = [...this.events.slice(0, this.runStart), ...events];
        this.eventsMs = hasStart || events.length === eventsKept ? events[0].atMs : now - dayMs;
        this.absencesMs = response.recorded_ms === undefined ? this.eventsMs : now - response.recorded_ms;
        const { downtimes: down, pauses: frozen = [], without_majority: minority = [] } = response;
        this.absences = Object.entries({ down, frozen, minority })
            .flatMap(([kind, list]) => list.map(({ age_ms: ageMs, duration_ms: ms, voters, ongoing }) => (
                { kind, from: now - ageMs - ms, to: now - ageMs, voters, isOngoing: ongoing })))
            .sort((a, b) => a.from - b.from || a.to - b.to);
        [this.takenMs, this.knownMs, this.isCurrent] = [now, now, true];
    }

    /** @param {ClusterNode} node @param {number} now */
    see({ reachable, status }, now) {
        if (!reachable && now - this.takenMs > raceMs) this.isCurrent = false;
        this.isReachable = reachable;
        // A node that has just frozen still counts as reachable, with its last status.
        const isNew = reachable && status.clock?.elapsed_us !== this.status?.clock?.elapsed_us;
        if (isNew && this.isCurrent) this.answeredMs = now;
        this.status = status ?? this.status;
        this.knownMs = Math.max(this.takenMs, reachable && this.isCurrent ? now : this.answeredMs);
    }

    /** Returns the oldest time that the record covers. */
    findStartMs() {
        return Math.min(this.absencesMs, this.earlier[0]?.from ?? Infinity, this.absences[0]?.from ?? Infinity);
    }

    /** Returns the node's states, oldest first. "ran" is a time with a majority whose events are lost. */
    listSpells() {
        if (this.takenMs === -Infinity) return [];
        const isMember = !["removed", "waiting"].includes(this.status?.role);
        const isOngoing = this.isReachable && this.isCurrent;
        const absences = this.absences
            .filter((one) => isMember || !one.isOngoing)
            .map((one) => (one.isOngoing ? { ...one, to: this.knownMs, isOngoing } : one));
        const whole = { kind: "ran", from: this.absencesMs, to: this.knownMs };
        return overlay([[whole], this.earlier, this.listRoles(), absences]);
    }

    /** @returns {Spell[]} */
    listRoles() {
        const events = this.events.slice(this.runStart);
        const changes = events.filter(({ kind }) => roles[kind]).map(({ atMs, kind, term, subject }) => {
            const isLed = kind === "leader" || kind === "follows";
            return { from: atMs, kind: roles[kind], ...(isLed ? { term, leader: subject } : {}) };
        });
        return [...this.findFirstRole(events), ...changes]
            .map((spell, at, all) => (
                { ...spell, from: Math.max(spell.from, this.absencesMs), to: all[at + 1]?.from ?? this.knownMs }))
            .filter(({ from, to }) => from < to);
    }

    /**
     * Returns the role before the oldest event that the node still has, or nothing if it is not known.
     * @param {TimelineEvent[]} events
     */
    findFirstRole(events) {
        const first = events.find(({ kind }) => roles[kind] || kind === "takes_over");
        if (first && !["no_leader", "takes_over"].includes(first.kind)) return [];
        const leader = first ? first.subject : this.status?.leader?.id;
        const term = first ? undefined : this.status?.term;
        const kind = leader === this.status?.id ? "leader" : "follower";
        return leader ? [{ from: this.eventsMs, kind, leader, term }] : [];
    }

    /** Returns since when the node has had no majority, across its restarts and pauses, or {} if it has one. */
    findLoss() {
        const { absences } = this;
        if (!absences.at(-1)?.isOngoing) return {};
        const start = absences.findLastIndex((one, at) => absences[at - 1]?.to !== one.from);
        const first = absences.findIndex(({ kind }, at) => at >= start && kind === "minority");
        return { atMs: absences[first].from, isExact: first === start };
    }
}

/**
 * Returns the absences among a node's spells as events. Its stops are left to the caller.
 * @param {Spell[]} spells
 * @returns {TimelineEvent[]}
 */
export function listAbsenceEvents(spells) {
    return spells.flatMap(({ kind, from, to }, at) => {
        if (kind === "frozen") return [{ atMs: from, kind: "freezes" }, { atMs: to, kind: "resumes", silentMs: to - from }];
        const [before, after] = [spells[at - 1], spells[at + 1]];
        const hasReturned = isAbsence(before) && before.to === from;
        // After a start or a pause, a node always lacks a majority at first. That is no news, unless it had lost it before.
        const wasLost = spells[at - 2]?.kind === "minority" && spells[at - 2].to === before.from;
        if (kind !== "minority" || (hasReturned && !wasLost)) return [];
        const loss = hasReturned ? [] : [{ atMs: from, kind: "loses" }];
        const isRegained = after?.from === to && !isAbsence(after);
        return isRegained ? [...loss, { atMs: to, kind: "regains", silentMs: hasReturned ? 0 : to - from }] : loss;
    });
}
