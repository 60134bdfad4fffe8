// Shows the state machine's data live. Polls the queries of the current view, only while it is visible.

import { problemWords } from "../answer.js";
import { element, say, setAttribute } from "../dom.js";
import { roundDuration } from "../format.js";
import { makeButton } from "../parts.js";
import { members } from "../raw.js";
import { authorization } from "../token.js";
import { dialects } from "./dialects.js";
import { KeysView } from "./keys.js";
import { Poll } from "./poll.js";
import { PromptView } from "./prompt.js";

const tickMs = 1000;

export class DataPanel {
    constructor() {
        this.polls = new Map(); // By query.
        this.lostMs = null; // When the leader was lost; null if there is one.
        const onIntersect = (changes) => {
            this.isSeen = changes.at(-1).isIntersecting;
            this.follow();
        };
        new IntersectionObserver(onIntersect).observe(element("data-view"));
        document.addEventListener("visibilitychange", () => this.follow());
        setInterval(() => this.polls.size > 0 && this.view.tick?.(), tickMs);
    }

    useMachine(machine) {
        if (machine === this.machine) return;
        this.machine = machine;
        const follow = () => this.follow();
        const views = {};
        if (dialects.has(machine)) views.Keys = new KeysView(dialects.get(machine), follow, (query) => this.runQuery(query));
        if (machine.startsWith("sqlite")) views.SQL = new PromptView(machine, follow, true);
        views["Any query"] = new PromptView(machine, follow, false);
        const buttons = Object.keys(views).map((name) => makeButton(name, (event) => this.show(views[name], event.target)));
        element("data-views").replaceChildren(...buttons);
        buttons[0].click();
        if (this.chosen) this.view.choose?.(this.chosen);
    }

    // Opens the key or folder from the URL.
    choose(path) {
        this.chosen = path;
        this.view?.choose?.(path);
    }

    show(view, button) {
        this.view = view;
        for (const one of button.parentNode.children) setAttribute(one, "aria-pressed", String(one === button));
        element("data-view").replaceChildren(view.node);
        this.restart();
    }

    // A new token may have other permissions.
    updateCurl() {
        this.view?.box?.updateCurl();
        this.restart();
    }

    // Without a leader, reads are stale. recordedMs is when the node lost the leader, possibly before the page was opened.
    update(hasLeader, firstIndex, recordedMs) {
        this.recordedMs = recordedMs;
        this.firstIndex = firstIndex;
        if (hasLeader === (this.lostMs === null)) return this.showAge();
        this.lostMs = hasLeader ? null : performance.now();
        this.restart();
    }

    showAge() {
        if (this.lostMs === null) return;
        const ago = (performance.now() - Math.min(this.lostMs, this.recordedMs)) / 1000;
        say("data-words", `This node has had no leader for ${roundDuration(ago)}. These are its own data: newer writes may be missing.`);
    }

    get path() {
        return `v1/query?consistency=${this.lostMs === null ? "linearizable" : "stale"}`;
    }

    // Runs one query and returns its result.
    async runQuery(query) {
        const response = await fetch(this.path, { method: "POST", body: query, headers: authorization(), cache: "no-store" });
        const text = await response.text();
        if (!response.ok) throw new Error(problemWords(text, false));
        return members(text).result;
    }

    restart() {
        for (const poll of this.polls.values()) poll.close();
        this.polls.clear();
        this.follow();
    }

    follow() {
        const queries = new Set(this.isSeen && !document.hidden ? this.view?.queries : []);
        for (const [query, poll] of this.polls) {
            if (queries.has(query)) continue;
            poll.close();
            this.polls.delete(query);
        }
        for (const query of queries) {
            if (this.polls.has(query)) continue;
            const poll = new Poll((text) => this.take(text, query), (text) => this.onError(text, query));
            this.polls.set(query, poll);
            poll.open(`${this.path}&q=${encodeURIComponent(query)}`);
        }
    }

    take(text, query) {
        this.answered = query;
        this.view.firstIndex = this.firstIndex;
        say("data-words", this.view.take(members(text).result, query) ?? "");
        this.showAge();
    }

    onError(text, query) {
        say("data-words", problemWords(text, false));
        if (this.answered !== query) this.view.clear?.();
    }
}
