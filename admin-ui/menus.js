// The menu of each node, and the outcome of the action that was chosen from it.

import { actions, confirmAction, describeMember, describeProgress, findObstacle, giveUpMs } from "./actions.js";
import { AnswerView } from "./answer.js";
import { element, make, say, setText } from "./dom.js";
import { needed } from "./majority.js";
import { withNames } from "./names.js";
import { showDialog } from "./parts.js";
import { findPlatform, hasEtcdOptions } from "./platform.js";
import { may } from "./principal.js";
import { fetchSteps, fillSteps, TaskSteps } from "./steps.js";

/** @typedef {import("./actions.js").Action} Action */

export class NodeMenus {
    constructor() {
        this.box = element("action-outcome");
        this.view = new AnswerView(this.box, giveUpMs, element("action-exchange"));
        this.box.lastElementChild.before(this.view.result);
        /** @type {?() => void} */
        this.onUpdate = null; // Set while an action is in progress, and while its success is shown.
        /** @type {?() => void} */
        this.onReplacementUpdate = null; // Set while the dialog "Replace" is open.
        element("action-close").addEventListener("click", () => {
            this.box.hidden = true;
            element("nodes-title").focus();
        });
    }

    /**
     * @param {Cluster} cluster
     * @param {number} selfId
     */
    see(cluster, selfId) {
        this.cluster = cluster;
        this.selfId = selfId;
        this.onUpdate?.();
        this.onReplacementUpdate?.();
    }

    /** @param {number} id */
    describe(id) {
        return describeMember(this.cluster, id, this.selfId);
    }

    /**
     * Returns the menu items that the token may use and that the node's state allows.
     * @param {number} id
     * @returns {MenuItem[]}
     */
    listItems(id) {
        if (!may("admin")) return [];
        const member = this.describe(id);
        const obstacle = member.hasMajority ? "" : "Needs a majority";
        /** @param {Action} action */
        const offer = (action) => {
            const item = { words: `${action.verb} …`, danger: action.isDangerous, act: () => this.run(action, id) };
            return action.isPossible(member) ? [{ ...item, obstacle: action.isSentInOutage ? "" : obstacle }] : [];
        };
        const replace = { words: "Replace …", act: () => this.replace(id), obstacle };
        const harmless = [actions.transfer, actions.promote, actions.snapshot].flatMap(offer);
        const removal = member.platform === "helm" ? [] : offer(actions.remove); // The chart would add the member again.
        return [...harmless, ...(actions.remove.isPossible(member) ? [replace] : []), ...removal];
    }

    /**
     * @param {Action} action
     * @param {number} id
     */
    async run(action, id) {
        if (this.view.busy) {
            return showDialog("Another action is in progress", [make("p", {}, "Wait for its outcome, below the nodes.")]);
        }
        if (!(await confirmAction(action, () => this.describe(id), findObstacle))) return;
        const member = this.describe(id);
        const name = withNames(`node ${id}`);
        const request = action.request(member);
        const cleanup = action.task && fetchSteps(action.task, { id });
        say("action-title", `${action.verb}: ${name}`);
        fillSteps(element("action-cleanup"), []);
        this.view.showRequest(request);
        this.onUpdate = () =>
            this.view.show("idle", "in progress", action.follows ? describeProgress(this.cluster, id) : "", "");
        this.onUpdate();
        this.box.hidden = false;
        this.box.focus(); // The menu may disappear with its node.
        let result = {};
        /** @param {Response} response */
        const read = async (response) => {
            result = await response.clone().json();
            if (cleanup) fillSteps(element("action-cleanup"), (await cleanup).steps);
            return response.text();
        };
        const response = await this.view.send(request, true, read, () => (this.onUpdate = null));
        if (!response?.ok) return;
        // A removed node has lost its name by now.
        say("action-title", action.done({ ...member, id: name.slice("node ".length) }, result));
        if (action.holds) this.hideWhenOutdated(() => action.holds(this.describe(id)));
    }

