// What happened in the last day, a lane for each node and as sentences. Every node notes its own events; ages are told
// relative, so that clocks which differ do no harm.

import { element, make, say, setText } from "./dom.js";
import { nameNodes, number, roundDuration, wholeMilliseconds } from "./format.js";
import { shortId, withNames } from "./names.js";
import { findOutages } from "./outages.js";
import { Axis, clockTime, dayMs, followPointer, spanMs } from "./span.js";
import { circle, draw, label, makeSvg, rect, setSize } from "./svg.js";
import { newestConfiguration } from "./verdict.js";

const sentencesShown = 100;
const laneHeight = 30;
const chipWidth = 17;
const shortestToldMs = 1000;
// The end of a downtime and the event "started" are the same start if they are this close.
const sameStartMs = 2000;
// How much a node notes, and an older program: an hour, of which some minutes pass until it is asked again.
const [kept, keptBefore] = [{ events: 1024, ms: dayMs }, { events: 256, ms: dayMs / 24 - 300000 }];

const words = {
    started: () => "started",
    pre_candidate: () => "starts a pre-vote",
    candidate: (event) => `starts an election in term ${number(event.term)}`,
    leader: (event) => `leads in term ${number(event.term)}`,
    follows: (event) => `follows node ${event.subject} in term ${number(event.term)}`,
    no_leader: (event) => `loses its leader, node ${event.subject}`,
    members: (event) => `adopts the configuration at index ${number(event.subject)}`,
    snapshot: (event) => `has a snapshot up to index ${number(event.subject)}${event.count > 1 ? `, the newest of ${number(event.count)}` : ""}`,
    disk_full: () => "has a full disk",
    disk_stalled: () => "has a stalled disk",
    disk_well: () => "has a healthy disk again",
    diverged: () => "diverges from the majority",
    mended: () => "agrees with the majority again",
    removed: () => "was removed from the cluster",
    ran: () => "started",
    silent: () => "stops responding",
    answers: () => "responds again",
    takes_over: (event) => `takes over in term ${number(event.term)}: node ${event.subject} transferred leadership to it`,
};
const alarms = new Set(["disk_full", "disk_stalled", "diverged", "removed", "silent", "outage"]);
// What follows from another event, or leads to one.
const echoes = new Set(["follows", "no_leader", "pre_candidate", "candidate"]);
const signs = {
    candidate: "◆", members: "M", snapshot: "S", started: "▸", ran: "▸", disk_well: "✓", mended: "✓", answers: "✓",
    takes_over: "⇄", silent: "✕", disk_full: "!", disk_stalled: "!", diverged: "!", removed: "!",
};

// How a node is from an event on.
const states = {
    leader: "leader", follows: "follower", no_leader: "lost", pre_candidate: "lost", candidate: "lost", started: "lost",
    ran: "ran", removed: "unknown", silent: "silent", answers: "follower",
};
const stateWords = { ran: ["runs", "run"], leader: ["leads", "lead"], follower: ["follows", "follow"], lost: ["has no leader", "have no leader"], silent: ["is unreachable", "are unreachable"] };

const length = (ms) => roundDuration(Math.round(ms / 1000));

export function tell(event) {
    const after = event.silentMs >= shortestToldMs ? `, ${length(event.silentMs)} after it fell silent` : event.lostMs >= shortestToldMs ? `, after ${length(event.lostMs)} without a leader` : "";
    return `${(words[event.kind] ?? (() => event.kind.replaceAll("_", " ")))(event)}${after}`;
}

export class TimeLine {
    constructor() {
        this.events = new Map(); // id -> what is drawn of it
        this.byNode = new Map(); // id -> its events, oldest first: {atMs, kind, term, subject}, atMs on this page's clock.
        this.since = new Map(); // id -> from when on it has told all.
        this.own = new Map(); // id -> what this page saw of it: whether it answered.
        this.reached = new Map();
        this.downtimes = new Map(); // id -> [{from, to}] in which it was not running, oldest first.
        this.runs = new Map(); // id -> {name, earlier}: what identifies its current run, and the events that this page has of earlier ones.
        this.outages = [];
        this.told = "";
        this.svg = makeSvg("svg", { role: "img", class: "time", preserveAspectRatio: "none", "aria-label": "What happened to each node; the list below has the same events" });
        element("time").append(this.svg);
        element("time-span").addEventListener("change", () => this.update());
        followPointer(this.svg);
        document.addEventListener("moment", () => this.draw());
        new ResizeObserver(() => this.draw()).observe(this.svg);
    }

    forget() {
        for (const map of [this.own, this.byNode, this.since, this.downtimes, this.runs]) map.clear();
    }

