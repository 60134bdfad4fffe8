// Imports a file. Checks all of it and shows a preview, then writes the keys in transactions, each of which is applied once.

import { make } from "../dom.js";
import { bytes, duration, number, plural } from "../format.js";
import { makeButton, makeTag } from "../parts.js";
import { makeProposal, runQuery, runWrite, send } from "./client.js";
import { decodeFile, readItems } from "./formats.js";
import { fail, locate } from "./json.js";
import { ActionDialog } from "./review.js";
import { makeNote, summarize } from "./show.js";
import { isLevelZero } from "./store.js";
import { decodeUtf8, encodeUtf8, toBase64, toByteString, toJson } from "./value.js";

const fileBytesMax = 128 * 1024 * 1024;
const previewRows = 100;
const batchKeys = 2000;
const batchBytes = 512 * 1024;
const typingMs = 300;
const tones = { new: "fine", overwrites: "warn", same: "idle" };

const countBytes = (text) => (/[^\0-\x7f]/.test(text) ? encodeUtf8(text).length : text.length);
const measure = (value) => value.bytes?.length ?? countBytes(value.text);

// Returns the item's id. Throws a TextError if the cluster would reject the item.
function checkItem(store, prefix, { key, value, ttlMs, at }, valueBytesMax) {
	const name = typeof key === "string" ? store.toId(key) : store.isEtcd ? toByteString(key) : decodeUtf8(key);
	const id = prefix + name;
	const cause =
		name === null || (!store.isEtcd && value.text === null) ? "hashmap stores only UTF-8; --machine etcd stores any bytes"
		: id === "" && store.isEtcd ? "etcd has no empty key"
		: (store.isEtcd ? id.length : countBytes(id)) > store.keyBytesMax ? `a key may have ${number(store.keyBytesMax)} bytes`
		: !store.allows("write", id) ? `the token may not write the key ${store.label(id)}`
		: measure(value) > valueBytesMax ? `the value has ${bytes(measure(value))}, but --max-command-bytes allows ${bytes(valueBytesMax)}`
		: ttlMs && !store.isEtcd && isLevelZero() ? "a TTL needs a newer feature level; see raftctl upgrade"
		: null;
	if (cause) fail(cause, at);
	return id;
}

// Returns the stored entries by id. Reads only the keys of the preview.
async function findStored(store, ids) {
	const stored = new Map();
	for (const id of ids.slice(0, previewRows)) stored.set(id, store.parseEntry(id, await runQuery(store.entryQuery(id))));
	return stored;
}

// Yields {request, count} for the writes of all items. With `etcd`, keys that shared a lease or a TTL share a new lease.
async function* eachWrite(store, items, accepts) {
	const keysMax = store.isEtcd ? Math.min(128, accepts.txn_operations ?? 128) : isLevelZero() ? 1 : batchKeys;
	const bytesMax = Math.min(batchBytes, accepts.command_bytes) - 64;
	const leases = new Map();
	let [batch, size] = [[], 0];
	const flush = () => {
		const command = store.isEtcd ? `{"txn":{"success":[${batch}]}}` : keysMax === 1 ? batch[0] : `{"op":"txn","then":[${batch}]}`;
		const write = { request: makeProposal(command), count: batch.length };
		[batch, size] = [[], 0];
		return write;
	};
	for (const [id, { value, ttlMs, lease }] of items) {
		const seconds = Math.ceil(ttlMs / 1000);
		const group = store.isEtcd && ttlMs ? `${lease} ${lease ? "" : seconds}` : null;
		if (group && !leases.has(group)) {
			const grant = { request: makeProposal(JSON.stringify({ grant: { TTL: seconds } })), count: 0 };
			yield grant;
			leases.set(group, grant.result.ID);
		}
		const operation = store.isEtcd
			? JSON.stringify({ request_put: { key: btoa(id), value: toBase64(value), lease: leases.get(group) } })
			: `{"op":"${keysMax === 1 ? "put" : "set"}","key":${JSON.stringify(id)},"value":${toJson(value)}${ttlMs ? `,"ttl_ms":${ttlMs}` : ""}}`;
		const operationBytes = countBytes(operation) + 1;
		if (batch.length === keysMax || (batch.length > 0 && size + operationBytes > bytesMax)) yield flush();
		// The limit of a PUT applies to the value alone.
		if (operationBytes > accepts.command_bytes - 64 && store.pathOf(id)) yield { request: store.putRequest(store.pathOf(id), value, ttlMs), count: 1 };
		else [batch[batch.length], size] = [operation, size + operationBytes];
	}
	if (batch.length > 0) yield flush();
}

export class ImportDialog {
	// `done` resolves to the number of written keys, or to null if there are none.
	constructor(store, folder) {
		this.store = store;
		this.folder = store.toText(folder) ?? "";
		this.dialog = new ActionDialog("Import a file");
		this.file = make("input", { type: "file", name: "file" });
		this.prefix = make("input", { name: "prefix", placeholder: "none", autocapitalize: "off" });
		this.preview = make("div", { class: "stack" });
		this.words = make("div", { class: "stack", role: "status" }, make("p", { class: "hint" }, "An export of raftd or Consul, the output of etcdctl get -w json, a JSON object, or .env. Nothing is written until you confirm."));
		const fields = make("div", { class: "fields" }, make("label", { class: "wide" }, "File", this.file), make("label", { class: "wide" }, "Prefix for each key", this.prefix));
		this.dialog.body.append(fields, this.words, this.preview);
		this.file.addEventListener("change", () => this.check());
		this.prefix.addEventListener("input", () => {
			this.hasOwnPrefix = true;
			this.check(typingMs);
		});
		this.file.focus();
		this.written = 0;
		this.done = this.dialog.closed.then(() => this.written || null);
	}

