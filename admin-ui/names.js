// Display names of nodes. A member with a name is "node alpha", as in raftctl. Otherwise a short id is its own name.
// Identical nodes choose ids of nine digits, which are hard to read: the page shows their last digits, and the host to
// identify the machine.

const longestId = 4;
const endDigits = 3;
const longestHost = 20;
const letterWidth = 7;

/** @type {Map<string, {short: string, host: string}>} */
const known = new Map(); // By ID.
/** @type {Map<string, string>} */
const given = new Map(); // id -> name, also of former members

/**
 * Takes `nodes` and `names` of /v1/cluster, which has only unique names. Without `names`, the known ones stay.
 * @param {ClusterNode[]} nodes
 * @param {Api.Names} [names]
 */
export function learnNames(nodes, names) {
    const ids = nodes.map((node) => String(node.id));
    for (const id of names ? ids : []) given.delete(id);
    addNames(names);
    const places = nodes.map((node) => readUrl(node.url));
    let digits = endDigits;
    while (new Set(ids.map((id) => id.slice(-digits))).size < ids.length) digits += 1;
    /** @type {("first" | "name" | "host")[]} */
    const parts = ["first", "name", "host"];
    const part = parts.find((one) => new Set(places.map((place) => place[one])).size === ids.length) ?? "host";
    known.clear();
    for (const [at, id] of ids.entries()) {
        const host = places[at][part];
        const short = id.length > longestId ? `…${id.slice(-digits)}` : id;
        known.set(id, { short, host: host.length > longestHost ? `${host.slice(0, longestHost - 1)}…` : host });
    }
}

/** @param {Api.Names} [names] */
export function addNames(names = {}) {
    for (const [id, name] of Object.entries(names)) given.set(id, name);
}

/**
 * Returns the first label (all of an IP address), the host name, and the host with its port.
 * @param {string} url
 */
function readUrl(url) {
    try {
        const { host, hostname } = new URL(url);
        return { host, name: hostname, first: /^[\d.]+$|:/.test(hostname) ? hostname : hostname.split(".")[0] };
    } catch {
        return { host: "", name: "", first: "" };
    }
}

/** @param {number | string} id */
export function shortId(id) {
    return known.get(String(id))?.short ?? String(id);
}

/** @param {number | string} id */
function hostOf(id) {
    return known.get(String(id))?.host ?? "";
}

/**
 * Returns the word that follows "node": the member's name, or else its ID. A former member whose name is in use again
 * gets both.
 * @param {number | string} id
 */
export function nodeName(id) {
    const name = given.get(String(id));
    const isReused = !known.has(String(id)) && [...given.values()].filter((other) => other === name).length > 1;
    return name && isReused ? `${name} (…${String(id).slice(-endDigits)})` : (name ?? String(id));
}

/** @param {number} id */
export const hasName = (id) => given.has(String(id));

/**
 * Returns nodeName for a narrow place. A long name loses its middle, end or start, whichever keeps the nodes distinct.
 * @param {number} id
 * @param {number} [longest]
 */
export function shortName(id, longest = 16) {
    if (!given.has(String(id))) return shortId(id);
    /** @param {string} name @param {number} head */
    const cut = (name, head) =>
        name.length > longest ? `${name.slice(0, head)}…${name.slice(name.length + head + 1 - longest)}` : name;
    const all = [...given.keys()].map(nodeName);
    const headLengths = [longest >> 1, longest - 1, 0];
    const head = headLengths.find((one) => new Set(all.map((name) => cut(name, one))).size === all.length);
    return head === undefined ? shortId(id) : cut(nodeName(id), head);
}

/**
 * Returns the label of each lane in a drawing of this width, and the space that the labels need.
 * @param {number[]} ids
 * @param {number} width
 */
export function labelLanes(ids, width) {
    const labels = new Map(ids.map((id) => [id, `node ${shortName(id, width < 480 ? 9 : 24)}`]));
    return { labels, left: 14 + letterWidth * Math.max(0, ...[...labels.values()].map((text) => text.length)) };
}

/**
 * Replaces ids by names: "node 482193789" becomes "node alpha", or else "node …789 (172.18.0.3)". A short id must
 * follow "node".
 * @param {string} text
 * @param {boolean} [hosts]
 */
export function withNames(text, hosts = true) {
    return text.replace(/(?<![\w.-])(?:\d{5,}|(?<=\b[Nn]ode )\d+)(?![\w-]|\.\w)/g, (id) => {
        if (given.has(id)) return nodeName(id);
        return hosts && id.length > longestId && hostOf(id) ? `${shortId(id)} (${hostOf(id)})` : shortId(id);
    });
}
