// The events of the last day, as a lane for each node and as a list. Nodes report ages, so their clocks may differ.

import { bindNumbers, element, make, say, setAttribute, setText } from "./dom.js";
import { nameNodes, number, roundDuration } from "./format.js";
import { labelLanes, nodeName, withNames } from "./names.js";
import { findOutages, Standstills } from "./outages.js";
import { listAbsenceEvents, NodeRecord } from "./records.js";
import { Axis, clockTime, dayMs, followPointer, spanMs } from "./span.js";
import { findSpells } from "./spells.js";
import { circle, draw, label, makeSvg, rect, setSize } from "./svg.js";

const sentencesShown = 100;
const laneHeight = 30;
const chipWidth = 17;
const shortestToldMs = 1000;
// The end of a downtime and the event "started" are the same start if they are this close.
const sameStartMs = 2000;
const newLeaderMs = 10000;
// Once the last update is older, the time since then is drawn as unknown.
const currentMs = 1000;

const words = {
    started: () => "started",
    pre_candidate: () => "tries to start an election",
    candidate: (event) => `starts an election in term ${number(event.term)}`,
    leader: (event) => `leads in term ${number(event.term)}${event.followers?.length ? `, followed by ${nameNodes(event.followers, "node")}` : ""}`,
    follows: (event) => `follows node ${event.subject} in term ${number(event.term)}`,
    no_leader: ({ by, subject }) => (by === subject ? "steps down" : `loses contact with the leader, node ${subject}`),
    members: ({ change }) => (change ? `was ${change}` : "learns who the members are"),
    snapshot: (event) => `has a snapshot up to index ${number(event.subject)}${event.count > 1 ? `, the newest of ${number(event.count)}` : ""}`,
    disk_full: () => "has a full disk",
    disk_stalled: () => "has a stalled disk",
    disk_well: () => "has a healthy disk again",
    diverged: () => "diverges from the majority",
    mended: () => "agrees with the majority again",
    removed: () => "was removed from the cluster",
    ran: () => "started",
    silent: ({ isOld }) => (isOld ? "is unreachable" : "becomes unreachable"),
    answers: () => "is reachable again",
    freezes: () => "freezes",
    resumes: () => "resumes",
    loses: () => "loses its majority",
    regains: () => "regains a majority",
    takes_over: (event) => `takes over in term ${number(event.term)}: node ${event.subject} transferred leadership to it`,
};
const alarms = new Set(["disk_full", "disk_stalled", "diverged", "removed", "silent", "freezes", "loses", "outage"]);
// The record of absences has the same, with the true start, and survives restarts.
const superseded = new Set(["majority_lost", "majority_regained"]);
// What follows from another event, or leads to one.
const echoes = new Set(["follows", "no_leader", "pre_candidate", "candidate"]);
const signs = {
    candidate: "◆", members: "±", snapshot: "▣", started: "▸", ran: "▸", disk_well: "✓", mended: "✓", answers: "✓",
    takes_over: "⇄", silent: "✕", freezes: "✕", resumes: "▸", regains: "✓", disk_full: "!", disk_stalled: "!", diverged: "!", removed: "!",
};

const leaderless = new Set(["no_leader", "pre_candidate", "candidate", "started"]);
const stateWords = {
    ran: ["runs", "run"], leader: ["leads", "lead"], follower: ["follows", "follow"], lost: ["has no leader", "have no leader"],
    minority: ["has no majority", "have no majority"], silent: ["is unreachable", "are unreachable"], down: ["is down", "are down"],
    frozen: ["is frozen", "are frozen"], unknown: ["is in an unknown state", "are in an unknown state"],
};
const spellLabels = { minority: "no majority", silent: "unreachable", down: "down", frozen: "frozen", unknown: "unknown" };

const length = (ms) => roundDuration(Math.round(ms / 1000));

