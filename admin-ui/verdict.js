// Turns a response of GET /v1/cluster into a verdict. Pure. Figures stay out of the headline, which screen readers announce.

import { coverPause, describeFailures, holdMs, isHint, judgeClients } from "./clients.js";
import { bytes, listWords, nameNodes, number, plural, wholeMilliseconds } from "./format.js";
import { addFailingOperations, findFailingOperations } from "./incidents.js";
import { canVote, countSpare, findLeader, leaderWords, listsOf } from "./majority.js";

// In these states the rate of served requests is of the past, and requests that still wait have not failed yet.
const stopped = ["majority-lost", "no-leader", "moving", "deaf", "waiting", "kept-out", "removed"];

// A node that was ready this recently still counts as ready: each change of the leader interrupts that for a moment.
const readyHoldMs = 1000;

// led: the node that led until a moment ago, or 0. before: the previous verdict.
export function judge(cluster, selfId, led = 0, before = null, now = 0) {
    const own = cluster.nodes.find((node) => node.id === selfId)?.status;
    const configuration = newestConfiguration(cluster.nodes);
    const clients = judgeClients(cluster.nodes, before?.clients, now);
    if (own?.role === "waiting" || configuration === null) return { ...waiting(own, selfId), clients };
    const notes = own?.role === "removed" ? [] : [...memberNotes(configuration), ...diskNotes(cluster.nodes)];
    // Keys that expire take the data below the quota again and again.
    const fullMs = findLeader(cluster.nodes)?.status.state?.full ? now : before?.fullMs;
    const isFull = now - fullMs < holdMs || (before?.state === "full" && clients?.cause?.status === 507);
    const readyMs = Object.fromEntries(cluster.nodes.filter(canVote).map(({ id, status }) => [id, status.not_ready ? before?.readyMs?.[id] : now]));
    const ready = cluster.nodes.map(({ id }) => id).filter((id) => now - readyMs[id] < readyHoldMs);
    const [tone, state, headline, sentence] = findState(cluster, configuration, own, led, isFull, ready);
    const error = state === "halted" ? findHalted(cluster.nodes)[0].status.machine_error : "";
    const covered = stopped.includes(state) ? coverPause(clients, before?.clients, now) : clients;
    const operations = findFailingOperations(cluster.nodes);
    return { tone, state, headline, sentence, notes, error, operations, fullMs, readyMs, hasReadyNode: Object.values(readyMs).includes(now), clients: covered };
}

// Returns true if no write and no change of members can succeed until more voters are back.
export function isStopped({ nodes, leader }) {
    const configuration = newestConfiguration(nodes);
    return leader === 0 && configuration !== null && countSpare(configuration, nodes.filter(canVote).map(({ id }) => id)) < 0;
}

// Returns the worst that the page knows without the doctor, as a sentence without its full stop.
export function describeWorst({ nodes }, verdict) {
    if (verdict.state !== "majority-lost") return conclude(verdict, null).headline;
    const voters = listsOf(newestConfiguration(nodes)).flat();
    const absent = nodes.filter((node) => voters.includes(node.id) && !canVote(node));
    return absent.length > 0 ? `${describeAbsence(absent)}, so nothing can be written here` : verdict.headline;
}

// Adds the clients, the operations and the doctor to the verdict on the nodes. causes is null until the doctor responds.
// isBarred: the token may not run the doctor. since: the duration of an outage, as "40 s".
export function conclude(verdict, causes, isBarred = false, since = "") {
    const onset = since && (verdict.state === "majority-lost" ? `This node has had no majority for ${since}: ` : `This began ${since} ago: `);
    return addFailingOperations(addClients({ ...verdict, sentence: onset + verdict.sentence }, causes, isBarred), verdict.operations);
}

function addClients(verdict, causes, isBarred) {
    const { state, headline, sentence, clients } = verdict;
    const nodes = addCauses(verdict, causes && causes.filter(({ id }) => id !== "clients_failing"), isBarred);
    if (!clients?.amount || isHint(clients, causes)) return nodes;
    const tone = nodes.tone === "bad" || clients.amount !== "some" ? "bad" : "warn";
    if (["majority-lost", "no-leader"].includes(state)) return { ...verdict, tone }; // The failures follow from these.
    const failing = `${clients.amount} requests fail`;
    if (state === "fine") return { ...verdict, tone, state: "failing", headline: `The nodes are up, but ${failing}`, sentence: describeFailures(clients) };
    const isExplained = state === "full" && clients.cause.status === 507;
    return { ...verdict, tone, headline: `${headline}, and ${failing}`, sentence: isExplained ? sentence : `${sentence} ${describeFailures(clients)}` };
}

