// Imports a file. Checks all of it and shows a preview, then writes the keys in transactions, each of which is applied
// once.

import { make } from "../dom.js";
import { bytes, duration, number, plural } from "../format.js";
import { makeTable, makeTag } from "../parts.js";
import { isInDoubt, makeProposal, runWrite, send } from "./client.js";
import { decodeFile, readItems } from "./formats.js";
import { fail, locate } from "./json.js";
import { ActionDialog } from "./review.js";
import { makeHint, makeNote, summarize } from "./show.js";
import { hasTtl, readExisting, resolveValue, selectItems } from "./survey.js";
import { encodeUtf8, toBase64, toBytes, toByteString } from "./value.js";

/** @typedef {{request: DataRequest, count: number, result?: WriteResult}} Write */
/** @typedef {"overwrites" | "left out" | "new" | "same value"} Effect */

const fileBytesMax = 32 * 1024 * 1024;
const previewRows = 100;
const batchBytes = 512 * 1024;
const envelopeBytes = 64; // Of a transaction, around its operations.
const typingMs = 300;
const defaultEncoding = "UTF-8";
const guardsLevel = 8; // The feature level from which set takes "untyped" and "unless_ttl".
/** @type {Record<Effect, Tone | undefined>} A preview that cannot show all keys has them in this order. */
const effectTones = { overwrites: "warn", "left out": undefined, new: "fine", "same value": undefined };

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
 * Returns the operation that writes a key unless it has a TTL by then.
 * @param {KeyStore} store
 * @param {string} id
 * @param {ImportItem} item
 * @param {string | undefined} lease
 * @param {ImportFile} file
 */
function makeOperation(store, id, { value, ttlMs, isUntyped }, lease, { hasGuards }) {
    const put = store.putOperation(id, value, { ttlMs, lease });
    if (store.isEtcd) return `{"request_txn":{"compare":[{"key":"${btoa(id)}","target":"LEASE"}],"success":[${put}]}}`;
    return hasGuards ? `${put.slice(0, -1)}${isUntyped ? ',"untyped":true' : ""},"unless_ttl":true}` : put;
}

/**
 * Returns the PUT that writes a key if it is still as `old`.
 * @param {KeyStore} store
 * @param {string} id
 * @param {ImportItem} item
 * @param {ImportFile} file
 */
function makePut(store, id, item, file) {
    const old = file.existing.get(id);
    const condition = old ? { "If-Match": `"${old.version}"` } : { "If-None-Match": "*" };
    return store.putRequest(id, resolveValue(item, old, file), item.ttlMs, condition);
}

/**
 * Returns the number of keys that a write has skipped, because another client has taken them.
 * @param {Write} write
 */
function countSkipped({ result, count }) {
    const outcomes = result?.results?.map((one) => one.done) ?? result?.responses?.map((one) => one.response_txn.succeeded);
    return result === null ? count : (outcomes ?? []).filter((isDone) => !isDone).length;
}

/**
 * @param {KeyStore} store
 * @param {string} id
 * @param {ImportItem} item
 * @param {ImportFile} file
 * @returns {Effect}
 */
function findEffect(store, id, item, file) {
    const old = file.existing.get(id);
    if (!old || hasTtl(old)) return old ? "left out" : "new";
    const value = resolveValue(item, old, file);
    const isComparable = old.value && !item.ttlMs && (store.isEtcd || !old.value.isJson === !value.isJson);
    return isComparable && toBase64(old.value) === toBase64(value) ? "same value" : "overwrites";
}

/**
 * With `etcd`, keys that shared a lease or a TTL share a new lease.
 * @param {KeyStore} store
 * @param {Map<string, ImportItem>} items
 * @param {ImportFile} file
 * @returns {AsyncGenerator<Write>}
 */
