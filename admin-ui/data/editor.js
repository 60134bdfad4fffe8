// Shows one key, and edits, creates or deletes it.

import { make, setPlain } from "../dom.js";
import { bytes } from "../format.js";
import { markSent } from "../leave.js";
import { makeButton } from "../parts.js";
import { reveal } from "../raw.js";
import { ChangeList } from "./changes.js";
import { KeyHistory } from "./history.js";
import { isDocument } from "./json.js";
import { describeObject, isSecret } from "./kubernetes.js";
import { leaseHex, refreshLease, timeLeft } from "./leases.js";
import { reviewChange } from "./review.js";
import { makeCover, makeNote, showBinary } from "./show.js";
import { TextField } from "./text.js";
import { fromJson, isBinary, toBytes } from "./value.js";

const emptyValue = { text: "", isJson: false };

export class KeyEditor {
    /** @type {string | undefined} */
    id;
    /** @type {Entry | undefined} */
    seen;
    /** @type {boolean} */
    isEditable;
    /** @type {boolean} */
    isRevealed;
    /** @type {boolean} */
    isHistory;
    prefix = ""; // The initial name of a new key.

    /** @param {HTMLElement} node @param {KeyStore} store @param {KeysView} view */
    constructor(node, store, view) {
        this.node = node;
        this.store = store;
        this.view = view;
        /**
         * @param {string} name
         * @returns {HTMLElement}
         */
        this.part = (name) => node.querySelector(`.${name}`);
        this.heading = node.querySelector("h3");
        this.form = node.querySelector("form");
        /** @typedef {HTMLFormControlsCollection & Record<"key" | "text" | "seconds", HTMLInputElement>} Fields */
        this.fields = /** @type {Fields} */ (this.form.elements);
        /** @type {Map<string | undefined, Draft>} */
        this.drafts = new Map(); // By id.
        this.field = new TextField(() => this.updateForm());
        this.part("value").append(this.field.node);
        setPlain(this.part("show-history"), store.isEtcd ? "History" : "Changes");
        const actions = {
            close: () => view.closeKey(),
            "show-value": () => this.chooseTab(false),
            "show-history": () => this.chooseTab(true),
            "as-text": () => this.field.setJson(false),
            "as-json": () => this.field.setJson(true),
            discard: () => this.reload(),
            indent: () => this.field.indent(),
            remove: () => this.write("Delete"),
        };
        for (const [name, act] of Object.entries(actions)) this.part(name).addEventListener("click", act);
        this.form.addEventListener("input", () => this.updateForm());
        this.form.addEventListener("submit", (event) => {
            event.preventDefault();
            this.save();
        });
        addEventListener("beforeunload", (event) => this.hasDrafts && event.preventDefault());
    }

    get isEdited() {
        const { key, seconds } = this.fields;
        return this.isEditable && (this.field.isChanged || seconds.value !== "" || key.value !== this.prefix);
    }

    get hasDrafts() {
        return this.drafts.size > 0 || Boolean(this.isEdited);
    }

    get mayWrite() {
        return this.id === undefined || this.store.allows("write", this.id);
    }

    get showsChanges() {
        return Boolean(this.isHistory) && !this.store.isEtcd;
    }

    close() {
        if (this.isEdited) {
            this.drafts.set(this.id, {
                seen: this.seen,
                key: this.fields.key.value,
                text: this.fields.text.value,
                isJson: this.field.isJson,
                seconds: this.fields.seconds.value,
            });
        }
        this.id = this.seen = this.reading = this.latest = undefined;
        this.isEditable = this.isRevealed = this.isHistory = false;
        this.node.ariaBusy = null;
        this.node.hidden = true;
        this.field.load(emptyValue, false);
        this.fields.key.value = this.fields.seconds.value = "";
        this.heading.replaceChildren();
        for (const name of ["notice", "pairs", "view", "past-values"]) this.part(name).replaceChildren();
    }

    /**
     * Opens a key. An undefined id opens a new key, whose name begins with `prefix`.
     * @param {string | undefined} id
     * @param {string} [prefix]
     * @param {boolean} [isHistory]
     */
    async open(id, prefix = "", isHistory = false) {
        const focused = document.activeElement;
        this.close();
        this.id = id;
        this.isHistory = isHistory;
        const draft = this.drafts.get(id);
        this.drafts.delete(id);
        this.node.hidden = false;
        this.prefix = prefix;
        setPlain(this.heading, id === undefined ? "New key" : this.store.label(id));
        this.part("content").hidden = true;
        this.offerTabs();
        if (!focused.checkVisibility()) this.heading.focus();
        if (draft || id === undefined) this.show(draft?.seen, draft);
        else await this.reload();
    }