// A spell may have lasted longer if a neighbour is unknown, or hides a part of it.
function describeLength(spells, at) {
    const { from, to, kind } = spells[at];
    const isPart = [spells[at - 1], spells[at + 1]].some((one) => (kind === "silent" ? spellLabels[one?.kind] : one?.kind === "unknown"));
    return `for ${isPart ? "at least " : ""}${length(to - from)}`;
}

function tell(event) {
    const after = event.silentMs >= shortestToldMs ? ` after ${length(event.silentMs)}` : event.lostMs >= shortestToldMs ? ` after ${length(event.lostMs)} without a leader` : "";
    return `${(words[event.kind] ?? (() => event.kind.replaceAll("_", " ")))(event)}${after}`;
}

const capitalize = (text) => `${text[0].toUpperCase()}${text.slice(1)}.`;

// A dead leader is found unreachable only after a timeout, when the election is over. Returns the event, moved to just
// before the first node lost that leader. `all` is sorted.
function dateLoss(event, all, heirs) {
    if (event.kind !== "silent") return event;
    const { subject, atMs } = event;
    const before = all.filter((one) => one.atMs <= atMs && one.atMs > atMs - newLeaderMs);
    const alive = before.findLastIndex((one) => one.by === subject || (["follows", "answers"].includes(one.kind) && one.subject === subject));
    const loss = before.slice(alive + 1).find((one) => one.kind === "no_leader" && one.subject === subject);
    const isTransfer = before.some((one) => heirs.get(one.term)?.subject === subject && one.term >= loss?.term);
    return loss && !isTransfer ? { ...event, atMs: loss.atMs - 1, isLoss: true } : event;
}

// Returns true if the event is a step of the election that `won` ended. A voter may be in the new term when it loses its leader.
function isPartOf(won, { kind, term, atMs, subject }) {
    if (Math.abs(won.atMs - atMs) >= sameStartMs) return false;
    if (kind === "follows") return term === won.term;
    return term < won.term || (term === won.term && (kind === "candidate" || (kind === "no_leader" && subject !== won.id)));
}

export class TimeLine {
    constructor() {
        this.events = new Map();
        this.records = new Map(); // id -> NodeRecord
        this.spells = new Map(); // id -> the spells of its record
        this.own = new Map(); // id -> changes of its reachability that this page saw
        this.reached = new Map();
        this.silentSince = new Map(); // id -> since when this page has found it unreachable, without a break
        this.seenMs = -Infinity; // The time of the last update.
        this.outages = [];
        this.standstills = new Standstills();
        this.failover = null; // {term, time, words}
        this.told = "";
        this.svg = makeSvg("svg", { role: "img", class: "time", preserveAspectRatio: "none", "aria-label": "What happened to each node; the list below has the same events" });
        element("time").append(this.svg);
        element("time-span").addEventListener("change", () => this.update());
        followPointer(this.svg);
        document.addEventListener("moment", () => this.draw());
        new ResizeObserver(() => this.draw()).observe(this.svg);
    }

    forget() {
        for (const map of [this.own, this.records, this.spells, this.silentSince]) map.clear();
        this.standstills = new Standstills();
    }

    findRecord(id) {
        if (!this.records.has(id)) this.records.set(id, new NodeRecord());
        return this.records.get(id);
    }

    listEvents(id) {
        return this.records.get(id)?.events ?? [];
    }

    take({ id, late_ms: lateMs, told }) {
        // With whole numbers, an absence ends exactly where the next begins.
        this.findRecord(id).take(told, Math.floor(performance.now()) - lateMs);
    }

    takeFailover(summary) {
        this.failover = summary;
        this.tellAll();
    }

    // Returns the stops of a node, and the starts whose events it has lost.
    listStops(id) {
        const events = this.listEvents(id);
        return (this.spells.get(id) ?? []).filter(({ kind }) => kind === "down").flatMap(({ from, to }) => {
            const start = events.find(({ kind, atMs }) => kind === "started" && atMs > from && Math.abs(atMs - to) < sameStartMs);
            // After a crash, `from` can precede the node's last events.
            const lastMs = events.findLast(({ atMs }) => atMs < (start?.atMs ?? to))?.atMs ?? from;
            const stop = { atMs: Math.max(from, lastMs + 1), kind: "silent", term: 0, subject: id };
            return start ? [stop] : [stop, { atMs: to, kind: "ran", term: 0, subject: 0, by: id }];
        });
    }

