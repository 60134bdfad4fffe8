// Exports a folder's keys as commands, one a line, for `raftctl import`.

import { offerFile } from "../download.js";
import { plural } from "../format.js";

export class KeyExport {
    /** @param {HTMLElement} button @param {KeyStore} store @param {KeysView} view */
    constructor(button, store, view) {
        this.button = button;
        this.store = store;
        this.view = view;
        button.addEventListener("click", () => {
            if (this.running) this.stop();
            else this.run(view.folder, view.contains !== "");
        });
    }

    stop() {
        this.running?.abort();
        this.running = null;
        this.button.textContent = "Export";
    }

    /**
     * A search does not narrow the export, because the file is named after the whole folder.
     * @param {string} prefix
     * @param {boolean} isSearching
     */
    async run(prefix, isSearching) {
        const running = (this.running = new AbortController());
        this.button.textContent = "Stop";
        try {
            const leases = new Set();
            const entries = await this.store.listWhole(prefix, running.signal);
            const lines = entries.map((entry) => this.store.exportLines(entry, leases));
            const prefixWords = this.store.toText(prefix)?.slice(-80).match(/[\p{L}\d]+/gu);
            const name = `raftd-${prefixWords?.join("-") ?? "keys"}.ndjson`;
            offerFile(new Blob(lines, { type: "application/x-ndjson" }), name);
            const scope = isSearching ? " That is the whole folder, not only the matches." : "";
            this.view.setResult("fine", `Exported ${plural(lines.length, "key")} to ${name}.${scope}`);
        } catch (error) {
            if (!running.signal.aborted) this.view.setResult("bad", `The export has failed. ${error.message}`);
        }
        if (this.running === running) this.stop();
    }
}
