// Finds since when nodes have been silent, and the cluster without a leader or a majority. No leader reports that in an
// outage. If a start is not exact, the true one is earlier. Pure.

import { duration } from "./format.js";
import { canVote, countSpare, findLeader, findPeer, isHeard } from "./majority.js";
import { newestConfiguration } from "./verdict.js";

/** @typedef {{atMs?: number, isExact?: boolean}} Start */

// After a longer pause between updates, as in a hidden tab, the page may have missed changes.
const pauseMs = 5000;

export class Silences {
    /** @type {Map<number | string, Start>} */
    starts = new Map(); // By a node's ID, or by the state of the verdict.

    /**
     * @param {{cluster: Cluster, verdict: {state: string, hasReadyNode?: boolean}, selfId: number, atMs: number}} update
     * @param {import("./timeline.js").TimeLine} timeline
     */
    update({ cluster: { nodes }, verdict: { state, hasReadyNode }, selfId, atMs: now }, timeline) {
        const isWatched = now - this.now < pauseMs;
        const before = isWatched ? this.starts : new Map();
        this.now = now;
        this.starts = new Map();
        /** @param {number | string} key @param {...Start} found */
        const record = (key, ...found) => {
            const known = before.get(key) ?? { atMs: now, isExact: isWatched };
            this.starts.set(key, found.reduce((best, one) => (!best.isExact && one.atMs < best.atMs ? one : best), known));
        };
        const [configuration, up] = [newestConfiguration(nodes), nodes.filter(canVote).map(({ id }) => id)];
        const leaderlessMs = Math.max(...up.map((id) => timeline.lostMs(id)));
        /** @type {ClusterNode | undefined} */
        const leader = findLeader(nodes);
        for (const { id } of nodes.filter((node) => !node.reachable)) {
            /** @type {Api.Status["peers"][number] | undefined} */
            const peer = findPeer(leader?.status, id);
            // If this node completes a majority, its response would have led to an election.
            const isDecisive = state === "majority-lost" && up.length > 0 && countSpare(configuration, [...up, id]) >= 0;
            const isSilent = peer && !isHeard(peer);
            // Until a node's first response, a leader counts from its own election.
            const contact = isSilent ? { atMs: now - peer.last_contact_ms, isExact: peer.match_index > 0 } : {};
            if (contact.isExact) this.starts.set(id, contact);
            else record(id, contact, { atMs: timeline.silentMs(id) }, isDecisive ? { atMs: leaderlessMs } : {});
        }
        /** @type {TimelineEvent[]} */
        const events = timeline.listLeaderless(selfId);
        const loss = { atMs: timeline.lostMs(selfId), isExact: events.some(({ kind }) => kind === "no_leader") };
        const recorded = timeline.findRecord(selfId).findLoss();
        if (state === "majority-lost" && recorded.isExact) this.starts.set(state, recorded);
        else if (state === "majority-lost") record(state, recorded, loss);
        if (state === "full") record(state);
        if (!hasReadyNode) record("none-ready"); // Includes the time without a leader or a majority before that state.
        if (state === "no-leader" && loss.atMs < now) this.starts.set(state, loss);
    }

    /**
     * Returns "2 min 5 s", "at least 2 min", or "".
     * @param {number | string} key
     */
    measure(key) {
        const start = this.starts.get(key);
        if (!start) return "";
        const words = duration((this.now - start.atMs) / 1000);
        return start.isExact ? words : `at least ${words.split(" ", 2).join(" ")}`;
    }
}
