// The box that changes the cluster: one action at a time, asked about before it is sent, followed while it runs, and
// shown as the curl line that does the same. The outcome is the node's own answer.

import { AnswerView } from "./answer.js";
import { copyText, element, make, say, setText } from "./dom.js";
import { saveFile } from "./download.js";
import { curlLine, shellQuote } from "./format.js";
import { findLeader } from "./majority.js";
import { hostOf, shortId } from "./names.js";
import { authorization, hasToken } from "./token.js";
import { newestConfiguration } from "./verdict.js";

// A little longer than the longest time-out of the API, so that the node's answer comes first.
const giveUpMs = 63000;
const tickMs = 1000;

// fields: what the action needs; members: whom it can be about; ask: the question before it is sent; request: [method, path, body or null].
const actions = {
    add: {
        fields: ["id", "url", "role"],
        ask: ({ id, url, role }) => `Add node ${id} at ${url} as a ${role}? It must run with --join.`,
        request: ({ id, url, role }) => ["POST", "v1/members", { id, url, ...(role === "learner" && { role }) }],
    },
    promote: {
        fields: ["member"],
        members: ({ learners }) => learners,
        ask: ({ id }) => `Make node ${id} a voter?`,
        request: ({ id }) => ["POST", `v1/members/${id || "ID"}/promote`, null],
    },
    remove: {
        fields: ["member"],
        members: ({ learners, voters }) => [...voters, ...learners],
        ask: ({ id }) => `Remove node ${id} from the cluster? It will no longer count towards a majority.`,
        request: ({ id }) => ["DELETE", `v1/members/${id || "ID"}`, null],
    },
    transfer: {
        fields: ["member"],
        members: ({ voters }, leader) => voters.filter((one) => one.id !== leader),
        ask: ({ id }) => `Transfer leadership to node ${id}?`,
        request: ({ id }) => ["POST", "v1/leader/transfer", { to: id }],
    },
    snapshot: {
        fields: [],
        ask: () => "Take a snapshot on this node now? The log is compacted up to it.",
        request: () => ["POST", "v1/snapshot", null],
    },
    download: {
        fields: [],
        ask: () => "Download a backup of the whole state from this node?",
        request: () => ["GET", "v1/snapshot", null],
    },
};

