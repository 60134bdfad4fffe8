// Exports a folder's keys as commands, one a line, for `raftctl import`.

import { offerFile } from "../download.js";
import { number, plural } from "../format.js";

const pageKeys = 1000;

export class KeyExport {
    /** @param {HTMLElement} button @param {KeyStore} store @param {KeysView} view */
    constructor(button, store, view) {
        this.button = button;
        this.store = store;
        this.view = view;
        button.addEventListener("click", () => {
            if (this.leases) this.stop();
            else this.run({ prefix: view.folder, contains: view.contains });
        });
    }

    stop() {
        this.leases = null;
        this.button.textContent = "Export";
    }

    /** @param {KeyFilter} filter */
    async run(filter) {
        const leases = (this.leases = new Set()); // Also identifies this run.
        const lines = [];
        try {
            /** @type {KeyPage} */
            let page = { more: true };
            while (page.more) {
                this.button.textContent = `Stop, ${number(lines.length)} so far`;
                page = await this.store.list({ ...filter, after: page.after, limit: pageKeys });
                for (const entry of page.entries) lines.push(await this.store.exportLines(entry, leases));
                if (this.leases !== leases) return;
            }
            const prefixWords = this.store.toText(filter.prefix)?.slice(-80).match(/[\p{L}\d]+/gu);
            const name = `raftd-${prefixWords?.join("-") ?? "keys"}.ndjson`;
            offerFile(new Blob(lines, { type: "application/x-ndjson" }), name);
            this.view.setResult("fine", `Exported ${plural(lines.length, "key")} to ${name}.`);
        } catch (error) {
            this.view.setResult("bad", `The export has failed. ${error.message}`);
        }
        if (this.leases === leases) this.stop();
    }
}
