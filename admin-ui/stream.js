// The stream of the page: Server-Sent Events, read with fetch, because EventSource can send no
// token and hides the bodies of errors. It comes back by itself, and is closed while nobody looks.

import { fetchApi } from "./token.js";

const shortestPauseMs = 250;
const longestPauseMs = 1500;
// Who was refused is so again until another token is given, or the node's file changes.
const refusedPauseMs = 5000;
// The node sends five updates a second: after so long without a byte it is taken for dead.
export const silentAfterMs = 1700;

export class LiveStream {
    // on: {event(name, data, selfId), refused(status, body), lost()}
    constructor(path, on) {
        this.path = path;
        this.on = on;
        this.pauseMs = shortestPauseMs;
    }

    open() {
        this.close();
        this.stop = new AbortController();
        this.run(this.stop);
    }

    close() {
        clearTimeout(this.timer);
        clearTimeout(this.watch);
        this.stop?.abort();
        this.stop = null;
    }

    // Gives up a silent stream. In two halves, so that what arrived while the browser stalled is read first.
    guard(stop, halves = 2) {
        clearTimeout(this.watch);
        this.watch = setTimeout(() => (halves > 1 ? this.guard(stop, 1) : stop.abort()), silentAfterMs / 2);
    }

    async run(stop) {
        const refusedMs = await this.read(stop).catch(() => 0);
        if (this.stop !== stop) return;
        clearTimeout(this.watch);
        if (refusedMs === 0) this.on.lost();
        this.timer = setTimeout(() => this.open(), refusedMs || this.pauseMs);
        this.pauseMs = Math.min(longestPauseMs, this.pauseMs * 2);
    }

    // How long to wait before it is tried again; 0: as after any loss.
    async read(stop) {
        this.guard(stop);
        const response = await fetchApi(this.path, { signal: stop.signal });
        if (response.status === 401 || response.status === 403) {
            this.on.refused(response.status, await response.text());
            return refusedPauseMs;
        }
        if (!response.ok) return 0;
        const selfId = Number(response.headers.get("Raft-Node"));
        let rest = "";
        const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
        for (let part = await reader.read(); !part.done; part = await reader.read()) {
            this.guard(stop);
            this.pauseMs = shortestPauseMs;
            const events = (rest + part.value).split("\n\n");
            rest = events.pop();
            for (const event of events) {
                const [, name, data] = /event: (\w+)\ndata: (.+)/s.exec(event) ?? [];
                if (data && this.stop === stop) this.on.event(name, data, selfId);
            }
        }
        return 0;
    }
}
