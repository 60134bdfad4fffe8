// The data of the charts: the samples that each node has recorded, and those that this page has received since, merged into
// steps of equal length. A period in which no node ran is a gap.

import { canVote } from "../majority.js";
import { dayMs } from "../span.js";

/** @typedef {Record<string, ?number>} Row The time `atMs`, and the values of `fields` or their rates. */
/** @typedef {Record<string, Row[]>} Past The rows of a node, for each of `levels`. */
/** @typedef {{id: number, rows: Row[], isAway: boolean, at: number, row?: Row}} Cursor */

const sampleMs = 1000;
const stepsKept = 300;
// Two rows of a node that are closer than this are the same sample.
const sameSampleMs = 100;
// A larger change of the offset between a node's clock and the page's means that one of them has jumped.
const clockJumpMs = 5000;
// The spans of GET /v1/events.
/** @type {["samples" | "hour" | "day", number][]} */
const levels = [["samples", sampleMs], ["hour", 12 * sampleMs], ["day", 288 * sampleMs]];
// Each rate is computed from a total since the node started.
const counters = { readRate: "reads", servedRate: "served", failedRate: "failed" };
// These describe the replicated state, of which a node may have an old copy.
const replicated = ["keys", "state_bytes"];
const fields = [
    "commit_index",
    ...Object.values(counters),
    "waiting",
    "keys",
    "state_bytes",
    "storage_bytes",
    "snapshot_bytes",
    "latency_p50_ms",
    "latency_p99_ms",
    "read_latency_p50_ms",
    "read_latency_p99_ms",
    "disk_write_p50_ms",
    "disk_write_p99_ms",
];

/**
 * Returns the largest number, or null.
 * @param {(?number)[]} values
 * @returns {?number}
 */
export const most = (values) =>
    values.reduce((found, value) => (typeof value === "number" && (found === null || value > found) ? value : found), null);

/** @param {number[]} values */
const sum = (values) => values.reduce((all, value) => all + value, 0);
/** @param {number} span */
const findLevel = (span) => levels.find(([, ms]) => ms * stepsKept >= span);

/** @param {number} span */
export const stepLengthMs = (span) => findLevel(span)[1];

/**
 * @param {Record<string, number[]>} samples
 * @param {number} now
 * @returns {Row[]}
 */
function readSamples(samples, now) {
    return samples.age_ms.map((age, at) => ({
        atMs: now - age,
        ...Object.fromEntries(fields.map((name) => [name, samples[name]?.[at]])),
    }));
}

/**
 * @param {Row[]} rows
 * @returns {Row}
 */
function fold(rows) {
    if (rows.length === 1) return rows[0];
    const maxima = fields.map((name) => [name, most(rows.map((row) => row[name]))]);
    return { atMs: rows.at(-1).atMs, ...Object.fromEntries(maxima) };
}

/** @param {Row[]} rows */
const newest = (rows) =>
    rows.reduce((found, row) => ((row.commit_index - found.commit_index || row.atMs - found.atMs) > 0 ? row : found));

/**
 * Counts only nodes that have both rows, because a node that catches up jumps over many commits. Returns null if they are
 * no majority of `size` nodes and the set has changed.
 * @param {Map<number, Row>} rows
 * @param {{rows: Map<number, Row>, rate: ?number}} before
 * @param {number} size
 */
function commitRate(rows, before, size) {
    const both = [...rows.keys()].filter((id) => before.rows.has(id));
    const same = both.length === rows.size && both.length === before.rows.size;
    if (both.length === 0 || !(same || 2 * both.length > size)) return null;
    const [from, to] = [before.rows, rows].map((all) => newest(both.map((id) => all.get(id))));
    if (from.commit_index === 0) return null; // The cluster is forming, or replaying its log.
    if (to.atMs - from.atMs < sampleMs / 2) return before.rate; // The step has only begun.
    return (1000 * Math.max(0, to.commit_index - from.commit_index)) / (to.atMs - from.atMs);
}

/**
 * Returns the increase per second of one node's counter over these rows, or null. A counter that falls has restarted
 * with its node.
 * @param {Row[]} rows
 * @param {string} counter
 * @param {number} stepMs
 */
