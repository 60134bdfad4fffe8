// The clients' half of the verdict. Each node decides whether its clients are failing; this only adds up. Pure.

import { duration, percent } from "./format.js";

// How long a bad state outlasts its last sign.
export const holdMs = 5000;
// Once some requests succeed again, the verdict does not return to "all" for this long.
const mixedMs = 30000;
const rateMs = 4000; // The most that a node's rate covers.
const longestPauseMs = 10000;

/**
 * @template {string} Field
 * @param {Record<Field, number>[]} list
 * @param {Field} field
 */
const sum = (list, field) => list.reduce((all, one) => all + one[field], 0);
/** @param {Failure} failure */
const nameFailure = ({ status, reason }) => `${status}, ${reason}`;

/**
 * Returns the failures of all nodes by status and reason, the most frequent first.
 * @param {ClusterNode[]} nodes
 */
export function listFailures(nodes) {
    /** @type {Failure[]} */
    const all = nodes.flatMap((node) => node.status?.clients?.failures ?? []);
    return [...new Set(all.map(nameFailure))].map((id) => {
        const same = all.filter((one) => nameFailure(one) === id);
        return { ...same[0], id, per_second: sum(same, "per_second"), total: sum(same, "total") };
    }).sort((a, b) => b.per_second - a.per_second || b.total - a.total);
}

/**
 * Sums up the requests of all nodes. `before` is the previous result, which keeps the words steady.
 * @param {ClusterNode[]} nodes
 * @param {?ClientVerdict} before
 * @param {number} now
 * @returns {ClientVerdict}
 */
export function judgeClients(nodes, before, now) {
    /** @type {Api.Status["clients"][]} */
    const counts = nodes.flatMap((node) => node.status?.clients ?? []);
    const failed = sum(counts, "failed_per_second");
    const served = sum(counts, "served_per_second");
    const all = failed + served;
    const rates = { all, served, failed, amount: "" };
    const times = counts.flatMap((count) => count.failing_ms ?? []);
    if (times.length === 0) return rates;
    const failures = listFailures(nodes);
    const lasting = failures.find((one) => one.id === before?.cause?.id && 1.5 * one.per_second > failures[0].per_second);
    const cause = lasting ?? failures[0];
    const isAll = failed / all >= 0.995;
    const mostMs = 2 * failed >= all ? now : before?.mostMs;
    const leftAllMs = before?.amount === "all" && !isAll ? now : before?.leftAllMs;
    const amount = isAll && !(now - leftAllMs < mixedMs) ? "all" : now - mostMs < holdMs ? "most" : "some";
    return { ...rates, amount, cause, mostMs, leftAllMs, failingMs: Math.max(...times) };
}

/**
 * In an outage, requests fail in bursts, at their timeouts. In between, extends the rate's window to the last burst.
 * @param {?ClientVerdict} clients
 * @param {?ClientVerdict} before
 * @param {number} now
 * @returns {?ClientVerdict}
 */
export function coverPause(clients, before, now) {
    if (clients?.failed > 0) return { ...clients, burst: { rate: clients.failed, atMs: now } };
    const burst = before?.burst;
    if (!clients || !burst || now - burst.atMs > longestPauseMs) return clients;
    const failed = (burst.rate * rateMs) / (rateMs + now - burst.atMs);
    return { ...clients, burst, failed, all: clients.served + failed };
}

/**
 * Returns true if the doctor takes the failures for the application's own errors, or is likely to.
 * @param {?ClientVerdict} clients
 * @param {?Cause[]} causes
 */
export function isHint(clients, causes) {
    const found = causes?.find(({ id }) => id === "clients_failing");
    if (clients?.amount !== "some") return false;
    return found ? found.severity === "hint" : [400, 404, 410, 422].includes(clients.cause?.status);
}

/**
 * Returns a sentence about the requests that fail.
 * @param {ClientVerdict} clients
 */
export function describeFailures({ all, failed, amount, cause, failingMs }) {
    // "Most" outlasts its share, which would contradict it.
    const hasShare = amount === "some" || (amount === "most" && 2 * failed >= all);
    const subject = hasShare ? `${percent(failed / all)} of the requests` : "Requests";
    return `${subject} have been failing for ${duration(failingMs / 1000)} with status ${cause.status} (${cause.reason}).`;
}
