// The cluster as a ring: who leads, who follows and how well, who votes for whom, who does not answer. The same facts stand
// as text in the rows beside it; this is for the eye.

import { element, say, setAttribute } from "./dom.js";
import { findLeader, findPeer, isHeard, majorityWords } from "./majority.js";
import { hasName, nodeName, shortId, shortName, withNames } from "./names.js";
import { circle, draw, label, path } from "./svg.js";
import { newestConfiguration, standingWords } from "./verdict.js";

const width = 256;
const margin = 42; // Space for a node and its label, above and below the ring.

// By the largest number of nodes: the radii of the ring and of a node, and the letters of a name that fit.
const rings = [
    { most: 3, wide: 68, high: 56, radius: 18, letters: 14 },
    { most: 4, wide: 76, high: 68, radius: 18, letters: 12 },
    { most: 5, wide: 84, high: 88, radius: 18, letters: 10 },
    { most: 7, wide: 92, high: 112, radius: 17, letters: 9 },
    { most: 9, wide: 90, high: 150, radius: 16, letters: 8 },
    { most: Infinity, wide: 108, high: 190, radius: 11, letters: 0 },
];

// Runs from the rim of one node to just before that of the other.
function arrow(from, to, radius, kind) {
    const angle = Math.atan2(to.y - from.y, to.x - from.x);
    const [ux, uy] = [Math.cos(angle), Math.sin(angle)];
    const [x, y] = [to.x - ux * (radius + 5), to.y - uy * (radius + 5)];
    return [
        ["line", { class: `way ${kind}`, x1: from.x + ux * radius, y1: from.y + uy * radius, x2: x - 6 * ux, y2: y - 6 * uy }],
        path(`tip ${kind}`, `M${x} ${y}l${-9 * ux - 4.5 * uy} ${-9 * uy + 4.5 * ux}l${9 * uy} ${-9 * ux}z`),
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
    const peer = findPeer(leader.status, node.id);
    return node.reachable && peer && isHeard(peer) ? peer.state : "cut";
}

export function drawRing(cluster) {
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
    for (const node of placed) shapes.push(...drawNode(node, ring, kindOf(node, configuration)));
    const svg = element("ring");
    const height = Math.round(Math.max(margin, ...placed.map(({ y }) => y))) + margin;
    setAttribute(svg, "viewBox", `0 0 ${width} ${height}`);
    draw(svg, shapes);
    const voted = !leader && shapes.some(([, attributes]) => attributes.class === "way vote");
    say("ring-words", `${voted ? "Arrows show votes. " : ""}${withNames(majorityWords(configuration, cluster.nodes), false)}`);
}

// The label is the member's name, or else its role. Among many nodes, a plain follower needs none.
function drawNode({ id, x, y, isHigh }, { most, radius, letters }, kind) {
    // The circle has the ID, or the number or first letter of the name.
    const initials = hasName(id) ? nodeName(id).match(/\d{1,3}$/)?.[0] ?? nodeName(id)[0] : shortId(id).replace("…", "");
    const shapes = [];
    if (kind === "leader") shapes.push(circle("halo", x, y, radius + 4));
    shapes.push(["circle", { class: `node ${kind}`, cx: x, cy: y, r: radius, "data-id": String(id) }]);
    const isLong = initials.length > 2 || letters === 0;
    shapes.push(label(`number ${kind}${isLong ? " long" : ""}`, x, y + (isLong ? 4 : 5), initials));
    // On the side away from the middle, where no arrow ends.
    if (kind === "unreachable") shapes.push(path("cross", `M${x < width / 2 ? x - radius - 1 : x + radius - 7} ${y - radius - 1}l8 8m0 -8l-8 8`));
    // The longer words would leave the wider rings.
    const role = (most > 5 ? { pre_candidate: "candidate", unreachable: "", follower: "" } : { pre_candidate: "candidate" })[kind] ?? kind;
    const name = shortName(id, letters);
    const word = name === shortId(id) ? role : name;
    // Outside of the ring, where no arrow runs.
    return letters > 0 && word ? [...shapes, label(`word ${kind}`, x, isHigh ? y - radius - 9 : y + radius + 17, word)] : shapes;
}
