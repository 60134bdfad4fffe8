// Lists keys by folder or search, with an editor beside the list.

import { make, setPlain } from "../dom.js";
import { number, plural } from "../format.js";
import { cloneTemplate, makeEmpty, makeTag } from "../parts.js";
import { may } from "../principal.js";
import { makeDataAddress, readDataAddress, replaceAddress } from "./address.js";
import { FolderChanges } from "./changes.js";
import { send } from "./client.js";
import { KeyEditor } from "./editor.js";
import { KeyExport } from "./export.js";
import { ImportDialog } from "./import.js";
import { leaseHex, refreshLease, timeLeft } from "./leases.js";
import { fillLink, KeyList } from "./list.js";
import { reviewFolderDeletion } from "./review.js";
import { makeNote, summarize } from "./show.js";
import { longestListed } from "./store.js";

const chunkKeys = 100;
const mostSorted = 1000;
const typingMs = 250;
const movingMs = 120; // Until the focused key opens.
const longestObject = 16 * 1024; // Bytes of a value that is listed to show its Kubernetes kind.
const manyWords = `Only up to ${number(mostSorted)} keys can be sorted: open a folder, or search.`;

/** @type {Record<string, (one: Entry, other: Entry) => number>} */
const orders = {
    down: () => 0,
    new: (one, other) => (other.version ?? 0) - (one.version ?? 0),
    ends: (one, other) => (one.endsMs ?? Infinity) - (other.endsMs ?? Infinity) || 0,
};

export class KeysView {
    /** @type {number | undefined} */
    oldest;

    /**
     * @param {KeyStore} store
     * @param {DataPanel} panel
     */
    constructor(store, panel) {
        this.store = store;
        this.panel = panel;
        this.node = cloneTemplate("data-keys");
        /** @type {(name: string) => HTMLInputElement} */
        this.part = (name) => this.node.querySelector(`[name=${name}]`);
        this.search = this.part("search");
        this.separator = this.part("separator");
        this.order = this.part("order");
        /** @type {HTMLElement} */
        this.result = this.node.querySelector(".result-words");
        this.list = new KeyList(
            this.node.querySelector(".rows"),
            (cells, entry) => this.fillRow(cells, entry),
            () => panel.follow(),
            (entry) => this.onMove(entry),
        );
        this.editor = new KeyEditor(this.node.querySelector(".editor"), store, this);
        this.changes = new FolderChanges(this.node.querySelector(".folder-changes"), this);
        new KeyExport(this.part("export"), store, this);
        if (store.isEtcd) this.order.querySelector("[value=ends]").remove();
        this.listen();
    }

    listen() {
        this.search.addEventListener("input", () => {
            clearTimeout(this.typing);
            this.typing = setTimeout(() => {
                this.show();
                this.updateAddress();
            }, typingMs);
        });
        this.order.addEventListener("change", () => this.show());
        this.separator.addEventListener("change", () => {
            this.isChosen = true;
            this.openFolder(this.folderOf(this.editor.id ?? this.folder));
            this.updateAddress();
        });
        this.part("changes").addEventListener("click", () => this.goToChanges({ prefix: this.folder }));
        this.part("new").addEventListener("click", () => this.startKey());
        this.part("import").addEventListener("click", () => this.runDialog(new ImportDialog(this.store, this.folder).done));
        this.part("remove").addEventListener("click", () => this.runDialog(reviewFolderDeletion(this.store, this.folder)));
        this.list.frame.addEventListener("click", (/** @type {ElementEvent<MouseEvent>} */ event) => this.onClick(event));
        document.addEventListener("keydown", (/** @type {ElementEvent<KeyboardEvent>} */ event) => this.onKey(event));
    }

    /** @param {ElementEvent<MouseEvent>} event */
    onClick({ target, ctrlKey, metaKey }) {
        const row = target.closest("[data-key]");
        if (!row || ctrlKey || metaKey) return;
        const link = /** @type {HTMLAnchorElement} */ (row.firstChild.firstChild);
        if (target !== link) return link.click();
        link.focus({ preventScroll: true });
        if (link.href === location.href) this.choose();
    }

