// The Console: one form that proposes a command or runs a query, with the request as a curl command and its response.

import { AnswerView } from "../answer.js";
import { beginAttempt, makeKey, recordRejection } from "../data/client.js";
import { showRows } from "../data/sql.js";
import { element, make, say, setAttribute, setPlain } from "../dom.js";
import { plural } from "../format.js";
import { SlowMotion } from "../motion.js";
import { makeButton } from "../parts.js";
import { may, principal } from "../principal.js";
import { items, members, reveal } from "../raw.js";
import { fetchApi } from "../token.js";
import { decodeResponse, encodeRequest, findKind } from "./etcd.js";
import { findExamples, harmlessCommand, readOperations } from "./examples.js";

/** @typedef {"propose" | "query"} Kind */

// Longer than the node's own timeout, so that its response, which has the outcome, arrives first.
const giveUpMs = 8000;
// A second click this soon after the response reuses the idempotency key.
const doubleClickMs = 1000;
const slowMs = 500;
const retryMs = 2000;
const historyKept = 20;
const historyLabel = 60;
const retryHint = "The idempotency key makes this retry safe. Remove it if you change the command.";
const unsentHint = "This request was not sent yet. The response is that of the previous one.";

const makeAttempt = () => ({ headers: { "Idempotency-Key": makeKey() } });

const kinds = {
    propose: {
        verb: "Propose",
        noun: "Command",
        words: "A command is committed by a majority, then applied on every node.",
    },
    query: { verb: "Query", noun: "Query", words: "A query reads the applied state, and writes nothing to the log." },
};

/**
 * Returns whether every statement of an SQL text only reads. Strings, quoted names and comments do not count.
 * @param {string} sql
 */
function isReading(sql) {
    const bare = sql.replace(/'[^']*'|"[^"]*"|--.*|\/\*[^]*?\*\//g, " ");
    const beginsAsQuery = /^\s*(select|with|values|explain)\b/i.test(bare);
    const mayWrite = /\b(insert|update|delete|replace\s+into|create|drop|alter)\b/i.test(bare);
    return beginsAsQuery && !mayWrite;
}

export class Console {
    /** @type {string | undefined} */
    machine;
    hasHistory = false;
    /** @type {{request: ApiRequest, hint: string} | undefined} The last request, with its key if a retry needs that. */
    sent;

    constructor() {
        this.form = /** @type {HTMLFormElement} */ (element("console-form"));
        this.text = /** @type {HTMLTextAreaElement} */ (element("console-text"));
        this.past = /** @type {HTMLSelectElement} */ (element("console-past"));
        this.slowly = /** @type {HTMLInputElement} */ (element("slowly"));
        this.consistency = /** @type {HTMLSelectElement} */ (element("consistency"));
        this.view = new AnswerView(element("console"), giveUpMs, element("console-exchange"));
        this.motion = new SlowMotion();
        this.examples = findExamples(null);
        /** @type {Record<Kind, string[][]>} */
        this.operations = { propose: [], query: [] };
        this.operationsDueMs = 0;
        this.isStopped = false; // The cluster has no majority.
        /** @type {{kind: Kind, text: string}[]} */
        this.history = []; // What was sent, newest first.
        /** @type {Kind} */
        this.wanted = "propose"; // A token that may not write gets "query" regardless.
        this.offered = ""; // The example in the text area. Any other text is the user's, and is kept.
        // An attempt also has the `body` that was sent with its key, and `doneMs` once no retry can change its outcome.
        /** @type {{headers: Record<string, string>, body?: string, doneMs?: number}} */
        this.attempt = makeAttempt();
        this.listen();
        this.update();
    }

    listen() {
        this.form.addEventListener("submit", (event) => {
            event.preventDefault();
            this.send(this.kind, this.text.value, this.slowly.checked);
        });
        this.text.addEventListener("keydown", (event) => {
            if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
            event.preventDefault();
            if (!event.repeat && !this.form.querySelector(".primary:disabled")) this.form.requestSubmit();
        });
        this.text.addEventListener("input", () => {
            if (this.examples.isEtcd) return this.choose(findKind(this.text.value), true);
            const reads = this.examples.isSql && isReading(this.text.value);
            // Switches back only from a choice that was not the user's.
            if (reads ? this.wanted === "propose" : this.isGuessed) this.choose(reads ? "query" : "propose", reads);
        });
        this.form.addEventListener("input", () => this.preview());
        this.past.addEventListener("change", () => {
            const { kind, text } = this.history[Number(this.past.value)];
            [this.text.value, this.past.value] = [text, ""];
            this.choose(kind);
        });
        for (const kind of Object.keys(kinds)) element(kind).addEventListener("click", () => this.choose(kind));
        element("motion-start").addEventListener("click", () => this.start());
        document.addEventListener("principal", () => this.update());
    }

    get kind() {
        return principal() && !may("write") ? "query" : this.wanted;
    }

