// The panel Tokens of the tab Operate: lists, creates and revokes tokens.
//
// The secret of a new token is only in one element of the document. Any change of the login removes it.

import { confirmAction, giveUpMs } from "./actions.js";
import { AnswerView, problemWords } from "./answer.js";
import { element, make, setText } from "./dom.js";
import { number } from "./format.js";
import { makeButton, makeCommand, makeTable } from "./parts.js";
import { may, principal } from "./principal.js";
import { fetchApi } from "./token.js";

const rowsMax = 100;
const columns = ["ID", "Name", "Role", "Source", "Expires", "Last used", "Action"];

/** @param {string} id */
const field = (id) => /** @type {HTMLInputElement} */ (element(id));

/**
 * @param {?string} time In the form of RFC 3339.
 * @param {string} otherwise
 */
const formatTime = (time, otherwise) => (time ? new Date(time).toLocaleString() : otherwise);

/** @type {import("./actions.js").Action<Api.ListedToken>} */
const revocation = {
    verb: "Revoke",
    isDangerous: true,
    title: ({ id, name }) => `Revoke the token ${id}${name ? ` (${name})` : ""}?`,
    words: ({ role }) => (role === "peer" ? "A peer token can be revoked only in the token files." :
        "Every node rejects it from now on, and ends its open requests. This cannot be undone."),
    warning: ({ id, role }) => {
        if (role === "peer") return "Add another peer token to the token file of each node, then delete this one's line.";
        return id === principal()?.token_id ? "This page is logged in with that token." : "";
    },
    isBarred: ({ role }) => role === "peer",
    request: ({ id }) => ({ method: "DELETE", path: `v1/tokens/${encodeURIComponent(id)}` }),
};

export class TokenList {
    /** @param {HTMLElement} section */
    constructor(section) {
        this.section = section;
        this.form = section.querySelector("form");
        this.view = new AnswerView(section, giveUpMs, element("tokens-exchange"));
        /** @type {Api.ListedToken[]} */
        this.tokens = [];
        this.logins = 0; // Counts the changes of the login, so that a late response to an earlier one is dropped.
        this.loads = 0;
        this.form.addEventListener("submit", (event) => {
            event.preventDefault();
            this.create();
        });
        this.form.addEventListener("input", () => this.view.busy || this.showRequest());
        element("tokens-filter").addEventListener("input", () => this.drawTable());
        element("tokens-refresh").addEventListener("click", () => this.load());
        document.addEventListener("principal", () => this.onLogin());
        addEventListener("pagehide", () => this.hideSecret());
    }

    onLogin() {
        this.logins += 1;
        this.tokens = [];
        this.hideSecret();
        element("tokens-table").replaceChildren();
        // Without a token file, and with etcd's users, the cluster issues no tokens.
        this.section.hidden = !may("admin") || principal().credential === "none" || Boolean(principal().user);
        this.showRequest();
        this.load();
    }

    // Fetches the list if the panel can be seen.
    async load() {
        const started = ++this.loads;
        if (this.section.hidden || !["operate", "all"].includes(document.body.dataset.place)) return;
        let problem = "";
        let tokens = [];
        try {
            const response = await fetchApi("v1/tokens");
            if (response.ok) ({ tokens } = await response.json());
            else problem = problemWords(await response.text(), false) || `The status is ${response.status}.`;
        } catch {
            problem = "This node does not respond.";
        }
        if (started !== this.loads) return;
        this.tokens = tokens;
        this.drawTable();
        element("tokens-table").hidden = problem !== "";
        if (problem) setText(element("tokens-words"), `Cannot list the tokens. ${problem}`);
    }

    drawTable() {
        const filter = field("tokens-filter").value.trim().toLowerCase();
        const found = this.tokens.filter(({ id, name, role }) => `${id} ${name} ${role}`.toLowerCase().includes(filter));
        const rows = found.slice(0, rowsMax).map((token) => this.listCells(token));
        element("tokens-table").replaceChildren(makeTable(columns, rows, "No token matches."));
        const excess = `These are the first ${rowsMax} of ${number(found.length)} tokens. Use the filter for the others.`;
        setText(element("tokens-words"), found.length > rowsMax ? excess : "");
    }

    /** @param {Api.ListedToken} token */
    listCells(token) {
        const revoke = makeButton("Revoke …", () => this.revoke(token), "small");
        revoke.setAttribute("aria-label", `Revoke the token ${token.id}`);
        const times = [formatTime(token.expires, "never"), formatTime(token.last_used, "not known")];
        const id = make("td", {}, make("code", {}, token.id));
        return [id, token.name ?? "", token.role, token.source, ...times, make("td", {}, revoke)];
    }

    describeCreation() {
        const [name, role, ttl] = ["name", "role", "ttl"].map((part) => field(`tokens-${part}`).value.trim());
        const body = JSON.stringify({ name, role, ttl: ttl || undefined });
        return { method: "POST", path: "v1/tokens", headers: { "Content-Type": "application/json" }, body };
    }

    showRequest() {
        this.view.clear();
        this.view.showRequest(this.describeCreation());
    }

    /**
     * Sends a change, and fetches the list again: it may have changed even if the outcome is unknown.
     * @param {ApiRequest} request
     * @param {(text: string) => string} onDone Takes the body of the response, and returns a sentence.
     */
    async send(request, onDone) {
        const started = this.logins;
        /** @param {string} text */
        this.view.decode = (text) => ({ text: "", words: started === this.logins ? onDone(text) : "" });
        this.view.showRequest(request);
        await this.view.send(request, true);
        await this.load();
    }

    async create() {
        if (this.view.busy) return;
        await this.send(this.describeCreation(), (text) => {
            const { id, token } = JSON.parse(text);
            this.showSecret(id, token);
            this.form.reset();
            return `The token ${id} works on every node.`;
        });
    }

    /** @param {Api.ListedToken} token */
    async revoke(token) {
        if (this.view.busy || !(await confirmAction(revocation, () => token))) return;
        await this.send(revocation.request(token), () => {
            if (element("tokens-secret").dataset.id === token.id) this.hideSecret();
            return `The token ${token.id} is revoked.`;
        });
    }

    /**
     * @param {string} id
     * @param {string} secret
     */
    showSecret(id, secret) {
        const box = element("tokens-secret");
        const words = make("p", {}, `Copy the token ${id} now. The cluster keeps only its hash, and cannot show it again.`);
        const hide = makeButton("Hide", () => this.hideSecret(), "small");
        box.replaceChildren(words, makeCommand(secret, "The new token"), hide);
        box.dataset.id = id;
        box.hidden = false;
        box.querySelector("button").focus();
    }

    hideSecret() {
        element("tokens-secret").replaceChildren();
        element("tokens-secret").hidden = true;
    }
}
