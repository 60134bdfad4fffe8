// The earlier values of a key of `etcd`, newest first, as far as its history has them.

import { make } from "../dom.js";
import { number } from "../format.js";
import { makeButton } from "../parts.js";
import { queryObject } from "./client.js";
import { isSecret } from "./kubernetes.js";
import { coverIf, showDifference, summarize } from "./show.js";

const pageQueries = 20;
const windowRevisions = 1000;

/**
 * Searches a window of revisions that ends at `last`. Returns {first, deleted}: its first revision, and the last one
 * that deleted the key, if any.
 * @param {string} id
 * @param {number} last
 */
async function findDeletion(id, last) {
    /** @type {{first?: number, deleted?: number}} */
    const found = { first: Math.max(1, last - windowRevisions + 1) };
    for (let from = found.first; from <= last; ) {
        const query = { watch: { create_request: { key: btoa(id), filters: ["NOPUT"] }, from } };
        const { changes = [], next, compact_revision: compacted } = await queryObject(query);
        const revisions = changes.map(({ revision }) => Number(revision));
        found.deleted = revisions.findLast((revision) => revision <= last) ?? found.deleted;
        if (compacted) found.first = Math.min(Number(compacted), last);
        if (!(Number(compacted ?? next) > from)) break;
        from = Number(compacted ?? next);
    }
    return found;
}

export class KeyHistory {
    /**
     * `seen` is the current entry, if any. restore(entry) is null if the token may not write.
     * @param {KeyStore} store
     * @param {string} id
     * @param {Entry | undefined} seen
     * @param {boolean} isRevealed
     * @param {?(entry: Entry) => unknown} restore
     */
    constructor(store, id, seen, isRevealed, restore) {
        this.store = store;
        this.id = id;
        this.seen = seen;
        this.isRevealed = isRevealed;
        this.restore = restore;
        this.list = make("ol", { class: "history" });
        this.words = make("p", { class: "hint", role: "status" });
        this.more = makeButton("Look further back", () => this.loadPage(), "small");
        this.node = make("div", { class: "stack" }, this.list, this.words, make("p", {}, this.more));
        this.revision = seen && seen.version - 1; // The next one to read.
        this.oldest = seen?.version;
        this.loadPage();
    }

    async loadPage() {
        if (this.node.ariaBusy) return;
        this.node.ariaBusy = "true";
        this.words.textContent = "Loading …";
        let words = "";
        try {
            this.revision ??= Number((await queryObject({ range: { key: btoa(this.id) } })).header.revision);
            for (let left = pageQueries; left > 0 && this.revision > 1; left -= 1) await this.loadOne();
            if (this.revision > 1) words = `These are all changes after revision ${number(this.revision)}.`;
            else if (this.oldest) words = `Created in revision ${number(this.oldest)}.`;
            else words = "This key has never existed.";
        } catch (error) {
            const isCompacted = error.message.includes("compacted");
            if (isCompacted) this.revision = 0;
            words = isCompacted ? "The history ends here: older revisions are compacted." : error.message;
        }
        this.words.textContent = words;
        this.more.hidden = this.revision <= 1;
        this.node.ariaBusy = null;
    }

    async loadOne() {
        const entry = await this.store.readAtomically(this.id, this.revision);
        const gap = entry ? null : await findDeletion(this.id, this.revision);
        if (entry) this.list.append(this.makeRow(entry));
        if (gap?.deleted) this.list.append(make("li", { class: "hint" }, `Deleted in revision ${number(gap.deleted)}`));
        this.revision = (entry?.version ?? gap.deleted ?? gap.first) - 1;
    }

    /** @param {Entry} entry */
    makeRow(entry) {
        const { id, seen } = this;
        const summary = make("summary", {}, `Revision ${number(entry.version)}: `, make("code", {}, ...summarize(entry)));
        const row = make("details", {}, summary);
        row.open = !this.list.querySelector("details");
        this.oldest = entry.version;
        const makeDifference = () => [showDifference("What restoring would change", seen?.value, entry.value)];
        const fill = () => {
            const isHidden = !this.isRevealed && [entry, seen].some((one) => one && isSecret(id, one.value));
            const button = makeButton("Restore this value", () => this.restore(entry), "small");
            const restore = this.restore ? make("p", {}, button) : "";
            row.append(make("div", { class: "stack" }, coverIf(isHidden, makeDifference), restore));
        };
        row.addEventListener("toggle", fill, { once: true });
        return make("li", {}, row);
    }
}