function addCauses(verdict, causes, isBarred) {
    if (verdict.tone !== "fine") return verdict;
    if (isBarred) return { ...verdict, tone: "idle", mark: "i", sentence: `${verdict.sentence} This login cannot see warnings.` };
    if (causes === null) return { ...verdict, tone: "idle", state: "checking" };
    const count = (severity) => causes.filter((one) => one.severity === severity).length;
    const [problems, warnings] = [count("problem"), count("warning")];
    if (problems + warnings === 0) return verdict;
    const words = [problems && plural(problems, "problem"), warnings && plural(warnings, "warning")].filter(Boolean);
    const sentence = causes.some(({ id }) => /_unreachable$/.test(id)) ? "A link between nodes fails." : verdict.sentence;
    return { ...verdict, sentence, tone: problems > 0 ? "bad" : "warn", state: "findings", headline: `${verdict.headline}, with ${listWords(words)}` };
}

// Returns the worst state that applies. ready: the IDs of the nodes that are ready.
function findState({ nodes, leader }, configuration, own, led, isFull, ready) {
    if (own?.role === "removed")
        return ["warn", "removed", `Node ${own.id} was removed`, "It is no longer a member of the cluster: it rejects commands, and its own log ends with its removal."];
    const up = nodes.filter(canVote).map((node) => node.id);
    const spare = countSpare(configuration, up);
    const counted = countWords(configuration, up);
    const voters = listsOf(configuration).flat();
    const unready = nodes.filter(({ id }) => voters.includes(id) && up.includes(id) && !ready.includes(id));
    const safety = unready.length > 0
        ? `${countWords(configuration, ready, "ready")}, and ${describeUnready(unready[0])}.`
        : `${counted}, so ${spare > 0 ? `the cluster survives the loss of ${number(spare)} more` : "one more failure stops writes"}.`;
    const away = nodes.filter((node) => !node.status || (voters.includes(node.id) && !canVote(node))).map((node) => node.id);
    const missing = describeAbsence(nodes.filter(({ id }) => away.includes(id)));
    if (spare < 0) {
        // The others may be a majority from which this node is cut off.
        const isCertain = countSpare(configuration, nodes.filter(({ status }) => !status).map(({ id }) => id)) < 0;
        const headline = `The cluster has lost its majority${isCertain ? "" : ", as seen from here"}`;
        return ["bad", "majority-lost", headline, `${counted}, so writes are stopped. Only stale reads work.`];
    }
    const stop = canWrite(nodes, configuration) ? "" : " Writes are stopped.";
    if (findHalted(nodes).length > 0) return ["bad", "halted", ...describeHalt(nodes, `${away.length > 0 ? ` ${missing}.` : ""}${stop}`)];
    const differing = findDivergence(nodes);
    if (differing !== "") return ["bad", "diverged", "The nodes have different data", differing];
    if (leader === 0 && nodes.some((node) => node.id === led && node.reachable))
        return ["idle", "moving", "The leader is changing", `Node ${led} led until a moment ago, and writes wait for the next leader.`];
    if (leader === 0) return ["warn", "no-leader", "The cluster has no leader", `${counted}, so an election may be in progress. Until it ends, writes are stopped.`];
    const deaf = leaderWords(configuration, nodes.find((node) => node.id === leader && node.status?.role === "leader"));
    if (deaf !== "")
        return ["warn", "deaf", "The leader cannot reach a majority", `${deaf}, so writes are stopped. It will step down if this lasts.`];
    if (ready.length === 0) return ["bad", "none-ready", "No node is ready", `${safety}${away.length > 0 ? ` ${missing}.` : ""}${stop}`];
    if (stop) return ["bad", "unwritable", "Writes are stopped", `Too few voters can store and apply commands.${away.length > 0 ? ` ${missing}.` : ""}`];
    const quota = findLeader(nodes)?.status.state;
    if (isFull && quota) {
        const sizes = `${bytes(quota.bytes)} of the ${bytes(quota.max_bytes)} quota`;
        return ["bad", "full", "The storage is full", `${sizes} are used, so no data can be added.${away.length > 0 ? ` ${missing}.` : ""}`];
    }
    if (away.includes(leader))
        return ["warn", "unreachable", missing, `Node ${leader} is the last known leader, so writes through this node are stopped.`];
    if (away.length > 0) return ["warn", "unreachable", missing, safety];
    if (nodes.some(({ status }) => status?.disk?.error)) return ["warn", "disk", "A data directory is not writable", safety];
    if (diskNotes(nodes).length > 0) return ["warn", "disk", "A disk is full or stalled", safety];
    if (unready.length > 0) return ["warn", "unready", `${nameNodes(unready.map(({ id }) => id))} ${unready.length === 1 ? "is" : "are"} not ready`, safety];
    const margin = spare > 0 ? `The cluster survives the loss of ${plural(spare, "voter")}.` : "Writes stop if a single voter fails.";
    return ["fine", "fine", ["The only node is up", "Both nodes are up"][nodes.length - 1] ?? `All ${nodes.length} nodes are up`, margin];
}

