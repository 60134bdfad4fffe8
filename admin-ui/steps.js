// Fetches and shows steps. All commands for the shell come from the node's table of advice: the page has none of its own.

import { make, updateChildren } from "./dom.js";
import { prose } from "./format.js";
import { withNames } from "./names.js";
import { makeCommand } from "./parts.js";
import { principal } from "./principal.js";
import { getJson } from "./token.js";

const retryMs = 2000;
const giveUpMs = 10000;
/** @type {AbortSignalClass} */
const signals = AbortSignal;

/** @typedef {Record<string, string | number>} Facts */

/** @param {string} text */
export function formatSentence(text) {
    return prose(withNames(text)).replace(/^(?!raft|etcd)./, (/** @type {string} */ letter) => letter.toUpperCase());
}

/** @param {Step} step */
export function makeStep({ words, command, remark, conditional }) {
    /** @type {(kind: string, text?: string) => HTMLElement[]} */
    const makeWords = (kind, text) => (text ? [make("p", { class: kind }, formatSentence(text))] : []);
    const kind = !command ? "after" : conditional ? "condition" : "when";
    const code = command ? [makeCommand(command)] : [];
    return make("div", { class: "step" }, ...makeWords(kind, words), ...code, ...makeWords("after", remark));
}

/**
 * @param {HTMLElement} parent
 * @param {Step[]} steps
 * @param {(step: Step) => HTMLElement} [makeChild]
 */
export function fillSteps(parent, steps, makeChild = makeStep) {
    updateChildren(parent, steps.map((step, place) => ({ ...step, id: place + JSON.stringify(step) })), makeChild);
}

/**
 * Returns the steps as plain text, for a tooltip or a hint.
 * @param {Step[]} steps
 */
export function describeSteps(steps) {
    /** @param {Step} step */
    const describe = ({ words, command, remark }) => [
        [words && formatSentence(words), command].filter(Boolean).join(": ") + (command ? "" : "."),
        remark && `${formatSentence(remark)}.`,
    ];
    return steps.flatMap(describe).filter(Boolean).join("\n");
}

/**
 * Fetches the steps of a task. If the node has none, `isFailed` is true, and the only step states why.
 * @param {string} task
 * @param {Facts} facts
 * @returns {Promise<{steps: Step[], isFailed?: boolean, isFinal?: boolean}>}
 */
export async function fetchSteps(task, facts) {
    const given = Object.entries(facts).filter(([, value]) => value).map(([name, value]) => [name, String(value)]);
    const query = new URLSearchParams([["for", task], ...given]);
    /** @type {{steps?: Step[], status?: number, detail?: string}} */
    const { steps, status, detail } = await getJson(`v1/doctor/steps?${query}`, { signal: signals.timeout(giveUpMs) });
    if (steps) return { steps, isFinal: true };
    const words = `the steps are not known: ${detail ?? "this node does not respond"}`;
    return { steps: [{ words }], isFailed: true, isFinal: status === 400 };
}

// Keeps the steps of a task up to date.
export class TaskSteps {
    /** @param {(steps: Step[], isFailed?: boolean) => void} show Takes the result for the newest facts. */
    constructor(show) {
        this.show = show;
        this.asked = "";
        this.requests = 0;
        this.dueMs = Infinity;
    }

    /**
     * Fetches again if the task, its facts, the members, their leader or the login have changed, or after a failure.
     * @param {string} task
     * @param {Facts} facts
     * @param {Partial<Cluster>} cluster
     */
    async update(task, facts, { nodes, leader }) {
        const asked = JSON.stringify([task, facts, nodes.map(({ id, url }) => [id, url]), leader, principal()]);
        if (asked === this.asked && performance.now() < this.dueMs) return;
        [this.asked, this.dueMs] = [asked, Infinity];
        const request = ++this.requests;
        const { steps, isFailed, isFinal } = await fetchSteps(task, facts);
        if (request !== this.requests) return;
        if (!isFinal) this.dueMs = performance.now() + retryMs;
        this.show(steps, isFailed);
    }

    // Shows no steps, and drops a response that is on its way.
    clear() {
        this.asked = "";
        this.requests += 1;
        this.show([]);
    }
}
