// The events of the last day, as a lane for each node and as a list. Nodes report ages, so their clocks may differ.

import { bindNumbers, element, make, say, setAttribute, setText } from "./dom.js";
import { nameNodes, number, roundDuration, wholeMilliseconds } from "./format.js";
import { labelLanes, nodeName, withNames } from "./names.js";
import { findOutages, isBriefStop, Standstills } from "./outages.js";
import { Axis, clockTime, dayMs, followPointer, spanMs } from "./span.js";
import { circle, draw, label, makeSvg, rect, setSize } from "./svg.js";

const sentencesShown = 100;
const laneHeight = 30;
const chipWidth = 17;
const shortestToldMs = 1000;
// The end of a downtime and the event "started" are the same start if they are this close.
const sameStartMs = 2000;
const newLeaderMs = 10000;
// How much a node keeps.
const kept = { events: 1024, ms: dayMs };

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
    takes_over: (event) => `takes over in term ${number(event.term)}: node ${event.subject} transferred leadership to it`,
};
const alarms = new Set(["disk_full", "disk_stalled", "diverged", "removed", "silent", "outage"]);
// What follows from another event, or leads to one.
const echoes = new Set(["follows", "no_leader", "pre_candidate", "candidate"]);
const signs = {
    candidate: "◆", members: "±", snapshot: "▣", started: "▸", ran: "▸", disk_well: "✓", mended: "✓", answers: "✓",
    takes_over: "⇄", silent: "✕", disk_full: "!", disk_stalled: "!", diverged: "!", removed: "!",
};

const states = {
    leader: "leader", follows: "follower", no_leader: "lost", pre_candidate: "lost", candidate: "lost", started: "lost",
    ran: "ran", removed: "unknown", silent: "silent", answers: "follower",
};
const stateWords = { ran: ["runs", "run"], leader: ["leads", "lead"], follower: ["follows", "follow"], lost: ["has no leader", "have no leader"], silent: ["is unreachable", "are unreachable"] };