function findRate(rows, counter, stepMs) {
    const pairs = rows
        .slice(1)
        .map((row, at) => [rows[at], row])
        .filter(([from, to]) => to[counter] >= from[counter] && to.atMs - from.atMs < 3 * stepMs);
    /** @param {string} field */
    const total = (field) => sum(pairs.map(([from, to]) => to[field] - from[field]));
    return pairs.length > 0 ? (1000 * total(counter)) / total("atMs") : null;
}

/**
 * Returns the rows of a node: the recorded ones of a span, and then those received since.
 * @param {Past | undefined} recorded
 * @param {Row[] | undefined} received
 * @param {string} name
 */
function listRows(recorded, received, name) {
    const past = recorded?.[name] ?? [];
    return [...past, ...(received ?? []).filter(({ atMs }) => !(atMs <= past.at(-1)?.atMs + sameSampleMs))];
}

/**
 * Moves a node's list on to the step that ends at `end`. Returns its row of that step with its rates, or null.
 * @param {Cursor} list
 * @param {number} end
 * @param {number} stepMs
 * @returns {?Row}
 */
function readStep(list, end, stepMs) {
    const from = list.at;
    while (list.rows[list.at]?.atMs <= end) list.at += 1;
    if (list.at > from) {
        const rows = list.rows.slice(Math.max(0, from - 1), list.at);
        const rates = Object.entries(counters).map(([name, counter]) => [name, findRate(rows, counter, stepMs)]);
        return (list.row = { ...fold(list.rows.slice(from, list.at)), ...Object.fromEntries(rates) });
    }
    // A sample that is merely late leaves no gap, but the last one of a node that has stopped is not repeated.
    const next = list.rows[list.at];
    const isCurrent = next ? next.atMs - list.row?.atMs < 2 * stepMs : !list.isAway && end - list.row?.atMs < 2 * sampleMs;
    return isCurrent ? list.row : null;
}

/**
 * Returns the steps of `span` until now: {atMs, rate, ...counters, ...fields}, with null for unknown values. away: the
 * nodes that do not respond. Only counters are summed over the nodes: a forwarded command is pending on two of them,
 * and each has the whole state.
 * @param {Map<number, Past>} recorded
 * @param {Map<number, Row[]>} received
 * @param {number} size
 * @param {number} now
 * @param {number} span
 * @param {number[]} [away]
 * @returns {Row[]}
 */
export function makeSteps(recorded, received, size, now, span, away = []) {
    const [name, stepMs] = findLevel(span);
    const begin = Math.ceil((now - span) / stepMs) * stepMs;
    const lists = [...new Set([...recorded.keys(), ...received.keys()])].map((id) => {
        const rows = listRows(recorded.get(id), received.get(id), name);
        return { id, rows, isAway: away.includes(id), at: rows.filter(({ atMs }) => atMs <= begin - stepMs).length };
    });
    const steps = [];
    /** @type {{rows: Map<number, Row>, rate: ?number}} */
    let before = { rows: new Map(), rate: null };
    let committed = 1; // The highest commit index so far.
    /** @type {?number[]} */
    let current = null; // The nodes that had reached it in the last step.
    for (let end = begin; end < now + stepMs; end += stepMs) {
        /** @type {[number, ?Row][]} */
        const read = lists.map((list) => [list.id, readStep(list, Math.min(end, now), stepMs)]);
        const found = new Map(read.filter(([, row]) => row));
        const all = [...found.values()];
        const rows = new Map([...found].filter(([, row]) => typeof row.commit_index === "number"));
        before = { rows, rate: commitRate(rows, before, size) };
        // A node that returns has an old state until it has caught up, and needs a moment more to apply the log.
        const reached = [...rows.keys()].filter((id) => rows.get(id).commit_index >= committed);
        const settled = reached.filter((id) => current?.includes(id) ?? stepMs > sampleMs).map((id) => rows.get(id));
        if (current || reached.length > 0) current = reached;
        committed = most([committed, ...all.map((row) => row.commit_index)]);
        const rates = Object.keys(counters).map((name) => {
            const isKnown = all.some((row) => row[name] !== null);
            return [name, isKnown ? sum(all.map((row) => row[name])) : null];
        });
        const values = fields.map((field) => {
            const sources = replicated.includes(field) ? settled : all;
            return [field, most(sources.map((row) => row[field]))];
        });
        steps.push({ atMs: Math.min(end, now), rate: before.rate, ...Object.fromEntries([...rates, ...values]) });
    }
    return steps;
}