    // Records changes of reachability, which no node does while there is no leader. Returns true if there was one.
    see(nodes) {
        const now = performance.now();
        let news = false;
        for (const node of nodes) {
            const { id, reachable } = node;
            this.findRecord(id).see(node, now);
            if (reachable) this.silentSince.delete(id);
            else if (!this.silentSince.has(id)) this.silentSince.set(id, now);
            const before = this.reached.get(id);
            if (before !== undefined && before !== reachable) {
                const seen = this.own.get(id) ?? [];
                seen.push({ atMs: now, kind: reachable ? "answers" : "silent", term: 0, subject: id });
                this.own.set(id, seen.slice(-64));
                news = true;
            }
            this.reached.set(id, reachable);
        }
        [this.nodes, this.seenMs] = [nodes, now];
        return news;
    }

    // A leader reports a node that waits without its data as silent, although it responds.
    isAboutWaitingNode({ kind, subject, atMs }) {
        const record = kind === "silent" ? this.records.get(subject) : undefined;
        return record?.isReachable && record.status?.role === "waiting" && atMs > record.eventsMs;
    }

    // Merges the events of all nodes. Former members keep their lanes.
    gather(members) {
        const oldest = performance.now() - dayMs;
        const former = [...this.records.values()].flatMap(({ events }) => events).filter(({ change }) => change === "removed").map(({ member }) => member);
        const ids = (this.ids = [...new Set([...members, ...former])].sort((a, b) => a - b));
        this.spells = new Map(ids.map((id) => [id, this.findRecord(id).listSpells()]));
        const isTold = (event) => !superseded.has(event.kind) && !this.isAboutWaitingNode(event);
        const listOwn = (id) => [...this.listEvents(id).filter(isTold), ...listAbsenceEvents(this.spells.get(id))];
        const all = ids.flatMap((id) => [...listOwn(id).map((event) => ({ ...event, by: id })), ...(this.own.get(id) ?? []), ...this.listStops(id)]);
        // A node that is down, or has restarted since, does not report that it led: its followers do.
        const told = new Set(all.filter(({ kind }) => kind === "leader").map(({ by, term }) => `${by} ${term}`));
        const gone = all.filter(({ kind, subject, term }) => kind === "follows" && !told.has(`${subject} ${term}`));
        for (const event of new Map(gone.map((one) => [one.term, one])).values()) all.push({ ...event, kind: "leader", by: event.subject });
        const heirs = new Map(all.filter(({ kind }) => kind === "takes_over").map((event) => [event.term, event]));
        const last = new Map(); // By id: the last change of contact. Several nodes report it.
        const silent = new Map(); // id -> since when
        const lost = new Map(); // id -> since when it knows no leader
        this.events = new Map(ids.map((id) => [id, []]));
        all.sort((a, b) => a.atMs - b.atMs);
        const dated = all.filter(({ atMs }) => atMs > oldest).map((event) => dateLoss(event, all, heirs)).sort((a, b) => a.atMs - b.atMs);
        const changes = new Set(); // Every node reports each change of members.
        const isNamed = ({ atMs }) => all.some((one) => one.change && Math.abs(one.atMs - atMs) < sameStartMs);
        for (const event of dated) {
            const { atMs, kind, by, subject } = event;
            const heir = heirs.get(event.term);
            // A transfer is neither a lost leader nor an election.
            let known = heir && (kind === "no_leader" ? heir.subject === subject : kind === "candidate" && heir.by === by);
            const seen = kind === "silent" || kind === "answers";
            const about = seen ? subject : (event.member ?? by);
            if (kind === "members") {
                known = changes.has(`${subject} ${event.member}`) || (!event.change && isNamed(event));
                changes.add(`${subject} ${event.member}`);
            }
            // The first response of a new member is no return.
            if (event.change === "added" && !last.has(about)) last.set(about, "answers");
            if (seen) known = last.get(subject) === kind;
            if (seen || (["started", "ran"].includes(kind) && last.get(by) === "silent")) last.set(about, kind);
            if (known) continue;
            if (kind === "silent") {
                silent.set(about, atMs);
                // A new leader also reports nodes that stopped long ago.
                const find = (wanted) => this.events.get(by)?.findLast((one) => one.kind === wanted);
                event.isOld = !event.isLoss && atMs - find("leader")?.atMs < newLeaderMs && find("no_leader")?.subject !== subject;
            }
            if (kind === "no_leader") lost.set(about, atMs);
            if (["started", "ran", "answers"].includes(kind)) event.silentMs = atMs - silent.get(about);
            if (kind === "leader" || kind === "follows") event.lostMs = atMs - lost.get(about);
            if (kind === "answers" || kind === "ran") silent.delete(about);
            if (kind === "started" || kind === "leader" || kind === "follows") lost.delete(about);
            this.events.get(about)?.push(event);
        }
    }

