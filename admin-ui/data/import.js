// Imports a file. Checks all of it and shows a preview, then writes the keys in transactions, each of which is applied
// once.

import { make } from "../dom.js";
import { bytes, duration, number, plural } from "../format.js";
import { makeTable, makeTag } from "../parts.js";
import { makeProposal, runWrite, send } from "./client.js";
import { decodeFile, readItems } from "./formats.js";
import { fail, locate } from "./json.js";
import { ActionDialog } from "./review.js";
import { makeHint, makeNote, summarize } from "./show.js";
import { encodeUtf8, toBytes, toByteString } from "./value.js";

/** @typedef {{request: DataRequest, count: number, result?: WriteResult}} Write */

const fileBytesMax = 32 * 1024 * 1024;
const previewRows = 100;
const batchBytes = 512 * 1024;
const envelopeBytes = 64; // Of a transaction, around its operations.
const typingMs = 300;
const defaultEncoding = "UTF-8";

/**
 * Throws a TextError if the cluster would reject the item.
 * @param {KeyStore} store
 * @param {string} prefix
 * @param {ImportItem} item
 * @param {ImportFile["limits"]} limits
 */
function checkItem(store, prefix, { key, value, at }, limits) {
    if (!store.isEtcd && (key.text === null || value.text === null)) fail("hashmap stores only UTF-8", at);
    const id = prefix + (store.isEtcd ? toByteString(toBytes(key)) : key.text);
    if (id === "" && store.isEtcd) fail("etcd has no empty key", at);
    if (store.toByteString(id).length > store.keyBytesMax) fail(`a key may have ${number(store.keyBytesMax)} bytes`, at);
    if (!store.allows("write", id)) fail(`the key ${store.label(id)} is in no writable prefix`, at);
    const isTooLarge = toBytes(value).length > limits.command_bytes;
    if (isTooLarge) fail(`--max-command-bytes allows values of ${bytes(limits.command_bytes)}`, at);
    return id;
}

/**
 * With `etcd`, keys that shared a lease or a TTL share a new lease.
 * @param {KeyStore} store
 * @param {Map<string, ImportItem>} items
 * @param {ImportFile["limits"]} limits
 * @returns {AsyncGenerator<Write>}
 */
async function* eachWrite(store, items, limits) {
    const keysMax = store.isEtcd ? (limits.txn_operations ?? 128) : 2000;
    const bytesMax = Math.min(batchBytes, limits.command_bytes) - envelopeBytes;
    /** @type {Map<string, string>} */
    const leases = new Map();
    /** @type {string[]} */
    const batch = [];
    let size = 0;
    const flush = () => ({ count: batch.length, request: makeProposal(store.batchCommand(batch.splice(0))) });
    for (const [id, { value, ttlMs, lease }] of items) {
        const seconds = Math.ceil(ttlMs / 1000);
        const group = store.isEtcd && ttlMs && (lease || `${seconds}s`);
        if (group && !leases.has(group)) {
            /** @type {Write} */
            const grant = { request: makeProposal(`{"grant":{"TTL":${seconds}}}`), count: 0 };
            yield grant;
            leases.set(group, grant.result.ID);
        }
        const operation = store.putOperation(id, value, { ttlMs, lease: leases.get(group) });
        const operationBytes = encodeUtf8(operation).length + 1;
        if (batch.length === keysMax || (batch.length > 0 && size + operationBytes > bytesMax)) yield flush();
        // The limit of a PUT applies to the value alone.
        const needsPut = operationBytes > limits.command_bytes - envelopeBytes && store.pathOf(id);
        if (needsPut) yield { request: store.putRequest(id, value, ttlMs), count: 1 };
        else size = operationBytes + (batch.push(operation) > 1 ? size : 0);
    }
    if (batch.length > 0) yield flush();
}

export class ImportDialog {
    /** @type {?Write} */
    pending;

    /**
     * `done` resolves to the number of written keys, or to null if there are none.
     * @param {KeyStore} store
     * @param {string} folder
     */
    constructor(store, folder) {
        this.store = store;
        this.folder = store.toText(folder) ?? "";
        this.dialog = new ActionDialog("Import a file");
        this.file = make("input", { type: "file", name: "file" });
        this.prefix = make("input", { name: "prefix", placeholder: "none", autocapitalize: "off" });
        this.encoding = make("input", { name: "encoding", placeholder: defaultEncoding, autocapitalize: "off" });
        const formats = "An export of raftd or Consul, the output of etcdctl get -w json, a JSON object, or .env.";
        this.words = make("div", { class: "stack", role: "status" }, makeHint(formats));
        this.preview = make("div");
        const fileField = make("label", { class: "wide" }, "File", this.file);
        const encodingField = make("label", { class: "wide" }, "Encoding", this.encoding);
        const prefixField = make("label", { class: "wide" }, "Prefix for each key", this.prefix);
        const fields = make("div", { class: "fields" }, fileField, encodingField, prefixField);
        this.dialog.body.append(fields, this.words, this.preview);
        this.file.addEventListener("change", () => this.check(0));
        this.encoding.addEventListener("input", () => this.check(typingMs));
        this.prefix.addEventListener("input", () => {
            this.hasOwnPrefix = true;
            this.check(typingMs);
        });
        this.file.focus();
        this.written = 0;
        this.done = this.dialog.closed.then(() => this.written || null);
    }

