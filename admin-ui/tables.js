// The table of nodes: one row for each, with its log lane and its menu, and Raft's details behind a click.

import { element, isWebAddress, make, setAttribute, setChildren, setNumber, setPlain, setText } from "./dom.js";
import { bytes, duration, milliseconds, number, percent, plural, wholeMilliseconds } from "./format.js";
import { conflictFrom, findReference } from "./logs.js";
import { findPeer, isHeard } from "./majority.js";
import { hasName, nodeName, shortName } from "./names.js";
import { makeButton, makeMenu, makeTag } from "./parts.js";
import { findHelm, namePod } from "./platform.js";
import { describeSteps, TaskSteps } from "./steps.js";
import { makeSvg } from "./svg.js";
import { newestConfiguration, standingWords, troubleWords } from "./verdict.js";

const repairedForMs = 8000;
const phone = matchMedia("(max-width: 699px)");
const roleTones = { leader: "accent", waiting: "warn", candidate: "warn", pre_candidate: "warn", unreachable: "bad" };

const columns = { node: "Node", role: "Role", lag: "Lag", disk: "Disk used", log: "Log", menu: make("span", { class: "unseen" }, "Actions") };

// The roles are spelt out because a table that is laid out as a grid would otherwise lose them.
function makeRow(contents, isHead = false) {
    const cells = Object.keys(columns).map((name, at) =>
        make(isHead || at === 0 ? "th" : "td", { role: isHead ? "columnheader" : at === 0 ? "rowheader" : "cell", class: `column-${name}` }, ...[contents[name]].flat()));
    return make("tr", { role: "row" }, ...cells);
}

const nameNode = (status, id) => status && (id > 0 ? `node ${shortName(id)}` : "none");

// `peer` is the leader's view of the node. A detail that is not known is left out.
const details = {
    "Client URL": (node) => node.client_url,
    "Peer URL": ({ url, client_url: clientUrl }) => (url === clientUrl ? null : url),
    Name: ({ id }) => (hasName(id) ? nodeName(id) : null),
    ID: ({ id }) => String(id),
    Term: ({ status }) => status?.term,
    Leader: ({ status }) => nameNode(status, status?.leader?.id),
    "Voted for": ({ status }) => nameNode(status, status?.voted_for),
    "Last entry": ({ status }) => status?.last_index,
    Committed: ({ status }) => status?.commit_index,
    Applied: ({ status }) => status?.applied_index,
    "Match index": ({ peer }) => peer?.match_index,
    "Next index": ({ peer }) => peer?.next_index,
    "Replication state": ({ peer }) => peer?.state,
    "Last contact": ({ peer }) => peer && wholeMilliseconds(peer.last_contact_ms),
    "Round trip": ({ status, isSelf, round_trip_ms: ms }) => (status && !isSelf ? milliseconds(ms) : null),
    "Disk write, p50": ({ status }) => status && milliseconds(status.disk_write_ms?.p50),
    "Disk write, p99": ({ status }) => status && milliseconds(status.disk_write_ms?.p99 || null),
    "Disk used": ({ status }) => status && bytes(status.storage_bytes),
    "Snapshot up to": ({ status }) => status && (status.snapshot?.index ?? "none"),
    Uptime: ({ status }) => status && duration(status.uptime_seconds),
    Version: ({ status }) => status?.version,
};

// Returns the number of committed entries that the node lacks, or null. A new leader does not know the log of a peer that has not responded yet.
function countLag({ known, peer }, reference) {
    const last = known?.last_index ?? (peer?.match_index || null);
    return last === null || !reference ? null : Math.max(0, reference.commit_index - last);
}

// Returns [words, tone] and perhaps a note, for how well the node keeps up with the reference log.
function describeLag({ id, known, peer, reachable, lag, conflict, isRepaired }, reference) {
    const behind = lag > 0 ? `${plural(lag, "entry", "entries")} behind` : "";
    if (conflict > 0) return [`✕ ${number(known.last_index - conflict + 1)} in conflict`, "bad"];
    if (peer?.state === "snapshot" && reachable) return [`gets a snapshot, ${percent((peer.snapshot_percent ?? 0) / 100)}`, "warn"];
    if (!reachable) return [behind || "–", behind ? "bad" : "idle", behind && "by its last known log"];
    if (peer && !isHeard(peer)) return [behind || "no contact", "bad", `last contact ${peer.match_index ? "" : "over "}${duration(peer.last_contact_ms / 1000)} ago`];
    if (isRepaired) return ["✓ repaired", "fine"];
    if (behind) return [behind, peer?.state === "probe" ? "warn" : "idle"];
    if (reference?.role !== "leader") return ["–", "idle"];
    if (id === reference.id) return [reference.peers.length > 0 ? "up to date" : "only member", "idle"];
    return [peer ? "up to date" : "–", "idle"];
}

export class NodeTable {
    // listItems(id) returns the items of a node's menu.
    constructor(listItems) {
        this.listItems = listItems;
        this.rows = new Map(); // By ID.
        element("nodes").tHead.append(makeRow(columns, true));
    }

