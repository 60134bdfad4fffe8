// The charts of the overview and of the tab Timeline. Only those that are visible are computed.

import { listFailures } from "../clients.js";
import { element, make, say, setAttribute, setPlain } from "../dom.js";
import { nameNodes, number, roundDuration } from "../format.js";
import { findLeader } from "../majority.js";
import { makeButton, makeNumeric, makeTable, showDialog } from "../parts.js";
import { clockTime, shortestMs } from "../span.js";
import { scale } from "../svg.js";
import { Chart, units } from "./chart.js";
import { most, Series, stepLengthMs } from "./series.js";

/** @typedef {import("./series.js").Row} Row */
/** @typedef {{box: HTMLElement, gaps: HTMLElement, span: number, steps: ?Row[], charts: Map<string, Chart>}} Group */

const minuteMs = 60000;
// Until the user chooses a range, the overview begins with the oldest sample, but at most this long ago.
const automaticMs = 5 * minuteMs;
const glanceSpans = new Map([
    [minuteMs, "1 min"],
    [5 * minuteMs, "5 min"],
    [60 * minuteMs, "1 h"],
    [1440 * minuteMs, "24 h"],
]);

const failures = make("div", { id: "failures" });

function showFailures() {
    const words =
        "The most frequent failures of the nodes that respond, since each started. " +
        "A missing key or a failed condition counts as served.";
    showDialog("Failed requests", [failures, make("p", { class: "hint" }, words)]);
}

/** @type {Record<string, import("./chart.js").Design>} */
const charts = {
    rate: {
        title: "Requests",
        namesLeaders: true,
        unit: units.rate,
        lines: [
            { name: "Served", field: "servedRate" },
            { name: "Failed", field: "failedRate", isAlarm: true, onClick: showFailures },
        ],
    },
    latency: {
        title: "Latency, p99", unit: units.time, nothing: "No write or read was served",
        lines: [
            { name: "Writes", field: "latency_p99_ms", median: "latency_p50_ms" },
            { name: "Reads", field: "read_latency_p99_ms", median: "read_latency_p50_ms" },
        ],
    },
    log: {
        title: "Log entries and reads",
        unit: units.rate,
        lines: [
            { name: "Committed", field: "rate" },
            { name: "Reads", field: "readRate" },
        ],
    },
    keys: { title: "Keys", unit: units.count, lines: [{ name: "Stored", field: "keys" }] },
    state: { title: "Data", unit: units.bytes, lines: [{ name: "Used", field: "state_bytes" }] },
    waiting: { title: "Pending commands", unit: units.count, lines: [{ name: "Most on one node", field: "waiting" }] },
    disk: {
        title: "Disk write latency",
        unit: units.time,
        lines: [{ name: "Slowest node, p99", field: "disk_write_p99_ms", median: "disk_write_p50_ms" }],
    },
    size: {
        title: "Size on disk",
        unit: units.bytes,
        lines: [
            { name: "Disk used", field: "storage_bytes" },
            { name: "Snapshot", field: "snapshot_bytes" },
        ],
    },
};

const noticedMs = 10000; // Until a stop is recorded.

export class ChartPanel {
    /** @param {import("../timeline.js").TimeLine} timeline */
    constructor(timeline) {
        this.timeline = timeline;
        this.series = new Series();
        this.glance = this.addGroup("glance-charts", "glance", ["rate", "latency", "state", "size"]);
        this.history = this.addGroup("charts", "chart", Object.keys(charts));
        // The overview's range is in the address. It is 0 until the user chooses one.
        this.chosenSpan = [...glanceSpans.keys()].find((span) => location.search === `?minutes=${span / minuteMs}`) ?? 0;
        this.buttons = new Map([...glanceSpans].map(([span, words]) => [span, makeButton(words, () => this.choose(span))]));
        element("glance-span").append(...this.buttons.values());
        document.addEventListener("moment", () => this.draw());
        addEventListener("resize", () => this.draw());
    }

    /**
     * @param {string} id
     * @param {string} prefix
     * @param {string[]} names
     * @returns {Group}
     */
    addGroup(id, prefix, names) {
        const byName = new Map(
            names.map((name) => [name, new Chart(`${prefix}-${name}`, charts[name], prefix === "glance")]),
        );
        /** @type {Group} */
        const group = { box: element(id), gaps: element(`${prefix}-gaps`), span: 0, steps: null, charts: byName };
        group.box.append(...[...group.charts.values()].map((chart) => chart.figure));
        new ResizeObserver(() => requestAnimationFrame(() => this.draw())).observe(group.box);
        return group;
    }

    /** @param {number} span */
    choose(span) {
        this.chosenSpan = span;
        history.replaceState(null, "", `?minutes=${span / minuteMs}${location.hash}`);
        if (this.cluster) this.update();
    }