    /** @param {number} delayMs */
    async check(delayMs) {
        /** @type {ImportFile} */
        const about = (this.newest = { warnings: new Set() });
        const [file] = this.file.files;
        this.dialog.offer(null);
        this.preview.replaceChildren();
        if (!file) return;
        this.words.replaceChildren(makeHint("Checking the file …"));
        await new Promise((resolve) => setTimeout(resolve, delayMs));
        try {
            if (this.newest !== about) return;
            if (file.size > fileBytesMax) throw new Error(`It has more than ${bytes(fileBytesMax)}. Use raftctl import.`);
            /** @type {Api.Status} */
            const status = JSON.parse((await send({ path: "v1/status" })).text);
            about.limits = status.accepts;
            const encoding = this.encoding.value.trim() || defaultEncoding;
            about.text = decodeFile(new Uint8Array(await file.arrayBuffer()), encoding);
            const items = this.readFile(about);
            const previewed = [...items].slice(0, previewRows);
            const rows = await Promise.all(previewed.map(([id, item]) => this.makeRow(id, item, about.warnings)));
            if (this.newest === about) this.showPreview(about, items, rows);
        } catch (error) {
            const cause =
                error.at >= 0 ? `Line ${number(locate(about.text, error.at).line)}: ${error.message}.` : error.message;
            if (this.newest === about) {
                this.words.replaceChildren(makeNote("bad", `This file cannot be imported. ${cause}`));
            }
        }
    }

    /** @param {ImportFile} about */
    readFile(about) {
        const list = [...readItems(about.text, about)];
        if (list.length === 0) throw new Error("It has no keys.");
        // The other formats have whole keys.
        if (!this.hasOwnPrefix) this.prefix.value = [".env", "JSON object"].includes(about.format) ? this.folder : "";
        const prefix = this.store.toId(this.prefix.value);
        const repeatsPrefix = prefix && list.some(({ key }) => key.text?.startsWith(this.prefix.value));
        if (repeatsPrefix) about.warnings.add("Some keys already begin with the prefix, and get it twice.");
        return new Map(list.map((item) => [checkItem(this.store, prefix, item, about.limits), item]));
    }

    /**
     * @param {string} id
     * @param {ImportItem} item
     * @param {Set<string>} warnings
     */
    async makeRow(id, { value, ttlMs }, warnings) {
        const { store } = this;
        const old = await store.readAtomically(id);
        const loss = old?.lease ? "lease" : old?.endsMs && "expiry";
        if (old?.lease) warnings.add("Some keys are taken from their lease: its holder no longer keeps them alive.");
        const neverExpires = !loss && !ttlMs;
        const isSame = old && neverExpires && store.putOperation(id, old.value, {}) === store.putOperation(id, value, {});
        const effect = isSame ? makeTag("same value") : old ? makeTag("overwrites", "warn") : makeTag("new", "fine");
        const effects = [effect, ttlMs ? ` for ${duration(ttlMs / 1000)}` : "", loss ? `, drops its ${loss}` : ""];
        const cells = [[store.label(id)], summarize({ id, value, size: toBytes(value).length }), effects];
        return cells.map((nodes) => make("td", {}, ...nodes));
    }

    /**
     * @param {ImportFile} file
     * @param {Map<string, ImportItem>} items
     * @param {HTMLTableCellElement[][]} rows
     */
    showPreview({ format, warnings, limits }, items, rows) {
        const count = plural(items.size, "key");
        const excerpt = items.size > previewRows ? ` These are the first ${previewRows}.` : "";
        const lost = this.store.isEtcd ? "lease" : "expiry";
        const words = `${count} (${format}).${excerpt} Existing keys are overwritten, and lose their ${lost}.`;
        this.words.replaceChildren(words, ...[...warnings].map((warning) => makeNote("warn", warning)));
        const attributes = { class: "rows preview", tabindex: "0", role: "group", "aria-label": "Preview" };
        this.preview.replaceChildren(make("div", attributes, makeTable(["Key", "Value", "Effect"], rows)));
        this.total = items.size;
        this.writes = eachWrite(this.store, items, limits);
        this.dialog.offer(`Import ${count}`, () => this.writeAll());
    }

    // After an error, another call continues with the same request.
    async writeAll() {
        const { dialog, total } = this;
        this.file.disabled = this.encoding.disabled = this.prefix.disabled = true;
        dialog.confirm.textContent = "Continue";
        dialog.cancel.textContent = "Close";
        while (dialog.node.open && (this.pending ??= (await this.writes.next()).value)) {
            this.pending.result = await runWrite(this.pending.request);
            this.written += this.pending.count;
            this.pending = null;
            this.words.textContent = `${number(this.written)} of ${plural(total, "key")} are written.`;
        }
        if (this.written === total) dialog.node.close();
    }
}
