// One chart: its title, the current values or those under the pointer, and lines between two axes.

import { make, setAttribute, setText } from "../dom.js";
import { bytes, latency, number, percent, rate } from "../format.js";
import { shortName } from "../names.js";
import { Axis, clockTime, followPointer } from "../span.js";
import { draw, label, makeSvg, path, setSize } from "../svg.js";
import { most } from "./series.js";

/** @typedef {import("./series.js").Row} Row */
/**
 * `median` is the field of a second value.
 * @typedef {{name: string, field: string, median?: string, isAlarm?: boolean, onClick?: () => void}} Line
 */
/** @typedef {{title: string, unit: Unit, lines: Line[], nothing?: string, namesLeaders?: boolean}} Design */

/**
 * @typedef {object} Unit
 * @property {(value: ?number) => string} format
 * @property {(peak: number, least: number, parts: number) => number[]} ticks Returns the labelled values of the axis,
 *     in ascending order and at equal distances.
 * @property {(value: number) => string} [label] Formats a tick, in place of `format`.
 */

const top = 14;
const letterWidth = 7.5;

/**
 * Returns a round number just above the value. Its half is round too.
 * @param {number} value
 */
function roundUp(value) {
    const power = 10 ** Math.ceil(Math.log10(value) - 1);
    const candidates = [1.2, 1.6, 2, 3, 4, 5, 6, 8, 10].map((step) => step * power);
    return Math.round(candidates.find((one) => one >= value && Math.round(10 * one) % 20 === 0));
}

const compact = new Intl.NumberFormat("en-US", { notation: "compact" });

/** @param {number} value */
function roundUpBytes(value) {
    const unit = 1024 ** Math.floor(Math.log2(value) / 10);
    return value > 800 * unit ? 1024 * unit : roundUp(Math.max(2, value / unit)) * unit;
}

/**
 * Returns the three ticks of a linear axis from 0.
 * @param {number} high
 */
const halve = (high) => [0, high / 2, high];

/**
 * Returns the powers of ten around the values, at most `parts` + 1.
 * On a linear axis, one slow second would flatten all others.
 * @param {number} peak
 * @param {number} least
 * @param {number} parts
 */
function findDecades(peak, least, parts) {
    const high = Math.max(0, Math.ceil(Math.log10(peak || 10)));
    const low = Math.min(high - 2, Math.floor(Math.log10(least || 1)));
    const step = Math.ceil((high - low) / parts);
    return Array.from({ length: Math.ceil((high - low) / step) + 1 }, (_, at) => 10 ** (high - at * step)).reverse();
}

/** @type {Omit<Unit, "format">} */
const counted = {
    ticks: (peak) => halve(roundUp(Math.max(2, peak))),
    label: (value) => compact.format(value).replace("K", "k"),
};

/** @type {Record<"rate" | "count" | "time" | "bytes", Unit>} */
export const units = {
    rate: { format: (value) => (value === null ? "–" : `${rate(value)}/s`), ...counted },
    count: { format: number, ...counted },
    time: { format: latency, ticks: findDecades },
    bytes: { format: bytes, ticks: (peak) => halve(roundUpBytes(peak || 1024)) },
};

export class Chart {
    /**
     * @param {string} id
     * @param {Design} design
     * @param {boolean} isSmall Whether the chart is in the overview's strip, which has no median.
     */
    constructor(id, { title, unit, lines, nothing, namesLeaders }, isSmall) {
        this.title = title;
        this.unit = unit;
        this.lines = lines;
        this.nothing = nothing;
        this.namesLeaders = namesLeaders;
        this.isSmall = isSmall;
        this.svg = makeSvg("svg", { role: "img", class: "time", "aria-label": title });
        this.aside = make("span", { class: "hint" });
        this.values = lines.map(({ name, onClick }, at) => {
            const parts = [make("span", { class: "name" }, name), make("b"), make("span", { class: "hint" })];
            const value = make(onClick ? "button" : "span", { class: `value series-${at}` }, ...parts);
            if (onClick) Object.assign(value, { type: "button", ariaHasPopup: "dialog", onclick: onClick });
            return value;
        });
        this.quota = make("span", { class: "quota" });
        const figures = make("span", { class: "values" }, ...this.values, this.quota);
        const caption = make("figcaption", {}, make("span", { class: "title" }, title), this.aside, figures);
        this.figure = make("figure", { id, class: "chart" }, caption, this.svg);
        followPointer(this.svg);
    }