    take({ id, late_ms: lateMs, told }) {
        const now = performance.now() - lateMs;
        const events = told.events.map(({ age_ms: ageMs, ...event }) => ({ ...event, atMs: now - ageMs }));
        const whole = told.day ? kept : keptBefore;
        const downtimes = (told.downtimes ?? []).map(({ age_ms: ageMs, duration_ms: ms }) => ({ from: now - ageMs - ms, to: now - ageMs }));
        const [before, name] = [this.runs.get(id), told.downtimes?.at(-1)?.duration_ms];
        const isRestarted = before && name !== undefined && name !== before.name;
        const earlier = isRestarted ? this.byNode.get(id).slice(-kept.events) : (before?.earlier ?? []);
        const since = events.length === whole.events || events[0]?.kind === "started" ? events[0].atMs : now - whole.ms;
        this.runs.set(id, { name, earlier });
        this.downtimes.set(id, downtimes);
        this.byNode.set(id, [...earlier, ...events]);
        this.since.set(id, Math.min(since, earlier[0]?.atMs ?? since, downtimes[0]?.from ?? since));
    }

    // Returns a node's stops, and the starts whose events it has lost, as events.
    listStops(id) {
        const events = this.byNode.get(id) ?? [];
        return (this.downtimes.get(id) ?? []).flatMap(({ from, to }) => {
            const start = events.find(({ kind, atMs }) => kind === "started" && atMs > from && Math.abs(atMs - to) < sameStartMs);
            // After a crash, `from` can precede the node's last events.
            const lastMs = events.findLast(({ atMs }) => atMs < (start?.atMs ?? to))?.atMs ?? from;
            const stop = { atMs: Math.max(from, lastMs + 1), kind: "silent", term: 0, subject: id, isStop: true };
            return start ? [stop] : [stop, { atMs: to, kind: "ran", term: 0, subject: 0, by: id }];
        });
    }

    // A node that is down notes nothing: the leader does, and without one it is seen from here. True: something happened.
    see(nodes) {
        const now = performance.now();
        let news = false;
        for (const { id, reachable } of nodes) {
            const before = this.reached.get(id);
            if (before !== undefined && before !== reachable) {
                const seen = this.own.get(id) ?? [];
                seen.push({ atMs: now, kind: reachable ? "answers" : "silent", term: 0, subject: id });
                this.own.set(id, seen.slice(-64));
                news = true;
            }
            this.reached.set(id, reachable);
        }
        this.nodes = nodes;
        this.ids = nodes.map((node) => node.id);
        for (const map of [this.reached, this.own, this.byNode, this.since, this.downtimes, this.runs]) for (const id of map.keys()) if (!this.ids.includes(id)) map.delete(id);
        return news;
    }

    // Of all nodes, oldest first; put together once for each drawing.
    gather(ids) {
        const oldest = performance.now() - dayMs;
        const all = ids.flatMap((id) => [...(this.byNode.get(id) ?? []).map((event) => ({ ...event, by: id })), ...(this.own.get(id) ?? []), ...this.listStops(id)]);
        // A node that is down, or has restarted since, does not tell that it led: its followers do.
        const told = new Set(all.filter(({ kind }) => kind === "leader").map(({ by, term }) => `${by} ${term}`));
        const gone = all.filter(({ kind, subject, term }) => kind === "follows" && !told.has(`${subject} ${term}`));
        for (const event of new Map(gone.map((one) => [one.term, one])).values()) all.push({ ...event, kind: "leader", by: event.subject });
        const heirs = new Map(all.filter(({ kind }) => kind === "takes_over").map((event) => [event.term, event]));
        const last = new Map(); // id -> whether it was silent or answered: several saw the same.
        const silent = new Map(); // id -> since when
        const lost = new Map(); // id -> since when it knows no leader
        this.events = new Map(ids.map((id) => [id, []]));
        all.sort((a, b) => a.atMs - b.atMs);
        // Whoever is lost first led before.
        const first = all.find(({ kind }) => ["leader", "no_leader", "takes_over"].includes(kind));
        this.ledFirst = first?.kind === "leader" ? 0 : first?.subject;
        for (const event of all.filter(({ atMs }) => atMs > oldest)) {
            const { atMs, kind, by, subject } = event;
            const heir = heirs.get(event.term);
            // Who hands over is not lost, and its heir does not stand by itself.
            let known = heir && (kind === "no_leader" ? heir.subject === subject : kind === "candidate" && heir.by === by);
            const seen = kind === "silent" || kind === "answers";
            const about = seen ? subject : by;
            if (seen) known = last.get(subject) === kind;
            if (seen || (["started", "ran"].includes(kind) && last.get(by) === "silent")) last.set(about, kind);
            if (known) continue;
            if (kind === "silent") silent.set(about, atMs);
            if (kind === "no_leader") lost.set(about, atMs);
            if (["started", "ran", "answers"].includes(kind)) event.silentMs = atMs - silent.get(about);
            if (kind === "leader" || kind === "follows") event.lostMs = atMs - lost.get(about);
            if (kind === "answers" || kind === "ran") silent.delete(about);
            if (kind === "started" || kind === "leader" || kind === "follows") lost.delete(about);
            this.events.get(about)?.push(event);
        }
    }

