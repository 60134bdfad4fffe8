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

// Returns how many of these nodes a majority can spare: below 0, they are none.
export function countSpare(configuration, ids) {
    return Math.min(...listsOf(configuration).map((list) => list.filter((id) => ids.includes(id)).length - needed(list)));
}

// A deposed leader may still report its role, so the highest term counts.
export function findLeader(nodes) {
    return nodes.filter((node) => node.status?.role === "leader").sort((a, b) => b.status.term - a.status.term)[0];
}

// Returns the leader's view of a node, if `status` is the leader's.
export const findPeer = (status, id) => (status?.role === "leader" ? status.peers.find((peer) => peer.id === id) : undefined);

export const isHeard = (peer) => peer.last_contact_ms <= heardWithinMs;

// Returns a clause, or "" if the leader reaches a majority.
export function leaderWords(configuration, leader) {
    const heard = (leader?.status.peers ?? []).filter(isHeard).map((peer) => peer.id);
    if (!leader || countSpare(configuration, [leader.id, ...heard]) >= 0) return "";
    return `Node ${leader.id} reached ${heard.length === 0 ? "no follower" : `only ${nameNodes(heard, "node")}`} in the last second`;
}

// The verdict counts the voters. This adds what a partition could mean: the nodes that do not respond may still be working.
export function majorityWords(configuration, nodes) {
    if (configuration === null) return "";
    const lists = listsOf(configuration);
    const away = nodes.filter((node) => !canVote(node) && lists.flat().includes(node.id)).map((node) => node.id);
    const count = lists.length > 1 ? `${needed(lists[0])} new and ${needed(lists[1])} old` : needed(lists[0]);
    return `A majority needs ${count} ${lists.flat().length === 1 ? "voter" : "voters"}.${countSpare(configuration, away) >= 0 ? ` If ${nameNodes(away, "node")} are only cut off, they may still serve clients.` : ""}`;
}
