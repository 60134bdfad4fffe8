// Lists the recorded changes of a key or a folder of `hashmap`, newest first.

import { make, setPlain } from "../dom.js";
import { dateAndTime, number } from "../format.js";
import { makeButton, makeTag } from "../parts.js";
import { items, members, textWords } from "../raw.js";
import { runQuery } from "./client.js";
import { isSecret } from "./kubernetes.js";
import { reviewRevert } from "./revert.js";
import { coverIf, makeHint, makeNote, showDifference, summarize } from "./show.js";
import { longestListed } from "./store.js";
import { encodeUtf8, fromJson } from "./value.js";

const pageChanges = 50;

/** @type {Record<KeyChange["kind"], {label: string, tone: Tone, title?: string, words?: string}>} */
const kinds = {
    created: { label: "created", tone: "fine", title: "New value" },
    changed: { label: "changed", tone: "accent", title: "Difference" },
    deleted: { label: "deleted", tone: "bad", title: "Deleted value" },
    expires: {
        label: "got a TTL",
        tone: "warn",
        title: "Previous value",
        words: "The key got a TTL. Values with a TTL are not recorded.",
    },
    purged: { label: "purged", tone: "idle", words: "The values of this change were purged, so it cannot be reverted." },
    prefix: {
        label: "prefix deleted",
        tone: "bad",
        words: "All keys with this prefix were deleted. They were too large to be recorded, so this cannot be reverted.",
    },
};

/**
 * Returns the kind of an entry of the query `history`.
 * @param {Record<string, string>} entry
 * @returns {KeyChange["kind"]}
 */
function findKind({ prefix, purged, expires, deleted, previous }) {
    if (prefix) return "prefix";
    if (purged) return "purged";
    if (expires) return "expires";
    if (deleted) return "deleted";
    return previous ? "changed" : "created";
}

/**
 * Parses an entry of the query `history`. Its values stay JSON text, so that numbers keep all their digits.
 * @param {string} text
 * @returns {KeyChange}
 */
function parseChange(text) {
    const entry = members(text);
    return {
        kind: findKind(entry),
        id: JSON.parse(entry.key ?? entry.prefix),
        index: Number(entry.index),
        utcMs: Number(entry.utc_ms),
        author: entry.by && JSON.parse(entry.by),
        previous: entry.previous,
        value: entry.value,
    };
}

/**
 * Returns the new value in short, or its size if it is long.
 * @param {KeyChange} change
 */
function summarizeValue({ id, value }) {
    if (!value) return [];
    const size = encodeUtf8(value).length;
    return summarize({ id, size, value: size <= longestListed ? fromJson(value) : undefined });
}

/**
 * Returns the difference between the values of a change.
 * @param {KeyChange} change
 */
function showValues(change) {
    const [before, after] = [change.previous, change.value].map((json) => json && fromJson(json));
    const isHidden = [before, after].some((value) => value && isSecret(change.id, value));
    const hasNewType = before && after && before.isJson !== after.isJson;
    return coverIf(isHidden, () => [
        hasNewType ? make("p", {}, `The value became ${after.isJson ? "JSON" : "text"}.`) : "",
        showDifference(kinds[change.kind].title, before, after),
    ]);
}

/**
 * Returns the sentence on how far back the history reaches.
 * @param {Record<string, string>} page The members of a result of the query `history`.
 */
function describeStart({ since, since_ms: sinceMs }) {
    const time = sinceMs ? ` (${dateAndTime(Number(sinceMs))})` : "";
    return `The record is complete from index ${number(Number(since))}${time}. A revert cannot go further back.`;
}

export class ChangeList {
    /** @type {string | undefined} The position of the next page. */
    after;

    /**
     * @param {KeysView} view
     * @param {KeyRange} range
     * @param {() => unknown} onReverted
     */
    constructor(view, range, onReverted) {
        this.view = view;
        this.store = view.store;
        this.range = range;
        this.onReverted = onReverted;
        this.list = make("ol", { class: "history changes" });
        this.status = make("div", { role: "status" });
        this.more = makeButton("Show older changes", () => this.loadMore(), "small");
        this.more.hidden = true;
        this.node = make("div", { class: "stack" }, this.list, make("p", {}, this.more), this.status);
        this.loadPage();
    }

    // Loads the next page, and moves the focus to its first row, because the button may disappear.
    async loadMore() {
        const shown = this.list.childElementCount;
        await this.loadPage();
        this.list.children[shown]?.querySelector("summary").focus();
    }

