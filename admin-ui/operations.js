// The operations of a service, with the counts of all nodes that respond.

import { element, make, setPlain, setText, updateChildren } from "./dom.js";
import { duration, latency, number } from "./format.js";
import { isFailing, isRecent } from "./incidents.js";
import { withNames } from "./names.js";
import { makeButton, makeTag, showDialog } from "./parts.js";
import { may } from "./principal.js";
import { getJson } from "./token.js";

/**
 * @typedef {object} Row
 * @property {string} id
 * @property {string} op
 * @property {Api.Operation["kind"]} kind
 * @property {(Api.Operation & {node: number})[]} parts Each node's counts.
 */

const kindWords = { command: "command", private: "timers only", query: "query" };
const figures = ["Calls", "Refusals", "Errors", "Mean time"];
const incidentKinds = /** @type {const} */ (["errors", "delays", "timer_refusals", "watch_delays"]);
// The doctor reports timers that are this late.
const lateMs = 60 * 1000;

/**
 * Returns a text that changes whenever the doctor's hints about the service may change.
 * @param {?Api.Status} status
 */
export function summarizeService(status) {
    const troubled = (status?.operations ?? []).flatMap((one) =>
        incidentKinds.filter((kind) => isRecent(one[kind]) && !one[kind].invalid).map((kind) => one.op + kind),
    );
    return [status?.sources, status?.timer_lateness_ms >= lateMs, ...troubled].join();
}

/**
 * Returns the failing operations first.
 * @param {Cluster["nodes"]} nodes
 * @returns {Row[]}
 */
function listRows(nodes) {
    /** @type {Map<string, Row>} */
    const rows = new Map();
    for (const { id: node, status } of nodes) {
        for (const operation of status?.operations ?? []) {
            const { op, kind } = operation;
            const id = `${kind} ${op}`;
            if (!rows.has(id)) rows.set(id, { id, op, kind, parts: [] });
            rows.get(id).parts.push({ ...operation, node });
        }
    }
    /** @param {Row} row */
    const rank = ({ parts }) => (parts.some(isFailing) ? 0 : 1);
    return [...rows.values()].sort((a, b) => rank(a) - rank(b) || (a.id < b.id ? -1 : 1));
}

/**
 * Returns the texts of the columns in `figures`.
 * @param {Row["parts"]} parts
 */
function formatFigures(parts) {
    /** @param {(part: Api.Operation) => number | undefined} read */
    const sum = (read) => parts.reduce((total, part) => total + (read(part) ?? 0), 0);
    const counts = [sum((part) => part.calls), sum((part) => part.refusals), sum((part) => part.errors?.count)];
    // A program without a library may report no time.
    const timedCalls = sum((part) => part.time_us && part.calls);
    const meanMs = sum((part) => part.time_us) / timedCalls / 1000;
    return [...counts.map(number), timedCalls === 0 ? "–" : meanMs < 0.01 ? "< 0.01 ms" : latency(meanMs)];
}

/**
 * Returns the last incident of each kind in the cluster.
 * @param {Row["parts"]} parts
 */
function listIncidents(parts) {
    return incidentKinds.flatMap((id) => {
        const newest = parts.filter((part) => part[id]).sort((a, b) => a[id].ago_ms - b[id].ago_ms);
        const last = (id === "errors" && newest.find(isFailing)) || newest[0];
        return last ? [{ id, node: last.node, ...last[id] }] : [];
    });
}

/**
 * @param {number} node
 * @param {number} agoMs
 */
const describePlace = (node, agoMs) => `on node ${node}, ${duration(agoMs / 1000)} ago`;

/** @param {Cluster["nodes"]} nodes */
function describeSources(nodes) {
    const known = nodes.filter(({ status }) => status?.sources);
    const isMixed = known.some(({ status }) => status.sources !== known[0].status.sources);
    if (known.length === 0) return { isMixed, words: "" };
    const checksum = known[0].status.sources.slice(0, 8);
    if (!isMixed) return { isMixed, words: `The nodes run the same code (checksum ${checksum})` };
    const each = known.map(({ id, status }) => `node ${id}: ${status.sources.slice(0, 8)}`);
    return { isMixed, words: `The nodes run different code. Checksums on ${each.join("; ")}` };
}