    /**
     * Hides the outcome once a later change has undone it. The stream may report the action after its response.
     * @param {() => boolean} holds
     */
    hideWhenOutdated(holds) {
        let hasHeld = holds();
        this.onUpdate = () => {
            if (hasHeld && !holds()) this.box.hidden = true;
            hasHeld ||= holds();
        };
    }

    /**
     * A node is replaced when its successor starts, so the dialog sends nothing. It has the steps, and shows the progress.
     * @param {number} id
     */
    async replace(id) {
        const old = this.cluster.nodes.find((node) => node.id === id);
        const [platform, isEtcd] = [findPlatform(this.cluster.nodes), hasEtcdOptions(this.cluster.nodes)];
        const url = make("input", { type: "url", value: old.url, autocomplete: "off" });
        const urlField = platform || isEtcd ? "" : make("label", { class: "field" }, "URL of the new node", url);
        const list = make("div", { class: "advice task" });
        const steps = new TaskSteps((found) => fillSteps(list, found));
        const progress = make("p", { class: "note", role: "status" });
        let wasDown = false;
        this.onReplacementUpdate = () => {
            wasDown ||= !this.describe(id).isUp;
            const [tone, words] = this.describeReplacement(old, wasDown);
            progress.dataset.tone = tone;
            setText(progress, words);
            // The chart's command deletes the data, so it is gone once the node is back, and while the cluster needs it.
            list.hidden = platform === "helm" && ["fine", "bad"].includes(tone);
            // During its replacement, the node is no member for a moment.
            if (!this.describe(id).isMember) return;
            steps.update("replace", { id, url: urlField && url.value.trim() }, this.cluster);
        };
        url.addEventListener("input", this.onReplacementUpdate);
        this.onReplacementUpdate();
        const words =
            `The new node takes over the ${isEtcd ? "name" : "ID"}, and gets the data from the leader. ` +
            "The old one can never rejoin with its data.";
        await showDialog(withNames(`Replace node ${id}`), [make("p", {}, words), urlField, list, progress]).closed;
        this.onReplacementUpdate = null;
    }

    /**
     * Returns [tone, words].
     * @param {ClusterNode} old
     * @param {boolean} wasDown
     * @returns {[Tone, string]}
     */
    describeReplacement(old, wasDown) {
        const { id, isUp, isVoter, others, running, platform } = this.describe(old.id);
        const before = old.known?.incarnation;
        const now = this.cluster.nodes.find((node) => node.id === id)?.status?.incarnation;
        const isReplaced = isUp && before && before !== now;
        if (isReplaced) return ["fine", `The new node ${id} has joined. ${describeProgress(this.cluster, id)}`];
        if (isUp && wasDown) return ["fine", `Node ${id} is reachable again. ${describeProgress(this.cluster, id)}`];
        // A node that has lost files, or holds another history, runs but cannot pass the data on.
        const sound = this.cluster.nodes.filter(({ id: one, status }) =>
            running.includes(one) && !status.disk?.files_deleted && !status.contradicted_at);
        const spare = sound.length - needed(isVoter ? [...others, id] : others);
        if (spare < 0 && isUp) {
            const why = "the other voters have no majority without it, so writes would stop and it could not be replaced";
            if (platform === "helm") return ["bad", `Do not replace it: ${why}. Follow the advice in the overview first.`];
            return ["bad", `Do not stop it: ${why}. Add or start another voter first.`];
        }
        if (spare < 0) {
            const cure = "Follow the advice in the overview first.";
            return ["bad", `The other voters have no majority, so no node can be replaced. ${cure}`];
        }
        if (!isUp) return ["idle", "Waiting for the new node."];
        const risk = " From its stop until the new node has caught up, one more failure stops all writes.";
        return ["warn", `Node ${id} still runs.${isVoter && spare === 0 ? risk : ""}`];
    }
}