    // Since when a node has had no leader, as it recorded that; Infinity: it has one, or that is not known.
    lostMs(id) {
        const events = this.byNode.get(id) ?? [];
        const led = events.findLastIndex(({ kind }) => kind === "leader" || kind === "follows");
        return events.slice(led + 1).find(({ kind }) => states[kind] === "lost")?.atMs ?? Infinity;
    }

    // All that the nodes have recorded, if nobody wants less.
    span() {
        return spanMs(Math.min(performance.now(), ...this.since.values()));
    }

    update() {
        this.gather(this.ids ?? []);
        this.voters = newestConfiguration(this.nodes ?? [])?.voters.map(({ id }) => id) ?? [];
        this.outages = findOutages(this.downtimes, this.voters).filter(({ to }) => to > performance.now() - dayMs);
        this.draw();
        this.tellAll(this.ids ?? [], performance.now());
    }

    draw() {
        if (!this.ids || !this.svg.checkVisibility()) return;
        const { ids } = this;
        const axis = new Axis(this.svg, this.span());
        const height = ids.length * laneHeight;
        const spells = new Map(this.nodes.map((node) => [node.id, this.spells(node, axis.now)]));
        setSize(this.svg, axis.width, height + 32);
        const outages = this.outages.filter(({ to }) => to > axis.now - axis.span).map(({ from, to }) => rect("downtime", axis.x(from) - 1, 0, axis.x(to) - axis.x(from) + 2, height));
        draw(this.svg, [...outages, ...axis.marks(height), ...ids.flatMap((id, row) => this.lane(id, spells.get(id), (row + 0.5) * laneHeight, axis)), ...axis.cursor(height)]);
        say("time-at", axis.pointed() === null ? "Point at a moment to see its leader and values." : this.tellMoment(spells, axis.pointed()));
    }

    // While its node is silent the drawing stands still, and the sentences grow older.
    age() {
        if (this.ids) this.tellAll(this.ids, performance.now());
    }

    // How the node was, oldest first: {from, to, kind, term}.
    spells({ id, status, reachable }, now) {
        const events = (this.events.get(id) ?? []).filter(({ kind }) => states[kind]);
        const found = [this.firstSpell(id, events, status, reachable), ...events.map(({ atMs, kind, term }) => ({ from: atMs, kind: states[kind], term, isBack: kind === "answers" }))]
            .filter(({ isBack }, at, all) => !isBack || all[at - 1].kind === "silent");
        return found.map((spell, at) => ({ ...spell, to: found[at + 1]?.from ?? now })).filter(({ kind }) => kind !== "unknown");
    }

    // Before anything was recorded of it, it was as it still is, or what its first event ended. Nobody knows more than the nodes that ran.
    firstSpell(id, events, status, reachable) {
        const [own, any] = [this.since.get(id), Math.min(...this.since.values())];
        const [first] = events;
        if (!first && !reachable) return { from: any, kind: "silent" };
        if (!first) return { from: own ?? Infinity, kind: { leader: "leader", waiting: "unknown", removed: "unknown" }[status.role] ?? "follower", term: status.term };
        if (first.isStop && id !== this.ledFirst) return { from: any, kind: "ran" };
        if (id === this.ledFirst || first.kind === "silent") return { from: any, kind: id === this.ledFirst ? "leader" : "follower" };
        return { from: own ?? any, kind: events.some(({ kind }) => kind === "started") ? "unknown" : "follower" };
    }

