// The cluster as a ring: who leads, who follows and how well, who votes for whom, who does not answer. The same facts stand
// as text in the tables; this is for the eye.

import { element, say, setAttribute } from "./dom.js";
import { listWords, number } from "./format.js";
import { findLeader, majorityWords } from "./majority.js";
import { hostOf, shortId, withNames } from "./names.js";
import { makeMenu } from "./parts.js";
import { circle, draw, label, path } from "./svg.js";
import { newestConfiguration, standingWords } from "./verdict.js";

const width = 340;
const margin = 67; // Room for two words above and below the ring.
const lineHeight = 16;
const silentAfterMs = 1000;

// By how many there are at most: the ring, a node in it, and how many letters of a host there is room for.
const rings = [
    { most: 4, wide: 88, high: 88, radius: 25, room: Infinity },
    { most: 5, wide: 88, high: 88, radius: 25, room: 14 },
    { most: 7, wide: 125, high: 112, radius: 20, room: 9 },
    { most: 9, wide: 125, high: 132, radius: 19, room: 9 },
    { most: Infinity, wide: 140, high: 150, radius: 12, room: 0 },
];

// The second half of a line between two nodes ends at their rims.
function between(from, to, radius) {
    const [dx, dy] = [to.x - from.x, to.y - from.y];
    const length = Math.hypot(dx, dy) || 1;
    const [ux, uy] = [dx / length, dy / length];
    return { x1: from.x + ux * radius, y1: from.y + uy * radius, x2: to.x - ux * (radius + 5), y2: to.y - uy * (radius + 5), ux, uy };
}

function arrow(from, to, radius, kind) {
    const { x1, y1, x2, y2, ux, uy } = between(from, to, radius);
    const tip = `M${x2} ${y2}l${-9 * ux - 4.5 * uy} ${-9 * uy + 4.5 * ux}l${9 * uy} ${-9 * ux}z`;
    return [
        ["line", { class: `way ${kind}`, x1, y1, x2: x2 - 6 * ux, y2: y2 - 6 * uy }],
        path(`tip ${kind}`, tip),
    ];
}

function placeNodes(nodes, { wide, high }) {
    const angle = (at) => (2 * Math.PI * at) / nodes.length - (nodes.length === 2 ? Math.PI : Math.PI / 2);
    const placed = nodes.map((node, at) => ({ ...node, x: wide * Math.cos(angle(at)), y: high * Math.sin(angle(at)) }));
    if (nodes.length === 1) placed[0].y = 0;
    const heights = placed.map((node) => node.y);
    return placed.map((node) => ({ ...node, x: node.x + width / 2, y: margin + (node.y - Math.min(...heights)), isHigh: node.y < -high / 5 }));
}

function kindOf(node, configuration) {
    if (!node.reachable) return "unreachable";
    const { role } = node.status;
    return role === "follower" && standingWords(configuration, node.id).startsWith("does not") ? "learner" : role;
}

function wayKind(leader, node) {
    const peer = leader.status.peers.find((one) => one.id === node.id);
    if (!node.reachable || !peer || peer.last_contact_ms > silentAfterMs) return "cut";
    return peer.state;
}

// listItems(id) returns the items of the menu that a click on a node opens.
export function drawRing(cluster, selfId, listItems) {
    const configuration = newestConfiguration(cluster.nodes);
    const ring = rings.find(({ most }) => cluster.nodes.length <= most);
    const placed = placeNodes(cluster.nodes, ring);
    const { radius } = ring;
    const leader = findLeader(placed);
    const shapes = [];
    for (const node of placed) if (leader && node.id !== leader.id && standingWords(configuration, node.id) !== "not a member") shapes.push(...arrow(leader, node, radius, wayKind(leader, node)));
    if (!leader)
        for (const node of placed) {
            const choice = placed.find((one) => one.id === node.status?.voted_for && one.status?.term === node.status.term);
            if (choice && choice.id !== node.id) shapes.push(...arrow(node, choice, radius, "vote"));
        }
    for (const node of placed) shapes.push(...drawNode(node, ring, kindOf(node, configuration), node.id === selfId));
    const svg = element("ring");
    const height = Math.round(Math.max(margin, ...placed.map(({ y }) => y))) + margin;
    setAttribute(svg, "viewBox", `0 0 ${width} ${height}`);
    placeMenus(placed, radius, height, listItems);
    draw(svg, shapes);
    setAttribute(svg, "aria-label", tell(placed, leader, configuration));
    const voted = !leader && shapes.some(([, attributes]) => attributes.class === "way vote");
    say("ring-words", `${voted ? "Arrows show votes. " : ""}${withNames(majorityWords(configuration, cluster.nodes, leader), false)}`);
}

// Lays a transparent menu button over each node.
function placeMenus(nodes, radius, height, listItems) {
    const layer = element("ring-menus");
    for (const menu of [...layer.children]) if (!nodes.some(({ id }) => String(id) === menu.dataset.key)) menu.remove();
    for (const { id, x, y } of nodes) {
        const menu = layer.querySelector(`[data-key="${id}"]`) ?? layer.appendChild(makeMenu("", `Menu of node ${id}`, () => listItems(id)));
        setAttribute(menu, "data-key", String(id));
        Object.assign(menu.firstChild.style, { left: `${(100 * x) / width}%`, top: `${(100 * y) / height}%`, width: `${(200 * (radius + 3)) / width}%` });
    }
}

// Among many, a plain follower needs no word.
function drawNode({ id, x, y, isHigh }, { most, radius, room }, kind, self) {
    const shapes = [];
    const digits = shortId(id);
    if (kind === "leader") shapes.push(circle("halo", x, y, radius + 5));
    shapes.push(circle(`node ${kind}`, x, y, radius));
    shapes.push(label(`number ${kind}${digits.length > 2 || room === 0 ? " long" : ""}`, x, y + 6, digits.replace("…", "")));
    // On the side away from the middle, where no arrow ends.
    if (kind === "unreachable") shapes.push(path("cross", `M${x < width / 2 ? x - radius + 1 : x + radius - 10} ${y - radius + 1}l9 9m0 -9l-9 9`));
    // In the wider rings, "pre-candidate" would leave the drawing.
    const role = { unreachable: "no response", pre_candidate: most > 5 ? "pre-vote" : "pre-candidate" }[kind] ?? kind;
    const words = (room === 0 && kind !== "leader") || (most > 5 && kind === "follower") ? [] : [[`word ${kind}`, role]];
    if (self) words.push(["word place", "this page"]);
    else if (hostOf(id).length <= room) words.push(["word place", hostOf(id)]);
    // Outside of the ring, where no arrow runs.
    const above = isHigh && (most > 5 || y === margin);
    const first = above ? y - radius - 11 - lineHeight * (words.length - 1) : y + radius + 19;
    return [...shapes, ...words.map(([shape, word], at) => label(shape, x, first + lineHeight * at, word))];
}

function tell(nodes, leader, configuration) {
    const words = [leader ? `node ${leader.id} leads in term ${number(leader.status.term)}` : "no leader"];
    for (const [kind, told] of [["follower", "followers"], ["learner", "learners"], ["candidate", "candidates"], ["unreachable", "not responding"]]) {
        const ids = nodes.filter((node) => kindOf(node, configuration) === kind).map((node) => node.id);
        if (ids.length > 0) words.push(`${told}: ${listWords(ids.map(shortId))}`);
    }
    return words.join("; ");
}