    /** @param {ElementEvent<KeyboardEvent>} event */
    onKey(event) {
        const { key, target } = event;
        const hasModifier = event.ctrlKey || event.metaKey || event.altKey;
        if (!this.node.checkVisibility() || hasModifier || document.querySelector("dialog[open]")) return;
        const isInList = this.list.frame.contains(target);
        const isAboveList = target.matches("[name=search], body, #places a") && document.body.dataset.place === "data";
        if (key === "/" && !target.matches("input, textarea, select")) {
            if (!this.search.checkVisibility()) this.closeKey();
            this.search.focus();
        } else if (key === "Escape" && target.closest(".panes") && !this.editor.isEdited) this.closeKey();
        else if (key === "ArrowDown" && isAboveList) this.list.moveFocus(1);
        else if (key === "ArrowRight" && isInList) target.click();
        else if (key === "ArrowLeft" && isInList) this.openParent();
        else return;
        event.preventDefault();
    }

    openParent() {
        /** @type {?HTMLElement} */
        const link = this.node.querySelector(".trail > :nth-last-child(2)");
        link?.click();
    }

    /** @param {Entry} entry */
    onMove({ id, isFolder }) {
        clearTimeout(this.moving);
        if (isFolder || id === this.editor.id || innerWidth < 1000) return; // There, the open key replaces the list.
        this.moving = setTimeout(() => {
            this.edit(id);
            this.updateAddress();
        }, movingMs);
    }

    /** @param {Promise<?DialogOutcome>} done */
    async runDialog(done) {
        const outcome = await done;
        if (outcome === null) return;
        this.setResult(outcome.tone, outcome.words);
        this.result.focus(); // The dialog's button may disappear.
        this.changes.refresh();
        this.panel.restart();
    }

    /**
     * @param {Tone} [tone]
     * @param {string} [words]
     */
    setResult(tone, words) {
        this.result.replaceChildren(words ? makeNote(tone, words) : "");
    }

    // The next choose() starts afresh.
    onPrincipal() {
        this.folder = undefined;
        this.list.drop(0);
        this.editor.close();
        this.changes.close();
    }

    /** @param {boolean} hasHistory It becomes true when the cluster is upgraded. */
    useHistory(hasHistory) {
        if (hasHistory === this.store.hasHistory) return;
        this.store.hasHistory = hasHistory;
        this.part("changes").hidden = !this.offersChanges;
        this.editor.offerTabs();
    }

    get offersChanges() {
        return this.store.hasHistory && this.isListable;
    }

    /**
     * Shows the changes of a key or of the open folder, as a new entry in the browser's history if they have a URL.
     * @param {KeyRange} range
     */
    goToChanges({ key, prefix }) {
        const isKey = key !== undefined;
        const address = isKey ? this.addressOf(key, true) : makeDataAddress(prefix, this.search.value, true);
        if (address && address !== location.hash) location.hash = address;
        else if (isKey) this.edit(key, true);
        else this.openChanges();
    }

    openChanges() {
        this.closeEditor();
        this.changes.open();
    }

    /**
     * Returns the prefix of the key's folder. A token's prefix counts as a folder, wherever it ends.
     * @param {string} id
     */
    folderOf(id) {
        const folder = this.separator.value ? id.slice(0, id.lastIndexOf(this.separator.value) + 1) : "";
        if (this.store.allows("read", folder)) return folder;
        return this.store.prefixes()?.find((prefix) => id.startsWith(prefix)) ?? "";
    }

