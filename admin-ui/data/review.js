// Dialogs that show what a write will change, and then send it.

import { curlCommand } from "../curl.js";
import { make } from "../dom.js";
import { duration, plural } from "../format.js";
import { makeButton, makeCommand, showDialog } from "../parts.js";
import { isInDoubt, queryObject, runWrite } from "./client.js";
import { isSecret } from "./kubernetes.js";
import { coverIf, makeNote, showExactDifference } from "./show.js";

/**
 * Returns true for Ctrl+Enter, and keeps it from also pressing the button that has the focus by then.
 * @param {FieldKeyEvent} event
 */
export function takeSubmitKey(event) {
    const isSubmit = event.key === "Enter" && (event.ctrlKey || event.metaKey);
    if (isSubmit || (event.key === "Enter" && event.repeat && !event.target.form)) event.preventDefault();
    return isSubmit && !event.repeat;
}

export class ActionDialog {
    /** @param {string} title */
    constructor(title) {
        this.body = make("div", { class: "stack" });
        this.status = make("div", { role: "alert" });
        this.cancel = makeButton("Cancel", () => this.node.ariaBusy || this.node.close());
        this.confirm = makeButton("", (event) => event.detail < 2 && this.run());
        this.offer(null);
        const { node, closed } = showDialog(title, [this.body, this.status], [this.cancel, this.confirm]);
        this.node = node;
        this.closed = closed;
        this.node.className = "review wide";
        this.node.addEventListener("cancel", (event) => this.node.ariaBusy && event.preventDefault());
        this.node.addEventListener("keydown", (/** @type {FieldKeyEvent} */ event) => {
            if (takeSubmitKey(event) && this.confirm.matches(":not([hidden], .danger)")) this.run();
        });
    }

    /**
     * Sets the confirming button, or hides it if `words` is null.
     * @param {?string} words
     * @param {() => Promise<void>} [act]
     * @param {boolean} [isDanger]
     */
    offer(words, act, isDanger) {
        Object.assign(this.confirm, {
            hidden: words === null,
            textContent: words,
            className: isDanger ? "primary danger" : "primary",
        });
        this.act = act;
        if (isDanger) this.cancel.focus();
    }

    async run(act = this.act) {
        if (this.node.ariaBusy) return;
        this.setBusy("true");
        this.status.replaceChildren(makeNote("idle", "In progress …"));
        try {
            await act();
            this.status.replaceChildren();
        } catch (error) {
            this.status.replaceChildren(makeNote("bad", error.message));
        }
        this.setBusy(null);
    }

    /**
     * A write that was sent cannot be cancelled.
     * @param {?string} state
     */
    setBusy(state) {
        this.node.ariaBusy = this.confirm.ariaDisabled = this.cancel.ariaDisabled = state;
    }
}

/**
 * The command is made on demand, because it contains the whole value.
 * @param {DataRequest} request
 */
export function showCommand(request) {
    const details = make("details", {}, make("summary", {}, "The request as a command"));
    const fill = () => details.append(makeCommand(curlCommand(/** @type {ApiRequest} */ (request))));
    details.addEventListener("toggle", fill, { once: true });
    return details;
}

/**
 * `keep_ttl` has the feature level of the history. Below it, the key gets the time that it has left now.
 * @param {KeyStore} store
 * @param {Entry | undefined} seen
 * @returns {Expiry}
 */
function keepExpiry(store, seen) {
    if (!seen?.endsMs) return { lease: seen?.lease };
    if (store.hasHistory) return { keepsTtl: true };
    return { ttlMs: Math.max(1, Math.ceil((seen.endsMs - performance.now()) / 1000)) * 1000 };
}

/**
 * @param {Entry | undefined} seen
 * @param {Value | undefined} value
 * @param {Expiry} expiry
 */
function listEffects(seen, value, { ttlMs, keepsTtl, lease }) {
    return [
        value && seen && value.isJson !== seen.value.isJson && `The value becomes ${value.isJson ? "JSON" : "text"}.`,
        value && ttlMs && `The key expires in ${duration(ttlMs / 1000)}.`,
        value && keepsTtl && "The key keeps the time that it has left.",
        value && lease && "The key keeps its lease.",
        value && !ttlMs && !keepsTtl && !lease && (seen?.endsMs || seen?.lease) && "The key no longer expires.",
    ].filter(Boolean);
}

/**
 * Writes `value`, or deletes the key if that is undefined. `seen` is the entry that the user has seen. Without
 * `expiry`, the key keeps its own. Resolves to false if the user has cancelled.
 * @param {KeyStore} store
 * @param {KeyWrite} change
 * @returns {Promise<boolean>}
 */
