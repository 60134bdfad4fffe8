// Draws the stream of the node that served the page. If that node stops responding, its last status stays in grey.

import { describeBackup } from "./backup.js";
import { ChartPanel } from "./charts/panel.js";
import { Console } from "./console/console.js";
import { DataPanel } from "./data/panel.js";
import { keepsHistory } from "./data/store.js";
import { DoctorPanel } from "./doctor.js";
import { element, isWebAddress, make, say, setAttribute, setPlain, setText, updateChildren } from "./dom.js";
import { EntryBox } from "./entry.js";
import { FailoverPanel } from "./failover.js";
import { duration } from "./format.js";
import { Invitation } from "./invitation.js";
import { LogLanes } from "./lanes.js";
import { Leaving } from "./leave.js";
import { atOneMoment, isTorn } from "./logs.js";
import { NodeMenus } from "./menus.js";
import { hasName, learnNames, shortName, withNames } from "./names.js";
import { OperateBox } from "./operate.js";
import { OperationTable } from "./operations.js";
import { makeCommand } from "./parts.js";
import { followAddress } from "./places.js";
import { findHelm } from "./platform.js";
import { drawRing } from "./ring.js";
import { Silences } from "./silence.js";
import { describeSteps, formatSentence, TaskSteps } from "./steps.js";
import { LiveStream, silentAfterMs } from "./stream.js";
import { NodeTable } from "./tables.js";
import { TokenList } from "./token-list.js";
import { getJson, hasUsers, TokenForm } from "./token.js";
import { TimeLine } from "./timeline.js";
import { conclude, isStopped, judge } from "./verdict.js";

const lookMs = 250;
const sleptMs = 5000;
// A node that led this recently and still responds has transferred leadership.
const movingMs = 1000;
const pastMs = 1000;
const shareMs = 12;
// How long an inconsistent update may be skipped.
const tornMs = 1000;
const marks = { fine: "✓", warn: "!", bad: "✕", idle: "…" };

class Page {
    constructor() {
        this.hear();
        this.last = null; // The newest update, with the leader that its node follows.
        this.pastMs = -Infinity; // When the timeline was last drawn.
        this.led = { id: 0, atMs: 0 }; // The newest leader that had a majority.
        this.judged = null; // The newest verdict.
        this.aheadMs = Date.now() - performance.now();
        this.data = new DataPanel();
        this.console = new Console();
        this.operate = new OperateBox(element("operate"));
        this.tokens = new TokenList(element("tokens"));
        this.operations = new OperationTable((kind, op) => this.console.openOperation(kind, op));
        this.entry = new EntryBox();
        this.menus = new NodeMenus();
        this.table = new NodeTable((id) => this.menus.listItems(id));
        this.lanes = new LogLanes(
            (index) => this.entry.show(index, this.last?.cluster),
            (id) => this.table.rows.get(id)?.lane,
        );
        element("start-nodes").append(makeCommand("", "The command that starts the stopped nodes", { id: "start-line" }));
        element("ring").addEventListener("click", ({ target }) => this.table.showDetails(Number(target.dataset.id), true));
        this.time = new TimeLine();
        this.silences = new Silences();
        this.charts = new ChartPanel(this.time);
        this.doctor = new DoctorPanel();
        this.restartSteps = []; // They are fetched while the node responds, and shown when it does not.
        this.restart = new TaskSteps((steps, isFailed) => isFailed || (this.restartSteps = steps));
        this.backupAdvice = "";
        this.scheduling = new TaskSteps((steps) => (this.backupAdvice = describeSteps(steps)));
        this.invitation = new Invitation();
        this.failover = new FailoverPanel((summary) => this.time.takeFailover(summary));
        this.stream = new LiveStream("v1/cluster/watch", {
            event: (name, data, selfId) => this.onEvent(name, JSON.parse(data), selfId),
            refused: (status, body) => this.showRefusal(status, body),
            lost: () => {
                this.refused = false;
                this.console.expireOperations();
            },
        });
        this.leaving = new Leaving(() => performance.now() - this.heardMs);
        this.token = new TokenForm(() => this.onVisibility());
        followAddress((found) => this.goTo(found));
        document.addEventListener("visibilitychange", () => this.onVisibility());
        this.onVisibility();
    }

    goTo({ place, rest }) {
        if (place === "overview") this.doctor.reveal(rest);
        if (place === "data") this.data.choose();
        if (place === "console") this.console.choose(rest);
        this.tokens.load();
    }

    onVisibility() {
        clearInterval(this.timer);
        this.stream.close();
        this.console.expireOperations();
        if (document.hidden) return;
        this.hear();
        this.timer = setInterval(() => this.look(), lookMs);
        this.stream.open();
    }

