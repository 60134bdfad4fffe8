// Shows the state machine's data live. Polls the queries of the current view, only while it is visible.

import { problemWords } from "../answer.js";
import { element, say, setAttribute, setPlain } from "../dom.js";
import { roundDuration } from "../format.js";
import { makeButton, makeEmpty } from "../parts.js";
import { may, principal } from "../principal.js";
import { members } from "../raw.js";
import { allowStaleReads, readPath } from "./client.js";
import { KeysView } from "./keys.js";
import { Poll } from "./poll.js";
import { PromptView } from "./prompt.js";
import { TablesView } from "./sql.js";
import { stores } from "./store.js";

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
		document.addEventListener("principal", () => this.onPrincipal());
		setInterval(() => this.polls.size > 0 && this.view.tick?.(), tickMs);
	}

	useMachine(machine) {
		if (machine === this.machine) return;
		this.machine = machine;
		this.views = null;
		this.onPrincipal();
	}

	// Shows the views that the token may use. A new token may have other permissions.
	onPrincipal() {
		if (!this.machine) return;
		if (!principal()) return this.restart();
		this.views ??= this.makeViews();
		const names = Object.keys(this.views).filter((name) => may("all") || name === "Keys");
		const buttons = names.map((name) => makeButton(name, (event) => this.show(this.views[name], event.target)));
		element("data-views").replaceChildren(...buttons);
		element("data-views").hidden = buttons.length < 2;
		this.views.Keys?.onPrincipal();
		if (buttons.length > 0) buttons[0].click();
		else this.show({ node: makeEmpty("This token cannot read the data", `It is limited to prefixes, and the state machine ${this.machine} has no keys to browse.`) });
		this.view.choose?.();
	}

	makeViews() {
		const { machine } = this;
		const panel = { follow: () => this.follow(), restart: () => this.restart() };
		const isSql = machine.startsWith("sqlite");
		return {
			...(stores.has(machine) && { Keys: new KeysView(stores.get(machine), panel) }),
			...(isSql && { Tables: new TablesView(panel) }),
			"Live query": new PromptView(machine, panel, isSql),
		};
	}

	choose() {
		if (!principal()) return;
		if (!this.view?.choose && location.hash.length > "#/data/".length) element("data-views").firstChild?.click();
		this.view?.choose?.();
	}

	show(view, button) {
		this.view = view;
		for (const one of element("data-views").children) setAttribute(one, "aria-pressed", String(one === button));
		element("data-view").replaceChildren(view.node);
		say("data-words", "");
		this.restart();
	}

	// Without a leader, reads are stale. recordedMs is when the node lost the leader, possibly before the page was opened.
	update(hasLeader, firstIndex, recordedMs) {
		this.recordedMs = recordedMs;
		this.firstIndex = firstIndex;
		if (hasLeader === (this.lostMs === null)) return this.showAge();
		this.lostMs = hasLeader ? null : performance.now();
		allowStaleReads(!hasLeader);
		this.restart();
	}

	showAge() {
		if (this.lostMs === null) return;
		const ago = (performance.now() - Math.min(this.lostMs, this.recordedMs)) / 1000;
		say("data-words", `This node has had no leader for ${roundDuration(ago)}. These are its own data: newer writes may be missing.`);
	}

	restart() {
		for (const poll of this.polls.values()) poll.close();
		this.polls.clear();
		this.follow();
	}

	follow() {
		const queries = new Set(this.isSeen && !document.hidden && principal() ? this.view?.queries : []);
		for (const [query, poll] of this.polls) {
			if (queries.has(query)) continue;
			poll.close();
			this.polls.delete(query);
		}
		for (const query of queries) {
			if (this.polls.has(query)) continue;
			const poll = new Poll((text) => this.take(text, query), (text) => this.onError(text, query));
			this.polls.set(query, poll);
			poll.open(`${readPath("v1/query")}&q=${encodeURIComponent(query)}`);
		}
	}

	take(text, query) {
		this.view.firstIndex = this.firstIndex;
		const words = this.view.take(members(text).result, query);
		if (words !== undefined) say("data-words", words);
		this.showAge();
	}

	onError(text, query) {
		setPlain(element("data-words"), problemWords(text, false));
	}
}
