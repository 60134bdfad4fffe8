// The advice: each cause that GET /v1/doctor finds, and its cure. It costs two requests to every member, so the page sends it at
// once after a change, and otherwise seldom. A change of the nodes discards the earlier findings, so that the page never advises
// removing a member of a cluster that has just lost its majority.

import { groupFindings, nameFinding } from "./causes.js";
import { isHint } from "./clients.js";
import { element, make, say, setAttribute, setPlain, setText, updateChildren } from "./dom.js";
import { duration, plural, prose } from "./format.js";
import { withNames } from "./names.js";
import { summarizeService } from "./operations.js";
import { makeTag } from "./parts.js";
import { may, principal } from "./principal.js";
import { fillSteps, formatSentence, makeStep } from "./steps.js";
import { getJson } from "./token.js";
import { describeWorst } from "./verdict.js";

const soonestMs = 1000;
const changedMs = 3000;
const wrongMs = 10000;
const fineMs = 60000;
const linksShown = 5;
// The members of a status that change the findings about the state machine.
const machineMembers = ["halted_at", "rebuilding", "service_down", "suspended", "machine_failures", "repairs",
    "checkpoint_preferred_at", "checkpoint_ignored_at", "timer_error", "shared_process"];
const tones = { problem: "bad", warning: "warn", hint: "idle" };
// The evidence of these findings quotes a program, a path or folders of keys, so its numbers are not formatted.
const quoting = ["halted", "service_down", "machine_failed", "timer_fails", "timer_refused", "shared_process",
    "operation_fails", "mixed_sources", "backup_failed", "files_deleted", "files_repaired", "state_full", "state_nearly_full"];

export class DoctorPanel {
    constructor() {
        this.askedMs = -Infinity;
        this.answeredMs = -Infinity;
        this.seen = ""; // The state of the nodes in the newest update.
        this.load = ""; // The state of clients, limits and state machines. It can change in every second, so the findings outlast it.
        this.findings = null; // Null until the doctor responds.
        this.causes = null; // The findings, grouped.
        this.opened = new Set(); // The causes that the user has opened.
        this.wanted = ""; // The finding that the address names, until it has been shown.
        this.hints = element("hints");
        this.hints.addEventListener("click", () => setAttribute(this.hints, "aria-expanded", this.hints.getAttribute("aria-expanded") !== "true"));
    }

    // Called with each drawing, so never while the tab is hidden. own: the status of the page's node.
    see({ cluster, verdict, told: leader }, own) {
        const now = performance.now();
        const { state, clients } = verdict;
        const away = cluster.nodes.filter((node) => !node.reachable).map((node) => node.id);
        const seen = [state === "full" ? "fine" : state, cluster.leader, own?.configuration?.index, ...away].join();
        const limits = cluster.nodes.flatMap((node) => node.status?.limits ?? []).filter((limit) => limit.last_hit_ms < fineMs);
        const isRejecting = state === "full" || Boolean(clients?.amount);
        const machines = cluster.nodes.map(({ status }) => [...machineMembers.map((name) => status?.[name]), summarizeService(status)]);
        const troubles = cluster.nodes.map(({ status }) => [status?.disk?.files_deleted, status?.disk?.error, Object.entries(status?.troubles ?? {}).map(([code, { over }]) => [code, over])]);
        this.load = [state, clients?.amount, clients?.cause?.id, own?.state?.nearly_full, machines, troubles, ...limits.map((limit) => limit.name)].join();
        this.isBarred = principal() !== null && !may("all"); // The doctor rejects a token that is limited to prefixes.
        if (seen !== this.seen || this.isBarred || (this.isRejecting && !isRejecting)) this.forget();
        Object.assign(this, { seen, leader, causes: this.findings && groupFindings(this.findings, clients) });
        this.isRejecting = isRejecting && !isHint(clients, this.causes);
        const isAlarm = this.isRejecting || ["warn", "bad"].includes(verdict.tone);
        this.show(this.causes ?? [], isAlarm, isAlarm && this.findings === null ? describeWorst(cluster, verdict) : "");
        element("doctor-folder").hidden = !own?.compose || !element("findings").querySelector(".cause[open] .curl, .cause:not([open]) + .cure .curl");
        // The doctor and the stream may disagree for a moment about the clients.
        const isBehind = this.load !== this.askedLoad || Boolean(clients?.amount) !== this.findings?.some(({ code }) => code === "clients_failing");
        const pauseMs = this.failed ? wrongMs : this.findings === null ? soonestMs : isBehind ? changedMs : isAlarm || this.findings.length > 0 ? wrongMs : fineMs;
        if (!this.asking && !this.isBarred && now - this.askedMs >= pauseMs) this.ask(now);
        const ago = (now - this.answeredMs) / 1000;
        say("doctor-age", this.findings === null ? "" : `checked ${ago < 2 ? "just now" : `${duration(ago)} ago`}`);
    }

    forget() {
        this.findings = null;
        this.failed = false;
        this.stop?.abort();
        say("doctor-age", "");
        this.show([], false);
    }

    async ask(now) {
        this.asking = true;
        this.askedMs = now;
        this.askedLoad = this.load;
        this.stop = new AbortController();
        const { seen, stop } = this;
        const { leader, findings, status } = await getJson("v1/doctor?steps=true", { signal: AbortSignal.any([stop.signal, AbortSignal.timeout(wrongMs)]) });
        this.asking = false;
        this.failed = status >= 400;
        if (findings) this.answeredMs = performance.now();
        // Findings from before a change of the nodes are discarded. After an error, the earlier ones stay.
        if (findings && seen === this.seen && leader === this.leader) this.findings = findings;
    }

