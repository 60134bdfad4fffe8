// Polls a query. It does not stream, because a browser opens only six connections to a node for all its windows, and each window
// already has one stream (app.js).

import { readPath, send } from "./client.js";

const pauseMs = 1000;
const errorPauseMs = 5000;

// Calls onResult(text) for each new result, and onError(error) if the node rejects the query, until `signal` aborts.
export async function poll(query, signal, onResult, onError) {
	for (let seen = null; !signal.aborted; ) {
		let waitMs = pauseMs;
		try {
			const { headers, text } = await send({ path: `${readPath("v1/query")}&q=${encodeURIComponent(query)}`, headers: seen ? { "If-None-Match": seen } : {} }, signal);
			seen = headers.get("ETag");
			if (!signal.aborted) onResult(text);
		} catch (error) {
			if (error.status >= 400 && !signal.aborted) {
				[seen, waitMs] = [null, errorPauseMs];
				onError(error);
			}
		}
		await new Promise((resolve) => setTimeout(resolve, waitMs));
	}
}
