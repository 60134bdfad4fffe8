// The table of nodes: one row for each, with its menu, and Raft's details behind a click.

import { element, make, makeHead, setAttribute, setLink, setNumber, setText } from "./dom.js";
import { bytes, duration, milliseconds, number, percent, wholeMilliseconds } from "./format.js";
import { findLeader } from "./majority.js";
import { shortId } from "./names.js";
import { makeButton, makeMenu, makeTag } from "./parts.js";
import { newestConfiguration, standingWords, troubleWords } from "./verdict.js";

const silentAfterMs = 1000;
const roleTones = { leader: "accent", candidate: "warn", pre_candidate: "warn", unreachable: "bad" };

// A value is a number, which is grouped, or text.
const columns = [
    { name: "node", label: "Node" },
    { name: "role", label: "Role" },
    { name: "state", label: "Replication" },
    { name: "applied", label: "Applied", value: ({ status }) => status?.applied_index },
    { name: "disk", label: "Disk write, p99", value: ({ status }) => milliseconds(status?.disk_write_ms?.p99) },
    { name: "storage", label: "Storage", value: ({ status }) => bytes(status?.storage_bytes) },
    { name: "uptime", label: "Uptime", value: ({ status }) => duration(status?.uptime_seconds) },
    { name: "menu", label: make("span", { class: "unseen" }, "Actions") },
];

const nameNode = (status, id) => status && (id > 0 ? `node ${shortId(id)}` : "none");

// `peer` is the leader's view of the node. A detail that is not known is left out.
const details = {
    Term: ({ status }) => status?.term,
    Leader: ({ status }) => nameNode(status, status?.leader?.id),
    "Voted for": ({ status }) => nameNode(status, status?.voted_for),
    "Last entry": ({ status }) => status?.last_index,
    Committed: ({ status }) => status?.commit_index,
    Applied: ({ status }) => status?.applied_index,
    Match: ({ peer }) => peer?.match_index,
    Next: ({ peer }) => peer?.next_index,
    Mode: ({ peer }) => peer?.state,
    "Last contact": ({ peer }) => peer && wholeMilliseconds(peer.last_contact_ms),
    "Round trip": ({ status, isSelf, round_trip_ms: ms }) => (status && !isSelf ? milliseconds(ms) : null),
    "Disk write, p50": ({ status }) => status && milliseconds(status.disk_write_ms?.p50),
    "Disk write, p99": ({ status }) => status && milliseconds(status.disk_write_ms?.p99),
    Storage: ({ status }) => status && bytes(status.storage_bytes),
    "Snapshot up to": ({ status }) => status && (status.snapshot?.index ?? "none"),
    Uptime: ({ status }) => status && duration(status.uptime_seconds),
    Version: ({ status }) => status?.version,
};

// Returns [words, tone] for how well the node keeps up with the leader.
function describeReplication({ id, peer, reachable }, leader) {
    if (!leader) return ["no leader", "idle"];
    if (id === leader.id) return [leader.status.peers.length > 0 ? "sends the log" : "only member", "idle"];
    if (!peer) return ["–", "idle"];
    if (peer.state === "snapshot" && reachable) return [`gets a snapshot, ${percent((peer.snapshot_percent ?? 0) / 100)}`, "warn"];
    // A new leader does not know the log of a peer that has not responded yet.
    const lag = peer.match_index === 0 && peer.state === "probe" ? null : Math.max(0, leader.status.commit_index - peer.match_index);
    const behind = lag > 0 ? `${number(lag)} behind` : "";
    if (peer.last_contact_ms > silentAfterMs) return [`no contact for ${duration(peer.last_contact_ms / 1000)}${behind && `, ${behind}`}`, "bad"];
    if (lag === null || !reachable) return [behind || "not known", "idle"];
    return [behind || "up to date", behind && peer.state === "probe" ? "warn" : "idle"];
}

function setValue(target, value) {
    if (typeof value === "number") setNumber(target, value);
    else setText(target, value ?? "–");
}

export class NodeTable {
    // listItems(id) returns the items of a node's menu.
    constructor(listItems) {
        this.listItems = listItems;
        this.rows = new Map(); // By ID.
        makeHead(element("nodes"), columns);
    }