    choose() {
        const { store } = this;
        const { path, search, showsChanges } = readDataAddress();
        const prefixes = store.prefixes() ?? [];
        const id = path === "" && prefixes.length === 1 ? prefixes[0] : store.toId(path);
        const hasOnlyColons = id.includes(":") && !id.includes("/");
        if (this.list.entries.length === 0 && !this.isChosen && hasOnlyColons) this.separator.value = ":";
        clearTimeout(this.moving);
        const isFound = search && search === this.search.value && id !== this.folderOf(id) && id.startsWith(this.folder);
        const folder = isFound ? this.folder : this.folderOf(id);
        if (folder !== this.folder || search !== this.search.value) {
            this.search.value = search;
            this.openFolder(folder);
        }
        if (id === folder && showsChanges && this.offersChanges) this.openChanges();
        else if (id === folder) this.closeEditor();
        else if (id !== this.editor.id) this.edit(id, showsChanges && store.hasHistory);
        else if (store.hasHistory && showsChanges !== this.editor.showsChanges) this.editor.showTab(showsChanges);
        if (path === "" && id !== "") this.updateAddress();
    }

    /** @param {string} id @param {boolean} [showsChanges] */
    addressOf(id, showsChanges) {
        return id === this.folderOf(id) ? null : makeDataAddress(this.store.toText(id), this.search.value, showsChanges);
    }

    updateAddress() {
        const { id } = this.editor;
        const keyAddress = id !== undefined && this.addressOf(id, this.editor.showsChanges);
        const folderAddress = makeDataAddress(this.store.toText(this.folder), this.search.value, this.changes.isOpen);
        replaceAddress(keyAddress || folderAddress);
    }

    /** @param {string} folder */
    openFolder(folder) {
        const { store } = this;
        const sign = this.separator.value;
        this.folder = folder;
        this.changes.close();
        const trail = [make("a", { href: "#/data" }, store.prefixes() ? "Your prefixes" : "All keys")];
        for (let begin = 0, end = 0; end < folder.length; ) {
            end = (sign && folder.indexOf(sign, end) + 1) || folder.length;
            if (!store.allows("read", folder.slice(0, end))) continue;
            const address = makeDataAddress(store.toText(folder.slice(0, end))) ?? "#/data";
            trail.push(make("a", { href: address }, store.label(folder.slice(begin, end))));
            begin = end;
        }
        if (store.prefixes()?.length === 1) trail.shift();
        trail.at(-1)?.setAttribute("aria-current", "true");
        for (const link of trail) link.addEventListener("click", () => link.href === location.href && this.choose());
        this.node.querySelector(".trail").replaceChildren(...trail);
        this.setResult();
        this.show();
    }

    show() {
        const { store, folder } = this;
        const contains = (this.contains = this.search.value);
        const isListable = (this.isListable = store.allows("read", folder));
        const limit = this.order.value === "name" ? chunkKeys : mostSorted;
        const filter = { prefix: folder, folders: contains ? "" : this.separator.value, contains, limit };
        const mayHaveObjects = store.isEtcd && folder.startsWith("/");
        const longest = mayHaveObjects && filter.limit === chunkKeys ? longestObject : longestListed;
        const writable = store.prefixes("write") ?? [];
        const mayCreate = store.allows("write", folder) || writable.some((prefix) => prefix.startsWith(folder));
        this.words = "";
        this.part("new").hidden = this.part("import").hidden = !mayCreate;
        this.part("changes").hidden = !this.offersChanges;
        this.order.parentElement.hidden = this.separator.parentElement.hidden = !isListable;
        this.showCount();
        const invitation = mayCreate ? "Create a key, or import a file." : "";
        const nextStep = contains ? "The search looks in the names below this folder." : invitation;
        const firstLabels = isListable || contains ? ["Key", "Value", store.versionName] : ["Prefix", "Access", "Keys"];
        const labels = [...firstLabels, "Time left", "Lease"];
        this.panel.stopPolls(); // A running poll of the same query would not repeat its result.
        this.list.show(
            (after) => store.listQuery(isListable ? { ...filter, after, longest } : this.toPrefixFilter(after)),
            makeEmpty(contains ? "No key matches." : "No keys.", nextStep),
            labels,
        );
    }