    lane(id, spells, middle, axis) {
        const shapes = [label("who", 0, middle + 4, `node ${shortId(id)}`)];
        for (const { from, to, kind, term } of spells) {
            if (to < axis.now - axis.span) continue;
            const [begin, end] = [axis.x(from), axis.x(to)];
            const height = { leader: 16, follower: 4 }[kind] ?? 1.5;
            shapes.push(rect(`spell ${kind}`, begin, middle - height / 2, Math.max(1, end - begin), height));
            if (kind === "leader" && term > 0 && end - begin > 70) shapes.push(label("reign", begin + 14, middle + 4, `term ${number(term)}`));
            if (kind === "silent" && end - begin > 90) shapes.push(label("outage", begin + 12, middle - 4, length(to - from)));
        }
        // Where there is no room for all signs, alarms stand, and one snapshot for many.
        const drawn = [];
        const signed = this.events.get(id).filter(({ atMs, kind }) => signs[kind] && atMs >= axis.now - axis.span);
        const weight = ({ kind }) => (alarms.has(kind) ? 2 : kind === "snapshot" ? 0 : 1);
        for (const { atMs, kind } of signed.sort((a, b) => weight(b) - weight(a) || b.atMs - a.atMs)) {
            const at = axis.x(atMs);
            if (drawn.some((other) => Math.abs(other - at) < chipWidth * (kind === "snapshot" ? 4 : 1))) continue;
            drawn.push(at);
            shapes.push(circle("chip", at, middle, chipWidth / 2), label(alarms.has(kind) ? "alarm" : "sign", at, middle + 5, signs[kind]));
        }
        return shapes;
    }

    tellMoment(spells, atMs) {
        const told = Object.entries(stateWords).map(([kind, [one, many]]) => {
            const found = [...spells].flatMap(([id, all]) => all.filter((spell) => spell.kind === kind && spell.from <= atMs && atMs < spell.to).map((spell) => ({ id, ...spell })));
            const outage = kind === "silent" && found.length === 1 ? ` (for ${length(found[0].to - found[0].from)})` : "";
            return found.length > 0 && `${nameNodes(found.map(({ id }) => shortId(id))).toLowerCase()} ${found.length === 1 ? one : many}${outage}`;
        });
        return `${clockTime(atMs)}: ${told.filter(Boolean).join("; ") || "nothing was recorded"}.`;
    }

    describeOutage({ from, to, ids }) {
        const who = ids.length < this.voters.length ? `${nameNodes(ids).toLowerCase()} were` : ids.length > 1 ? `all ${ids.length} voters were` : "the only voter was";
        return `${who} down, no majority for ${to - from < shortestToldMs ? wholeMilliseconds(to - from) : length(to - from)}`;
    }

    tellAll(ids, now) {
        // Of each node's snapshots the newest, and how many there were.
        const all = ids.flatMap((id) => {
            const [others, snapshots] = [false, true].map((is) => (this.events.get(id) ?? []).filter(({ kind }) => (kind === "snapshot") === is));
            return [...others, ...snapshots.slice(-1).map((event) => ({ ...event, count: snapshots.length }))].map((event) => ({ ...event, id }));
        });
        all.push(...this.outages.map((outage) => ({ ...outage, id: 0, kind: "outage", atMs: outage.to })));
        all.sort((a, b) => b.atMs - a.atMs);
        const newest = all.slice(0, sentencesShown);
        const key = newest.map((event) => `${event.id}${event.kind}${Math.round(event.atMs / 200)}`).join();
        const list = element("time-list");
        if (key !== this.told) {
            this.told = key;
            const describe = (event) => (event.kind === "outage" ? ["Outage ends:", this.describeOutage(event)] : [`node ${event.id}`, tell(event)]).map((text) => withNames(text));
            const makeItem = ({ kind }, [who, what]) => make("li", { class: alarms.has(kind) ? "alarm" : "" }, make("span", { class: "ago" }), make("b", {}, who), ` ${what}`);
            list.replaceChildren(...newest.map((event) => makeItem(event, describe(event))));
        }
        const ago = ({ atMs }) => {
            const age = (now - atMs) / 1000;
            return `${roundDuration(age < 60 ? age : 60 * Math.floor(age / 60))} ago`;
        };
        for (const [at, event] of newest.entries()) setText(list.children[at].firstChild, `${clockTime(event.atMs)}, ${ago(event)}`);
        element("time-none").hidden = newest.length > 0;
        // The loss of a leader is news until the node has another.
        const last = newest.find(({ kind, id, atMs }) => kind !== "outage" && (!echoes.has(kind) || (kind === "no_leader" && this.lostMs(id) <= atMs)));
        const outage = this.outages.at(-1);
        element("outage-line").hidden = !outage;
        if (outage) say("outage-words", `${clockTime(outage.from)}, ${ago({ atMs: outage.from })}: ${this.describeOutage(outage)}.`);
        element("last-event").hidden = !last;
        if (last) say("last-words", `Last event: node ${last.id} ${tell(last)}, ${ago(last)}.`);
    }
}
