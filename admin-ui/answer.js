// One request as a curl command, and its response as it came.

import { curlCommand, describeVariables } from "./curl.js";
import { element, setText } from "./dom.js";
import { latency, number, prose, shorten } from "./format.js";
import { markSent } from "./leave.js";
import { makeCommand } from "./parts.js";
import { isJson, layOut, members, parseJson, reveal } from "./raw.js";
import { fetchApi, hasToken } from "./token.js";

const longestShown = 256 * 1024;
const longestRefusal = 1000;

const outcomeWords = {
    rejected: "It was not applied.",
    doubtful: "It was not applied, unless the browser has sent it twice because a connection broke.",
    unknown: "It may have been applied, or still may be. Query before you retry.",
};

const tokenCure = " Log in with this permission, or ask the cluster's operator for it.";

export class AnswerView {
    // The command and the response are appended to `parent`. The primary button of `section`, if any, sends the request.
    constructor(section, giveUpMs, parent) {
        parent.append(makeCommand("", "The request with curl"), element("box-end").content.cloneNode(true));
        this.giveUpMs = giveUpMs;
        this.button = section.querySelector("button.primary");
        this.curl = parent.querySelector(".curl code");
        this.hint = parent.querySelector(".curl + .hint");
        this.result = parent.querySelector(".result");
        this.busy = false;
        this.isRecorded = false; // The last response is a service's error, which the cluster remembers under the idempotency key.
        this.isUnknown = false; // The last request may have taken effect, or still may.
        this.isTooLate = false; // The same, and the cluster may have dropped its idempotency key, so no retry can settle that.
        this.decode = null; // Takes the body of a successful response, and returns {text, words, isError} to show.
        this.another = parent.querySelector(".another");
    }

    // request is {method, path, headers, body}, without the token, or null. `options` are further arguments of curl.
    showRequest(request, hint = "", options = []) {
        setText(this.curl, request ? curlCommand(request, options) : "");
        setText(this.hint, `${describeVariables()} ${hint}`.trim());
    }

    // The response or null when there was none. A request that changes something tells its outcome.
    // read takes the answer's body; what comes in pieces calls its second argument with each, so that it is not given up.
    // ended is called before the answer is shown, so that whoever shows progress stops.
    async send({ path, ...request }, changes, read = (response) => response.text(), ended = () => {}) {
        this.setBusy(true);
        if (this.button) markSent(this.button.form, false);
        const started = performance.now();
        const stop = new AbortController();
        let timer = 0;
        const guard = () => {
            clearTimeout(timer);
            timer = setTimeout(() => stop.abort(), this.giveUpMs);
        };
        guard();
        try {
            const response = await fetchApi(path, { ...request, signal: stop.signal });
            const text = response.ok ? await read(response, guard) : await response.text();
            ended();
            this.showAnswer(response, text, performance.now() - started, changes);
            if (this.button) markSent(this.button.form, response.ok);
            return response;
        } catch {
            ended();
            this.showSilence(stop.signal.aborted, performance.now() - started, changes);
            return null;
        } finally {
            clearTimeout(timer);
            this.setBusy(false);
        }
    }

    // Not the attribute disabled: that would take the focus away from the button.
    setBusy(busy) {
        this.busy = busy;
        this.button?.setAttribute("aria-disabled", busy);
        this.result.classList.toggle("busy", busy);
    }

    showAnswer(response, text, tookMs, changes) {
        const told = (name) => response.headers.get(name);
        const facts = [`${response.status}${response.ok ? " OK" : ""}`, `${latency(tookMs)} in the browser`];
        if (told("Raft-Node")) facts.push(`from node ${told("Raft-Node")}`);
        for (const name of ["index", "term"]) if (response.ok && told(`Raft-${name}`)) facts.push(`${name} ${number(Number(told(`Raft-${name}`)))}`);
        if (told("Raft-Consistency")) facts.push(told("Raft-Consistency"));
        this.isRecorded = !response.ok && parseJson(text)?.recorded === true;
        this.isUnknown = response.status >= 500 && parseJson(text)?.outcome !== "rejected";
        this.isTooLate = !response.ok && parseJson(text)?.code === "retry_too_late";
        const decoded = (response.ok && isJson(text) && this.decode?.(text)) || {};
        const words = response.ok ? decoded.words || duplicateWords(text) : problemWords(text, changes, response.status);
        this.show(response.ok && !decoded.isError ? "fine" : "bad", facts.join(" · "), words, decoded.text ?? text);
        this.another.hidden = response.status !== 401 && !(response.status === 403 && hasToken());
    }

    showSilence(isLate, tookMs, changes) {
        this.isUnknown = true;
        this.isTooLate = false;
        const why = isLate ? `No response within ${this.giveUpMs / 1000} s.` : "The connection to this node failed.";
        const outcome = changes ? ` ${outcomeWords.unknown}` : "";
        this.show("bad", `no response · ${latency(tookMs)}`, `${why}${outcome}`, "");
    }

    // Hides the response.
    clear() {
        delete this.result.dataset.used;
    }

    show(tone, outcome, problem, text) {
        const [line, words, , answer] = this.result.children;
        this.another.hidden = true;
        Object.assign(this.result.dataset, { tone, used: "" });
        setText(line, outcome);
        setText(words, problem);
        words.hidden = problem === "";
        answer.hidden = text === "";
        answer.open = tone !== "bad";
        setText(answer.lastChild, shorten(layOut(text), longestShown, "use the curl command"));
    }
}

function duplicateWords(text) {
    return parseJson(text)?.duplicate === true ? "Applied once: this is the response to the first attempt with this idempotency key." : "";
}

// Returns the code and data of a service's refusal. They stay JSON text, which keeps large numbers exact.
function describeRefusal(text) {
    const { code, data } = members(members(text).refusal);
    const parts = Object.entries({ Code: code, Data: data }).filter(([, json]) => json !== undefined);
    return parts.map(([name, json]) => ` ${name}: ${shorten(reveal(json), longestRefusal, "see the response")}.`).join("");
}

// If a reused connection breaks, a browser silently resends the request, and shows only the second response. Its rejection
// covers the first copy only if the cause cannot have arisen in between.
export function findOutcome(problem, status) {
    const isDoubtful = problem?.outcome === "rejected" && (status >= 500 || [401, 403, 429].includes(status));
    return isDoubtful ? "doubtful" : problem?.outcome;
}

// application/problem+json in words; whatever else came is shown below as it is.
export function problemWords(text, changes, status) {
    const problem = parseJson(text);
    if (problem === undefined) return "The response did not come from raftd's API.";
    if (typeof problem?.title !== "string") return "";
    const code = problem.code ? ` (${problem.code})` : "";
    const detail = problem.detail ? ` ${prose(problem.detail).replace(/^(?!raft|etcd)[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase()).replace(/\.?$/, ".")}` : "";
    const words = changes && outcomeWords[findOutcome(problem, status)];
    const outcome = words ? ` ${words}` : "";
    const cure = problem.code === "unauthorized" || (problem.code === "forbidden" && hasToken()) ? tokenCure : "";
    return `${problem.title}${code}.${detail}${problem.refusal ? describeRefusal(text) : ""}${outcome}${cure}`;
}