// With a bundle, the operator must not set an option of raftd by hand.
const namesOption = (message) => message.includes(" --");

// Returns false if no majority has space for commands, or no voter applies them.
function canWrite(nodes, configuration) {
    const voters = nodes.filter((node) => canVote(node) && listsOf(configuration).flat().includes(node.id));
    const storing = voters.filter(({ status }) => !status.disk?.full && !status.disk?.error).map(({ id }) => id);
    return countSpare(configuration, storing) >= 0 && voters.some(({ status }) => !status.halted && !status.suspended);
}

function describeUnready({ id, status }) {
    if (status.bundle && namesOption(status.not_ready)) return `node ${id} waits for other nodes`;
    return `node ${id} reports: “${status.not_ready.replaceAll("`", "")}”`;
}

// Returns a sentence without its full stop. A node that responds is absent if it is empty, or takes itself for removed.
function describeAbsence(absent) {
    const [names, isOne] = [nameNodes(absent.map(({ id }) => id)), absent.length === 1];
    if (absent.every(({ status }) => status?.role === "waiting")) return `${names} ${isOne ? "has" : "have"} no data`;
    return `${names} ${isOne ? "is" : "are"} ${absent.some(({ status }) => status) ? "unavailable" : "unreachable"}`;
}

// Prefers the leader's configuration.
export function newestConfiguration(nodes) {
    const told = nodes.filter((node) => node.status?.configuration);
    const newest = told.sort((a, b) => b.status.configuration.index - a.status.configuration.index)[0];
    return (findLeader(told) ?? newest)?.status.configuration ?? null;
}

export function troubleWords(status) {
    if (status?.halted) return "halted";
    if (status?.rebuilding) return "rebuilding";
    if (status?.suspended) return "suspended";
    if (status?.diverged) return "out of service";
    if (status?.disk?.error) return "cannot write";
    if (status?.disk?.full) return "disk full";
    if (status?.disk?.stalled) return "disk stalled";
    return status?.not_ready && status.leader && ["leader", "follower"].includes(status.role) ? "not ready" : "";
}

export function standingWords(configuration, id) {
    if (configuration === null) return "";
    const among = (members) => members.find((member) => member.id === id);
    const learner = among(configuration.learners);
    const voter = among(configuration.voters);
    const outgoing = among(configuration.outgoing);
    if (outgoing && !voter) return learner ? "voter, becomes learner" : "outgoing voter";
    if (voter && !outgoing && configuration.outgoing.length > 0) return "incoming voter";
    if (learner) return learner.promote || learner.wants_vote ? "becomes a voter" : "does not vote";
    return voter ? "" : "not a member";
}

// Joint consensus needs a majority of both the new and the old voters.
function countWords(configuration, up, quality = "reachable") {
    const [voters, outgoing] = listsOf(configuration);
    const count = (ids) => ids.filter((id) => up.includes(id)).length;
    const share = (ids, noun) => `${count(ids)} of ${plural(ids.length, noun)}`;
    if (outgoing) return `${share(voters, "new voter")} and ${share(outgoing, "old voter")} are ${quality}`;
    return `${share(voters, "voter")} ${count(voters) === 1 ? "is" : "are"} ${quality}`;
}

