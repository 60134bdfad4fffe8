// One key: looked at, edited, deleted or made. It is changed only if it still is what somebody here has seen.

import { RequestBox } from "../box.js";
import { setPlain, setText } from "../dom.js";
import { isJson, layOut, members, squeeze, textWords } from "../raw.js";

const longestLine = 40;
const otherWords = "Another client has changed this key. Save again to overwrite its value, which is now:";
const newerWords = "The earlier raftd that created this cluster lacks this command. Once it is sent, no node can go back to it.";
const fixedWords = "It cannot be edited here: it is binary, in base64, or has carriage returns.";

export class KeyEditor {
    // ask(query) fetches a result; describe(entry) tells what else is known of a key.
    constructor(node, dialect, ask, describe) {
        Object.assign(this, { node, dialect, ask, describe });
        [this.title, this.facts] = node.children;
        this.fields = node.querySelector("form").elements;
        this.fields.life.parentElement.hidden = !dialect.isJson;
        setText(node.querySelector(".value-words"), dialect.isJson ? "Value, any JSON" : "Value, as text");
        this.box = new RequestBox(node, "propose", { body: () => this.command(), answered: (answer) => this.onAnswer(answer) });
        this.fields.other.addEventListener("click", (event) => this.remove(event));
        for (const kind of ["input", "change"]) this.fields.text.form.addEventListener(kind, () => this.check(false, true));
        this.open(undefined, "");
    }

    // {seen, lostWords}; null: another key was asked for meanwhile.
    async read(id) {
        const found = (this.newest = { lostWords: "There is no such key." });
        this.node.ariaBusy = "true";
        try {
            if (id !== undefined) found.seen = this.dialect.readOne(await this.ask(this.dialect.get(id)));
        } catch (error) {
            found.lostWords = `It could not be read. ${error.message}`;
        }
        if (this.newest !== found) return null;
        this.node.ariaBusy = null;
        return found;
    }

    // id undefined: a new key, which may begin with path. What was written for another one can be found again.
    async open(id, path) {
        const { text } = this.fields;
        if (text.value !== (this.shown ?? "")) this.box.remember(text.value);
        const found = await this.read(id);
        if (!found) return;
        const { seen, lostWords } = found;
        this.id = id;
        this.fields.key.value = path ?? id ?? "";
        this.see(seen);
        setPlain(this.title, id === undefined ? "New key" : textWords(path ?? id));
        if (id !== undefined && !seen) setPlain(this.facts, lostWords);
        this.box.view.result.removeAttribute("data-used");
        this.check();
    }

    // On a phone it stands below the list.
    bring() {
        if (this.node.getBoundingClientRect().top > innerHeight - 200) this.node.scrollIntoView();
    }

    isTouched() {
        const { text } = this.fields;
        return text.value !== this.shown || text.form.contains(document.activeElement) || this.isSure;
    }

    // What nobody has touched is the key as it is now.
    async hear(version) {
        if (!version || Number(version) <= Number(this.seen?.version) || this.node.ariaBusy || this.isTouched()) return;
        const found = await this.read(this.id);
        if (!found?.seen || this.isTouched()) return;
        this.see(found.seen);
        this.check();
    }

    see(seen) {
        const { text, life } = this.fields;
        this.seen = seen; // undefined: there is none.
        text.value = this.shown = seen ? (this.dialect.isJson ? layOut(seen.shown, longestLine) : seen.shown) : "";
        // A text field has line ends of its own.
        this.isFixed = Boolean(seen?.isBinary) || text.value !== this.shown;
        this.shown = text.value;
        // While the field has this text, it stands for the stored bytes.
        this.stored = { text: text.value, base64: seen?.base64 };
        life.value = seen?.endsMs ? Math.max(1, Math.ceil((seen.endsMs - performance.now()) / 1000)) : "";
        setPlain(this.facts, seen ? `${this.describe(seen)}${this.isFixed ? ` · ${fixedWords}` : ""}` : "");
    }

    check(isSure = false, isAsked = isSure) {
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
        if (isAsked && isNew) this.box.view.show("warn", "not sent yet", newerWords, "");
    }

    // The first click shows the command, another one sends it.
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

    async onAnswer(answer) {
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
        this.see(found.seen);
        // What somebody wrote stays, also to bring back what was deleted.
        if (!isDone || isRemoved || typed !== written) [text.value, this.stored] = [typed, stored];
        setPlain(this.title, textWords(key.value));
        if (!found.seen && isDone && !isRemoved) setPlain(this.facts, found.lostWords);
        this.check(this.isSure && !isRemoved);
    }
}