    update(cluster, selfId, silences) {
        const configuration = newestConfiguration(cluster.nodes);
        const reference = findReference(cluster.nodes);
        const helm = findHelm(cluster.nodes);
        this.rows = new Map(cluster.nodes.map(({ id }) => [id, this.rows.get(id) ?? this.makeParts(id)]));
        for (const node of cluster.nodes) {
            const peer = findPeer(reference, node.id);
            const standing = troubleWords(node.status) || standingWords(configuration, node.id);
            const conflict = node.known ? conflictFrom(reference, node.known) : 0;
            const lag = countLag({ ...node, peer }, reference);
            this.fillRow({ ...node, peer, standing, conflict, lag, helm, cluster, silence: silences.measure(node.id), isSelf: node.id === selfId }, reference);
        }
        setChildren(element("nodes").tBodies[0], [...this.rows.values()].flatMap(({ row, more }) => [row, more]));
    }

    makeParts(id) {
        const toggle = makeButton(make("span"), () => this.showDetails(id, more.hidden), "disclose");
        const makePair = (name) => make("div", { class: name.endsWith("URL") ? "wide" : "" }, make("dt", {}, name), make("dd"));
        const pairs = make("dl", { class: "pairs" }, ...Object.keys(details).map(makePair));
        const link = make("a");
        const more = make("tr", { role: "row", class: "more", hidden: "" }, make("td", { role: "cell", colspan: Object.keys(columns).length }, pairs, link));
        const lane = makeSvg("svg", { class: "lane", "aria-hidden": "true", preserveAspectRatio: "none" });
        const menu = makeMenu(() => this.listItems(id));
        const row = makeRow({
            node: [make("div", {}, toggle), make("small", { class: "node-url" })],
            role: [makeTag(""), make("small", { class: "absence" }), make("small")],
            lag: [make("span"), make("small"), make("progress", { max: "100", "aria-hidden": "true" })],
            disk: make("span"),
            log: lane,
            menu,
        });
        row.dataset.key = id;
        toggle.ariaExpanded = "false";
        const access = new TaskSteps((steps) => setPlain(link, describeSteps(steps)));
        return { row, more, toggle, pairs, link, access, lane, menu, repairedMs: -Infinity };
    }

    fillRow(node, reference) {
        const parts = this.rows.get(node.id);
        const { id, status, reachable, conflict, peer } = node;
        const [[, url], [tag, absence, standing], [lag, note, bar], [storage]] = [...parts.row.cells].map((cell) => cell.children);
        const role = status?.role ?? "unreachable";
        if (reachable && conflict === 0 && parts.hadConflict) parts.repairedMs = performance.now();
        if (reachable) parts.hadConflict = conflict > 0;
        const [words, tone, remark = ""] = describeLag({ ...node, isRepaired: performance.now() - parts.repairedMs < repairedForMs }, reference);
        parts.node = node;
        setAttribute(parts.row, "data-role", role);
        setAttribute(parts.row, "data-state", !reachable ? "silent" : conflict > 0 ? "conflict" : node.lag > 0 ? "behind" : "fine");
        setPlain(parts.toggle.firstChild, hasName(id) ? shortName(id, phone.matches ? 11 : 16) : `node ${shortName(id)}`);
        setPlain(url, node.helm ? `pod ${namePod(node.helm, id)}` : node.client_url || `peer ${node.url}`);
        setText(tag, reachable ? role.replace("pre_candidate", "candidate") : "unreachable");
        setAttribute(tag, "data-tone", roleTones[role] ?? "idle");
        setText(absence, node.silence && `for ${node.silence}`);
        setText(standing, node.standing);
        standing.classList.toggle("alarm", troubleWords(status) !== "");
        setText(lag, words);
        setAttribute(lag, "data-tone", tone);
        setText(note, remark);
        bar.hidden = peer?.state !== "snapshot" || !reachable;
        bar.value = peer?.snapshot_percent ?? 0;
        setText(storage, bytes(status?.storage_bytes));
        for (const part of parts.menu.children) setAttribute(part, "aria-label", `Actions for node ${nodeName(id)}`);
        parts.menu.hidden = this.listItems(id).length === 0;
        if (!parts.more.hidden) fillDetails(parts);
    }

    showDetails(id, isOpen) {
        const parts = this.rows.get(id);
        if (!parts) return;
        fillDetails(parts);
        parts.more.hidden = !isOpen;
        parts.toggle.setAttribute("aria-expanded", isOpen);
        parts.toggle.focus();
        if (isOpen) parts.more.scrollIntoView({ block: "nearest" });
    }
}

function fillDetails({ node, pairs, link, access }) {
    for (const [at, find] of Object.values(details).entries()) {
        const value = find(node) ?? null;
        pairs.children[at].hidden = value === null;
        if (typeof value === "number") setNumber(pairs.children[at].lastChild, value);
        else setPlain(pairs.children[at].lastChild, value ?? "");
    }
    setAttribute(link, "href", isWebAddress(node.client_url) && !node.helm ? node.client_url : null);
    link.classList.toggle("hint", Boolean(node.helm));
    if (node.helm) access.update("open", { id: node.id }, node.cluster);
    else setText(link, link.href ? `Open the page of node ${node.id}` : "Its client URL is not known.");
}
