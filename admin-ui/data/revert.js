// The dialog of a revert: its dry run, and then its result.

import { make } from "../dom.js";
import { dateAndTime, number, plural } from "../format.js";
import { isInDoubt, makeProposal, runWrite } from "./client.js";
import { ActionDialog, showCommand } from "./review.js";
import { makeHint, makeNote } from "./show.js";

const limitWords =
    "A revert does not undo the command add. It neither brings back nor deletes a key with a TTL, " +
    "but may overwrite it with an earlier value that never expires.";
const finalWords = "It may not be possible to undo this revert: it may be too large for the history of keys.";
const changedWords = "Nothing was reverted, because more keys have changed.";
const retryWords = "Keys have changed, perhaps through the first attempt.";

/** @param {WriteResult} result */
const countKeys = ({ restored, deleted }) => restored + Number(deleted);

/** @param {WriteResult} plan */
const identifyPlan = ({ restored, deleted, keys }) => JSON.stringify([restored, deleted, keys]);

/**
 * Returns a list of names, which are the first of `count` keys.
 * @param {KeyStore} store
 * @param {string} label
 * @param {string[]} ids
 * @param {number} count
 */
function listKeys(store, label, ids, count) {
    const rows = ids.map((id) => make("li", {}, make("bdi", {}, store.label(id))));
    if (count > ids.length) rows.push(make("li", { class: "hint" }, `and ${number(count - ids.length)} more`));
    return make("ul", { class: "key-names well mono", tabindex: "0", "aria-label": label }, ...rows);
}

/**
 * Returns the keys that a revert changes, those that it skips, and its limits.
 * @param {KeyStore} store
 * @param {WriteResult} result
 */
function showKeys(store, result) {
    const { keys, skipped, skipped_count: count } = result;
    const parts = keys.length > 0 ? [listKeys(store, "Reverted keys", keys, countKeys(result))] : [];
    if (skipped) {
        const words = `Changes with a TTL or by add are not undone. That may affect ${plural(count, "key")}:`;
        parts.push(makeNote("warn", words), listKeys(store, "Skipped keys", skipped, count));
    }
    if (result.revertible === false) parts.push(makeNote("bad", finalWords));
    return [...parts, makeHint(limitWords)];
}

/** @param {WriteResult} plan */
function describePlan(plan) {
    if (countKeys(plan) === 0) return "There is nothing to revert.";
    return `It will restore ${plural(plan.restored, "key")} and delete ${plural(plan.deleted, "key")}.`;
}

class RevertDialog extends ActionDialog {
    isSent = false;

    /** @param {KeyStore} store @param {KeyRange} range @param {KeyChange} change */
    constructor(store, range, change) {
        const folder = range.prefix ? `all keys in ${store.label(range.prefix)}` : "all keys of the cluster";
        super(`Revert ${"key" in range ? store.label(range.key) : folder}`);
        this.store = store;
        this.command = { op: "revert", ...range, ...(range.prefix === "" && { all: true }), before: change.index };
        const start = `index ${number(change.index)} (${dateAndTime(change.utcMs)})`;
        this.scope = make("p", {}, `This undoes the changes at ${start} and all later ones, by any author.`);
        this.run(async () => this.showPlan(await this.runDry()));
    }

    runDry() {
        return runWrite(makeProposal(JSON.stringify({ ...this.command, dry_run: true })));
    }

    /** @param {WriteResult} plan @param {...HTMLElement} notes */
    showPlan(plan, ...notes) {
        const request = makeProposal(JSON.stringify(this.command));
        const count = countKeys(plan);
        const counts = make("p", {}, make("b", {}, describePlan(plan)));
        this.body.replaceChildren(...notes, this.scope, counts, ...showKeys(this.store, plan), showCommand(request));
        this.offer(count > 0 ? `Revert ${plural(count, "key")}` : null, () => this.write(request, plan), true);
    }

    /** @param {DataRequest<string>} request @param {WriteResult} confirmed The dry run that the user has seen. */
    async write(request, confirmed) {
        const isRetry = isInDoubt(request);
        // If no key can be reverted now, a retry only fetches the result of the first attempt.
        const plan = await this.runDry().catch((error) => (isRetry && error.status === 422 ? null : Promise.reject(error)));
        const hasBecomeFinal = plan?.revertible === false && confirmed.revertible !== false;
        if (hasBecomeFinal || (plan && identifyPlan(plan) !== identifyPlan(confirmed))) {
            if (!isRetry) return this.showPlan(plan, makeNote("warn", changedWords));
            if (countKeys(plan) > 0) return this.showPlan(plan, makeNote("warn", retryWords));
        }
        if (!this.node.open) return;
        this.isSent = true;
        const result = await runWrite(request);
        if (result.isOmitted) throw new Error("The node has not kept the result. Cancel, and check the changes.");
        const words = `Restored ${plural(result.restored, "key")} and deleted ${plural(result.deleted, "key")}.`;
        this.body.replaceChildren(make("div", { role: "alert" }, makeNote("fine", words)), ...showKeys(this.store, result));
        this.offer(null);
        this.cancel.textContent = "Close";
        this.cancel.focus();
    }
}

/**
 * Reverts the range to its state before `change`, if the user confirms the dry run. Resolves to true if the revert was
 * sent. The dialog closes if the login changes or ends.
 * @param {KeyStore} store
 * @param {KeyRange} range
 * @param {KeyChange} change
 */
export async function reviewRevert(store, range, change) {
    const dialog = new RevertDialog(store, range, change);
    const close = () => dialog.node.close();
    document.addEventListener("principal", close);
    await dialog.closed;
    document.removeEventListener("principal", close);
    return dialog.isSent;
}