    /**
     * Reads the key, and returns true if it is shown. If isQuiet, keeps an edit that began during the read.
     * @param {boolean} [isQuiet]
     */
    async reload(isQuiet = false) {
        /** @type {{seen?: Entry, error?: string}} */
        const reading = (this.reading = {});
        this.node.ariaBusy = "true";
        try {
            const isForbidden = this.id !== undefined && !this.store.allows("read", this.id);
            if (isForbidden) throw new Error("This key is not in your prefixes.");
            if (this.id !== undefined) reading.seen = await this.store.read(this.id);
        } catch (error) {
            reading.error = error.message;
        }
        if (this.reading !== reading) return;
        this.node.ariaBusy = null;
        if (reading.error) return this.setNotice("bad", reading.error);
        if (isQuiet && this.isEdited) return;
        if (this.id === undefined || reading.seen) this.setNotice();
        else this.setNotice("idle", "There is no such key.");
        this.show(reading.seen);
        return true;
    }

    /**
     * @param {Tone} [tone]
     * @param {string} [words]
     * @param {string} [action]
     */
    setNotice(tone, words, action) {
        const notice = this.part("notice");
        if (notice.firstChild?.firstChild?.nodeValue === words && words) return;
        const button = action ? makeButton(action, () => this.reload(), "small") : "";
        notice.replaceChildren(words ? makeNote(tone, words, button) : "");
    }

    uncover() {
        this.isRevealed = true;
        this.show(this.seen);
        this.heading.focus();
    }

    /**
     * @param {Entry | undefined} seen
     * @param {Draft} [draft]
     */
    show(seen, draft) {
        const { id, fields } = this;
        const value = seen?.value ?? emptyValue;
        const hasSecret = seen !== undefined && isSecret(id, value);
        this.isRevealed ||= hasSecret && draft !== undefined;
        const isCovered = hasSecret && !this.isRevealed;
        const isText = !isCovered && !isBinary(value) && (seen !== undefined || this.mayWrite);
        this.seen = seen;
        this.isEditable = isText && this.mayWrite;
        fields.key.value = draft?.key ?? this.prefix;
        fields.seconds.value = draft?.seconds ?? "";
        fields.key.disabled = id !== undefined;
        fields.text.readOnly = !this.isEditable;
        const visible = {
            content: true,
            "key-field": id === undefined,
            value: isText,
            modes: this.isEditable,
            expiry: this.isEditable && !this.store.isEtcd,
            save: this.isEditable,
            remove: seen && this.mayWrite,
        };
        for (const [name, isVisible] of Object.entries(visible)) this.part(name).hidden = !isVisible;
        if (isCovered) this.part("view").replaceChildren(makeCover(() => this.uncover()));
        else this.part("view").replaceChildren(...(isBinary(value) ? showBinary(value) : []));
        this.showFacts();
        const isJsonText = isText && (this.store.isEtcd ? isDocument(value.text) : value.isJson);
        this.field.load(isText ? value : emptyValue, isJsonText, draft);
        this.showTab(this.isHistory);
    }

    showFacts() {
        const { seen } = this;
        const object = seen && describeObject(this.id, seen.value);
        this.fields.seconds.placeholder = seen?.endsMs ? "as before" : "never";
        this.timeLeft = make("span");
        const facts = seen && [
            ["Kind", reveal(object?.kind ?? "")],
            ["Namespace", reveal(object?.namespace ?? "")],
            ["Name", reveal(object?.name ?? "")],
            ["Size", bytes(toBytes(seen.value).length)],
            [this.store.versionName, this.view.describeVersion(seen)],
            ["Access", !this.mayWrite && "read only"],
            ["Lease", seen.lease && make("code", {}, leaseHex(seen.lease))],
            ["Timer", seen.atMs !== undefined && new Date(seen.atMs).toLocaleString()],
            ["Time left", (seen.lease || seen.endsMs || seen.atMs !== undefined) && this.timeLeft],
        ];
        const pairs = (facts ?? [])
            .filter(([, content]) => content)
            .map(([name, content]) => make("div", {}, make("dt", {}, name), make("dd", {}, content)));
        this.part("pairs").replaceChildren(...pairs);
        this.showTimeLeft();
    }

    tick() {
        if (this.latest) this.follow(this.latest.entry);
        this.showTimeLeft();
    }

    async showTimeLeft() {
        await refreshLease(this.seen?.lease);
        if (this.seen) setPlain(this.timeLeft, timeLeft(this.seen) || "–");
    }

    offerTabs() {
        const { id, store } = this;
        this.part("tabs").hidden = !(store.isEtcd || store.hasHistory) || id === undefined || !store.allows("read", id);
    }

    /** @param {boolean} isHistory */
    chooseTab(isHistory) {
        this.showTab(isHistory);
        this.view.updateAddress();
    }

    /** @param {boolean} isHistory */
    showTab(isHistory) {
        this.isHistory = isHistory;
        this.part("show-value").ariaPressed = String(!isHistory);
        this.part("show-history").ariaPressed = String(isHistory);
        this.form.hidden = isHistory;
        this.part("past-values").replaceChildren(...(isHistory ? [this.makeHistory().node] : []));
    }

