// Polls a query. It does not stream, because a browser opens only six connections to a node for all its windows, and each window
// already has one stream (app.js).

import { authorization } from "../token.js";

const pauseMs = 1000;
const errorPauseMs = 5000;
const timeoutMs = 8000;

export class Poll {
	// Calls result(text) for each new result, and problem(text) if the node rejects the query.
	constructor(result, problem) {
		this.result = result;
		this.problem = problem;
	}

	close() {
		this.stop?.abort();
		this.stop = null;
	}

	async open(path) {
		this.close();
		const stop = new AbortController();
		this.stop = stop;
		for (let seen = ""; this.stop === stop; ) {
			let ok = true;
			try {
				const headers = { ...authorization(), ...(seen && { "If-None-Match": seen }) };
				const response = await fetch(path, { headers, cache: "no-store", signal: AbortSignal.any([stop.signal, AbortSignal.timeout(timeoutMs)]) });
				const text = await response.text();
				if (this.stop !== stop) return;
				ok = response.ok || response.status === 304;
				if (response.status !== 304) seen = response.ok && response.headers.get("ETag");
				if (response.ok) this.result(text);
				else if (!ok) this.problem(text);
			} catch {
				// Retried after any error.
			}
			await new Promise((done) => setTimeout(done, ok ? pauseMs : errorPauseMs));
		}
	}
}
