// Exports a folder's keys as commands, one a line, for `raftctl import`.

import { offerFile } from "../download.js";
import { number } from "../format.js";

const pageKeys = 1000;

export class KeyExport {
	// getFilter() returns {prefix, contains}. showResult(tone, words) shows an error.
	constructor(button, store, getFilter, showResult) {
		Object.assign(this, { button, store, showResult });
		button.addEventListener("click", () => (this.leases ? this.stop() : this.run(getFilter())));
	}

	stop() {
		this.leases = null;
		this.button.textContent = "Export";
	}

	async run(filter) {
		const leases = (this.leases = new Set()); // Those in the file. The set also identifies this run.
		const lines = [];
		try {
			for (let page = { more: true }; page.more; ) {
				this.button.textContent = `Stop, ${number(lines.length)} so far`;
				page = await this.store.list({ ...filter, after: page.after, limit: pageKeys });
				for (const entry of page.entries) lines.push(await this.store.exportLines(entry, leases));
				if (this.leases !== leases) return;
			}
			offerFile(new Blob(lines, { type: "application/x-ndjson" }), "raftd-keys.ndjson");
		} catch (error) {
			this.showResult("bad", `The export has failed. ${error.message}`);
		}
		if (this.leases === leases) this.stop();
	}
}