	async check(delayMs = 0) {
		const run = (this.run = {});
		// Lets the page draw, and ends this check if a newer one has begun.
		const pause = async (ms = 0) => {
			await new Promise((resolve) => setTimeout(resolve, ms));
			if (this.run !== run || !this.dialog.node.open) throw new Error();
		};
		const [file] = this.file.files;
		this.dialog.offer(null);
		this.preview.replaceChildren();
		if (!file) return;
		this.words.replaceChildren(make("p", { class: "hint" }, "Checking the file …"));
		const about = { warnings: new Set() };
		try {
			await pause(delayMs);
			if (file.size > fileBytesMax) throw new Error(`The page takes files of up to ${bytes(fileBytesMax)}. Use raftctl import.`);
			Object.assign(about, decodeFile(new Uint8Array(await file.arrayBuffer())));
			const items = await this.readFile(about, pause);
			const found = await findStored(this.store, [...items.keys()]);
			await pause();
			this.showPreview(about, items, found);
		} catch (error) {
			const cause = error.at >= 0 ? `Line ${number(locate(about.text, error.at).line)}: ${error.message}.` : error.message;
			if (this.run === run) this.words.replaceChildren(makeNote("bad", make("b", {}, "This file cannot be imported. "), cause));
		}
	}

	async readFile(about, pause) {
		const { accepts, state } = JSON.parse((await send({ path: "v1/status" })).text);
		const items = new Map();
		let [count, prefix] = [0, null];
		this.accepts = accepts;
		about.bytes = 0;
		for (const item of readItems(about.text, about)) {
			// The other formats have whole keys.
			if (count === 0 && !this.hasOwnPrefix) this.prefix.value = [".env", "JSON object"].includes(about.format) ? this.folder : "";
			prefix ??= this.store.toId(this.prefix.value);
			const id = checkItem(this.store, prefix, item, accepts.command_bytes);
			items.set(id, item);
			about.bytes += id.length + measure(item.value);
			if ((count += 1) % 5000 === 0) await pause();
		}
		if (items.size === 0) throw new Error("It has no keys.");
		if (about.format.startsWith("etcdctl") && !about.text.includes('"value"')) about.warnings.add("The file has no values: its keys become empty.");
		if (count > items.size) about.warnings.add("Some keys occur more than once: the last value counts.");
		if (about.encoding === "Windows-1252") about.warnings.add("The file is not UTF-8. Check its special characters below.");
		if (state?.max_bytes > 0 && state.bytes + about.bytes > state.max_bytes) about.warnings.add("The keys may not fit into the quota.");
		return items;
	}

	showPreview(about, items, stored) {
		const { store } = this;
		const toText = store.isEtcd ? toBase64 : toJson;
		const counts = { new: 0, overwrites: 0, same: 0 };
		const rows = [...stored].map(([id, old]) => {
			const { value, ttlMs } = items.get(id);
			const effect = !old ? "new" : old.value && !old.endsMs && !old.lease && toText(old.value) === toText(value) ? "same" : "overwrites";
			const cells = [[store.label(id)], summarize({ id, value, size: measure(value) }), [makeTag(effect, tones[effect]), ttlMs ? ` for ${duration(ttlMs / 1000)}` : ""]];
			counts[effect] += 1;
			return make("tr", {}, ...cells.map((nodes) => make("td", {}, ...nodes)));
		});
		const effects = items.size > previewRows ? `those that exist are overwritten. These are the first ${previewRows}.` : `${counts.new} new, ${counts.overwrites} overwritten, ${counts.same} the same.`;
		this.words.replaceChildren(
			make("p", {}, make("b", {}, `${plural(items.size, "key")}: `), effects),
			make("p", { class: "hint" }, `${about.format} · ${about.encoding} · ${bytes(about.bytes)}`),
			...[...about.warnings].map((words) => makeNote("warn", words)),
		);
		const head = make("tr", {}, ...["Key", "Value", "Effect"].map((name) => make("th", { scope: "col" }, name)));
		this.preview.replaceChildren(make("div", { class: "rows preview", tabindex: "0", role: "group", "aria-label": "Preview" }, make("table", { class: "plain" }, make("thead", {}, head), make("tbody", {}, ...rows))));
		this.total = items.size;
		this.writes = eachWrite(store, items, this.accepts);
		this.dialog.offer(`Import ${plural(items.size, "key")}`, () => this.writeAll());
	}

	// After an error or a stop, another call continues with the same request.
	async writeAll() {
		const { dialog, total } = this;
		const progress = make("progress", { max: total, "aria-label": "Written keys" });
		let isStopped = false;
		this.file.disabled = this.prefix.disabled = true;
		this.words.replaceChildren(progress);
		dialog.status.replaceChildren(makeButton("Stop", () => (isStopped = true), "small"));
		try {
			while (!isStopped && dialog.node.open && (this.pending ??= (await this.writes.next()).value)) {
				this.pending.result = await runWrite(this.pending.request);
				progress.value = this.written += this.pending.count;
				this.pending = null;
			}
		} finally {
			this.words.replaceChildren(make("p", {}, `${number(this.written)} of ${plural(total, "key")} are written, in the order of the file.`));
			dialog.cancel.textContent = "Close";
			dialog.offer("Continue", () => this.writeAll());
		}
		if (this.written === total) dialog.node.close();
	}
}