    // In some browsers performance.now stops during sleep, which invalidates all recorded times.
    wakeUp() {
        const beforeMs = this.aheadMs;
        this.aheadMs = Date.now() - performance.now();
        if (Math.abs(this.aheadMs - beforeMs) < sleptMs) return;
        this.time.forget();
        this.silences = new Silences();
        this.charts.series.forget();
        this.onVisibility();
    }

    hear(refused = false) {
        this.heardMs = performance.now();
        this.looks = 0;
        this.refused = refused;
    }

    // Also counts timer ticks, so that a stalled browser does not blame the node.
    look() {
        this.wakeUp();
        this.looks += 1;
        if (!this.refused && Math.min(this.looks * lookMs, performance.now() - this.heardMs) > silentAfterMs) this.showSilence();
    }

    onEvent(name, value, selfId) {
        this.hear();
        if (name === "events") {
            this.pastMs = -Infinity;
            this.time.take(value);
            this.charts.series.takePast(value);
            this.drawSoon();
        }
        if (name !== "cluster") return;
        if (performance.now() - this.last?.atMs < tornMs && isTorn(value, this.last.cluster.term)) return;
        learnNames(value.nodes);
        this.loadNames(value.nodes.find((node) => node.id === selfId)?.status?.configuration?.index);
        this.charts.series.take(value.nodes);
        this.last = { cluster: atOneMoment(value, this.last?.cluster), selfId, atMs: performance.now(), verdict: null, told: value.leader };
        this.drawSoon();
    }

    // The stream has no names. They change with the configuration.
    async loadNames(index) {
        if (index === this.namesIndex) return;
        this.namesIndex = index;
        const { nodes, names = {} } = await getJson("v1/cluster");
        if (nodes) learnNames(nodes, names);
        else this.namesIndex = null; // The next update retries.
    }

    drawSoon() {
        this.news = true;
        this.nextFrame();
    }

    // The first drawing is spread over frames. Later ones are whole, so that their parts agree.
    nextFrame() {
        this.frame ??= requestAnimationFrame(() => {
            this.frame = null;
            if (this.refused || this.last === null || document.hidden) return;
            this.parts ??= this.draw();
            const endMs = this.drawn ? Infinity : performance.now() + shareMs;
            while (this.parts && performance.now() < endMs) if (this.parts.next().done) [this.parts, this.drawn] = [null, true];
            if (this.parts || this.news) this.nextFrame();
        });
    }

    judge({ cluster, selfId, atMs }) {
        this.judged = judge(cluster, selfId, atMs - this.led.atMs < movingMs ? this.led.id : 0, this.judged, atMs);
        if (cluster.leader > 0 && this.judged.state !== "deaf") this.led = { id: cluster.leader, atMs };
        return this.judged;
    }

    showSilence() {
        const name = this.last ? `Node ${this.last.selfId}` : "This node";
        this.setPulse("disconnected");
        this.time.tellAll();
        this.drawOthers();
        const next = this.leaving.check([...element("other-links").querySelectorAll("a")]);
        this.setBanner({
            tone: "bad",
            state: "silent",
            headline: `${name} is unreachable`,
            ...this.adviseStart(),
            sentence: `This page keeps reconnecting${this.last ? `, and shows a status that is ${duration((performance.now() - this.last.atMs) / 1000)} old` : ""}. ${next}`,
        });
    }

    // The doctor is out of reach, and other nodes may have stopped since the last update.
    adviseStart() {
        const state = this.last?.verdict?.state;
        const steps = state === "removed" ? [] : this.restartSteps;
        const notes = steps.filter(({ words }) => words).map(({ words, command }) => formatSentence(words) + (command ? ":" : "."));
        if (state === "majority-lost") notes.unshift("The majority was already lost.");
        return { notes, command: steps.flatMap(({ command }) => command ?? []).join("\n") };
    }

    // Under Helm, the URLs of the members work only within Kubernetes.
    drawOthers() {
        const nodes = this.last?.cluster.nodes ?? [];
        const others = (findHelm(nodes) ? [] : nodes).filter((node) => node.id !== this.last.selfId && isWebAddress(node.client_url));
        element("others").hidden = others.length === 0;
        updateChildren(element("other-links"), others, () => make("li", {}, make("a"), make("span")), ({ children: [link, note] }, node) => {
            setText(link, `node ${node.id}, ${node.client_url}`);
            setAttribute(link, "href", new URL(location.hash, node.client_url).href);
            setText(note, node.reachable ? "" : " (unreachable)");
        });
    }