    update(cluster, selfId) {
        const configuration = newestConfiguration(cluster.nodes);
        const leader = findLeader(cluster.nodes);
        this.rows = new Map(cluster.nodes.map(({ id }) => [id, this.rows.get(id) ?? this.makeRow(id)]));
        for (const node of cluster.nodes) {
            const peer = leader?.status.peers.find(({ id }) => id === node.id);
            const standing = troubleWords(node.status) || standingWords(configuration, node.id);
            this.fillRow({ ...node, peer, standing, isSelf: node.id === selfId }, leader);
        }
        const body = element("nodes").tBodies[0];
        const wanted = [...this.rows.values()].flatMap(({ row, more }) => [row, more]);
        // Rows that stay are not moved, because that would close their menus and take their focus.
        for (const row of [...body.rows]) if (!wanted.includes(row)) row.remove();
        for (const [at, row] of wanted.entries()) if (body.rows[at] !== row) body.insertBefore(row, body.rows[at] ?? null);
    }

    makeRow(id) {
        const cells = columns.map(({ name, label }, at) =>
            make(at === 0 ? "th" : "td", { role: at === 0 ? "rowheader" : "cell", class: `column-${name}`, "data-label": label.textContent ?? label }));
        const toggle = makeButton(`node ${id}`, () => this.showDetails(id, more.hidden), "disclose");
        const pairs = make("dl", { class: "pairs" }, ...Object.keys(details).map((name) => make("div", {}, make("dt", {}, name), make("dd"))));
        const link = make("a", { class: "node-link" }, "Open the page of this node");
        const more = make("tr", { role: "row", class: "more", hidden: "" }, make("td", { role: "cell", colspan: String(columns.length) }, pairs, link));
        toggle.setAttribute("aria-expanded", "false");
        cells[0].append(toggle, make("span", { class: "here" }), make("span", { class: "node-url" }));
        cells[1].append(makeTag(""), make("span", { class: "standing" }));
        cells[2].append(make("span"), make("progress", { max: "100", "aria-hidden": "true" }));
        cells.at(-1).append(makeMenu("Actions", `Actions for node ${id}`, () => this.listItems(id)));
        return { row: make("tr", { role: "row", "data-key": String(id) }, ...cells), more, toggle, pairs, link };
    }

    fillRow(node, leader) {
        const parts = this.rows.get(node.id);
        const { cells } = parts.row;
        const role = node.status?.role ?? "unreachable";
        const [words, tone] = describeReplication(node, leader);
        const [, here, url] = cells[0].children;
        const [state, bar] = cells[2].children;
        parts.node = node;
        setAttribute(parts.row, "data-role", role);
        setText(here, node.isSelf ? "this page" : "");
        if (url.textContent !== node.url) url.textContent = node.url;
        setText(cells[1].firstChild, node.reachable ? role.replace("_", "-") : "no response");
        setAttribute(cells[1].firstChild, "data-tone", roleTones[role] ?? "idle");
        setText(cells[1].lastChild, node.standing);
        cells[1].lastChild.classList.toggle("alarm", troubleWords(node.status) !== "");
        setText(state, words);
        setAttribute(state, "data-tone", tone);
        bar.hidden = node.peer?.state !== "snapshot" || !node.reachable;
        bar.value = node.peer?.snapshot_percent ?? 0;
        for (const [at, { value }] of columns.entries()) if (value) setValue(cells[at], value(node));
        cells[columns.length - 1].firstChild.hidden = this.listItems(node.id).length === 0;
        if (!parts.more.hidden) fillDetails(parts);
    }

    showDetails(id, isOpen) {
        const parts = this.rows.get(id);
        if (!parts) return;
        fillDetails(parts);
        parts.more.hidden = !isOpen;
        parts.toggle.setAttribute("aria-expanded", String(isOpen));
        parts.toggle.focus();
        if (isOpen) parts.more.scrollIntoView({ block: "nearest" });
    }
}

function fillDetails({ node, pairs, link }) {
    for (const [at, find] of Object.values(details).entries()) {
        const value = find(node) ?? null;
        pairs.children[at].hidden = value === null;
        setValue(pairs.children[at].lastChild, value);
    }
    setLink(link, node.client_url);
    setText(link, link.href ? `Open the page of node ${node.id}` : "Its client URL is not known.");
}