    async loadPage() {
        if (this.node.ariaBusy) return;
        this.node.ariaBusy = "true";
        this.status.replaceChildren(makeHint("Loading …"));
        try {
            const query = { op: "history", ...this.range, limit: pageChanges, after: this.after };
            this.showPage(members(await runQuery(JSON.stringify(query))));
        } catch (error) {
            this.status.replaceChildren(makeNote("bad", error.message));
            setPlain(this.more, "Try again");
            this.more.hidden = false;
        }
        this.node.ariaBusy = null;
    }

    /** @param {Record<string, string>} page The members of a result of the query `history`. */
    showPage(page) {
        this.list.append(...items(page.entries).map((text) => this.makeRow(parseChange(text))));
        const newest = this.list.querySelector("details");
        if (newest && this.after === undefined) newest.open = true;
        this.after = page.after && JSON.parse(page.after);
        setPlain(this.more, "Show older changes");
        this.more.hidden = page.more !== "true";
        this.status.replaceChildren(
            newest ? "" : make("p", {}, "No changes are recorded."),
            makeHint(`${describeStart(page)} Keys with a TTL and the command add are not recorded.`),
        );
    }

    /**
     * Returns a row that makes its details when it is first opened, because values can be large.
     * @param {KeyChange} change
     */
    makeRow(change) {
        const row = make("details", {}, this.makeSummary(change));
        row.addEventListener("toggle", () => row.append(this.makeDetails(change)), { once: true });
        return make("li", {}, row);
    }

    /** @param {KeyChange} change */
    makeSummary(change) {
        const { label, tone } = kinds[change.kind];
        const name = this.nameKey(change);
        const author = change.author ? [" · by ", make("bdi", {}, textWords(change.author))] : [];
        return make(
            "summary",
            {},
            makeTag(label, tone),
            " ",
            name && make("bdi", { title: name }, name),
            " ",
            make("code", {}, ...summarizeValue(change)),
            make("span", { class: "origin" }, dateAndTime(change.utcMs), ...author, ` · index ${number(change.index)}`),
        );
    }

    /**
     * Returns the key's name within the folder, or "" in the key's own list. A deleted prefix keeps its whole name.
     * @param {KeyChange} change
     */
    nameKey({ kind, id }) {
        if (kind === "prefix") return this.store.label(id);
        return "key" in this.range ? "" : this.store.label(id.slice(this.range.prefix.length) || id);
    }

    /** @param {KeyChange} change */
    makeDetails(change) {
        const { range } = this;
        const { title, words } = kinds[change.kind];
        const hasValues = title !== undefined;
        const actions = make("p", { class: "send" });
        if (hasValues && this.store.allows("write", range.key ?? range.prefix)) {
            const label = `Revert the ${"key" in range ? "key" : "folder"} to before this`;
            const button = makeButton(label, () => this.revert(change), "small");
            button.toggleAttribute("data-writes");
            actions.append(button);
        }
        if ("prefix" in range && change.kind !== "prefix") {
            actions.append(makeButton("Changes of this key", () => this.view.goToChanges({ key: change.id }), "small"));
        }
        const explanation = words ? make("p", {}, words) : "";
        return make("div", { class: "stack" }, explanation, hasValues ? showValues(change) : "", actions);
    }

    /** @param {KeyChange} change */
    async revert(change) {
        const isSent = await reviewRevert(this.store, this.range, change);
        if (isSent && this.node.isConnected) this.onReverted();
    }
}

// The changes of a folder, in the place of the open key.
export class FolderChanges {
    /** @param {HTMLElement} node @param {KeysView} view */
    constructor(node, view) {
        this.node = node;
        this.view = view;
        this.heading = node.querySelector("h3");
        this.content = node.querySelector(".content");
        node.querySelector(".refresh").addEventListener("click", () => this.refresh());
        node.querySelector(".close").addEventListener("click", () => view.closeKey());
    }

    get isOpen() {
        return !this.node.hidden;
    }

    open() {
        const { folder, store } = this.view;
        const focused = document.activeElement;
        this.node.hidden = false;
        setPlain(this.heading, `Changes ${folder ? `in ${store.label(folder)}` : "of all keys"}`);
        this.refresh();
        if (!focused.checkVisibility()) this.heading.focus();
    }

    refresh() {
        if (!this.isOpen) return;
        const onReverted = () => {
            this.heading.focus({ preventScroll: true });
            this.refresh();
            this.view.setResult(); // The revert may have undone what it reports.
            this.view.panel.restart();
        };
        this.content.replaceChildren(new ChangeList(this.view, { prefix: this.view.folder }, onReverted).node);
    }

    close() {
        this.node.hidden = true;
        setPlain(this.heading, "");
        this.content.replaceChildren();
    }
}
