// Lists keys by folder or search, with an editor beside the list. The URL holds the selection, so links, back and forward work.

import { element, make, setPlain, setText } from "../dom.js";
import { duration } from "../format.js";
import { keyAddress } from "../places.js";
import { textWords } from "../raw.js";
import { authorization } from "../token.js";
import { KeyEditor } from "./edit.js";
import { KeyExport } from "./export.js";
import { fillLink, KeyList } from "./list.js";

const chunkKeys = 100;
const mostSorted = 1000;
const typingMs = 250;
const longestPreview = 200;
const upgradeWords = "An earlier raftd created this cluster. raftctl upgrade adds the index of each key's last change; no node can go back afterwards.";
const manyWords = `Only up to ${mostSorted} keys can be sorted: open a folder, or search.`;

const orders = {
    down: () => 0,
    new: (one, other) => (other.version ?? 0) - (one.version ?? 0),
    ends: (one, other) => (one.endsMs ?? Infinity) - (other.endsMs ?? Infinity) || 0,
};

const digits = (count) => count.toLocaleString("en");
const countWords = (count) => `${digits(count)} ${count === 1 ? "key" : "keys"}`;

export class KeysView {
    // runQuery(query) fetches one result; follow() is called when the list's queries change.
    constructor(dialect, follow, runQuery) {
        Object.assign(this, { dialect, runQuery });
        this.node = element("data-keys").content.firstChild.cloneNode(true);
        const part = (name) => this.node.querySelector(`[name=${name}]`);
        [this.search, this.separator, this.order] = ["search", "separator", "order"].map(part);
        this.trail = this.node.querySelector(".trail");
        this.countText = this.node.querySelector(".count");
        const columns = [
            { name: "key", label: "Key", fill: (cell, entry) => this.fillKey(cell, entry) },
            { name: "value", label: "Value", fill: (cell, entry) => setPlain(cell, this.valueWords(entry)) },
            { name: "version", label: dialect.columns[0], fill: (cell, entry) => setPlain(cell, entry.isFolder ? "" : this.versionWords(entry)) },
            { name: "more", label: dialect.columns[1], fill: (cell, entry) => setPlain(cell, moreWords(entry)) },
        ];
        this.list = new KeyList(this.node.querySelector(".rows"), columns, follow);
        this.editor = new KeyEditor(this.node.querySelector(".editor"), dialect, runQuery, (entry) => this.factsOf(entry));
        this.box = this.editor.box;
        this.export = new KeyExport(part("export"), dialect, runQuery, () => ({ prefix: this.folder, contains: this.search.value }));
        if (!dialect.isJson) this.order.querySelector("[value=ends]").remove();
        this.search.addEventListener("input", () => {
            clearTimeout(this.typing);
            this.typing = setTimeout(() => this.show(), typingMs);
        });
        this.order.addEventListener("change", () => this.show());
        this.separator.addEventListener("change", () => {
            this.isChosen = true;
            this.openFolder(this.folderOf(this.path ?? ""));
        });
        part("new").addEventListener("click", () => this.startKey(true));
        this.choose("");
    }

    // Returns the prefix of the key's folder.
    folderOf(path) {
        return this.separator.value ? path.slice(0, path.lastIndexOf(this.separator.value) + 1) : "";
    }

    // Opens the folder or key from the URL.
    choose(path) {
        if (this.list.entries.length === 0 && !this.isChosen && path.includes(":") && !path.includes("/")) this.separator.value = ":";
        const folder = this.folderOf(path);
        const isFound = this.search.value && folder !== path && path.startsWith(this.path ?? "\0");
        if (!isFound && this.path !== folder) {
            this.search.value = "";
            this.openFolder(folder);
        }
        if (path !== folder) this.edit(this.dialect.toId(path), path);
        else this.startKey(false);
    }

    startKey(isWanted) {
        this.editor.open(undefined, this.path ?? "");
        this.list.tick();
        if (isWanted) this.editor.scrollTo();
    }

    // path is null if the folder's name is binary.
    openFolder(path, id = this.dialect.toId(path)) {
        this.folder = id; // The prefix of all listed keys.
        this.path = path;
        const sign = this.separator.value;
        const names = sign && path ? path.split(sign).slice(0, -1) : [];
        const links = names.map((name, at) => make("a", { href: keyAddress([...names.slice(0, at + 1), ""].join(sign)) ?? "#/data" }, textWords(name + sign)));
        this.trail.replaceChildren(make("a", { href: "#/data" }, "All keys"), ...links);
        this.trail.lastChild.setAttribute("aria-current", "true");
        this.show();
    }