    // Returns the events of a node since it last had a leader.
    listLeaderless(id) {
        const events = this.listEvents(id);
        const led = events.findLastIndex(({ kind }) => kind === "leader" || kind === "follows");
        return events.slice(led + 1).filter(({ kind }) => leaderless.has(kind));
    }

    // Returns since when a node has had no leader, or Infinity.
    lostMs(id) {
        return this.listLeaderless(id)[0]?.atMs ?? Infinity;
    }

    // Returns when the last leader found a node silent, or Infinity. An earlier leader does not record the node's return.
    silentMs(id) {
        const all = [...this.records.values()].flatMap(({ events }) => events);
        const last = all.filter(({ kind, subject }) => subject === id && ["silent", "answers"].includes(kind)).sort((a, b) => b.atMs - a.atMs)[0];
        return last?.kind === "silent" && !all.some(({ kind, term }) => ["leader", "follows"].includes(kind) && term > last.term) ? last.atMs : Infinity;
    }

    findStartMs() {
        return Math.min(performance.now(), ...[...this.records.values()].map((record) => record.findStartMs()));
    }

    span() {
        return spanMs(this.findStartMs());
    }

    update() {
        if (!this.nodes) return;
        this.gather(this.nodes.map(({ id }) => id));
        // A record that is about to arrive may show a majority.
        const awaited = this.nodes.filter(({ id, reachable }) => reachable && this.spells.get(id).length === 0);
        const assumed = awaited.map(({ id }) => [id, [{ kind: "ran", from: -Infinity, to: Infinity }]]);
        const stops = findOutages(new Map([...this.spells, ...assumed]));
        this.outages = [...stops, ...this.standstills.periods].filter(({ to }) => to > performance.now() - dayMs).sort((a, b) => a.to - b.to);
        this.draw();
        this.tellAll();
    }

    draw() {
        if (!this.ids || !this.svg.checkVisibility()) return;
        const { ids } = this;
        const { labels, left } = labelLanes(ids, this.svg.clientWidth);
        Axis.labelsWidth = left;
        const axis = new Axis(this.svg, this.span());
        const height = ids.length * laneHeight;
        const range = { from: this.findStartMs(), to: this.seenMs < axis.now - currentMs ? axis.now : this.seenMs, seenMs: this.seenMs };
        const spells = new Map(ids.map((id) => [id, findSpells(id, this.spells, this.events.get(id), { ...range, silentMs: this.silentSince.get(id) })]));
        setSize(this.svg, axis.width, height + 32);
        draw(this.svg, [...axis.shade(this.outages, height), ...axis.marks(height), ...ids.flatMap((id, row) => this.lane(id, labels.get(id), spells.get(id), (row + 0.5) * laneHeight, axis)), ...axis.cursor(height)]);
        say("time-at", axis.pointed() === null ? "Point at a moment, or use the arrow keys, to see its values." : this.tellMoment(spells, axis.pointed()));
    }

