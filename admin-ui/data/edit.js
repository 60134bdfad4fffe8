// Shows, edits, deletes or creates one key. A write applies only if the key has not changed since it was read.

import { RequestBox } from "../box.js";
import { setPlain, setText } from "../dom.js";
import { isJson, layOut, members, squeeze, textWords } from "../raw.js";

const longestLine = 40;
const otherWords = "Another client has changed this key. Save again to overwrite its value, which is now:";
const newerWords = "The earlier raftd that created this cluster lacks this command. Once it is sent, no node can go back to it.";
const fixedWords = "It cannot be edited here: it is binary, in base64, or has carriage returns.";

export class KeyEditor {
    // runQuery(query) fetches a result; describe(entry) formats a key's metadata.
    constructor(node, dialect, runQuery, describe) {
        Object.assign(this, { node, dialect, runQuery, describe });
        [this.title, this.facts] = node.children;
        this.fields = node.querySelector("form").elements;
        this.fields.life.parentElement.hidden = !dialect.isJson;
        setText(node.querySelector(".value-words"), dialect.isJson ? "Value, any JSON" : "Value, as text");
        this.box = new RequestBox(node, "propose", { body: () => this.command(), answered: (answer) => this.onResponse(answer) });
        this.fields.other.addEventListener("click", (event) => this.remove(event));
        for (const kind of ["input", "change"]) this.fields.text.form.addEventListener(kind, () => this.check(false, true));
        this.open(undefined, "");
    }

    // Returns {seen, lostWords}, or null if a newer read has started.
    async read(id) {
        const found = (this.newest = { lostWords: "There is no such key." });
        this.node.ariaBusy = "true";
        try {
            if (id !== undefined) found.seen = this.dialect.readOne(await this.runQuery(this.dialect.get(id)));
        } catch (error) {
            found.lostWords = `It could not be read. ${error.message}`;
        }
        if (this.newest !== found) return null;
        this.node.ariaBusy = null;
        return found;
    }

    // An undefined id opens a new key, prefilled with path. Unsaved text goes into the history.
    async open(id, path) {
        const { text } = this.fields;
        if (text.value !== (this.shown ?? "")) this.box.remember(text.value);
        const found = await this.read(id);
        if (!found) return;
        const { seen, lostWords } = found;
        this.id = id;
        this.fields.key.value = path ?? id ?? "";
        this.showValue(seen);
        setPlain(this.title, id === undefined ? "New key" : textWords(path ?? id));
        if (id !== undefined && !seen) setPlain(this.facts, lostWords);
        this.box.view.result.removeAttribute("data-used");
        this.check();
    }

    // On a phone the editor is below the list.
    scrollTo() {
        if (this.node.getBoundingClientRect().top > innerHeight - 200) this.node.scrollIntoView();
    }

    isTouched() {
        const { text } = this.fields;
        return text.value !== this.shown || text.form.contains(document.activeElement) || this.isSure;
    }

    // Loads a newer version, unless the user is editing.
    async refresh(version) {
        if (!version || Number(version) <= Number(this.seen?.version) || this.node.ariaBusy || this.isTouched()) return;
        const found = await this.read(this.id);
        if (!found?.seen || this.isTouched()) return;
        this.showValue(found.seen);
        this.check();
    }

    showValue(seen) {
        const { text, life } = this.fields;
        this.seen = seen; // undefined if the key is absent.
        text.value = this.shown = seen ? (this.dialect.isJson ? layOut(seen.shown, longestLine) : seen.shown) : "";
        // A textarea normalizes line ends.
        this.isFixed = Boolean(seen?.isBinary) || text.value !== this.shown;
        this.shown = text.value;
        // While the field has this text, it stands for the stored bytes.
        this.stored = { text: text.value, base64: seen?.base64 };
        life.value = seen?.endsMs ? Math.max(1, Math.ceil((seen.endsMs - performance.now()) / 1000)) : "";
        setPlain(this.facts, seen ? `${this.describe(seen)}${this.isFixed ? ` · ${fixedWords}` : ""}` : "");
    }

    check(isSure = false, byUser = isSure) {
        const { key, text, life, main, other } = this.fields;
        this.isSure = isSure;
        key.readOnly = this.id !== undefined;
        key.parentElement.hidden = key.readOnly;
        text.readOnly = this.isFixed;
        main.hidden = this.isFixed;
        setText(main, this.seen ? "Save" : "Save as new");
        setText(other, isSure ? "Confirm delete" : "Delete");
        other.hidden = !this.seen;
        text.setCustomValidity(!this.dialect.isJson || isJson(text.value) ? "" : 'This is not JSON. Strings need double quotes: "hello"');
        this.box.useNewKey();
        const isNew = this.dialect.isJson && (isSure || life.value) && document.body.dataset.level === "0";
        if (byUser && isNew) this.box.view.show("warn", "not sent yet", newerWords, "");
    }

    // The first click shows the command, the second sends it.
    remove(event) {
        if (!this.isSure) this.check(true);
        else if (event.detail < 2) this.box.send();
    }

    command() {
        const { key, text, life } = this.fields;
        const id = this.id ?? this.dialect.toId(key.value);
        if (this.isSure) return this.dialect.remove(id, this.seen);
        const base64 = text.value === this.stored?.text ? this.stored.base64 : undefined;
        return this.dialect.save(id, this.dialect.isJson ? squeeze(text.value) || "VALUE" : text.value, this.seen, life.value * 1000, base64);
    }

    async onResponse(answer) {
        this.id ??= this.dialect.toId(this.fields.key.value);
        const { swapped, done, succeeded } = members(members(answer).result);
        const isDone = [swapped, done, succeeded].includes("true");
        const { text, key } = this.fields;
        const [written, isRemoved] = [text.value, this.isSure];
        const show = (value) => this.box.view.show("bad", "not applied", otherWords, value);
        if (!isDone) show("");
        const found = await this.read(this.id);
        if (!found) return;
        if (!isDone) show(found.seen?.shown ?? found.lostWords);
        const [typed, stored] = [text.value, this.stored];
        this.showValue(found.seen);
        // Keeps the user's text, also to undo a delete.
        if (!isDone || isRemoved || typed !== written) [text.value, this.stored] = [typed, stored];
        setPlain(this.title, textWords(key.value));
        if (!found.seen && isDone && !isRemoved) setPlain(this.facts, found.lostWords);
        this.check(this.isSure && !isRemoved);
    }
}