export async function reviewChange(store, { verb, id, value, seen, expiry, isRevealed, notes }) {
    const dialog = new ActionDialog(`${verb} ${store.label(id)}`);
    let isDone = false;
    /** @param {Entry | undefined} current @param {boolean} isConflict */
    const show = (current, isConflict) => {
        const ends = expiry ?? keepExpiry(store, current);
        const request = value ? store.saveRequest(id, value, current, ends) : store.deleteRequest(id, current);
        const makeDetails = () => [
            ...(isConflict && seen && current ? [showExactDifference("Changed meanwhile", seen.value, current.value)] : []),
            showExactDifference(value ? "Your change" : "Deleted value", current?.value, value),
            showCommand(request),
        ];
        const isHidden = [seen?.value, current?.value, value].some((one) => one && isSecret(id, one)) && !isRevealed;
        const conflict = seen ? "This key has changed meanwhile." : "This key exists already.";
        const happened = !current ? "The key has been deleted, or has expired." : conflict;
        dialog.body.replaceChildren(
            ...(isConflict ? [make("div", { role: "alert" }, makeNote("warn", `Nothing was changed. ${happened}`))] : []),
            ...[...listEffects(current ?? seen, value, ends), ...notes].map((words) => make("p", {}, words)),
            coverIf(isHidden, makeDetails),
        );
        const write = async () => {
            const response = await runWrite(request);
            if (response?.isOmitted) throw new Error("The node has not kept the result. Cancel, and check the key.");
            const newer = response ? undefined : await store.read(id);
            // If another client has deleted the key too, there is no conflict.
            if (!response && (newer || value)) return show(newer, true);
            isDone = true;
            dialog.node.close();
        };
        dialog.offer(!isConflict ? verb : value && current ? "Overwrite" : `${verb} anyway`, write, isConflict || !value);
    };
    show(seen, false);
    if (value) dialog.confirm.focus();
    await dialog.closed;
    return isDone;
}

/**
 * Returns the number of keys in a folder, and whether their deletion could be reverted.
 * @param {KeyStore} store
 * @param {string} prefix
 * @returns {Promise<FolderFacts>}
 */
async function inspectFolder(store, prefix) {
    const { count, revision } = await store.list({ prefix, limit: 1, longest: 1 });
    const { revertible = false, expiring = 0 } = store.hasHistory ? await queryObject({ op: "revertible", prefix }) : {};
    return { count, revision, revertible, expiring };
}

/**
 * Returns the paragraphs on whether the deletion of a folder can be reverted.
 * @param {KeyStore} store
 * @param {FolderFacts} facts
 */
function describeRevertibility(store, { revertible, expiring }) {
    if (!store.hasHistory) return [makeNote("bad", make("b", {}, "This cannot be reverted."))];
    if (!revertible) {
        // The query errs on the safe side.
        const cause = " The folder may be too large for the history of keys.";
        return [makeNote("bad", make("b", {}, "Assume that this cannot be reverted."), cause)];
    }
    const loss = `${plural(expiring, "key has", "keys have")} a TTL, and would not come back.`;
    const words = make("p", {}, "You can revert it under Recent changes, until newer changes displace it.");
    return expiring > 0 ? [words, makeNote("warn", loss)] : [words];
}

/**
 * Deletes as many keys as the user has confirmed, or none. Resolves to null if the user has cancelled.
 * @param {KeyStore} store
 * @param {string} prefix
 * @returns {Promise<?DialogOutcome>}
 */
export async function reviewFolderDeletion(store, prefix) {
    const dialog = new ActionDialog(`Delete all keys in ${store.label(prefix)}`);
    /** @type {?DialogOutcome} */
    let outcome = null;
    /** @param {FolderFacts} facts */
    const askAgain = (facts) => show(facts, makeNote("warn", "Nothing was deleted, because the folder has changed."));
    /** @param {FolderFacts} facts @param {...HTMLElement} notes */
    const show = (facts, ...notes) => {
        const { count } = facts;
        const request = store.deleteFolderRequest(prefix, facts);
        const words = make("p", {}, `This deletes ${plural(count, "key")}, including those in subfolders.`);
        const plan = [words, ...describeRevertibility(store, facts), showCommand(request)];
        dialog.body.replaceChildren(...notes, ...(count > 0 ? plan : [make("p", {}, "The folder has no keys.")]));
        const write = async () => {
            const now = await inspectFolder(store, prefix);
            if (now.count !== count || now.expiring > facts.expiring || (facts.revertible && !now.revertible)) {
                if (!isInDoubt(request)) return askAgain(now);
                const note = makeNote("warn", "The folder has changed, perhaps through the first attempt.");
                if (now.count > 0) return show(now, note); // Otherwise the retry only fetches the result of that attempt.
            }
            if (!dialog.node.open) return;
            const result = await runWrite(request);
            if (result === null) return askAgain(await inspectFolder(store, prefix));
            if (result.isOmitted) throw new Error("The node has not kept the result. Cancel, and check the folder.");
            const { deleted = 0 } = result.responses?.[0].response_delete_range ?? result;
            outcome = { tone: "fine", words: `Deleted ${plural(Number(deleted), "key")}.` };
            dialog.node.close();
        };
        dialog.offer(count > 0 ? `Delete ${plural(count, "key")}` : null, write, true);
    };
    dialog.run(async () => show(await inspectFolder(store, prefix)));
    await dialog.closed;
    return outcome;
}