async function* eachWrite(store, items, file) {
    const { limits } = file;
    const keysMax = store.isEtcd ? (limits.txn_operations ?? 128) - 1 : 2000; // Each key's own txn takes one operation.
    const bytesMax = Math.min(batchBytes, limits.command_bytes) - envelopeBytes;
    /** @type {Map<string, string>} */
    const leases = new Map();
    /** @type {string[]} */
    const batch = [];
    let size = 0;
    const flush = () => ({ count: batch.length, request: makeProposal(store.batchCommand(batch.splice(0))) });
    for (const [id, item] of items) {
        const { ttlMs, lease } = item;
        const seconds = Math.ceil(ttlMs / 1000);
        const group = store.isEtcd && ttlMs && (lease || `${seconds}s`);
        if (group && !leases.has(group)) {
            /** @type {Write} */
            const grant = { request: makeProposal(`{"grant":{"TTL":${seconds}}}`), count: 0 };
            yield grant;
            leases.set(group, grant.result.ID);
        }
        const operation = makeOperation(store, id, item, leases.get(group), file);
        const operationBytes = encodeUtf8(operation).length + 1;
        if (batch.length === keysMax || (batch.length > 0 && size + operationBytes > bytesMax)) yield flush();
        // The limit of a PUT applies to the value alone.
        const needsPut = operationBytes > limits.command_bytes - envelopeBytes && store.pathOf(id);
        if (needsPut) yield { request: makePut(store, id, item, file), count: 1 };
        else size = operationBytes + (batch.push(operation) > 1 ? size : 0);
    }
    if (batch.length > 0) yield flush();
}

export class ImportDialog {
    /** @type {?Write} */
    pending;

    /**
     * `done` resolves to null if the import was not begun.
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
        this.skipped = 0; // Keys that another client has taken since the preview.
        this.unknown = 0; // Keys whose result the node has not kept.
        this.isBegun = false;
        this.error = ""; // Why the pending write has failed.
        this.done = this.dialog.closed.then(() => (this.isBegun ? this.describeOutcome() : null));
    }

    /** @returns {DialogOutcome} */
    describeOutcome() {
        const { written, total, held, skipped, pending } = this;
        const unknown = this.unknown + (pending && isInDoubt(pending.request) ? pending.count : 0);
        const count = written === total ? plural(total, "key") : `only ${number(written)} of ${plural(total, "key")}`;
        const sentences = [
            written === total ? `Imported ${count}.` : `The import is incomplete: it has written ${count}.`,
            unknown > 0 && `It may have written ${number(unknown)} more.`,
            skipped > 0 && `It has left out ${plural(skipped, "key")} that another client took meanwhile.`,
            held > 0 && `It has left out ${plural(held, "key")} with a TTL in the cluster.`,
            this.error,
        ];
        return { tone: written < total ? "bad" : held > 0 ? "warn" : "fine", words: sentences.filter(Boolean).join(" ") };
    }

