// If this page's node is dead, opens the same view on a live member, unless the user is working here. The token is not
// passed on: the other node prompts for its own.

// Nodes respond during an election, and a node with a million keys restarts within 10 s (docs/performance.md).
const deadMs = 30000;
const pauseMs = 5000;
const timeoutMs = 3000;
/** @type {AbortSignalClass} */
const signals = AbortSignal;

// Forms with input that no node has accepted.
/** @type {Set<HTMLFormElement>} */
const unsent = new Set();
addEventListener("input", (/** @type {ElementEvent<Event, HTMLInputElement>} */ { target }) => {
    if (target.form) unsent.add(target.form);
});

/**
 * @param {HTMLFormElement} form
 * @param {boolean} isTaken
 */
export function markSent(form, isTaken) {
    if (isTaken) unsent.delete(form);
    else unsent.add(form);
}

function isAtWork() {
    const isWriting = document.activeElement?.matches("textarea, input:not([type=checkbox])");
    return unsent.size > 0 || isWriting || !getSelection().isCollapsed || document.querySelector("dialog[open]") !== null;
}

/**
 * Nodes let other members' pages read /readyz. Prefers a ready node, but any live one beats a dead one.
 * @param {HTMLAnchorElement[]} links
 */
async function findLive(links) {
    const probes = links.map(async ({ href }) => {
        const { ok } = await fetch(new URL("/readyz", href), { cache: "no-store", signal: signals.timeout(timeoutMs) });
        return { href, ok };
    });
    const live = (await Promise.allSettled(probes)).flatMap((probe) => (probe.status === "fulfilled" ? probe.value : []));
    return live.find(({ ok }) => ok) ?? live[0];
}

export class Leaving {
    /**
     * silentMs() returns the time since this page's node last responded.
     * @param {() => number} silentMs
     */
    constructor(silentMs) {
        this.silentMs = silentMs;
        this.askedMs = -Infinity;
        this.words = "";
    }

    /**
     * links point to this view on the other nodes. Returns a notice of what happens next.
     * @param {HTMLAnchorElement[]} links
     * @returns {string}
     */
    check(links) {
        if (links.length === 0) return "";
        if (isAtWork()) return "This page stays open because you are editing or have selected text.";
        const mayReturn = this.silentMs() < deadMs;
        if (mayReturn) this.words = `After ${deadMs / 1000}\u00a0s, this page switches to a node that responds.`;
        else if (performance.now() - this.askedMs > pauseMs) this.probe(links);
        return this.words;
    }

    /** @param {HTMLAnchorElement[]} links */
    async probe(links) {
        this.askedMs = performance.now();
        const found = await findLive(links);
        if (found && this.silentMs() >= deadMs && !isAtWork()) location.href = found.href;
        this.words = "No other node responds either.";
    }
}
