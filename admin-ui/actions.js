// The requests that change the cluster: when each is possible, what it causes, and the confirmation before it is sent.

import { curlCommand, describeVariables } from "./curl.js";
import { element, say } from "./dom.js";
import { nameNodes, percent, plural } from "./format.js";
import { canVote, findLeader, findPeer, needed } from "./majority.js";
import { makeCommand } from "./parts.js";
import { findPlatform } from "./platform.js";
import { isStopped, newestConfiguration } from "./verdict.js";

/**
 * A new member also has `url` and `role`.
 * @typedef {ReturnType<typeof describeMember> & {url?: string, role?: string}} Member
 */

/** @typedef {{index?: number, unchanged?: boolean}} Result The body of the response. */

/**
 * @template [Target=Member]
 * @typedef {object} Action
 * @property {string} verb
 * @property {(member: Target) => boolean} [isPossible]
 * @property {(member: Target) => string} title
 * @property {(member: Target) => string} words
 * @property {(member: Target) => string} [warning]
 * @property {(member: Target) => boolean} [isBarred]
 * @property {(member: Target) => ApiRequest} request
 * @property {string[]} [options] Further arguments of curl.
 * @property {(member: Omit<Member, "id"> & {id: string}, result: Result) => string} [done] Its `id` is the node's name.
 * @property {(member: Target) => boolean} [holds] Whether the words of `done` are true. Without it, they stay true.
 * @property {string} [task] The task whose steps go with the action (steps.js).
 * @property {boolean} [follows] Whether the member may have to catch up.
 * @property {boolean} [isDangerous]
 * @property {boolean} [isSentInOutage] Whether it is sent even if the cluster has no majority.
 */

// Longer than the longest timeout of the API, so that the node's response arrives first.
export const giveUpMs = 63000;

/**
 * Returns what the actions need to know of a member and its cluster. `others` are the IDs of the other voters,
 * `running` those of them that respond.
 * @param {Cluster | undefined} cluster
 * @param {number} [id]
 * @param {number} [selfId]
 */
export function describeMember(cluster, id, selfId) {
    /** @type {Partial<Cluster>} */
    const { nodes = [], leader = 0 } = cluster ?? {};
    /** @type {Partial<Api.Configuration>} */
    const { voters = [], learners = [] } = newestConfiguration(nodes) ?? {};
    /** @param {number} one */
    const isUp = (one) => Boolean(canVote({ status: nodes.find((node) => node.id === one)?.status }));
    const others = voters.map((voter) => voter.id).filter((one) => one !== id);
    const [isVoter, isLearner] = [voters, learners].map((list) => list.some((member) => member.id === id));
    const running = others.filter(isUp);
    const spare = running.length - needed(others);
    return {
        id,
        leader,
        others,
        running,
        spare,
        isVoter,
        isLearner,
        isMember: isVoter || isLearner,
        isPromoted: learners.some((learner) => learner.id === id && (learner.promote || learner.wants_vote)),
        isUp: isUp(id),
        isSelf: id === selfId,
        hasMajority: nodes.length > 0 && !isStopped(cluster),
        snapshotIndex: nodes.find((node) => node.id === id)?.status?.snapshot?.index,
        platform: findPlatform(nodes),
    };
}

/** @param {Member} member */
export function describeRole({ id, leader, isVoter, isPromoted }) {
    if (id === leader) return "the leader";
    return isVoter ? "a voter" : isPromoted ? "a learner that is becoming a voter" : "a learner";
}

/**
 * Returns why an action that was offered cannot be done any more, or "".
 * @param {Action} action
 * @param {Member} member
 */
export function findObstacle(action, member) {
    const { id, isMember, isUp, hasMajority } = member;
    if (action.isPossible?.(member) === false) {
        if (!isMember) return `Node ${id} is no longer a member.`;
        const standing = `Node ${id} is now ${describeRole(member)}${isUp ? "" : ", and is unavailable"}.`;
        return member.leader > 0 ? standing : `${standing} The cluster has no leader.`;
    }
    return hasMajority || action.isSentInOutage ? "" : "The cluster has lost its majority.";
}