const length = (ms) => roundDuration(Math.round(ms / 1000));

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
        this.byNode = new Map(); // id -> the events that it reported, oldest first, on the page's clock
        this.since = new Map(); // id -> the time from which its record is complete
        this.own = new Map(); // id -> changes of its reachability that this page saw
        this.reached = new Map();
        this.downtimes = new Map(); // id -> [{from, to, voters}], oldest first
        this.runs = new Map(); // id -> {name, earlier}: its current run, and the events of earlier ones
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
        for (const map of [this.own, this.byNode, this.since, this.downtimes, this.runs]) map.clear();
        this.standstills = new Standstills();
    }

    take({ id, late_ms: lateMs, told }) {
        const now = performance.now() - lateMs;
        const events = told.events.map(({ age_ms: ageMs, ...event }) => ({ ...event, atMs: now - ageMs }));
        const downtimes = told.downtimes.map(({ age_ms: ageMs, duration_ms: ms, voters }) => ({ from: now - ageMs - ms, to: now - ageMs, voters }));
        const [before, name] = [this.runs.get(id), told.downtimes.at(-1)?.duration_ms];
        const isRestarted = before && name !== before.name;
        const earlier = isRestarted ? this.byNode.get(id).slice(-kept.events) : (before?.earlier ?? []);
        const since = events.length === kept.events || events[0]?.kind === "started" ? events[0].atMs : now - kept.ms;
        this.runs.set(id, { name, earlier });
        // A replaced node has lost its record.
        const firstMs = (downtimes[0]?.to ?? since) - sameStartMs;
        this.downtimes.set(id, [...(this.downtimes.get(id) ?? []).filter(({ to }) => to < firstMs), ...downtimes]);
        this.byNode.set(id, [...earlier, ...events]);
        this.since.set(id, Math.min(since, earlier[0]?.atMs ?? since, this.downtimes.get(id)[0]?.from ?? since));
    }

    takeFailover(summary) {
        this.failover = summary;
        this.tellAll();
    }

    // Returns the stops of a node, and the starts whose events it has lost.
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

    // Records changes of reachability, which no node does while there is no leader. Returns true if there was one.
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
        return news;
    }

    // Merges the events of all nodes. Former members keep their lanes.
    gather(members) {
        const oldest = performance.now() - dayMs;
        const former = [...this.byNode.values()].flat().filter(({ change }) => change === "removed").map(({ member }) => member);
        const ids = (this.ids = [...new Set([...members, ...former])].sort((a, b) => a - b));
        const all = ids.flatMap((id) => [...(this.byNode.get(id) ?? []).map((event) => ({ ...event, by: id })), ...(this.own.get(id) ?? []), ...this.listStops(id)]);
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
        // The first leader that is lost led before.
        const first = all.find(({ kind }) => ["leader", "no_leader", "takes_over"].includes(kind));
        this.ledFirst = first?.kind === "leader" ? 0 : first?.subject;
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
        const events = this.byNode.get(id) ?? [];
        const led = events.findLastIndex(({ kind }) => kind === "leader" || kind === "follows");
        return events.slice(led + 1).filter(({ kind }) => states[kind] === "lost");
    }

    // Returns since when a node has had no leader, or Infinity.
    lostMs(id) {
        return this.listLeaderless(id)[0]?.atMs ?? Infinity;
    }

    // Returns when the last leader found a node silent, or Infinity. An earlier leader does not record the node's return.
    silentMs(id) {
        const all = [...this.byNode.values()].flat();
        const last = all.filter(({ kind, subject }) => subject === id && ["silent", "answers"].includes(kind)).sort((a, b) => b.atMs - a.atMs)[0];
        return last?.kind === "silent" && !all.some(({ kind, term }) => ["leader", "follows"].includes(kind) && term > last.term) ? last.atMs : Infinity;
    }

    span() {
        return spanMs(Math.min(performance.now(), ...this.since.values()));
    }

    update() {
        if (!this.nodes) return;
        this.gather(this.nodes.map(({ id }) => id));
        const stops = findOutages(this.downtimes).map((one) => ({ ...one, isBriefStop: isBriefStop(one, this.downtimes) }));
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
        const spells = new Map(ids.map((id) => [id, this.spells(this.nodes.find((node) => node.id === id) ?? { id }, axis.now)]));
        setSize(this.svg, axis.width, height + 32);
        draw(this.svg, [...axis.shade(this.outages, height), ...axis.marks(height), ...ids.flatMap((id, row) => this.lane(id, labels.get(id), spells.get(id), (row + 0.5) * laneHeight, axis)), ...axis.cursor(height)]);
        say("time-at", axis.pointed() === null ? "Point at a moment, or use the arrow keys, to see its values." : this.tellMoment(spells, axis.pointed()));
    }

    // Returns the states of a node, oldest first: {from, to, kind, term}.
    spells({ id, status, reachable }, now) {
        const events = (this.events.get(id) ?? []).map((event) => (event.change === "removed" ? { ...event, kind: "removed" } : event)).filter(({ kind }) => states[kind]);
        const found = [this.firstSpell(id, events, status, reachable), ...events.map(({ atMs, kind, term }) => ({ from: atMs, kind: states[kind], term, isBack: kind === "answers" }))]
            .filter(({ isBack }, at, all) => !isBack || all[at - 1].kind === "silent");
        return found.map((spell, at) => ({ ...spell, to: found[at + 1]?.from ?? now })).filter(({ kind }) => kind !== "unknown");
    }

    // Infers the state of a node before its first event.
    firstSpell(id, events, status, reachable) {
        const [own, any] = [this.since.get(id), Math.min(...this.since.values())];
        const [first] = events;
        if (!first && !reachable) return { from: any, kind: "silent" };
        if (!first) return { from: own ?? Infinity, kind: { leader: "leader", waiting: "unknown", removed: "unknown" }[status.role] ?? "follower", term: status.term };
        if (first.isStop && id !== this.ledFirst) return { from: any, kind: "ran" };
        if (id === this.ledFirst || first.kind === "silent") return { from: any, kind: id === this.ledFirst ? "leader" : "follower" };
        return { from: own ?? any, kind: !(own || status) || events.some(({ kind }) => kind === "started") ? "unknown" : "follower" };
    }

    lane(id, name, spells, middle, axis) {
        const shapes = [label("who", 0, middle + 4, name)];
        const reigns = [];
        for (const { from, to, kind, term } of spells) {
            if (to < axis.now - axis.span) continue;
            const [begin, end] = [axis.x(from), axis.x(to)];
            const height = { leader: 16, follower: 4 }[kind] ?? 1.5;
            shapes.push(rect(`spell ${kind}`, begin, middle - height / 2, Math.max(1, end - begin), height));
            if (kind === "leader" && term > 0) reigns.push([begin, end, `term ${number(term)}`]);
            if (kind !== "silent") continue;
            const text = [`unreachable for ${length(to - from)}`, `for ${length(to - from)}`].find((one) => 7 * one.length + 16 < end - begin);
            if (text) shapes.push(label("outage", begin + 12, middle - 4, text));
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
            const found = [...spells].flatMap(([id, all]) => all.filter((spell) => spell.kind === kind && spell.from <= atMs && atMs < spell.to).map((spell) => ({ id, ...spell })));
            const outage = kind === "silent" && found.length === 1 ? ` (for ${length(found[0].to - found[0].from)})` : "";
            return found.length > 0 && `${withNames(nameNodes(found.map(({ id }) => id), "node"), false)} ${found.length === 1 ? one : many}${outage}`;
        });
        return `${clockTime(atMs)}: ${told.filter(Boolean).join("; ") || "nothing was recorded"}.`;
    }

    // Returns the voters whose downtimes are known. Those of a node that is gone, down or replaced are not.
    listRecorded({ voters, to }) {
        return voters.filter((id) => this.since.get(id) < to);
    }

    describeOutage(outage) {
        const { from, to, ids, voters } = outage;
        if (ids.length === 0) return this.standstills.isOpen(outage) ? "no node has been ready since then" : `no node was ready for at least ${length(to - from)}`;
        const who = ids.length === 1 || ids.length < voters.length ? nameNodes(ids, "node") : ids.length > 2 ? `all ${ids.length} voters` : "both voters";
        const time = `${this.listRecorded(outage).length < voters.length ? "at least " : ""}${to - from < shortestToldMs ? wholeMilliseconds(to - from) : length(to - from)}`;
        return `${who} ${ids.length > 1 ? "were" : "was"} down${outage.isBriefStop ? "" : ", so there was no majority"} for ${time}`;
    }

    tellAll() {
        const now = performance.now();
        const all = [...this.events.keys()].flatMap((id) => {
            const [others, snapshots] = [false, true].map((is) => (this.events.get(id) ?? []).filter(({ kind }) => (kind === "snapshot") === is));
            return [...others, ...snapshots.slice(-1).map((event) => ({ ...event, count: snapshots.length }))].map((event) => ({ ...event, id }));
        });
        const past = this.outages.filter((outage) => !this.standstills.isOpen(outage));
        all.push(...past.map((outage) => ({ ...outage, id: 0, kind: "outage", atMs: outage.to, title: outage.isBriefStop ? "Downtime:" : this.standstills.hasEnded(outage) ? "Outage ends:" : "Outage:" })));
        all.sort((a, b) => b.atMs - a.atMs);
        // An election is one row.
        const elections = all.filter(({ kind }) => kind === "leader").map((event) => Object.assign(event, { followers: [] }));
        const newest = all.filter((event) => {
            const { kind, id } = event;
            const won = echoes.has(kind) && elections.find((one) => isPartOf(one, event));
            if (won && kind === "follows") won.followers = [...new Set([...won.followers, id])].sort((a, b) => a - b);
            return !won;
        }).slice(0, sentencesShown);
        const key = newest.map((event) => `${nodeName(event.id)}${event.title ?? event.kind}${event.followers}${Math.round(event.atMs / 200)}`).join();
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
        const isOngoing = outage && this.standstills.isOpen(outage);
        const isFailover = !isOngoing && last?.kind === "leader" && last.term === this.failover?.term;
        const isOutage = !isFailover && outage;
        element("recent").hidden = !last && !outage;
        const show = (title, time, words) => Object.entries({ title, time, words }).forEach(([part, text]) => say(`recent-${part}`, text));
        if (isFailover) show("Last failover", this.failover.time, this.failover.words);
        else if (isOutage) show(outage.isBriefStop ? "Last downtime" : "Outage", clockTime(outage.from), capitalize(this.describeOutage(outage)));
        else if (last) show("Last event", clockTime(last.atMs), capitalize(`node ${last.id} ${tell({ ...last, followers: [] })}`));
        element("recent-title").classList.toggle("alarm", Boolean(isOutage && !outage.isBriefStop));
        setAttribute(element("recent-link"), "href", isFailover ? "#/failover" : "#/history");
    }
}
