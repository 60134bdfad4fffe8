// Shows the live result of the user's query.

import { make, setPlain } from "../dom.js";
import { shorten } from "../format.js";
import { cloneTemplate } from "../parts.js";
import { layOut, reveal } from "../raw.js";

const longestShown = 256 * 1024;

export class PromptView {
    /** @param {DataPanel} panel @param {string} label @param {string} example */
    constructor(panel, label, example) {
        this.panel = panel;
        this.node = cloneTemplate("data-box");
        this.rows = this.node.querySelector(".rows");
        const form = this.node.querySelector("form");
        setPlain(form.querySelector("label span"), label);
        this.text = form.querySelector("textarea");
        this.text.value = this.query = example;
        form.addEventListener("submit", (event) => {
            event.preventDefault();
            this.run();
        });
    }

    /** @param {string} text */
    toQuery(text) {
        return text.trim();
    }

    /** @param {string} [text] */
    run(text = this.text.value) {
        this.query = this.toQuery(text);
        this.rows.replaceChildren();
        this.panel.restart();
    }

    get queries() {
        return this.query ? [this.query] : [];
    }

    /**
     * @param {string} result
     * @returns {string | void}
     */
    take(result) {
        if (!this.rows.firstChild) this.rows.append(make("pre"));
        setPlain(this.rows.firstChild, reveal(shorten(layOut(result), longestShown, "use the Console")));
        return "";
    }
}