    /**
     * The token's prefixes are counted or searched one by one. A position is the JSON text of {prefix, after}.
     * @param {string} [position]
     * @returns {KeyFilter}
     */
    toPrefixFilter(position = "{}") {
        const { contains } = this;
        const limit = contains ? chunkKeys : 1;
        return { prefix: this.store.prefixes()[0], contains, limit, longest: longestListed, ...JSON.parse(position) };
    }

    /**
     * @param {string} query
     * @param {KeyPage} page
     */
    takePrefix(query, { entries, more, after, count }) {
        const { prefix, contains } = this.toPrefixFilter(this.list.chunks.find((chunk) => chunk.query === query)?.after);
        /** @param {string} one */
        const isUnlisted = (one) => one > prefix && !(contains && one.startsWith(prefix));
        const next = contains && more ? { prefix, after } : { prefix: this.store.prefixes().find(isUnlisted) };
        const rows = contains ? entries : [{ id: prefix, isFolder: true, count }];
        this.list.take(query, { entries: rows, more: Boolean(next.prefix), after: JSON.stringify(next) });
        return "";
    }

    /** @param {number} [count] */
    showCount(count) {
        const found = `${number(this.list.entries.length)}${this.list.isComplete ? "" : " or more"} found in `;
        const matches = this.search.value ? found : "";
        setPlain(this.node.querySelector(".count"), count === undefined ? "" : `${matches}${plural(count, "key")}`);
        this.part("export").hidden = !this.isListable || count === 0;
        const showsWholeFolder = this.folder !== "" && this.search.value === "";
        this.part("remove").hidden = !count || !showsWholeFolder || !this.store.allows("write", this.folder);
    }

    async startKey() {
        const { store, folder } = this;
        const isWritable = store.allows("write", folder);
        const prefix = isWritable ? folder : store.prefixes("write").find((one) => one.startsWith(folder));
        this.changes.close();
        await this.editor.open(undefined, store.toText(prefix) ?? "");
        this.updateAddress();
        this.showSelection();
        this.editor.fields.key.focus();
    }

    /** @param {string} id @param {boolean} [showsChanges] */
    async edit(id, showsChanges = false) {
        const hasFocus = this.changes.node.contains(document.activeElement);
        this.changes.close();
        const opened = this.editor.open(id, "", showsChanges);
        if (hasFocus) this.editor.heading.focus();
        this.showSelection();
        await opened;
        if (this.editor.id === id && !this.editor.seen && !showsChanges) this.findFolder(id, id + this.separator.value);
    }

    closeEditor() {
        const hasFocus = [this.editor, this.changes].some(({ node }) => node.contains(document.activeElement));
        this.editor.close();
        this.changes.close();
        if (hasFocus) this.list.frame.focus();
        this.showSelection();
    }

    closeKey() {
        this.closeEditor();
        this.updateAddress();
    }

    /** @param {string} id */
    onWritten(id) {
        const isInSearch = this.search.value && id.startsWith(this.folder);
        if (this.folderOf(id) !== this.folder && !isInSearch) this.openFolder(this.folderOf(id));
        this.updateAddress();
        this.panel.restart();
    }

    showSelection() {
        if (!this.editor.node.hidden) this.setResult();
        this.list.tick();
        this.panel.follow();
    }

    /**
     * The URL may name a folder without the final separator.
     * @param {string} id
     * @param {string} prefix
     */
    async findFolder(id, prefix) {
        const mayList = this.addressOf(id) && this.store.allows("read", prefix);
        const found = mayList && (await this.store.list({ prefix, limit: 1, longest: 1 }).catch(() => null));
        const isFolder = found?.entries?.length > 0;
        if (isFolder && this.editor.id === id && prefix !== id) {
            location.replace(makeDataAddress(this.store.toText(prefix)));
        }
    }

    /**
     * @param {HTMLElement[]} cells
     * @param {Entry} entry
     */
    fillRow([key, value, version, left, lease], entry) {
        this.fillKey(key, entry);
        this.fillValue(value, entry);
        setPlain(version, !entry.isFolder ? this.describeVersion(entry) : this.isListable ? "" : number(entry.count));
        setPlain(left, timeLeft(entry));
        setPlain(lease, entry.lease ? leaseHex(entry.lease) : "");
    }

