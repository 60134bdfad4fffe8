// The tab Operate: the actions that have no member to apply to. The others are in the menu of each node.

import { actions, confirmAction, describeMember, describeProgress, describeRole, findObstacle, giveUpMs, updateConfirmation } from "./actions.js";
import { AnswerView } from "./answer.js";
import { element, say } from "./dom.js";
import { saveFile } from "./download.js";
import { markSent } from "./leave.js";
import { findPlatform, hasEtcdOptions } from "./platform.js";
import { may, principal } from "./principal.js";
import { fillSteps, TaskSteps } from "./steps.js";
import { isStopped } from "./verdict.js";

const tickMs = 1000;

const isLoopback = (url) => /^https?:\/\/(127\.0\.0\.1|localhost)[:/]/.test(url);
const listRemoved = (nodes) => nodes.flatMap(({ status }) => status?.removed_members ?? []);

export class OperateBox {
    constructor(section) {
        this.view = new AnswerView(section, giveUpMs, element("operate-exchange"));
        this.form = section.querySelector("form");
        this.submit = this.form.querySelector(".primary");
        this.action = element("action");
        this.inputs = ["id", "url", "role", "name"].map((name) => element(`member-${name}`));
        this.cluster = { nodes: [] };
        this.isSeen = false; // The user may have started a node with the suggested ID, so the suggestion stays.
        this.steps = new TaskSteps((steps) => {
            fillSteps(element("join"), steps);
            if (this.action.value === "add") element("join").querySelector("code")?.setAttribute("id", "join-line");
        });
        this.form.addEventListener("submit", (event) => {
            event.preventDefault();
            this.ask();
        });
        this.form.addEventListener("input", ({ target }) => {
            this.action.value ||= "add"; // A list can be left without a choice.
            if (target === this.action) this.steps.clear();
            if (!this.view.busy) this.view.clear();
            this.update();
        });
        element("add-another").addEventListener("click", () => this.startOver());
        document.addEventListener("principal", () => {
            this.steps.clear();
            this.update();
        });
        this.update();
    }

    // Returns the argument of the action's functions: the new node, or this page's node.
    describeTarget() {
        const [id, url, role, name] = this.inputs.map((input) => input.value.trim());
        return { ...describeMember(this.cluster, this.action.value === "add" ? Number(id) : this.selfId, this.selfId), url, role, name };
    }

    see(cluster, selfId) {
        [this.cluster, this.selfId] = [cluster, selfId];
        const [id] = this.inputs;
        const isRemoved = listRemoved(cluster.nodes).includes(Number(id.defaultValue));
        if (!this.isSeen || (isRemoved && !describeMember(cluster, Number(id.defaultValue)).isMember)) this.suggest();
        this.isSeen ||= cluster.leader > 0 && id.checkVisibility();
        this.update();
    }

    // Suggests an ID that no node has had, unless the nodes generate theirs, and on loopback a port beyond those of removed
    // nodes. A default never replaces typed text.
    suggest() {
        const { nodes } = this.cluster;
        const [id, url] = this.inputs;
        const last = Math.max(0, ...nodes.map((node) => node.id));
        const next = Math.max(last, ...listRemoved(nodes)) + 1;
        if (next >= 10000) return;
        id.defaultValue = next;
        const port = Math.max(0, ...nodes.map((node) => node.url.match(/:(\d+)/)?.[1] ?? 8000)) + next - last;
        if (isLoopback(nodes[0]?.url) && !hasEtcdOptions(nodes)) url.defaultValue = `${nodes[0].url.split(":")[0]}://127.0.0.1:${port}`;
    }

    startOver() {
        this.form.reset();
        markSent(this.form, true);
        this.suggest();
        if (!this.view.busy) this.view.clear();
        this.update();
        this.inputs[1].focus();
    }

    // Returns why the node of the form is no new one, or "".
    describeMembership(target) {
        const { nodes } = this.cluster;
        const owner = nodes.find(({ url }) => url === target.url.replace(/\/$/, ""));
        const byId = this.inputs[0].disabled ? undefined : nodes.find(({ id }) => id === target.id);
        const member = byId ?? owner;
        if (!member) return "";
        const standing = describeMember(this.cluster, member.id);
        if (!standing.isMember) return "";
        const promotion = standing.isLearner && target.role === "voter" && !standing.isPromoted ? " Its menu has “Make voter”." : "";
        return `Node ${member.id} has already joined. This member is ${describeRole(standing)} at ${member.url}.${promotion}`;
    }

    update() {
        const [action, target] = [actions[this.action.value], this.describeTarget()];
        const [isAdding, isEtcd] = [action === actions.add, hasEtcdOptions(this.cluster.nodes)];
        const isManaged = findPlatform(this.cluster.nodes) !== "";
        // A disabled field is also hidden.
        for (const input of this.inputs) input.disabled = !isAdding || isManaged || input.id === (isEtcd ? "member-id" : "member-name");
        const membership = isAdding && !isManaged ? this.describeMembership(target) : "";
        element("add-stopped").hidden = !isAdding || !isStopped(this.cluster);
        element("add-member").hidden = membership === "";
        say("add-member-words", membership);
        this.submit.disabled = membership !== "" || !element("add-stopped").hidden;
        // With etcd's options, the new member needs the settings that etcdctl prints, so the page sends nothing. Under compose
        // and Helm, and with a bundle, the commands do it all.
        this.submit.hidden = isAdding && (isEtcd || isManaged);
        // A request for a member would change its role, so it is not offered to copy.
        const isSent = "used" in this.view.result.dataset;
        element("operate-exchange").hidden = this.submit.hidden || (membership !== "" && !isSent);
        this.inputs[1].placeholder = isEtcd ? "http://HOST:2380" : `http://node${this.inputs[0].value}:8001`;
        say("member-url-label", isEtcd ? "Peer URL" : "URL");
        say("action-words", this.action.selectedOptions[0].title);
        element("operate-barred").hidden = !principal() || may("admin");
        // The command of a response that is shown stays the one that was sent.
        if (!isSent) this.view.showRequest(action.request(target), "", action.options);
        this.updateSteps(action);
        updateConfirmation();
    }

    updateSteps({ task }) {
        if (!task || !may("admin") || this.submit.disabled || this.cluster.nodes.length === 0) return this.steps.clear();
        const facts = this.inputs.filter((input) => !input.disabled).map((input) => [input.id.replace("member-", ""), input.value.trim()]);
        return this.steps.update(task, Object.fromEntries(facts), this.cluster);
    }

    async ask() {
        const action = actions[this.action.value];
        if (this.view.busy || this.submit.hidden || this.submit.disabled) return;
        if (!(await confirmAction(action, () => this.describeTarget(), findObstacle))) return;
        const target = this.describeTarget();
        const request = action.request(target);
        const started = performance.now();
        let loaded = "";
        const follow = () => {
            const seconds = Math.round((performance.now() - started) / 1000);
            this.view.show("idle", "in progress", `${seconds} s so far. ${action.follows ? describeProgress(this.cluster, target.id) : loaded}`.trim(), "");
        };
        this.view.showRequest(request, "", action.options);
        follow();
        const timer = setInterval(follow, tickMs);
        const save = (response, guard) =>
            saveFile(response, (words) => {
                guard();
                loaded = words;
            });
        const isDownload = request.method === "GET";
        await this.view.send(request, !isDownload, isDownload ? save : undefined, () => clearInterval(timer));
    }
}