/**
 * @param {Row[]} steps
 * @param {string} field
 */
function average(steps, field) {
    const values = steps.map((step) => step[field]).filter((value) => value !== null);
    return values.length > 0 ? sum(values) / values.length : null;
}

export class Series {
    /** @type {string | undefined} */
    clusterId;

    constructor() {
        this.forget();
    }

    forget() {
        /** @type {Map<number, Past>} */
        this.recorded = new Map(); // id -> the spans of GET /v1/events
        /** @type {Map<number, Row[]>} */
        this.received = new Map(); // id -> rows from its statuses, oldest first
        /** @type {Map<number, number>} */
        this.offsets = new Map(); // id -> the page's clock minus the node's
        this.size = 0;
        /** @type {number[]} */
        this.away = [];
    }

    /**
     * A node that has restarted has lost its earlier rows, so the page keeps them.
     * @param {NodePast} past
     */
    takePast({ id, late_ms: lateMs, told }) {
        const now = performance.now() - lateMs;
        this.recorded.set(id, Object.fromEntries(levels.map(([name, stepMs]) => {
            const rows = readSamples(told[name], now);
            /** @param {Row} row */
            const isLost = ({ atMs }) => atMs > now - stepMs * stepsKept && atMs < (rows[0]?.atMs ?? now) - sampleMs / 2;
            const kept = listRows(this.recorded.get(id), this.received.get(id), name).filter(isLost);
            return [name, [...kept, ...rows]];
        })));
    }

    /**
     * @param {number} id
     * @param {number} span
     */
    listTimes(id, span) {
        return listRows(this.recorded.get(id), this.received.get(id), findLevel(span)[0]).map(({ atMs }) => atMs);
    }

    /**
     * @param {ClusterNode[]} nodes
     * @param {number} [now]
     */
    take(nodes, now = performance.now()) {
        const clusterId = nodes.find((node) => node.status?.cluster_id)?.status.cluster_id ?? this.clusterId;
        if (this.clusterId && clusterId !== this.clusterId) this.forget();
        this.clusterId = clusterId;
        this.size = nodes.length;
        const known = [...this.received.keys(), ...this.recorded.keys()];
        this.away = known.filter((id) => !nodes.some((node) => node.id === id && node.status));
        for (const id of this.away) {
            const isExpired = now - this.received.get(id)?.at(-1).atMs > dayMs;
            if (isExpired) for (const map of [this.recorded, this.received, this.offsets]) map.delete(id);
        }
        for (const { id, status } of nodes.filter((node) => node.status?.sample)) {
            const { sample } = status;
            const rows = this.received.get(id) ?? [];
            const atMs = this.placeStatus(id, status.clock, now) - sample.age_ms;
            if (atMs - rows.at(-1)?.atMs < sameSampleMs) continue;
            const commitIndex = canVote({ status }) ? sample.commit_index : null;
            this.received.set(id, [...rows.slice(1 - stepsKept), { ...sample, atMs, commit_index: commitIndex }]);
        }
    }

    /**
     * Returns when a status was written, on the page's clock. Its arrival varies too much for a rate, so the fastest
     * one sets the offset.
     * @param {number} id
     * @param {Api.Status["clock"]} clock
     * @param {number} now
     */
    placeStatus(id, clock, now) {
        const [offset, known] = [now - clock.elapsed_us / 1000, this.offsets.get(id)];
        this.offsets.set(id, offset >= known && offset < known + clockJumpMs ? known : offset);
        return clock.elapsed_us / 1000 + this.offsets.get(id);
    }

    /** @param {number} span */
    steps(span) {
        return makeSteps(this.recorded, this.received, this.size, performance.now(), span, this.away);
    }

    // Returns the current values, whatever range the charts have: the average of a rate over the last two seconds, and
    // the newest of any other value. A latency is current only while requests are served.
    readNow() {
        const steps = this.steps(8 * sampleMs).slice(-4);
        const latest = fields.map((name) => [name, steps.findLast((step) => step[name] !== null)?.[name] ?? null]);
        const now = Object.fromEntries(latest);
        for (const name of ["rate", ...Object.keys(counters)]) now[name] = average(steps.slice(-2), name);
        if (now.servedRate === 0) for (const name of fields.filter((one) => one.includes("latency"))) now[name] = null;
        return now;
    }
}