export class OperateBox {
    constructor(section) {
        this.view = new AnswerView(section, giveUpMs);
        this.form = section.querySelector("form");
        this.action = element("action");
        this.inputs = { id: element("member-id"), member: element("member"), url: element("member-url"), role: element("member-role") };
        this.dialog = element("sure");
        this.cluster = null;
        this.form.addEventListener("submit", (event) => {
            event.preventDefault();
            this.ask();
        });
        this.inputs.id.addEventListener("input", () => {
            this.typed = true;
        });
        this.form.addEventListener("input", () => this.update());
        element("sure-no").addEventListener("click", () => this.dialog.close());
        element("sure-yes").addEventListener("click", (event) => {
            // The question may come up under the pointer: the second half of a double click is no answer to it.
            if (event.detail > 1) return;
            this.dialog.close();
            this.send();
        });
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

    request() {
        return actions[this.action.value].request(this.values());
    }

    // The next free id is offered until somebody writes another; identical nodes choose theirs themselves.
    see(cluster) {
        this.cluster = cluster;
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
        const { members = () => [] } = actions[this.action.value];
        const configuration = newestConfiguration(this.cluster?.nodes ?? []);
        const ids = configuration ? members(configuration, this.cluster.leader).map((one) => String(one.id)) : [];
        const list = this.inputs.member;
        if ([...list.options].map((one) => one.value).join() === ["", ...ids].join()) return;
        const chosen = list.value;
        const none = make("option", { value: "" }, ids.length > 0 ? "choose …" : "none");
        list.replaceChildren(none, ...ids.map((id) => make("option", { value: id }, `node ${shortId(id)}, ${hostOf(id)}`)));
        list.value = ids.includes(chosen) ? chosen : "";
    }

    // What starts a node that adds itself. The URL is only known once somebody has written it. A port that others reach needs tokens,
    // or the word that it needs none.
    joinLine() {
        const { id, url, role } = this.values();
        const address = url || "http://NEW-NODE:8001";
        const port = address.match(/:(\d+)\/?$/)?.[1] ?? (address.startsWith("https:") ? 443 : 80);
        const isLocal = /^https?:\/\/127\.0\.0\.1[:/]/.test(address);
        const { nodes = [], leader } = this.cluster ?? {};
        const member = nodes.find((node) => node.id === leader) ?? nodes.find((node) => node.reachable);
        // Only a node with etcd's options reports open_urls. Its members are added before they start.
        if (member?.status?.open_urls) return `etcdctl member add NAME --peer-urls ${shellQuote(url || "http://NEW-NODE:2380")}${role === "learner" ? " --learner" : ""}`;
        const machine = member?.status?.machine.split("-")[0];
        const options = ["--id", id || "ID", "--listen", `${isLocal ? "127.0.0.1" : "0.0.0.0"}:${port}`, "--advertise", address, "--data-dir", "/var/lib/raftd", "--join", member?.url ?? "URL-OF-A-MEMBER"];
        if (["etcd", "register"].includes(machine)) options.push("--machine", machine);
        if (hasToken()) options.push("--token-file", "/etc/raftd/tokens");
        else if (!isLocal) options.push("--insecure");
        if (role === "learner") options.push("--learner");
        return ["raftd", ...options.map((one) => shellQuote(String(one)))].join(" ");
    }

    // A field that the action does not need keeps its place, so that nothing moves; it is only disabled.
    update() {
        const { fields } = actions[this.action.value];
        this.offerMembers();
        this.inputs.id.parentElement.hidden = fields.includes("member");
        this.inputs.member.parentElement.hidden = !fields.includes("member");
        for (const [name, input] of Object.entries(this.inputs)) input.disabled = !fields.includes(name);
        element("join").hidden = this.action.value !== "add";
        setText(element("join-line"), this.joinLine());
        const [method, path, body] = this.request();
        const verb = method === "GET" ? " -f -OJ" : ` -X ${method}`;
        setText(this.view.curl, curlLine(new URL(path, document.baseURI).href, body && JSON.stringify(body), hasToken(), {}, verb));
    }

    ask() {
        if (this.view.busy) return;
        say("sure-question", actions[this.action.value].ask(this.values()));
        say("sure-curl", this.view.curl.textContent);
        this.dialog.showModal();
    }

    async send() {
        if (this.view.busy) return;
        const [method, path, body] = this.request();
        const { id } = this.values();
        const started = performance.now();
        // Nobody waits for the log of who is removed.
        const follows = this.action.value !== "remove" && actions[this.action.value].fields.length > 0;
        let loaded = "";
        const follow = () => {
            const seconds = Math.round((performance.now() - started) / 1000);
            this.view.show("idle", "in progress", `${seconds} s so far.${follows ? progressWords(this.cluster, id) : loaded}`, "");
        };
        follow();
        const timer = setInterval(follow, tickMs);
        const save = (response, guard) =>
            saveFile(response, (words) => {
                guard();
                loaded = ` ${words}`;
            });
        const read = method === "GET" ? save : undefined;
        const sent = { method, headers: authorization(), body: body && JSON.stringify(body) };
        await this.view.run(path, sent, method !== "GET", read, () => clearInterval(timer));
    }
}

// How far a member is on its way, as the leader of the last picture sees it.
function progressWords(cluster, id) {
    const status = findLeader(cluster?.nodes ?? [])?.status;
    const peer = status?.peers.find((one) => one.id === id);
    if (!peer) return "";
    if (peer.state === "snapshot") return ` Node ${id} is receiving a snapshot: ${Math.floor(peer.snapshot_percent ?? 0)} %.`;
    const lag = Math.max(0, status.last_index - peer.match_index);
    return lag > 0 ? ` Node ${id} is ${lag} entries behind.` : ` Node ${id} has the whole log.`;
}