/** @param {Member} member */
function warnOfRemoval({ isVoter, others, running, spare }) {
    if (!isVoter) return "";
    const away = others.filter((id) => !running.includes(id));
    if (spare < 0) {
        const absence = `${nameNodes(away)} ${away.length === 1 ? "is" : "are"} unreachable`;
        return `${absence}, so the remaining voters would have no majority. Start enough of them first.`;
    }
    if (others.length === 1) {
        const risk = "If it fails, the cluster stops; if its disk is lost, the data may be lost too.";
        return `Only node ${others[0]} will vote. ${risk}`;
    }
    return spare === 0 ? "The cluster will then need every running voter. If one more fails, writes stop." : "";
}

/** @param {Member} member */
function describeRemoval({ id, leader, isVoter, isUp, isSelf, others, spare, platform }) {
    const remaining = `${plural(others.length, "voter remains", "voters remain")}, and a majority is ${needed(others)}.`;
    return [
        isVoter ? remaining : "It does not vote, so the majority stays the same.",
        isVoter && spare > 0 && `The cluster then survives the loss of ${plural(spare, "node")}.`,
        id === leader && "The node transfers its leadership first.",
        isUp && `${id === leader ? "Then it" : "The node"} stops serving its clients, and keeps its data directory.`,
        platform === "compose" && "To renew the node instead, use Replace.",
        isSelf && "This page comes from that node: continue on another one afterwards.",
    ].filter(Boolean).join(" ");
}

/** @type {Record<"transfer" | "promote" | "snapshot" | "remove" | "add" | "download", Action>} */
export const actions = {
    transfer: {
        verb: "Make leader",
        isPossible: ({ id, leader, isVoter, isUp }) => isVoter && isUp && leader > 0 && id !== leader,
        title: ({ id }) => `Make node ${id} the leader?`,
        words: ({ leader }) =>
            `${leader > 0 ? `Node ${leader}` : "The leader"} brings it up to date and transfers leadership. ` +
            "Writes wait until then, usually for a few milliseconds.",
        request: ({ id }) => ({ method: "POST", path: "v1/leader/transfer", body: JSON.stringify({ to: id }) }),
        done: ({ id }) => `Node ${id} leads now.`,
        holds: ({ id, leader }) => id === leader,
        follows: true,
    },
    promote: {
        verb: "Make voter",
        isPossible: ({ isLearner, isUp }) => isLearner && isUp,
        title: ({ id }) => `Make node ${id} a voter?`,
        words: ({ others }) =>
            `It catches up first. A majority is then ${needed([...others, 0])} of ${others.length + 1} voters.`,
        request: ({ id }) => ({ method: "POST", path: `v1/members/${id}/promote` }),
        done: ({ id }) => `Node ${id} is a voter now.`,
        holds: ({ isVoter }) => isVoter,
        follows: true,
    },
    snapshot: {
        verb: "Compact log",
        isPossible: ({ isUp }) => isUp,
        title: ({ id }) => `Compact the log of node ${id}?`,
        words: () =>
            "The node writes a snapshot to its own disk and compacts its log, except for the newest entries. " +
            "It keeps serving; a watch can no longer start at a compacted entry.",
        request: ({ id, isSelf }) => ({
            method: "POST",
            path: isSelf ? "v1/snapshot?timeout=60s" : `v1/members/${id}/snapshot`,
        }),
        done: ({ id, snapshotIndex }, { index }) =>
            `Node ${id} ${index === snapshotIndex ? "needed no" : "has a"} new snapshot.`,
        isSentInOutage: true,
    },
    remove: {
        verb: "Remove",
        isPossible: ({ isVoter, isLearner, others }) => isLearner || (isVoter && others.length > 0),
        title: ({ id }) => `Remove node ${id} from the cluster?`,
        words: describeRemoval,
        warning: warnOfRemoval,
        isBarred: ({ isVoter, spare }) => isVoter && spare < 0,
        request: ({ id }) => ({ method: "DELETE", path: `v1/members/${id}` }),
        done: ({ id }, { unchanged }) => `Node ${id} ${unchanged ? "had been removed already" : "is no longer a member"}.`,
        holds: ({ isMember }) => !isMember,
        task: "retire",
        isDangerous: true,
    },
    add: {
        verb: "Add",
        isPossible: ({ isMember }) => !isMember, // The same request would change the role of a member.
        title: ({ id, url, role }) => `Add node ${id} at ${url} as a ${role}?`,
        words: ({ role }) => {
            const voting = role === "voter" ? "votes once it has caught up" : "does not vote";
            return `It must already run, and wait to join. It receives the log, and ${voting}.`;
        },
        request: ({ id, url, role }) => ({ method: "POST", path: "v1/members", body: JSON.stringify({ id, url, role }) }),
        task: "add",
        follows: true,
    },
    download: {
        verb: "Download",
        title: () => "Download a backup from this node?",
        words: () => "The file has the whole state, and is not encrypted.",
        request: () => ({ method: "GET", path: "v1/snapshot" }),
        options: ["-f", "-OJ"],
        task: "restore",
        isSentInOutage: true,
    },
};