    makeHistory() {
        if (!this.store.isEtcd) return new ChangeList(this.view, { key: this.id }, () => this.onReverted());
        /** @type {?(entry: Entry) => Promise<void>} */
        const restore = this.mayWrite ? (entry) => this.write("Restore", entry.value) : null;
        return new KeyHistory(this.store, this.id, this.seen, this.isRevealed, restore);
    }

    // Shows the key as a revert has left it, and keeps an unsaved edit.
    onReverted() {
        this.heading.focus({ preventScroll: true });
        this.latest = undefined;
        this.view.panel.restart();
        if (this.isEdited) this.showTab(true);
        else this.reload();
    }

    updateForm() {
        const { field, fields } = this;
        this.part("as-text").ariaPressed = String(!field.isJson);
        this.part("as-json").ariaPressed = String(field.isJson);
        this.part("discard").hidden = !this.isEdited;
        this.part("indent").hidden = field.indented === null;
        this.part("save").ariaDisabled = String(Boolean((this.seen && !this.isEdited) || (field.isJson && field.error)));
        setPlain(this.part("save"), this.seen ? "Save" : "Create");
        const isWritable = this.store.allows("write", this.store.toId(fields.key.value));
        fields.key.setCustomValidity(isWritable ? "" : "This key is in no writable prefix.");
        markSent(this.form, !this.hasDrafts);
        // "Saved." and "Nothing has changed." do not hold for a new edit.
        const outcome = this.node.querySelector('.notice :is([data-tone="fine"], [data-tone="idle"])');
        if (this.seen && this.isEdited) outcome?.remove();
    }

    /**
     * Takes the key's current entry. Loads a newer value, unless the user is working with the old one.
     * @param {Entry | undefined} entry
     */
    follow(entry) {
        const { seen } = this;
        this.latest = { entry };
        if (this.node.ariaBusy || this.isWriting) return;
        const hasSameVersion = entry && entry.version === seen?.version;
        const isUnchanged = hasSameVersion && (entry.version || entry.value?.text === seen.value.text || !entry.value);
        if (isUnchanged) {
            const hasGainedTtl = entry.endsMs && !seen.endsMs; // By a touch, which keeps the version.
            seen.endsMs = entry.endsMs;
            if (hasGainedTtl) this.showFacts();
            this.node.querySelector('.notice [data-tone="warn"]')?.remove();
            return;
        }
        if (entry?.version < seen?.version || (!entry && !seen)) return;
        const words = entry ? "This key has changed meanwhile." : "This key has been deleted, or has expired.";
        const isInUse = this.isEdited || this.isHistory || this.fields.text === document.activeElement;
        if (entry && !isInUse) this.reload(true);
        else this.setNotice("warn", words, this.isEdited ? "Discard my edit" : "Reload");
    }

    save() {
        const { field, fields, store } = this;
        if (!this.isEditable) return;
        if (field.isJson && field.error) return field.goToError();
        if (this.seen && !this.isEdited) return this.setNotice("idle", "Nothing has changed.");
        const isJson = field.isJson && !store.isEtcd;
        const text = field.text.toWellFormed();
        const value = isJson ? fromJson(text.trim()) : { text, isJson };
        const notes = [
            isJson && text.trim() !== text && "White space around JSON is not stored. To keep it, choose Text.",
            isJson && !value.isJson && "A JSON string is stored as text, without its quotes.",
        ];
        const expiry = fields.seconds.value === "" ? undefined : { ttlMs: 1000 * Number(fields.seconds.value) };
        this.write(this.seen ? "Save" : "Create", value, expiry, notes.filter(Boolean));
    }

    /**
     * Deletes the key if `value` is undefined. Without `notes`, the write is not that of the form, and discards its edit.
     * @param {string} verb
     * @param {Value} [value]
     * @param {Expiry} [expiry]
     * @param {string[]} [notes]
     */
    async write(verb, value, expiry, notes = this.isEdited ? ["Your unsaved edit is discarded."] : []) {
        const opened = this.id;
        const id = opened ?? this.store.toId(this.fields.key.value);
        this.isWriting = true;
        const change = { verb, id, value, seen: this.seen, expiry, isRevealed: this.isRevealed, notes };
        const done = await reviewChange(this.store, change);
        this.isWriting = false;
        if (!done) return;
        this.drafts.delete(opened); // The browser's Back may have closed the key meanwhile.
        if (this.id !== opened || this.node.hidden) return this.updateForm();
        this.id = id;
        this.latest = undefined;
        this.isHistory = this.isEditable = false;
        this.field.area.readOnly = true;
        setPlain(this.heading, this.store.label(id));
        this.offerTabs();
        this.view.onWritten(id);
        if (await this.reload()) this.setNotice("fine", `${verb}d.`);
        const isFocusLost = !document.activeElement.checkVisibility() || document.activeElement === document.body;
        if (isFocusLost) this.heading.focus({ preventScroll: true });
    }
}
