// The time axis that the timeline and the charts share.

import { element } from "./dom.js";
import { roundDuration } from "./format.js";
import { label, path, rect, scale } from "./svg.js";

const minuteMs = 60000;
export const dayMs = 1440 * minuteMs;
export const shortestMs = 4000;
// The number of divisions of a range in minutes, where it is not four.
const divisions = new Map([[5, 5], [15, 3], [360, 3]]);
const right = 10;

/** @type {?number} */
let part = null; // Pointer position, 0 to 1 from the left.

/**
 * Formats a performance.now() time as local time.
 * @param {number} atMs
 * @param {number} [digits]
 */
export function clockTime(atMs, digits = 8) {
    return new Date(Date.now() - performance.now() + atMs).toTimeString().slice(0, digits);
}

/**
 * Returns the chosen range, or one that begins shortly before `oldestMs`. Its quarters are round.
 * @param {number} oldestMs
 */
export function spanMs(oldestMs) {
    const choice = /** @type {HTMLSelectElement} */ (element("time-span"));
    const quarter = Math.max(shortestMs, performance.now() - oldestMs) / 4;
    const unit = 1000 * ([3600, 900, 300, 60, 15, 5].find((seconds) => 4000 * seconds <= quarter) ?? 1);
    return Number(choice.value) * minuteMs || Math.min(dayMs, 4 * unit * Math.ceil(quarter / unit));
}

// A time axis across the svg, from `span` ago until now.
export class Axis {
    static labelsWidth = 0; // The space for the names in the timeline. The charts below it leave the same.

    /** @param {SVGSVGElement} svg @param {number} span */
    constructor(svg, span) {
        this.width = Math.max(200, svg.clientWidth / scale());
        this.left = Number(svg.dataset.left ?? Math.max(64, Axis.labelsWidth));
        this.span = span;
        this.now = performance.now();
    }

    /** @param {number} atMs */
    x(atMs) {
        return this.left + Math.min(1, Math.max(0, 1 - (this.now - atMs) / this.span)) * (this.width - this.left - right);
    }

    /**
     * Returns the ticks, labelled with the time, and in a row above it with the age.
     * @param {number} height
     * @param {boolean} [hasAges]
     */
    marks(height, hasAges = true) {
        const isNarrow = this.width < 480;
        const parts = isNarrow ? 2 : (divisions.get(this.span / minuteMs) ?? 4);
        const digits = this.span > (isNarrow ? 5 : 15) * minuteMs ? 5 : 8;
        return Array.from({ length: parts + 1 }, (_, at) => {
            const atMs = this.now - this.span * (1 - at / parts);
            const [x, anchor] = [this.x(atMs), at === parts ? "end" : at === 0 ? "start" : "middle"];
            const words = at === parts ? "now" : `−${roundDuration(Math.round((this.now - atMs) / 1000))}`;
            const caption = hasAges || at === parts ? words : clockTime(atMs, digits);
            return [
                path("rule", `M${x} 0V${height}`),
                label(at === parts ? "when current" : "when", x, height + 14, caption, anchor),
                label("when", x, height + 28, clockTime(atMs, digits), anchor),
            ].slice(0, hasAges ? 3 : 2);
        }).flat();
    }

    /**
     * @param {Outage[]} outages
     * @param {number} height
     */
    shade(outages, height) {
        return outages
            .filter(({ to }) => to > this.now - this.span)
            .map(({ from, to, isBriefStop }) =>
                rect(`downtime${isBriefStop ? " brief" : ""}`, this.x(from) - 1, 0, this.x(to) - this.x(from) + 2, height),
            );
    }

    // Returns the time under the pointer, or null.
    pointed() {
        return part === null ? null : this.now - (1 - part) * this.span;
    }

    /** @param {number} height */
    cursor(height) {
        return part === null ? [] : [path("now", `M${this.x(this.pointed())} 0V${height}`)];
    }
}

/**
 * Shares the position of the pointer or the arrow keys with all charts.
 * @param {SVGSVGElement} svg
 */
export function followPointer(svg) {
    /** @param {?number} value */
    const notify = (value) => {
        part = value;
        document.dispatchEvent(new Event("moment"));
    };
    svg.addEventListener("pointermove", ({ clientX }) => {
        const { left, width } = new Axis(svg, dayMs);
        const x = (clientX - svg.getBoundingClientRect().left) / scale();
        notify(Math.min(1, Math.max(0, (x - left) / (width - left - right))));
    });
    svg.tabIndex = 0;
    svg.addEventListener("keydown", (event) => {
        const step = { ArrowLeft: -0.01, ArrowRight: 0.01, Home: -1, End: 1 }[event.key];
        if (!step || event.altKey) return;
        event.preventDefault();
        notify(Math.min(1, Math.max(0, (part ?? 1) + step)));
    });
    svg.addEventListener("blur", () => notify(null));
    // Lifting a finger keeps the position.
    svg.addEventListener("pointerleave", ({ pointerType }) => pointerType === "touch" || notify(null));
}