    /**
     * `view.leaders` are the events in which a node became leader, newest first.
     * @param {{steps: Row[], span: number, height: number, outages: Outage[], leaders: TimelineEvent[]}} view
     * @param {number} quota The limit of the first line, or 0.
     * @param {boolean} hasGaps Whether the requests of some node are missing.
     */
    update({ steps, span, height, outages, leaders }, quota, hasGaps) {
        const peak = most(steps.flatMap((step) => this.lines.map(({ field }) => step[field])));
        const lowFields = this.lines.map(({ field, median }) => (!this.isSmall && median) || field);
        const positive = steps.flatMap((step) => lowFields.map((field) => step[field])).filter((value) => value > 0);
        const least = positive.reduce((a, b) => Math.min(a, b), peak);
        // A distant quota would flatten the line. The caption shows it then.
        const highest = peak >= quota / 4 ? Math.max(peak, quota) : peak;
        const values = this.unit.ticks(highest, Math.max(0.01, least ?? 1), height < 120 ? 2 : 4);
        const [low, high] = [values[0], values.at(-1)];
        const formatTick = this.unit.label ?? this.unit.format;
        /** @type {[number, string][]} */
        const ticks = values.map((value) => [
            value,
            value === 0 ? "0" : formatTick(value).replace(/\.0+\b|(?<=\.\d)0\b/, ""),
        ]);
        if (this.isSmall) {
            setAttribute(this.svg, "data-left", Math.ceil(letterWidth * most(ticks.map(([, words]) => words.length)) + 8));
        }
        const axis = new Axis(this.svg, span);
        const right = axis.x(axis.now);
        /** @param {number} value */
        const toShare = (value) => (low > 0 ? Math.log(Math.max(value, low) / low) / Math.log(high / low) : value / high);
        /** @param {number} value */
        const y = (value) => height - (height - top) * toShare(value);
        this.empty = (!hasGaps && this.nothing) || "No data for this period";
        setSize(this.svg, axis.width, height + 22);
        const isQuotaInRange = quota > 0 && quota <= high;
        const drawQuota = () => [
            path("limit", `M${axis.left} ${y(quota)}H${right}`),
            label("when", axis.left + 4, y(quota) + 14, "quota"),
        ];
        draw(this.svg, [
            ...axis.shade(outages, height),
            ...ticks.flatMap(([value, words]) => [
                path(value === low ? "rule base" : "rule", `M${axis.left} ${y(value)}H${right}`),
                label("when", axis.left - 8, y(value) + 4, words, "end"),
            ]),
            ...axis.marks(height + 4, false),
            ...drawLeaders(leaders, axis, height, this.namesLeaders),
            ...this.lines.flatMap((line, at) => drawLine(steps, line, at, axis, y, this.isSmall)),
            ...(isQuotaInRange ? drawQuota() : []),
            ...(peak === null ? [label("when", (axis.left + right) / 2, top + 18, this.empty, "middle")] : []),
            ...axis.cursor(height),
        ]);
        const atMs = axis.pointed();
        const pointed = atMs === null ? null : (steps.find((step) => step.atMs >= atMs) ?? steps.at(-1));
        this.drawn = { atMs, peak, quota, step: pointed };
    }

    /**
     * Shows the values under the pointer, or else the current ones.
     * @param {Row} now
     */
    showValues(now) {
        const { step, atMs, peak, quota } = this.drawn;
        const { format } = this.unit;
        /** @param {string} field */
        const read = (field) => (step ?? now)[field];
        setText(this.aside, atMs === null ? "" : clockTime(atMs));
        for (const [at, { field, median }] of this.lines.entries()) {
            setText(this.values[at].children[1], format(read(field)));
            const hasMedian = median && !this.isSmall && read(median) !== null;
            setText(this.values[at].children[2], hasMedian ? `p50 ${format(read(median))}` : "");
        }
        const used = read(this.lines[0].field);
        const share = used / quota;
        setText(this.quota, quota > 0 && used !== null ? `${percent(share)} of ${bytes(quota)} quota` : "");
        setAttribute(this.quota, "data-tone", share >= 1 ? "bad" : share >= 0.8 ? "warn" : "idle");
        const values = this.lines.map(({ name, field }) => `${name} ${format(read(field))}`);
        const summary = peak === null ? this.empty : `${values.join(", ")}; at most ${format(peak)}`;
        setAttribute(this.svg, "aria-label", `${this.title}: ${summary}`);
    }
}

/**
 * Where labels would overlap, the newest stays.
 * @param {TimelineEvent[]} leaders
 * @param {Axis} axis
 * @param {number} height
 * @param {boolean} hasLabels
 */
function drawLeaders(leaders, axis, height, hasLabels) {
    let free = axis.width;
    return leaders.flatMap(({ atMs, by }) => {
        const [x, words] = [axis.x(atMs), `node ${shortName(by)} elected`];
        const width = 6.5 * words.length;
        const left = Math.max(axis.left, Math.min(x - width / 2, axis.width - width));
        const mark = path("elected", `M${x} ${top - 2}V${height}`);
        if (!hasLabels || left + width > free) return [mark];
        free = left - 8;
        return [mark, label("when", left, top - 5, words)];
    });
}

/**
 * Returns the runs of consecutive steps that have a value, each as a list of [x, y].
 * @param {Row[]} steps
 * @param {string} field
 * @param {Axis} axis
 * @param {(value: number) => number} y
 */
function findRuns(steps, field, axis, y) {
    /** @type {string[][][]} */
    const runs = [];
    for (const [at, { atMs, [field]: value }] of steps.entries()) {
        if (value === null) continue;
        if (at === 0 || steps[at - 1][field] === null) runs.push([]);
        runs.at(-1).push([axis.x(atMs).toFixed(1), y(value).toFixed(1)]);
    }
    return runs;
}

/**
 * @param {Row[]} steps
 * @param {Line} line
 * @param {number} at
 * @param {Axis} axis
 * @param {(value: number) => number} y
 * @param {boolean} isSmall
 */
function drawLine(steps, { field, median, isAlarm }, at, axis, y, isSmall) {
    /**
     * "h0" makes a single point visible.
     * @param {string[][]} run
     */
    const trace = (run) => `M${run.map((point) => point.join(" ")).join("L")}h0`;
    /**
     * An alarm that stays at 0 would draw a red base line.
     * @param {number} place
     */
    const isQuiet = (place) => isAlarm && ![-1, 0, 1].some((near) => steps[place + near]?.[field] > 0);
    const runs = findRuns(steps.map((step, place) => (isQuiet(place) ? { [field]: null } : step)), field, axis, y);
    const below = median
        ? path(`line median series-${at}`, isSmall ? "" : findRuns(steps, median, axis, y).map(trace).join(""))
        : path(`area series-${at}`, runs.map((run) => `${trace(run)}V${y(0)}H${run[0][0]}z`).join(""));
    const dots = path(`line dots series-${at}`, runs.filter((run) => run.length === 1).map(trace).join(""));
    return [below, dots, path(`line line-${at} series-${at}`, runs.map(trace).join(""))];
}