    lane(id, name, spells, middle, axis) {
        const shapes = [label("who", 0, middle + 4, name)];
        const reigns = [];
        for (const [at, { from, to, kind, term }] of spells.entries()) {
            if (to < axis.now - axis.span) continue;
            const [begin, end] = [axis.x(from), axis.x(to)];
            const height = { leader: 16, follower: 4, unknown: 4 }[kind] ?? 1.5;
            shapes.push(rect(`spell ${kind}`, begin, middle - height / 2, Math.max(1, end - begin), height));
            if (kind === "leader" && term > 0) reigns.push([begin, end, `term ${number(term)}`]);
            if (!spellLabels[kind]) continue;
            const texts = kind === "unknown" ? [] : [`${spellLabels[kind]} ${describeLength(spells, at)}`];
            const text = [...texts, spellLabels[kind]].find((one) => 7 * one.length + 16 < end - begin);
            if (text) shapes.push(label(kind === "unknown" ? "unknown" : "outage", begin + 12, middle - 5, text));
        }
        // Where signs would overlap, alarms come first and snapshots last.
        const drawn = [];
        const changes = [];
        const signed = this.events.get(id).filter(({ atMs, kind }) => signs[kind] && atMs >= axis.now - axis.span);
        const weight = ({ kind }) => (alarms.has(kind) ? 2 : kind === "snapshot" ? 0 : 1);
        for (const { atMs, kind, change } of signed.sort((a, b) => weight(b) - weight(a) || b.atMs - a.atMs)) {
            const at = axis.x(atMs);
            if (drawn.some((other) => Math.abs(other - at) < chipWidth * (kind === "snapshot" ? 4 : 1))) continue;
            drawn.push(at);
            if (kind === "members") changes.push([at, change ?? "member list"]);
            shapes.push(circle("chip", at, middle, chipWidth / 2), label(alarms.has(kind) ? "alarm" : "sign", at, middle + 5, signs[kind]));
        }
        for (const [at, word] of changes) {
            const width = 7 * word.length + 14;
            const x = [at + 6, at - 6 - width].find((one) => one > axis.left && one + width < axis.width && !drawn.some((other) => other !== at && other > one - 8 && other < one + width + 8));
            if (!x) continue;
            drawn.push(x + 8, x + width / 2, x + width - 8);
            shapes.push(rect("chip", x, middle - chipWidth / 2, width, chipWidth), label("change", x + 3, middle + 4, word));
        }
        for (const [begin, end, text] of reigns) {
            const room = 7 * text.length + 24;
            const at = [begin, ...drawn].find((x) => x >= begin && x + room < end && !drawn.some((other) => other > x && other < x + room));
            if (at) shapes.push(label("reign", at + 14, middle + 4, text));
        }
        return shapes;
    }

    tellMoment(spells, atMs) {
        const told = Object.entries(stateWords).map(([kind, [one, many]]) => {
            const found = [...spells].map(([id, all]) => ({ id, all, at: all.findIndex((spell) => spell.kind === kind && spell.from <= atMs && atMs < spell.to) })).filter(({ at }) => at >= 0);
            const outage = spellLabels[kind] && kind !== "unknown" && found.length === 1 ? ` (${describeLength(found[0].all, found[0].at)})` : "";
            return found.length > 0 && `${withNames(nameNodes(found.map(({ id }) => id), "node"), false)} ${found.length === 1 ? one : many}${outage}`;
        });
        return `${clockTime(atMs)}: ${told.filter(Boolean).join("; ") || "nothing was recorded"}.`;
    }

    describeOutage(outage) {
        if (outage.words) return outage.words;
        return this.standstills.isOpen(outage) ? "no node has been ready since then" : `no node was ready for at least ${length(outage.to - outage.from)}`;
    }