    show() {
        this.words = "";
        const isSorted = this.order.value !== "name";
        const contains = this.search.value;
        const filter = { prefix: this.folder, folders: contains ? "" : this.separator.value, contains, limit: isSorted ? mostSorted : chunkKeys };
        this.list.show((after) => this.dialect.list({ ...filter, after }), contains ? "No key matches." : "No keys.");
    }

    async edit(id, path) {
        await this.editor.open(id, path);
        this.list.tick();
        this.editor.scrollTo();
        if (path !== null && !this.editor.seen) this.findFolder(id, path + this.separator.value);
    }

    // The URL may name a folder without the final separator.
    async findFolder(id, path) {
        const query = this.dialect.list({ prefix: this.dialect.toId(path), after: null, folders: "", contains: "", limit: 1 });
        const result = await this.runQuery(query).catch(() => null);
        if (result && this.dialect.read(result).entries.length > 0 && this.editor.id === id) location.replace(keyAddress(path) ?? "#/data");
    }

    fillKey(cell, { id, path, isFolder }) {
        const name = path === null ? `binary, in base64: ${id}` : textWords(path.slice((this.path ?? "").length) || path);
        const act = () => (isFolder ? this.openFolder(null, id) : this.edit(id, path));
        // A key with its folder's name has no URL of its own.
        fillLink(cell, name, path === null || (path === this.path && !isFolder) ? null : keyAddress(path), act);
        cell.parentNode.classList.toggle("chosen", id === this.editor.id);
    }

    valueWords({ isFolder, count, shown, size }) {
        if (isFolder) return countWords(count);
        return shown === undefined ? `${digits(size)} bytes` : shown.slice(0, longestPreview);
    }

    factsOf(entry) {
        const [version, more] = this.dialect.columns;
        return `${version}: ${this.versionWords(entry)}${moreWords(entry) && ` · ${more}: ${moreWords(entry)}`}`;
    }

    // Keys older than an upgrade have its index as their version.
    versionWords({ version }) {
        return version && version === this.upgrade ? `before ${version}` : (version ?? "–");
    }

    // Finds the upgrade's index: the lowest version, if that log entry is not a command.
    async findUpgrade() {
        const oldest = Math.min(...this.list.entries.map(({ version }) => Number(version ?? Infinity)));
        if (!this.dialect.isJson || !Number.isFinite(oldest) || oldest === this.oldest || !(oldest >= this.firstIndex)) return;
        this.oldest = oldest;
        const response = await fetch(`v1/log?from=${oldest}&limit=1`, { headers: authorization(), cache: "no-store" }).catch(() => null);
        const [entry] = response?.ok ? (await response.json()).entries : [];
        if (entry?.index !== oldest || entry.type === "command") return;
        this.upgrade = String(oldest);
        this.tick();
    }

    get queries() {
        return this.list.queries;
    }

    // Shows a result. Returns a notice, or "".
    take(result, query) {
        const found = this.dialect.read(result);
        const isFirst = this.list.chunks[0].query === query;
        if (isFirst && this.guessSeparator(found)) return "";
        const order = orders[this.order.value];
        if (order && found.more) {
            this.order.value = "name";
            this.show();
            this.words = manyWords;
            return manyWords;
        }
        if (this.order.value === "down") found.entries.reverse();
        if (order) found.entries.sort((one, other) => other.isFolder - one.isFolder || order(one, other));
        this.list.take(query, found);
        const shown = this.list.entries;
        const more = this.list.chunks.every(({ entries }) => entries) ? "" : " or more";
        const inAll = found.count === undefined ? "" : countWords(found.count); // Older nodes omit it.
        setText(this.countText, this.search.value ? `${digits(shown.length)}${more} found in ${inAll}` : inAll);
        this.syncEditor();
        this.findUpgrade();
        return this.words || (shown.some(({ isFolder, version }) => !isFolder && !version) ? upgradeWords : "");
    }

    // Switches to ":" if most keys are like users:7.
    guessSeparator({ entries }) {
        const isPlain = this.separator.value === "/" && this.path === "" && !this.search.value && !entries.some(({ isFolder }) => isFolder);
        if (this.isChosen || !isPlain || entries.filter(({ path }) => path?.includes(":")).length * 2 <= entries.length) return false;
        this.separator.value = ":";
        this.isChosen = true;
        this.show();
        return true;
    }

    syncEditor() {
        this.editor.refresh(this.list.entries.find(({ id }) => id === this.editor.id)?.version);
    }

    tick() {
        this.list.tick();
        this.syncEditor();
    }
}

function moreWords({ endsMs, lease }) {
    return endsMs ? duration((endsMs - performance.now()) / 1000) : (lease ?? "");
}