    update() {
        const [cluster, historySpan] = [this.cluster, this.timeline.span()];
        /** @type {Api.Status[]} */
        const statuses = cluster.nodes.flatMap((node) => node.status ?? []);
        const ages = cluster.nodes.map(({ id }) => performance.now() - this.series.listTimes(id, automaticMs)[0] || 0);
        const isFull = most(ages) > automaticMs - 2 * stepLengthMs(automaticMs);
        const span = this.chosenSpan || (isFull ? automaticMs : most([shortestMs, ...ages]));
        Object.assign(this.glance, { span, steps: null });
        Object.assign(this.history, { span: historySpan, steps: null });
        for (const [own, button] of this.buttons) setAttribute(button, "aria-pressed", own === span);
        // The leader enforces its own quota.
        /** @type {ClusterNode | undefined} */
        const leader = findLeader(cluster.nodes);
        this.quota = (leader?.status ?? statuses[0])?.state?.max_bytes ?? 0;
        // Not every state machine reports its keys and its size. The size on disk takes the place of the data on the
        // overview.
        /** @type {Record<string, boolean>} */
        const has = {
            keys: statuses.some((status) => typeof status.sample?.keys === "number"),
            state: statuses.some((status) => status.state),
        };
        for (const group of [this.glance, this.history]) {
            for (const [name, chart] of group.charts) chart.figure.hidden = has[name] === false;
        }
        this.glance.charts.get("size").figure.hidden = has.state;
        this.sampled = this.series.readNow();
        // Without a leader there are no samples of these, but the nodes still have their data.
        this.sampled.state_bytes ??= most(statuses.map((status) => status.state?.bytes ?? null));
        this.sampled.keys ??= most(statuses.map((status) => status.sample?.keys ?? null));
        const stepLength = roundDuration(stepLengthMs(historySpan) / 1000);
        say("charts-step", `A point covers ${stepLength}. Rates are averages; all other values are peaks.`);
        this.draw();
    }

    /**
     * Called with each verdict, whose rates of requests it shows.
     * @param {Cluster} cluster
     * @param {?ClientVerdict} clients
     */
    showNow(cluster, clients) {
        this.cluster = cluster;
        this.clients = clients;
        if (!this.sampled) return;
        const now = { ...this.sampled, servedRate: clients?.served ?? null, failedRate: clients?.failed ?? null };
        for (const group of [this.glance, this.history]) {
            for (const chart of group.charts.values()) if (chart.drawn) chart.showValues(now);
        }
        const rows = listFailures(cluster.nodes).map((one) => [
            one.id,
            makeNumeric(units.rate.format(one.per_second)),
            makeNumeric(number(one.total)),
        ]);
        const table = makeTable(["Response", "Now", "Total"], rows, "No request has failed.");
        if (table.textContent !== failures.textContent) failures.replaceChildren(table);
    }

    /**
     * Names the nodes of which the page has no samples from just before they stopped: those end with the process.
     * @param {number} fromMs
     * @param {number} span
     */
    describeGaps(fromMs, span) {
        /** @type {Map<number, number>} */
        const ends = new Map();
        /** @type {Map<number, TimelineEvent[]>} */
        const eventsByNode = this.timeline.events;
        for (const [id, events] of eventsByNode) {
            const times = this.series.listTimes(id, span);
            /** @param {TimelineEvent} event */
            const isLost = ({ kind, atMs }) =>
                kind === "silent" && !times.some((ms) => ms < atMs && ms > atMs - noticedMs - stepLengthMs(span));
            const stop = events.findLast((event) => event.atMs > fromMs && (times.length === 0 || isLost(event)));
            const isMemberWithoutSamples = times.length === 0 && this.cluster.nodes.some((node) => node.id === id);
            if (stop || isMemberWithoutSamples) ends.set(id, times.find((ms) => ms > stop.atMs) ?? Infinity);
        }
        const parts = [false, true].flatMap((isBack) => {
            const ids = [...ends.keys()].filter((id) => isFinite(ends.get(id)) === isBack);
            if (ids.length === 0) return [];
            const until = isBack ? ` before ${clockTime(most(ids.map((id) => ends.get(id))))}` : "";
            return `${nameNodes(ids, "node")}${until}`;
        });
        return parts.length > 0 ? `The charts omit the requests to ${parts.join(", and those to ")}.` : "";
    }

    /**
     * The strip fills the rest of the window, apart from its captions and the footer.
     * @param {Group} group
     */
    findHeight({ box, gaps }) {
        if (box === this.history.box) return 120;
        const isStrip = innerWidth >= 900 && document.body.dataset.place === "overview";
        const rest = (innerHeight - box.getBoundingClientRect().top - scrollY - gaps.offsetHeight) / scale() - 144;
        return isStrip ? Math.round(Math.min(520, Math.max(64, rest))) : 64;
    }

    draw() {
        for (const group of [this.glance, this.history].filter(({ span, box }) => span > 0 && box.checkVisibility())) {
            group.steps ??= this.series.steps(group.span);
            /** @type {{events: Map<number, TimelineEvent[]>, outages: Outage[]}} */
            const { events, outages } = this.timeline;
            const fromMs = performance.now() - group.span;
            const leaders = [...events.values()]
                .flat()
                .filter(({ kind, atMs }) => kind === "leader" && atMs > fromMs)
                .sort((a, b) => b.atMs - a.atMs);
            const gaps = this.describeGaps(fromMs, group.span);
            setPlain(group.gaps, gaps);
            const view = { ...group, height: this.findHeight(group), outages, leaders };
            for (const [name, chart] of group.charts) {
                if (chart.figure.hidden) continue;
                chart.update(view, name === "state" ? this.quota : 0, gaps !== "");
            }
        }
        this.showNow(this.cluster, this.clients);
    }
}