    // A service that declares its commands rejects any other.
    get first() {
        const isDeclared = this.machine?.startsWith("service:") && this.operations.propose.length > 0;
        return isDeclared ? harmlessCommand : this.examples.first;
    }

    /**
     * @param {?string} kind
     * @param {boolean} [isGuessed]
     */
    choose(kind, isGuessed = false) {
        this.isGuessed = isGuessed;
        if (isGuessed) this.offered = null;
        if (kind === "propose" || kind === "query") this.wanted = kind;
        this.update();
    }

    /** @param {string} machine @param {boolean} hasHistory */
    useMachine(machine, hasHistory) {
        if (machine !== this.machine || hasHistory !== this.hasHistory) {
            this.machine = machine;
            this.hasHistory = hasHistory;
            this.update();
        }
        const isOwn = !this.examples.first;
        if (isOwn && performance.now() >= this.operationsDueMs) this.loadOperations();
    }

    /** @param {boolean} isStopped */
    disableCommands(isStopped) {
        if (isStopped === this.isStopped) return;
        this.isStopped = isStopped;
        this.update();
    }

    // Called when the stream ends, because the node may come back with another program.
    expireOperations() {
        this.operationsDueMs = 0;
    }

    async loadOperations() {
        this.operationsDueMs = Infinity;
        const status = await fetchApi("v1/status").then((response) => (response.ok ? response.text() : "")).catch(() => "");
        if (status === "") {
            this.operationsDueMs = performance.now() + retryMs;
            return;
        }
        this.operations = readOperations(status);
        this.update();
    }

    update() {
        const { kind } = this;
        const prefixes = principal()?.prefixes;
        const own = prefixes?.find(({ access }) => access !== "read") ?? prefixes?.[0];
        this.examples = findExamples(this.machine, own?.prefix ?? own?.key, this.hasHistory);
        const examples = [...Object.entries(this.examples[kind]), ...this.operations[kind]];
        for (const one of Object.keys(kinds)) setAttribute(element(one), "aria-pressed", one === kind);
        say("console-words", kinds[kind].words);
        say("console-label", `${kinds[kind].noun}: ${this.examples.language}`);
        say("console-send", kinds[kind].verb);
        element("console-send").toggleAttribute("disabled", this.isStopped && kind === "propose");
        element("console-stopped").hidden = !this.isStopped;
        setPlain(element("motion-offer"), this.first?.words ?? "Write a command for your state machine above.");
        element("console").dataset.kind = kind;
        const buttons = examples.map(([name, text]) => makeButton(name, () => this.offer(text, true), "small mono"));
        element("console-examples").replaceChildren(...buttons);
        if (this.text.value === this.offered) this.offer(examples[0]?.[1] ?? "");
        // The requests of these state machines name no keys that could be checked against prefixes.
        const isBarred = Boolean(prefixes) && ["register", "sqlite"].includes(this.machine?.split("-")[0]);
        element("console-barred").hidden = !isBarred;
        element("console-body").hidden = isBarred;
        element("motion-invitation").hidden = isBarred || !may("write");
        element("console-kinds").hidden = isBarred || !may("write");
        element("motion-barred").hidden = !principal() || (may("write") && !isBarred);
        this.preview();
    }

    /**
     * @param {string} text
     * @param {boolean} [takesFocus]
     */
    offer(text, takesFocus = false) {
        this.text.value = this.offered = text;
        if (takesFocus) this.text.focus();
        this.preview();
    }

    /**
     * Shows the tab with the example of an operation. It sends nothing.
     * @param {Kind} kind
     * @param {string} op
     */
    openOperation(kind, op) {
        const found = this.operations[kind].find(([, example]) => JSON.parse(example)?.op === op);
        const [, text = JSON.stringify({ op })] = found ?? [];
        if (this.text.value !== this.offered) this.remember(this.kind, this.text.value);
        this.choose(kind);
        this.text.value = text;
        this.offered = null; // The tab must not replace it with its first example.
        this.preview();
        location.hash = `#/console/${kind}`;
    }

    start() {
        const { first } = this;
        this.slowly.checked = true;
        if (first && this.text.value !== this.offered) this.remember(this.kind, this.text.value);
        this.choose("propose");
        if (!first) return this.text.focus();
        this.offer(first.text);
        this.send("propose", first.text, true);
    }

    /**
     * Returns the body of the request. If there is none, shows the cause when `isSent`, and returns null.
     * @param {Kind} kind
     * @param {string} text
     * @param {boolean} isSent
     * @returns {?string}
     */
    makeBody(kind, text, isSent) {
        const isPlainSql = this.examples.isSql && !text.trimStart().startsWith("{");
        if (!this.examples.isEtcd) return isPlainSql ? reveal(JSON.stringify({ sql: text })) : text;
        const needed = findKind(text) ?? kind;
        let cause = may("write")
            ? `This is a ${kinds[needed].noun.toLowerCase()}: choose "${kinds[needed].verb}" above.`
            : "You may only query.";
        try {
            if (needed === kind) return encodeRequest(text);
        } catch (error) {
            cause = error.message;
        }
        this.view.showRequest(null);
        if (!isSent) return null;
        this.sent = undefined;
        element("console-rows").hidden = true;
        this.view.show("bad", "not sent", cause, "");
        return null;
    }

