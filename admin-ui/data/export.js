// Exports a folder's keys as commands, one a line, for `raftctl import`.

import { offerFile } from "../download.js";
import { setText } from "../dom.js";
import { number } from "../format.js";
import { items, members } from "../raw.js";
import { runQuery } from "./client.js";

const pageKeys = 1000;

// JSON has line ends only between tokens.
const oneLine = (json) => json.replace(/[\r\n]/g, " ");

// An expiring key keeps its remaining TTL.
async function* readMap({ prefix, contains }) {
	for (let after, more = "true"; more === "true"; ) {
		const result = members(await runQuery(JSON.stringify({ op: "list", prefix, after, folders: "", ...(contains && { contains }), limit: pageKeys, meta: true })));
		const entries = items(result.entries).map(members);
		const life = (ends) => (ends ? `,"ttl_ms":${Math.max(1, ends - result.now_ms)}` : "");
		yield entries.map(({ key, value, expires_ms: ends }) => `{"op":"${ends ? "set" : "put"}","key":${key},"value":${oneLine(value)}${life(ends)}}\n`);
		more = result.more;
		after = JSON.parse(result.after ?? entries.at(-1)?.key ?? "null") ?? undefined;
	}
}

// Each lease precedes its first key.
async function* readEtcd({ prefix, contains }, store) {
	const leases = new Set();
	for (let after, more = true; more; ) {
		const result = JSON.parse(await runQuery(JSON.stringify({ browse: { prefix: btoa(prefix), after, contains: btoa(store.toId(contains)), limit: pageKeys } })));
		const lines = [];
		for (const { key, value = "", lease } of result.entries) {
			if (lease && !leases.has(lease)) {
				leases.add(lease);
				const { TTL: left = "0" } = JSON.parse(await runQuery(JSON.stringify({ timetolive: { ID: lease } })));
				lines.push(`${JSON.stringify({ grant: { ID: lease, TTL: String(Math.max(1, left)) } })}\n`);
			}
			lines.push(`${JSON.stringify({ put: { key, value, lease } })}\n`);
		}
		yield lines;
		({ more = false, after } = result);
	}
}

export class KeyExport {
	// getFilter() returns {prefix, contains}.
	constructor(button, store, getFilter) {
		this.button = button;
		button.addEventListener("click", () => {
			if (this.isRunning) this.isRunning = false;
			else this.run(store, getFilter());
		});
	}

	async run(store, filter) {
		this.isRunning = true;
		const chunks = [];
		let words = "Export";
		let count = 0;
		try {
			setText(this.button, "Stop");
			for await (const lines of store.isEtcd ? readEtcd(filter, store) : readMap(filter)) {
				if (!this.isRunning) return;
				chunks.push(new Blob(lines));
				count += lines.length;
				setText(this.button, `Stop, ${number(count)} so far`);
			}
			offerFile(new Blob(chunks, { type: "application/x-ndjson" }), "raftd-keys.ndjson");
		} catch {
			words = "Export failed: retry";
		} finally {
			this.isRunning = false;
			setText(this.button, words);
		}
	}
}
