// A text field for one value. It shows the stored text as it is, and returns the text as it was typed.
//
// The colours are a layer behind the transparent text of the <textarea>. It has only the visible lines, so its cost
// does not grow with the value.

import { make, setPlain } from "../dom.js";
import { number } from "../format.js";
import { restoreLineEnds } from "./diff.js";
import { eachToken, findError, indent, isDocument, isFlat, locate } from "./json.js";

const longestColouredLine = 20000;
const longestUnwrapped = 40; // Characters of a value on one line.

/**
 * @param {string} text
 * @param {boolean} isWrong
 */
function makeLine(text, isWrong) {
    const tokens = [...eachToken(`${text} `)].map(([token, kind]) =>
        make("span", { class: kind && `json-${kind}` }, token),
    );
    return make("div", { class: isWrong ? "wrong" : "" }, ...tokens);
}

export class TextField {
    /** @param {() => void} onChange */
    constructor(onChange) {
        this.onChange = onChange;
        /** @type {HTMLTextAreaElement} */
        this.area = make("textarea", {
            name: "text",
            "aria-label": "Value",
            "aria-describedby": "data-json-error",
            autocapitalize: "off",
        });
        this.layer = make("div", { class: "mono", "aria-hidden": "true" });
        this.frame = make("div", { class: "code" }, this.layer, this.area);
        this.message = make("p", { id: "data-json-error", class: "danger", role: "status" });
        this.node = make("div", {}, this.frame, this.message);
        this.area.addEventListener("input", () => this.update());
        this.area.addEventListener("scroll", () => this.paint());
        new ResizeObserver(() => this.paint()).observe(this.area);
    }

    /**
     * isJson is the initial mode.
     * @param {Value} value
     * @param {boolean} isJson
     * @param {Draft} [draft]
     */
    load(value, isJson, draft) {
        this.original = value.text;
        this.isDocument = isDocument(value.text);
        this.shown = value.text.replace(/\r\n?/g, "\n");
        this.area.value = draft?.text ?? this.shown;
        this.area.scrollTo(0, 0);
        this.wasJson = isJson;
        this.setJson(draft?.isJson ?? isJson);
    }

    get isChanged() {
        return this.area.value !== this.shown || this.isJson !== this.wasJson;
    }

    // Returns the text to store, with the line ends that the textarea has replaced.
    get text() {
        return restoreLineEnds(this.original, this.area.value);
    }

    // Returns the text with its JSON indented, or null if that has no use.
    get indented() {
        const text = this.area.value;
        const lines = isFlat(text) ? indent(text) : text;
        return lines === text ? null : lines + text.slice(text.trimEnd().length);
    }

    indent() {
        this.area.value = this.indented;
        this.area.focus();
        this.update();
    }

    /** @param {boolean} isJson */
    setJson(isJson) {
        this.isJson = isJson;
        this.update();
    }

    update() {
        const text = this.area.value;
        const isChecked = this.isJson || this.isDocument;
        this.error = isChecked ? findError(text) : null;
        this.place = this.error && locate(text, Math.min(this.error.at, text.trimEnd().length));
        this.lines = text.split("\n");
        // Coloured lines do not wrap, so a document on one line would be hard to read.
        const needsWrap = this.lines.length <= 2 && this.lines[0].length > longestUnwrapped;
        this.isColoured = isChecked && !needsWrap && this.lines.every((line) => line.length <= longestColouredLine);
        this.frame.classList.toggle("coloured", this.isColoured);
        this.area.rows = Math.min(Math.max(this.lines.length + 1, Math.ceil(text.length / 60), 6), 30);
        this.area.ariaInvalid = String(this.isJson && this.error !== null);
        const where = this.error && `Line ${number(this.place.line)}, column ${number(this.place.column)}`;
        setPlain(this.message, this.error ? `${where}: ${this.error.message}` : "");
        this.paint();
        this.onChange();
    }

    goToError() {
        this.area.setSelectionRange(this.error.at, this.error.at);
        this.area.blur();
        this.area.focus(); // Scrolls to the caret.
    }

    paint() {
        if (!this.isColoured || !this.area.isConnected) return this.layer.replaceChildren();
        const { area } = this;
        const lineHeight = parseFloat(getComputedStyle(area).lineHeight);
        const first = Math.max(0, Math.floor(area.scrollTop / lineHeight) - 1);
        const lines = this.lines.slice(first, first + Math.ceil(area.clientHeight / lineHeight) + 2);
        this.layer.replaceChildren(...lines.map((line, at) => makeLine(line, first + at + 1 === this.place?.line)));
        this.layer.style.translate = `${-area.scrollLeft}px ${first * lineHeight - area.scrollTop}px`;
    }
}