    /**
     * Returns the request without an idempotency key, so that its curl command can be edited and run again.
     * @param {Kind} kind
     * @param {string} body
     * @param {boolean} isTraced
     * @returns {ApiRequest}
     */
    makeRequest(kind, body, isTraced) {
        const level = this.consistency.value;
        const consistency = level === "linearizable" ? "" : `?consistency=${level}`;
        if (kind === "query") return { method: "POST", path: `v1/query${consistency}`, body };
        return { method: "POST", path: `v1/propose${isTraced ? "?trace=true" : ""}`, body };
    }

    // Shows the request that the form would send.
    preview() {
        const body = this.makeBody(this.kind, this.text.value, false);
        if (body === null) return;
        const request = this.makeRequest(this.kind, body, this.slowly.checked);
        const { sent } = this;
        const isSent = sent?.request.path === request.path && sent.request.body === body;
        if (isSent) this.view.showRequest(sent.request, sent.hint);
        else this.view.showRequest(request, sent ? unsentHint : "");
    }

    /**
     * A key belongs to one command, and stays until that has an outcome in the log: a retry after a timeout is applied
     * once.
     * @param {string} body
     */
    useKeyFor(body) {
        const isUsed = (this.attempt.body ?? body) !== body || performance.now() - this.attempt.doneMs > doubleClickMs;
        if (isUsed) this.attempt = makeAttempt();
        this.attempt.body = body;
    }

    /**
     * @param {Kind} kind
     * @param {string} text
     */
    remember(kind, text) {
        const others = this.history.filter((one) => one.kind !== kind || one.text !== text);
        this.history = [{ kind, text }, ...others].slice(0, historyKept);
        const labels = this.history.map((one) => `${kinds[one.kind].verb}: ${one.text.slice(0, historyLabel)}`);
        const options = labels.map((label, at) => make("option", { value: String(at) }, label));
        this.past.replaceChildren(this.past.firstChild, ...options);
        this.past.hidden = false;
    }

    /**
     * @param {Kind} kind
     * @param {string} text
     * @param {boolean} isTraced
     */
    async send(kind, text, isTraced) {
        if (this.view.busy || (this.isStopped && kind === "propose")) return;
        const body = this.makeBody(kind, text, true);
        if (body === null) return;
        const { isEtcd } = this.examples;
        const isCommand = kind === "propose";
        if (isCommand) this.useKeyFor(body);
        const request = this.makeRequest(kind, body, isTraced);
        this.remember(kind, text);
        const headers = isCommand ? beginAttempt(this.attempt.headers) : {};
        const sent = isCommand ? { ...request, headers } : request;
        const harmlessHint = isCommand && text === harmlessCommand.text ? harmlessCommand.words : "";
        const hint = isEtcd ? "With curl, keys and values are base64." : harmlessHint;
        this.sent = { request, hint };
        this.preview();
        this.view.decode = isEtcd ? (/** @type {string} */ json) => decodeResponse(json, body) : null;
        // The previous response would be mistaken for this one's.
        const slow = setTimeout(() => this.view.show("idle", "in progress", "", ""), slowMs);
        element("console-rows").hidden = true;
        let result = "";
        /** @param {Response} response */
        const read = async (response) => (result = await response.text());
        const response = await this.view.send(sent, isCommand, read, () => clearTimeout(slow));
        if (isCommand && this.view.isTooLate) {
            this.attempt.doneMs ??= performance.now();
        } else if (isCommand && this.view.isUnknown) {
            this.sent = { request: { ...request, headers: this.attempt.headers }, hint: `${hint} ${retryHint}` };
            this.preview();
        } else if (isCommand && !response?.ok) {
            recordRejection(headers);
        }
        const isInLog = isCommand && response && (response.ok || this.view.isRecorded);
        if (isInLog) this.attempt.doneMs ??= performance.now();
        if (response?.ok && this.examples.isSql) showResult(members(result).result);
        if (isInLog && isTraced) this.motion.follow(Number(response.headers.get("Raft-Index")));
    }
}

/**
 * Shows an SQL result as a table, if it has columns.
 * @param {string} [result]
 */
function showResult(result = "") {
    const { columns = "[]", rows } = members(result.startsWith("{") ? result : "{}");
    if (columns === "[]") return;
    const [table, notice] = showRows({ columns, rows });
    table.prepend(make("caption", { class: "hint" }, notice || plural(items(rows).length, "row")));
    element("console-rows").hidden = false;
    element("console-rows").replaceChildren(table);
}