function waiting(status, selfId) {
    // An empty pod cannot determine whether a cluster exists, and its own reasons advise options that the chart owns.
    if (status?.helm) return { tone: "warn", state: "waiting", headline: `Node ${selfId} is in no cluster yet`, sentence: "Its pod joins by itself once the other pods have a leader.", notes: [] };
    const missing = status?.waiting_for ?? [];
    const whom = missing.length === 0 ? "is not in a cluster yet and keeps trying." : `waits for ${plural(missing.length, "other node")} and keeps trying:`;
    const notes = missing.map(({ id, url, why }) => `${id > 0 ? `node ${id} at ` : ""}${url}: ${why}`);
    if (status?.bundle) {
        const sentence = "It waits until you follow the advice, unless it is new to a running cluster.";
        return { tone: "warn", state: "waiting", headline: `Node ${selfId} is in no cluster yet`, sentence, notes: notes.filter((note) => !namesOption(note)) };
    }
    const own = missing.find(({ id }) => id === selfId);
    // The node's own reason advises options of raftd. Under compose, the doctor has the command.
    const sentence = status?.compose ? `The cluster does not accept node ${selfId} with this volume.` : `Node ${selfId} reports: “${own?.why}”.`;
    if (own) return { tone: "warn", state: "kept-out", headline: "This node cannot rejoin the cluster", sentence, notes: [] };
    return { tone: "idle", state: "waiting", headline: "The cluster has not formed yet", sentence: `Node ${selfId} ${whom}`, notes };
}

function diskWords({ id, status }) {
    if (status?.disk?.error) return `Node ${id} cannot write to its data directory (${status.disk.error}).`;
    if (status?.disk?.lacks_inodes) return `The disk of node ${id} is full (too few free inodes).`;
    if (status?.disk?.full) return `The disk of node ${id} is full (${bytes(status.disk.free_bytes)} free).`;
    return status?.disk?.stalled ? `The disk of node ${id} is stalled (a write has taken ${wholeMilliseconds(status.disk.oldest_write_ms)} so far).` : "";
}

function diskNotes(nodes) {
    return nodes.map(diskWords).filter((words) => words !== "");
}

function findHalted(nodes) {
    return nodes.filter((node) => node.status?.halted);
}

// Returns the headline and the sentence.
function describeHalt(nodes, missing) {
    const halted = findHalted(nodes);
    const names = halted.length > 1 && halted.length === nodes.length ? `All ${nodes.length} nodes` : nameNodes(halted.map(({ id }) => id));
    const places = new Set(halted.map(({ status }) => (status.halted_at ? `at entry ${number(status.halted_at)}` : "to start, or to load its state")));
    return [`${names} ${halted.length === 1 ? "is" : "are"} halted`, `The state machine fails ${listWords([...places])}.${missing}`];
}

function findDivergence(nodes) {
    const out = nodes.filter((node) => node.status?.diverged).map((node) => node.id);
    if (out.length > 0) return `${nameNodes(out)} ${out.length === 1 ? "is" : "are"} out of service until a snapshot repairs the data.`;
    const hashed = nodes.flatMap(({ id, status }) => (status?.state_hash ? { id, ...status.state_hash } : []));
    for (const { index, hash } of hashed) {
        const same = hashed.filter((one) => one.index === index);
        if (same.some((one) => one.hash !== hash)) return `${nameNodes(same.map((one) => one.id))} report different state hashes at index ${number(index)}.`;
    }
    return "";
}

function memberNotes({ learners, voters, outgoing }) {
    const notes = learners.flatMap(({ id, url, promote, unstarted, wants_vote: wantsVote }) => {
        if (unstarted) return `Node ${id} at ${url} was added and has not started yet.`;
        return promote || wantsVote ? `Node ${id} is catching up and will become a voter.` : [];
    });
    const ids = (members) => listWords(members.map((member) => member.id));
    if (outgoing.length > 0) notes.push(`The voters change from ${ids(outgoing)} to ${ids(voters)}. Until then, commits need a majority of both.`);
    return notes;
}
