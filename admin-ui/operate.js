// The tab Operate: a form for every action that changes the cluster, one at a time. The outcome is the node's own response.

import { actions, confirmAction, describeMember, describeProgress, makeStartCommand } from "./actions.js";
import { AnswerView } from "./answer.js";
import { copyText, element, make, setText } from "./dom.js";
import { saveFile } from "./download.js";
import { shellQuote } from "./format.js";
import { hostOf, shortId } from "./names.js";
import { may, principal } from "./principal.js";
import { newestConfiguration } from "./verdict.js";

// A little longer than the longest time-out of the API, so that the node's answer comes first.
const giveUpMs = 63000;
const tickMs = 1000;

// The fields that each action needs, and the members that it can apply to.
const forms = {
    add: { fields: ["id", "url", "role"] },
    promote: { fields: ["member"], members: ({ learners }) => learners },
    remove: { fields: ["member"], members: ({ learners, voters }) => [...voters, ...learners] },
    transfer: { fields: ["member"], members: ({ voters }, leader) => voters.filter((one) => one.id !== leader) },
    snapshot: { fields: [] },
    download: { fields: [] },
};

export class OperateBox {
    constructor(section) {
        this.view = new AnswerView(section, giveUpMs, element("operate-exchange"));
        this.form = section.querySelector("form");
        this.action = element("action");
        this.inputs = { id: element("member-id"), member: element("member"), url: element("member-url"), role: element("member-role") };
        this.cluster = null;
        this.form.addEventListener("submit", (event) => {
            event.preventDefault();
            this.ask();
        });
        this.inputs.id.addEventListener("input", () => {
            this.typed = true;
        });
        this.form.addEventListener("input", () => {
            this.action.value ||= "add"; // A list can be left without a choice.
            if (!this.view.busy) this.view.clear();
            this.update();
        });
        document.addEventListener("principal", () => this.update());
        element("join-copy").addEventListener("click", () => copyText(element("join-line"), element("join-copy")));
        this.update();
    }

    values() {
        return {
            id: Number(this.inputs[this.action.value === "add" ? "id" : "member"].value),
            url: this.inputs.url.value.trim(),
            role: this.inputs.role.value,
        };
    }

    // Returns the argument of the action's functions. An action without fields applies to this page's node.
    describeTarget() {
        const values = forms[this.action.value].fields.length > 0 ? this.values() : { id: this.selfId };
        return { ...describeMember(this.cluster ?? {}, values.id, this.selfId), ...values };
    }

    // The next free id is offered until somebody writes another; identical nodes choose theirs themselves.
    see(cluster, selfId) {
        [this.cluster, this.selfId] = [cluster, selfId];
        if (cluster.nodes.some((node) => node.status?.open_urls)) setText(element("join").firstElementChild, "Add the member with this command, and start it with the settings that it prints:");
        setText(element("join-line"), this.joinLine());
        const next = Math.max(...cluster.nodes.map((node) => node.id)) + 1;
        const offered = next < 10000 ? String(next) : "";
        if (this.typed || this.inputs.id.value === offered) return this.offerMembers();
        this.inputs.id.value = offered;
        this.update();
    }

    // Nobody is chosen before somebody chooses.
    offerMembers() {
        const { members = () => [] } = forms[this.action.value];
        const configuration = newestConfiguration(this.cluster?.nodes ?? []);
        const ids = configuration ? members(configuration, this.cluster.leader).map((one) => String(one.id)) : [];
        const list = this.inputs.member;
        if ([...list.options].map((one) => one.value).join() === ["", ...ids].join()) return;
        const chosen = list.value;
        const none = make("option", { value: "" }, ids.length > 0 ? "choose …" : "none");
        list.replaceChildren(none, ...ids.map((id) => make("option", { value: id }, `node ${shortId(id)}, ${hostOf(id)}`)));
        list.value = ids.includes(chosen) ? chosen : "";
    }

    // Returns the command that starts a node which adds itself.
    joinLine() {
        const { id, url, role } = this.values();
        const { nodes = [], leader } = this.cluster ?? {};
        const member = nodes.find((node) => node.id === leader) ?? nodes.find((node) => node.reachable);
        // Only a node with etcd's options reports open_urls. Its members are added before they start.
        if (member?.status?.open_urls) return `etcdctl member add NAME --peer-urls ${shellQuote(url || "http://NEW-NODE:2380")}${role === "learner" ? " --learner" : ""}`;
        return makeStartCommand(id || "ID", url || "http://NEW-NODE:8001", member, ...(role === "learner" ? ["--learner"] : []));
    }

    // A field that the action does not need is disabled, which also hides it.
    update() {
        const { fields } = forms[this.action.value];
        this.offerMembers();
        setText(element("action-words"), this.action.selectedOptions[0].title);
        for (const [name, input] of Object.entries(this.inputs)) input.disabled = !fields.includes(name);
        element("join").hidden = this.action.value !== "add";
        setText(element("join-line"), this.joinLine());
        element("operate-barred").hidden = !principal() || may("admin");
        // The command of a response that is shown stays the one that was sent.
        const action = actions[this.action.value];
        if (!("used" in this.view.result.dataset)) this.view.showRequest(action.request(this.describeTarget()), "", action.options);
    }

    async ask() {
        if (this.view.busy) return;
        const [action, target] = [actions[this.action.value], this.describeTarget()];
        if (await confirmAction(action, target)) this.send(action, target);
    }

    async send(action, target) {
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