    /**
     * @param {HTMLElement} cell
     * @param {Entry} entry
     */
    fillKey(cell, { id, isFolder }) {
        const act = () => (isFolder ? this.openFolder(id) : this.edit(id));
        const address = isFolder ? makeDataAddress(this.store.toText(id)) : this.addressOf(id);
        fillLink(cell, this.store.label(id.slice(this.folder.length) || id), address, act);
        const isOpen = id === this.editor.id && !isFolder;
        cell.parentElement.classList.toggle("chosen", isOpen);
        cell.firstElementChild.ariaCurrent = isOpen ? "true" : null;
    }

    /**
     * @param {HTMLElement & {version?: string | number}} cell
     * @param {Entry} entry
     */
    fillValue(cell, entry) {
        const describeAccess = () => (this.store.allows("write", entry.id) ? "read and write" : "read only");
        const words = entry.isFolder && (this.isListable ? plural(entry.count, "key") : describeAccess());
        const version = words || entry.version;
        if (!version || cell.version !== version) cell.replaceChildren(...(words ? [makeTag(words)] : summarize(entry)));
        cell.version = version;
    }

    /**
     * Keys older than an upgrade have its index as their version.
     * @param {Entry} entry
     */
    describeVersion({ version }) {
        return !version ? "–" : `${version === this.upgrade ? "before " : ""}${number(version)}`;
    }

    // Finds the upgrade's index: the lowest version, if that log entry is not a command.
    async findUpgrade() {
        const oldest = this.list.entries.reduce((least, { version }) => Math.min(least, version || Infinity), Infinity);
        const isInLog = oldest !== Infinity && oldest >= this.panel.firstIndex;
        if (this.store.isEtcd || !may("all") || !isInLog || oldest === this.oldest) return;
        this.oldest = oldest;
        const response = await send({ path: `v1/log?from=${oldest}&limit=1` }).catch(() => null);
        /** @type {?Api.Log} */
        const log = response && JSON.parse(response.text);
        const entry = log?.entries[0];
        if (entry?.index !== oldest || entry.type === "command") return;
        this.upgrade = oldest;
        this.list.tick();
    }

    get keyQuery() {
        const { id } = this.editor;
        return id !== undefined && this.store.allows("read", id) ? this.store.entryQuery(id) : null;
    }

    get queries() {
        return [...this.list.queries, this.keyQuery].filter(Boolean);
    }

    /**
     * Shows a result. Returns a notice, or "".
     * @param {string} result
     * @param {string} query
     * @returns {string | undefined}
     */
    take(result, query) {
        if (query === this.keyQuery) return void this.editor.follow(this.store.parseEntry(this.editor.id, result));
        const found = this.store.parseList(result);
        if (!this.isListable) return this.takePrefix(query, found);
        if (this.list.chunks[0].query === query && this.guessSeparator(found)) return "";
        const order = orders[this.order.value];
        if (order && found.more) {
            this.order.value = "name";
            this.show();
            return (this.words = manyWords);
        }
        if (this.order.value === "down") found.entries.reverse();
        if (order) found.entries.sort((one, other) => Number(other.isFolder) - Number(one.isFolder) || order(one, other));
        this.list.take(query, found);
        this.showCount(found.count);
        this.findUpgrade();
        return this.words || "";
    }

    /** @param {KeyPage} page */
    guessSeparator({ entries }) {
        const showsRoot = this.folder === "" && !this.search.value;
        const isPlain = this.separator.value === "/" && showsRoot && !entries.some(({ isFolder }) => isFolder);
        const withColons = entries.filter(({ id }) => id.includes(":"));
        if (this.isChosen || !isPlain || withColons.length * 2 <= entries.length) return false;
        this.separator.value = ":";
        this.isChosen = true;
        this.show();
        return true;
    }

    tick() {
        this.list.tick();
        for (const { lease } of this.list.visibleEntries) refreshLease(lease);
        this.editor.tick();
    }
}
