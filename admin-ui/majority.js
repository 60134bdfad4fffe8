// Describes which nodes can reach a majority, as seen from one node. Pure.

import { nameNodes } from "./format.js";

const heardWithinMs = 1000;

// The new voters and, while two configurations count, the old ones.
export function listsOf(configuration) {
    const { voters, outgoing } = configuration;
    return (outgoing.length > 0 ? [voters, outgoing] : [voters]).map((list) => list.map((voter) => voter.id));
}

export const needed = (list) => Math.floor(list.length / 2) + 1;

export const canVote = ({ status }) => status && !["waiting", "removed"].includes(status.role);

// Returns the highest commit index, or null.
export function findCommit(nodes) {
    const told = nodes.filter(canVote).map((node) => node.status.commit_index);
    return told.length > 0 ? Math.max(...told) : null;
}

function isMajority(configuration, ids) {
    return listsOf(configuration).every((list) => list.filter((id) => ids.includes(id)).length >= needed(list));
}

// A deposed leader may still report its role, so the highest term counts.
export function findLeader(nodes) {
    return nodes.filter((node) => node.status?.role === "leader").sort((a, b) => b.status.term - a.status.term)[0];
}

// Returns "" if the leader reaches a majority.
export function leaderWords(configuration, leader) {
    const heard = (leader?.status.peers ?? []).filter((peer) => peer.last_contact_ms <= heardWithinMs).map((peer) => peer.id);
    if (!leader || isMajority(configuration, [leader.id, ...heard])) return "";
    return `Node ${leader.id} leads, but reached ${heard.length === 0 ? "no follower" : `only ${nameNodes(heard, "node")}`} in the last second.`;
}

export function majorityWords(configuration, nodes, leader) {
    if (configuration === null) return "";
    const lists = listsOf(configuration);
    const deaf = leaderWords(configuration, leader).replace(/^N/, " N");
    const voters = [...new Set(lists.flat())].sort((a, b) => a - b);
    const here = voters.filter((id) => nodes.some((node) => node.id === id && canVote(node)));
    const away = voters.filter((id) => !here.includes(id));
    const count = lists.length === 1 ? `${needed(lists[0])} of ${lists[0].length}` : "of the old and of the new voters";
    if (voters.length === 1) return "The only voter is a majority by itself.";
    if (away.length === 0) return `All voters are reachable; a majority is ${count}.${deaf}`;
    if (isMajority(configuration, here)) {
        const rest = `${nameNodes(away)}${away.length > 1 ? ", even together," : ""} cannot.`;
        return `${here.length > 4 ? `${here.length} voters` : nameNodes(here)} can reach a majority (${count}). ${rest}${deaf}`;
    }
    const others = isMajority(configuration, away)
        ? `${nameNodes(away)} could form a majority if they are running.`
        : `Nor can ${nameNodes(away, "node")} by themselves.`;
    return `${here.length > 0 ? `${nameNodes(here)} cannot` : "No reachable node can"} reach a majority (${count}). ${others}`;
}