    tellAll() {
        const now = performance.now();
        const all = [...this.events.keys()].flatMap((id) => {
            const [others, snapshots] = [false, true].map((is) => (this.events.get(id) ?? []).filter(({ kind }) => (kind === "snapshot") === is));
            return [...others, ...snapshots.slice(-1).map((event) => ({ ...event, count: snapshots.length }))].map((event) => ({ ...event, id }));
        });
        const past = this.outages.filter((outage) => !this.standstills.isOpen(outage));
        all.push(...past.map((outage) => ({ ...outage, id: 0, kind: "outage", atMs: outage.isOngoing ? outage.from : outage.to, title: outage.isBriefStop ? "Downtime:" : !outage.isOngoing && this.standstills.hasEnded(outage) ? "Outage ends:" : "Outage:" })));
        all.sort((a, b) => b.atMs - a.atMs);
        // An election is one row.
        const elections = all.filter(({ kind }) => kind === "leader").map((event) => Object.assign(event, { followers: [] }));
        const newest = all.filter((event) => {
            const { kind, id } = event;
            const won = echoes.has(kind) && elections.find((one) => isPartOf(one, event));
            if (won && kind === "follows") won.followers = [...new Set([...won.followers, id])].sort((a, b) => a - b);
            return !won;
        }).slice(0, sentencesShown);
        const key = newest.map((event) => `${nodeName(event.id)}${event.title ?? event.kind}${event.words}${event.followers}${Math.round(event.atMs / 200)}`).join();
        const list = element("time-list");
        if (key !== this.told) {
            this.told = key;
            const describe = (event) => (event.kind === "outage" ? [event.title, this.describeOutage(event)] : [`node ${event.id}`, tell(event)]).map((text) => withNames(text));
            const makeItem = (event, [who, what]) => make("li", { class: alarms.has(event.kind) && !event.isBriefStop ? "alarm" : "" }, make("span", { class: "ago" }), make("b", {}, who), ...bindNumbers(` ${what}`));
            list.replaceChildren(...newest.map((event) => makeItem(event, describe(event))));
        }
        const ago = ({ atMs }) => {
            const age = (now - atMs) / 1000;
            return `${roundDuration(age < 60 ? age : 60 * Math.floor(age / 60))} ago`;
        };
        for (const [at, event] of newest.entries()) setText(list.children[at].firstChild, `${clockTime(event.atMs)}, ${ago(event)}`);
        element("time-none").hidden = newest.length > 0;
        this.showRecent(newest);
    }

    // The overview has one line: the last event, or the failover or outage that it belongs to.
    showRecent(newest) {
        // The loss of a leader is news until the node has another.
        const news = newest.filter(({ kind, id, atMs }) => kind !== "outage" && (!echoes.has(kind) || (kind === "no_leader" && this.lostMs(id) <= atMs)));
        const last = news.find(({ kind }) => kind !== "snapshot") ?? news[0];
        // Routine events replace a brief stop, but no outage.
        const isUrgent = alarms.has(last?.kind) || last?.kind === "no_leader";
        const outage = this.outages.findLast((one) => !(last?.atMs > one.to + newLeaderMs) || !(one.isBriefStop || isUrgent));
        const isOngoing = outage && (outage.isOngoing || this.standstills.isOpen(outage));
        const isFailover = !isOngoing && last?.kind === "leader" && last.term === this.failover?.term;
        const isOutage = !isFailover && outage;
        element("recent").hidden = !last && !outage;
        const show = (title, time, words) => Object.entries({ title, time, words }).forEach(([part, text]) => say(`recent-${part}`, text));
        if (isFailover) show("Last failover", this.failover.time, this.failover.words);
        else if (isOutage) show(outage.isBriefStop ? "Last downtime" : "Outage", clockTime(outage.from), capitalize(this.describeOutage(outage)));
        else if (last) show("Last event", clockTime(last.atMs), capitalize(`node ${last.id} ${tell({ ...last, followers: [] })}`));
        element("recent-title").classList.toggle("alarm", Boolean(isOutage && !outage.isBriefStop));
        setAttribute(element("recent-link"), "href", isFailover ? "#/failover" : "#/timeline");
    }
}
