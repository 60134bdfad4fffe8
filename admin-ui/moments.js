// Orders the steps of one write (GET /v1/trace/{id}). Each node has its own clock, and it is only certain that a
// message arrives after it is sent. So a node's times are shifted to the middle of the range that this allows.

/** @typedef {Api.TraceOfNode["steps"][number]} TraceStep */
/**
 * A step of the node `id`, at `us` on the leader's clock.
 * @typedef {TraceStep & {id: number, us: number, x?: number}} Moment
 */

// After a trailing space, stepText appends the peer.
/** @type {Record<string, string>} */
const acts = {
    asked: "receives the request from ",
    passed_on: "forwards it to ",
    appended: "appends it to its log",
    sent: "sends it to ",
    received: "receives it from ",
    writing: "starts writing it",
    stored: "has it on disk",
    confirmed: "gets an acknowledgement from ",
    committed: "marks it committed",
    applied: "applies it",
    told: "receives the result from ",
    answered: "responds to ",
    cut: "has another entry in its place",
    covered: "has a snapshot in its place",
};

// Why a node has no steps in a trace or a failover.
/** @type {Record<string, string>} */
export const absenceWords = {
    untraced: "steps unknown",
    unrecorded: "steps unknown",
    silent: "unreachable",
    refused: "rejected the request",
};

/** @param {TraceStep} moment */
export function stepText({ step, node }) {
    const words = acts[step] ?? step;
    return words.endsWith(" ") ? `${words}${node ? `node ${node}` : "the client"}` : words;
}

/**
 * Estimates the offset from the node's times to the leader's.
 * @param {Api.TraceOfNode} leader
 * @param {Api.TraceOfNode} node
 */
function clockOffset(leader, node) {
    /** @param {Api.TraceOfNode} one @param {string} step @param {number} [other] */
    const at = (one, step, other) =>
        one?.steps?.find((seen) => seen.step === step && (!other || seen.node === other))?.at_us;
    /** @param {[string, number, string][]} pairs */
    const gaps = (pairs) =>
        pairs.map(([step, other, own]) => at(leader, step, other) - at(node, own)).filter((gap) => !Number.isNaN(gap));
    const lowerBounds = gaps([["sent", node.id, "received"], ["committed", 0, "committed"], ["answered", node.id, "told"]]);
    const least = Math.max(...lowerBounds);
    const most = Math.min(...gaps([["confirmed", node.id, "stored"], ["asked", node.id, "passed_on"]]));
    return [(least + most) / 2, least, most, 0].find(Number.isFinite);
}

/**
 * Returns all steps in order, each with x from 0 to 1. Spreads close steps, and compresses long waits.
 * @param {Api.TraceOfNode[]} nodes
 * @returns {Moment[]}
 */
export function place(nodes) {
    const leader = nodes.find((node) => node.steps?.some(({ step }) => step === "appended"));
    /** @type {Moment[]} */
    const found = nodes.flatMap((node) => {
        const offset = node === leader ? 0 : clockOffset(leader, node);
        return (node.steps ?? []).map((seen) => ({ ...seen, id: node.id, us: seen.at_us + offset }));
    });
    found.sort((a, b) => a.us - b.us);
    let x = 0;
    for (const [at, moment] of found.entries()) {
        if (at > 0) x += 1 + Math.log2(1 + (moment.us - found[at - 1].us) / 100);
        moment.x = x;
    }
    for (const moment of found) moment.x /= x || 1;
    return found;
}