element("sure-warning").after(makeCommand("", "The request with curl", { id: "sure-curl" }));

/** @type {?() => void} */
let drawConfirmation = null; // Set while the confirmation is open.

// Keeps an open confirmation true while the cluster changes.
export const updateConfirmation = () => drawConfirmation?.();

/**
 * Opens the confirmation. Resolves to true if the user confirms.
 * @template Target
 * @param {Action<Target>} action
 * @param {() => Target} describe Returns the target as it is now.
 * @param {(action: Action<Target>, target: Target) => string} [check] Returns why the action is not possible, or "".
 * @returns {Promise<boolean>}
 */
export async function confirmAction(action, describe, check) {
    const dialog = /** @type {HTMLDialogElement} */ (element("sure"));
    const draw = () => {
        const target = describe();
        const obstacle = check?.(action, target);
        const warning = obstacle || (action.warning?.(target) ?? "");
        say("sure-words", obstacle ? "" : action.words(target));
        say("sure-warning", warning);
        element("sure-warning").hidden = warning === "";
        element("sure-curl").parentElement.hidden = Boolean(obstacle);
        say("sure-variables", obstacle ? "" : describeVariables());
        element("sure-yes").toggleAttribute("disabled", Boolean(obstacle || action.isBarred?.(target)));
    };
    draw();
    drawConfirmation = draw;
    say("sure-question", action.title(describe()));
    say("sure-curl", curlCommand(action.request(describe()), action.options));
    say("sure-yes", action.verb);
    element("sure-yes").classList.toggle("danger", Boolean(action.isDangerous));
    element("sure-no").onclick = () => dialog.close();
    // The dialog may open under the pointer: the second half of a double click does not confirm it.
    element("sure-yes").onclick = ({ detail }) => detail > 1 || dialog.close("yes");
    dialog.returnValue = "";
    dialog.showModal();
    await new Promise((resolve) => (dialog.onclose = resolve));
    drawConfirmation = null;
    return dialog.returnValue === "yes";
}

/**
 * Returns how far a member has caught up, as the leader reports it, or "".
 * @param {Cluster | undefined} cluster
 * @param {number} id
 */
export function describeProgress(cluster, id) {
    /** @type {ClusterNode | undefined} */
    const leader = findLeader(cluster?.nodes ?? []);
    const status = leader?.status;
    /** @type {Api.Status["peers"][number]} */
    const peer = findPeer(status, id);
    if (!peer) return "";
    if (peer.state === "snapshot") {
        return `Node ${id} is receiving a snapshot: ${percent((peer.snapshot_percent ?? 0) / 100)}.`;
    }
    const lag = Math.max(0, status.last_index - peer.match_index);
    return lag > 0 ? `Node ${id} is ${plural(lag, "entry", "entries")} behind.` : `Node ${id} has the whole log.`;
}