    // Hints stay out of sight until the user opens them, except a failing operation, which may explain an alarm.
    // worst: the page's own knowledge, for the seconds in which the doctor waits for a frozen node.
    show(causes, isAlarm, worst = "") {
        const serious = causes.filter(({ id, severity }) => severity !== "hint" || (isAlarm && id === "operation_fails"));
        const shown = this.hints.getAttribute("aria-expanded") === "true" ? causes : serious;
        const nothing = this.isBarred ? "Advice needs a login that is not limited." : this.findings ? "No cause found yet. Still checking." : "Looking for the cause …";
        const fill = (row, cause) => fillCause(row, cause, showsCure(cause, shown[0]));
        if (shown.length > 0) updateChildren(element("findings"), shown, ({ id }) => this.makeCause(id), fill);
        else updateChildren(element("findings"), [{ id: "" }], () => make("p", {}, make("strong"), make("span")), ({ children: [known, rest] }) => {
            setText(known, worst && `${formatSentence(worst)}. `);
            setText(rest, nothing);
        });
        updateChildren(element("finding-links"), serious.slice(0, linksShown + 1), () => make("li", {}, make("a")), (item, cause, at) => {
            setAttribute(item, "data-tone", tones[cause.severity]);
            setAttribute(item.firstChild, "href", `#/advice/${nameFinding(cause.findings[0])}`);
            setText(item.firstChild, at === linksShown && serious.length > at + 1 ? `${serious.length - at} more` : formatSentence(cause.title));
        });
        element("finding-links").hidden = serious.length === 0;
        this.hints.hidden = causes.length === serious.length;
        setText(this.hints, `${shown === causes ? "Hide" : "Show"} ${plural(causes.length - serious.length, "hint")}`);
        element("doctor").hidden = !isAlarm && shown.length === 0;
        if (this.findings) this.reveal(this.wanted);
    }

    makeCause(name) {
        const line = make("span", {}, make("span"), make("span", { class: "check" }), make("code", { class: "check" }));
        const cause = make("details", { class: "cause" }, make("summary", {}, makeTag(""), line), make("div"));
        cause.open = this.opened.has(name);
        cause.addEventListener("toggle", () => (cause.open ? this.opened.add(name) : this.opened.delete(name)));
        return make("div", {}, cause, make("div", { class: "advice cure" }));
    }

    // Opens the finding with this name and moves the focus to it, as soon as the findings are known.
    reveal(name) {
        this.wanted = this.findings ? "" : name;
        const found = name && [...element("findings").querySelectorAll(".finding")].find((one) => one.dataset.name === name);
        if (!found) return;
        found.closest("details").open = true;
        found.focus();
    }
}

// Leaves a text as it is while the user has selected a part of it.
function setUnselected(target, text, set = setText) {
    if (!target.textContent || getSelection().isCollapsed || !getSelection().containsNode(target, true)) set(target, text);
}

// Returns whether the cause shows its first step without a click. The first command in sight must be one for the worst cause.
// The check after a remedy does not count, because a narrow window hides it.
function showsCure(cause, worst) {
    const [step] = worst.findings[0].steps;
    const isCommandShown = !worst.isRemedy && Boolean(step.command) && (worst.severity === "problem" || Boolean(step.runnable));
    return cause === worst || (cause.severity === worst.severity && isCommandShown);
}

function fillCause({ children: [details, cure] }, { id, severity, title, isRemedy, findings }, isCureShown) {
    const { firstChild: summary, lastChild: body } = details;
    const [{ steps }] = findings;
    const [step] = steps;
    // If the title is the remedy, the line adds the first check. Otherwise the first step follows it.
    const check = isCureShown && isRemedy && id === "member_silent" && step.command ? `. To check, run ${step.words ?? "this"}: ` : "";
    setAttribute(details, "data-severity", severity);
    setAttribute(summary.firstChild, "data-tone", tones[severity]);
    setText(summary.firstChild, severity);
    setUnselected(summary.lastChild.firstChild, formatSentence(title));
    setText(summary.lastChild.children[1], check);
    setText(summary.lastChild.lastChild, check && step.command);
    // A command with a condition is not the cure by itself, so its alternatives are shown with it. An outage shows all its steps.
    const first = step.conditional || id === "no_leader" ? steps : [step];
    const hasCure = severity === "problem" || (severity === "warning" && step.runnable);
    fillSteps(cure, isCureShown && hasCure && !isRemedy ? first : [], makeCure);
    updateChildren(body, findings, makeFinding, ({ children: [heading, advice, { lastChild: evidence }] }, finding, at) => {
        heading.hidden = finding.problem === title;
        setUnselected(heading, formatSentence(finding.problem));
        // Several nodes often need the same steps.
        fillSteps(advice, findings.slice(0, at).some(({ command }) => command === finding.command) ? [] : finding.steps, makeCure);
        if (quoting.includes(finding.code)) setUnselected(evidence, finding.evidence, setPlain);
        else setUnselected(evidence, prose(withNames(finding.evidence)).replace(/(?<=\d) (?=(m?s|.iB)\b)/g, "\u00a0"));
    });
}

function makeFinding(finding) {
    const evidence = make("details", { class: "evidence" }, make("summary", {}, "Evidence"), make("p", { class: "hint" }));
    return make("div", { class: "finding", tabindex: "-1", "data-name": nameFinding(finding) }, make("h3"), make("div", { class: "advice" }), evidence);
}

// A command with a placeholder is not offered to copy.
function makeCure(step) {
    const remark = step.or_replace && may("admin") ? `${step.remark}: see the node's menu ⋯ › Replace` : step.remark;
    const made = makeStep({ ...step, remark, command: step.command?.replaceAll("; ", "\n") });
    if (!step.runnable) made.querySelector(".copy")?.remove();
    return made;
}
