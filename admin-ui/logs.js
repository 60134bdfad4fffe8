// What the logs of several nodes say, compared by the runs of terms in their statuses. Pure. Two entries with the same index
// and the same term are the same entry (Log Matching, §3.5), so terms are all that has to be compared.

import { findLeader } from "./majority.js";

// How many entries a cell may stand for, so that one that does not answer is still seen.
const silentShown = 8;

// 0: the node has no entry there, or it lies in its snapshot.
export function termAt(status, index) {
    if (index > status.last_index || index < status.first_index) return 0;
    return status.log_terms?.findLast((run) => run.from <= index)?.term ?? 0;
}

// The log that the others are measured by: the leader's of the newest term; without a leader the one that would win.
export function findReference(nodes) {
    const told = nodes.filter((node) => node.status && node.status.role !== "waiting").map((node) => node.status);
    const longest = told.sort((a, b) => b.last_term - a.last_term || b.last_index - a.last_index);
    return findLeader(nodes)?.status ?? longest[0] ?? null;
}

// Statuses are asked for one after the other, and a busy log grows by thousands of entries meanwhile. What the leader tells holds
// for one moment: how long its log is, what is committed, and up to where the others certainly have it. All are brought to
// that moment. What is committed stays so: a new leader may tell less at first. `before` is the picture that came before.
// known: the newest that is known of a node, whether it answers or not.
export function atOneMoment(cluster, before) {
    const nodes = cluster.nodes.map((node) => ({ ...node, known: node.status ?? before?.nodes.find((one) => one.id === node.id)?.known ?? null }));
    const found = findLeader(nodes)?.status;
    if (!found) return { ...cluster, nodes, settled: before?.settled };
    const committed = before?.settled?.cluster_id === found.cluster_id ? before.settled.commit_index : 0;
    const leader = { ...found, commit_index: Math.max(found.commit_index, Math.min(found.last_index, committed)) };
    const moved = nodes.map((node) => {
        const known = node.known && bringTo(leader, node.known);
        return { ...node, known, status: node.status && known };
    });
    // Who does not hear the leader, or was removed, is told of none, but still asks the others.
    const led = leader.term >= cluster.term && { leader: leader.id, term: leader.term };
    return { ...cluster, ...led, nodes: moved, settled: leader };
}

// Whoever is followed was asked before it led: it said something else, or nothing and that in an earlier term. Or the leader
// before was asked when it still led.
export function isTorn({ leader, term, nodes }, termBefore) {
    if (nodes.filter(({ status }) => status?.role === "leader").length > 1) return true;
    return nodes.some(({ id, status }) => id === leader && (status ? status.role !== "leader" : term > termBefore));
}

function bringTo(leader, status) {
    if (status.id === leader.id) return leader;
    if (["waiting", "removed"].includes(status.role) || status.term > leader.term || conflictFrom(leader, status) > 0) return status;
    const match = leader.peers.find((peer) => peer.id === status.id)?.match_index ?? 0;
    const last = Math.min(leader.last_index, Math.max(status.last_index, match));
    const own = status.log_terms ?? [];
    // Two logs that agree are the same up to the end of the shorter one: what is missing of the runs is the leader's.
    const runs = [...own, ...leader.log_terms.filter((run) => own.length === 0 || run.from > status.last_index)];
    const commit = Math.min(leader.commit_index, last);
    return {
        ...status, last_index: last, last_term: termAt(leader, last) || status.last_term, log_terms: runs.filter((run) => run.from <= last),
        commit_index: commit, applied_index: Math.max(0, commit - (status.commit_index - status.applied_index)),
    };
}

// The first index from which on a log is not a prefix of the leader's: these entries will be cut off. 0: there is none.
export function conflictFrom(reference, status) {
    if (reference === null || reference.role !== "leader" || reference.id === status.id) return 0;
    const first = Math.max(reference.first_index, status.first_index, status.log_terms?.[0]?.from ?? 1, reference.log_terms?.[0]?.from ?? 1);
    const runs = [...(reference.log_terms ?? []), ...(status.log_terms ?? [])].map((run) => run.from);
    const points = [first, ...runs, reference.last_index + 1].filter((at) => at >= first && at <= status.last_index);
    for (const at of points.sort((a, b) => a - b)) {
        const own = termAt(status, at);
        // A status may be a little newer than the leader's: what is of the leader's own term came from it.
        const differs = at > reference.last_index ? own < reference.term : own !== termAt(reference, at);
        if (own > 0 && own <= reference.term && differs) return at;
    }
    return 0;
}

// [{from, to, term, committed}] of what a node has in (low, high].
export function pieces(status, low, high) {
    const found = [];
    const runs = status.log_terms ?? [];
    for (const [at, run] of runs.entries()) {
        const end = Math.min(high, runs[at + 1] ? runs[at + 1].from - 1 : status.last_index);
        const from = Math.max(low + 1, run.from, status.first_index);
        if (from > end) continue;
        const commit = status.commit_index;
        if (from <= commit) found.push({ from, to: Math.min(end, commit), term: run.term, committed: true });
        if (end > commit) found.push({ from: Math.max(from, commit + 1), to: end, term: run.term, committed: false });
    }
    return found;
}

// How many entries a cell must stand for, at least `each`, so that `cells` of them show everything in which the logs differ.
export function fit(nodes, reference, cells, each = 1) {
    if (reference === null) return { low: 0, each: 1 };
    const told = nodes.filter((node) => node.status && node.status.role !== "waiting");
    const high = Math.max(...told.map((node) => node.status.last_index));
    // One that needs a snapshot, or is away for long, would stretch the scale until nothing else could be told apart.
    const near = high - cells * silentShown;
    const shown = told
        .filter((node) => node.status.last_index >= reference.first_index - 1 && (node.reachable || node.status.last_index > near))
        .map((node) => node.status);
    const points = shown.map((status) => conflictFrom(reference, status) || Math.min(status.last_index, status.commit_index));
    const wanted = (high - Math.min(high, ...points)) * 1.1 + 2;
    while (each * cells < wanted) each *= 2;
    return { low: Math.max(0, high + (each === 1 ? 1 : 0) - cells * each), each };
}