    /** @param {number} delayMs */
    async check(delayMs) {
        /** @type {Map<string, number>} */
        const losses = new Map();
        /** @type {ImportFile} */
        const about = { warnings: new Set(), losses, addLoss: (cause, at) => losses.set(cause, losses.get(cause) ?? at) };
        this.newest = about;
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
            about.hasGuards = status.level.reached >= guardsLevel;
            about.freeBytes = status.state?.max_bytes ? Math.max(0, status.state.max_bytes - status.state.bytes) : Infinity;
            const encoding = this.encoding.value.trim() || defaultEncoding;
            about.text = decodeFile(new Uint8Array(await file.arrayBuffer()), encoding);
            const items = this.readFile(about);
            about.existing = await readExisting(this.store, items, () => this.newest === about);
            if (this.newest === about) this.showPreview(about, items);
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
        if (list.length === 0) throw new Error(about.consulLocks ? "It has only Consul's locks." : "It has no keys.");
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
     * @param {ImportFile} file
     */
    makeRow(id, item, file) {
        const { store } = this;
        const { ttlMs } = item;
        const effect = findEffect(store, id, item, file);
        const isLeftOut = effect === "left out";
        const value = isLeftOut ? item.value : resolveValue(item, file.existing.get(id), file);
        const effects = [makeTag(effect, effectTones[effect]), ttlMs && !isLeftOut ? ` for ${duration(ttlMs / 1000)}` : ""];
        const cells = [[store.label(id)], summarize({ id, value, size: toBytes(value).length }), effects];
        return cells.map((nodes) => make("td", {}, ...nodes));
    }

    /**
     * @param {ImportFile} file
     * @param {Map<string, ImportItem>} items
     */
    showPreview(file, items) {
        const selected = selectItems(this.store, items, file.existing, file);
        /** @type {Record<string, [string, ImportItem][]>} */
        const groups = Object.fromEntries(Object.keys(effectTones).map((effect) => [effect, []]));
        for (const [id, item] of items) groups[findEffect(this.store, id, item, file)].push([id, item]);
        const isPartial = items.size > previewRows;
        const shown = isPartial ? Object.values(groups).flat().slice(0, previewRows) : [...items];
        const rows = shown.map(([id, item]) => this.makeRow(id, item, file));
        const held = (this.held = items.size - selected.size);
        const [overwritten, , created, same] = Object.values(groups).map(({ length }) => length);
        const sentences = [
            `${plural(items.size, "key")} (${file.format}).`,
            `The import creates ${plural(created, "key")} and overwrites ${plural(overwritten, "key")}.`,
            same > 0 && `${plural(same, "key has", "keys have")} the same value already.`,
            held > 0 && `The import leaves out ${plural(held, "key")} with a TTL in the cluster.`,
            file.consulLocks > 0 && `It leaves out ${plural(file.consulLocks, "key")} of Consul's locks and semaphores.`,
            isPartial && `The table has ${previewRows} of the keys, beginning with any that are overwritten.`,
        ];
        const warnings = [...file.warnings].map((warning) => makeNote("warn", warning));
        this.words.replaceChildren(sentences.filter(Boolean).join(" "), ...warnings);
        const attributes = { class: "rows preview", tabindex: "0", role: "group", "aria-label": "Preview" };
        this.preview.replaceChildren(make("div", attributes, makeTable(["Key", "Value", "Effect"], rows)));
        this.total = selected.size;
        this.writes = eachWrite(this.store, selected, file);
        const label = selected.size > 0 ? `Import ${plural(selected.size, "key")}` : null;
        const offer = () => this.dialog.offer(label, () => this.start(file, selected));
        if (file.losses.size === 0) offer();
        else this.askForConsent(file, offer);
    }

    /**
     * Shows the losses, and offers the import only while the user accepts them.
     * @param {ImportFile} file
     * @param {() => void} offer
     */
    askForConsent({ losses, text }, offer) {
        const notes = [...losses].map(([cause, at]) => makeNote("bad", `Line ${number(locate(text, at).line)}: ${cause}.`));
        const consent = make("input", { type: "checkbox", name: "lossy" });
        consent.addEventListener("change", () => (consent.checked ? offer() : this.dialog.offer(null)));
        this.words.append(...notes, make("label", {}, consent, " Accept these losses"));
    }

    /**
     * Begins the import, unless it would now overwrite a key that the preview has counted as new.
     * @param {ImportFile} file
     * @param {Map<string, ImportItem>} items
     */
    async start(file, items) {
        const isWanted = () => this.newest === file && this.dialog.node.open;
        const absent = new Map([...items].filter(([id]) => !file.existing.has(id)));
        const created = await readExisting(this.store, absent, isWanted);
        if (!isWanted()) return;
        if ([...created.values()].some((entry) => !hasTtl(entry))) {
            await this.check(0);
            this.words.prepend(makeNote("warn", "Nothing was imported, because another client has created some keys."));
            return;
        }
        this.isBegun = true;
        for (const field of this.dialog.body.querySelectorAll("input")) field.disabled = true;
        this.dialog.offer("Continue", () => this.writeAll());
        this.dialog.cancel.textContent = "Close";
        await this.writeAll();
    }

    // After an error, another call continues with the same request.
    async writeAll() {
        const { dialog, total } = this;
        this.error = "";
        while (dialog.node.open && (this.pending ??= (await this.writes.next()).value)) {
            const write = this.pending;
            this.words.textContent = `${number(this.written)} of ${plural(total, "key")} are written.`;
            write.result = await runWrite(write.request).catch((error) => {
                this.error = error.message;
                throw error;
            });
            const skipped = countSkipped(write);
            if (write.result?.isOmitted) this.unknown += write.count;
            else this.written += write.count - skipped;
            this.skipped += skipped;
            this.pending = null;
        }
        if (this.written === total) return dialog.node.close();
        dialog.offer(null);
        this.words.textContent = "";
        throw new Error(`${this.describeOutcome().words} Import again to see which keys differ.`);
    }
}