    showRefusal(status, body) {
        this.hear(true);
        this.setPulse("no access");
        element("others").hidden = true;
        const sentence = this.token.ask(status, body);
        setAttribute(document.body, "data-locked", "true");
        this.setBanner({ tone: "idle", state: "token", mark: "?", headline: `This node requires a ${hasUsers() ? "login" : "token"}`, sentence });
    }

    *draw() {
        this.news = false;
        this.last.verdict ??= this.judge(this.last);
        const { cluster, selfId, verdict } = this.last;
        const own = cluster.nodes.find((node) => node.id === selfId)?.status;
        if (verdict.state === "removed") this.drawOthers();
        else element("others").hidden = true;
        this.token.answered();
        setAttribute(document.body, "data-locked", "false");
        this.setPulse("live");
        this.doctor.see(this.last, own);
        this.silences.update(this.last, this.time);
        this.time.standstills.update(verdict, this.last.atMs);
        this.setBanner(conclude(verdict, this.doctor.causes, this.doctor.isBarred, this.silences.measure(verdict.state)));
        this.charts.showNow(cluster, verdict.clients);
        this.invitation.update(cluster.leader > 0 ? own : null);
        say("machine", own?.machine?.replace(/^(sqlite|etcd)-.*/, "$1") ?? "–");
        say("cluster-id", own?.cluster_id ? own.cluster_id.slice(0, 8) : "none yet");
        setAttribute(element("cluster-id"), "title", own?.cluster_id ?? "");
        say("version", own?.version ?? "–");
        const backup = describeBackup(cluster.nodes);
        say("backup", backup.text);
        setAttribute(element("backup"), "title", backup.title || this.backupAdvice);
        if (!backup.title) this.scheduling.update("schedule_backups", {}, cluster);
        this.restart.update("reconnect", { port: location.port }, cluster);
        say("seen-from", selfId > 0 ? `node ${hasName(selfId) ? shortName(selfId, 14) : selfId}` : "–");
        this.disableWrites(isStopped(cluster));
        this.operate.see(cluster, selfId);
        this.menus.see(cluster, selfId);
        this.console.motion.cluster = cluster;
        this.data.update(cluster.leader > 0, own?.first_index, this.time.lostMs(selfId));
        if (own?.machine) {
            const machine = own.service ? `service:${own.machine}` : own.machine;
            for (const tab of [this.console, this.data]) tab.useMachine(machine, keepsHistory(machine, own.level?.reached));
        }
        this.failover.update(cluster.leader, cluster.term);
        yield;
        drawRing(cluster);
        yield;
        this.table.update(cluster, selfId, this.silences);
        yield;
        this.operations.update(cluster);
        this.lanes.update(cluster);
        this.entry.refresh(cluster);
        if (!this.time.see(cluster.nodes) && performance.now() - this.pastMs < pastMs) return;
        yield;
        this.pastMs = performance.now();
        this.time.update();
        this.charts.update();
    }

    // Each tab that has such a control also states the reason.
    disableWrites(isDisabled) {
        for (const button of document.querySelectorAll("[data-writes]")) setAttribute(button, "disabled", isDisabled ? "" : null);
        setAttribute(element("add-node"), "href", isDisabled ? null : "#/operate");
        setAttribute(element("add-node"), "aria-disabled", isDisabled);
        say("add-node", isDisabled ? "Adding needs a majority" : "Add a node");
        this.console.disableCommands(isDisabled);
    }

    setBanner({ tone, state, headline, sentence, mark = marks[tone], notes = [], command = "", error = "" }) {
        const banner = element("banner");
        setAttribute(banner, "data-tone", tone);
        setAttribute(banner, "data-state", state);
        say("mark", mark);
        say("headline", headline);
        say("sentence", sentence);
        setPlain(element("machine-error"), error);
        element("machine-error").hidden = error === "";
        say("start-line", command);
        element("start-nodes").hidden = command === "";
        element("to-data").hidden = state !== "full";
        updateChildren(element("notes"), notes.map((words, id) => ({ id, words })), () => make("li"), (item, { words }) => setText(item, words));
        const title = `${withNames(headline, false)} · raftd`;
        if (document.title !== title) document.title = title;
    }

    setPulse(word) {
        const isLive = word === "live";
        if (!isLive) this.doctor.forget();
        for (const part of ["picture", "operations", "glance-charts", "data", "history", "events", "last-minutes"])
            element(part).classList.toggle("past", this.last !== null && (!isLive || (part === "data" && this.last.told === 0)));
        setAttribute(element("pulse"), "data-pulse", isLive ? "live" : "silent");
        say("pulse-word", word);
    }
}

new Page();