/** @param {Row} row */
async function showTraceback({ op, kind }) {
    /** @type {Partial<Api.Tracebacks>} */
    const { nodes = [] } = await getJson("v1/tracebacks");
    const all = nodes.flatMap(({ id, tracebacks = [] }) => tracebacks.map((traceback) => ({ ...traceback, id })));
    const [last] = all.filter((one) => one.op === op && one.kind === kind).sort((a, b) => a.ago_ms - b.ago_ms);
    const body = last
        ? [
              make("p", { class: "hint" }, withNames(`It was thrown ${describePlace(last.id, last.ago_ms)}.`)),
              make("pre", { class: "well", tabindex: "0", role: "group", "aria-label": "Traceback" }, last.text),
          ]
        : [make("p", {}, "The traceback could not be loaded. The node's log may have it.")];
    showDialog(`Last traceback of ${op}`, body).node.classList.add("wide");
}

export class OperationTable {
    /** @param {(kind: "propose" | "query", op: string) => void} openConsole */
    constructor(openConsole) {
        this.openConsole = openConsole;
        const heads = figures.map((name) => make("th", { scope: "col", class: "numeric" }, name));
        const [first, last] = ["Operation", "Last problem"].map((name) => make("th", { scope: "col" }, name));
        element("operation-heads").append(first, ...heads, last, make("td"));
    }

    /** @param {Cluster} cluster */
    update({ nodes }) {
        const rows = listRows(nodes);
        element("operations").hidden = rows.length === 0;
        const { isMixed, words } = describeSources(nodes);
        setText(element("sources"), words);
        element("sources").classList.toggle("mixed", isMixed);
        updateChildren(element("operation-rows"), rows, (/** @type {Row} */ row) => this.makeRow(row), fillRow);
    }

    /** @param {Row} row */
    makeRow(row) {
        const { op, kind } = row;
        const name = make("th", { scope: "row" }, make("span", { class: "mono" }, op), " ", makeTag(kindWords[kind]));
        const traceback = makeButton("Traceback", () => showTraceback(row), "small traceback");
        const consoleKind = kind === "query" ? "query" : "propose";
        const open = makeButton("Console", () => this.openConsole(consoleKind, op), "small open");
        traceback.ariaLabel = `Traceback of ${op}`;
        open.ariaLabel = `Console with ${op}`;
        const cells = figures.map((label) => make("td", { class: "numeric", "data-label": label }));
        const actions = make("td", { class: "actions" }, traceback, " ", open);
        return make("tr", {}, name, ...cells, make("td", { class: "incidents" }), actions);
    }
}

/**
 * @param {HTMLTableRowElement} target
 * @param {Row} row
 */
function fillRow(target, { kind, parts }) {
    target.classList.toggle("failing", parts.some(isFailing));
    for (const [at, text] of formatFigures(parts).entries()) {
        setPlain(target.cells[1 + at], text);
        target.cells[1 + at].classList.toggle("zero", text === "0");
    }
    const makeIncident = () => make("p", {}, make("span"), " ", make("span", { class: "hint" }));
    updateChildren(target.querySelector(".incidents"), listIncidents(parts), makeIncident, fillIncident);
    const [traceback, open] = target.querySelectorAll("button");
    traceback.hidden = !may("admin") || !parts.some((part) => part.has_traceback);
    open.hidden = kind === "private" || !may("all") || (kind === "command" && !may("write"));
}

/**
 * @param {HTMLElement} target
 * @param {ReturnType<typeof listIncidents>[number]} incident
 */
function fillIncident(target, incident) {
    const [message, place] = target.children;
    target.dataset.tone = !isRecent(incident) || incident.invalid ? "idle" : incident.id === "errors" ? "bad" : "warn";
    const text = incident.last_message ?? `${number(incident.count)} ${incident.id.replace("_", " ")}`;
    setPlain(message, incident.id === "timer_refusals" ? `Ended a timer: ${text}` : text);
    setText(place, describePlace(incident.node, incident.ago_ms));
}
