// Display names of nodes. A short id is its own name. Identical nodes choose ids of nine digits, which are hard to read: the page
// shows their last digits, and the host to identify the machine or container.

const longestId = 4;
const endDigits = 3;
const longestHost = 20;

const known = new Map(); // id -> {short, host}

export function learnNames(nodes) {
    const ids = nodes.map((node) => String(node.id));
    const places = nodes.map((node) => readUrl(node.url));
    let digits = endDigits;
    while (new Set(ids.map((id) => id.slice(-digits))).size < ids.length) digits += 1;
    const part = ["first", "name", "host"].find((one) => new Set(places.map((place) => place[one])).size === ids.length) ?? "host";
    known.clear();
    for (const [at, id] of ids.entries()) {
        const host = places[at][part];
        const short = id.length > longestId ? `…${id.slice(-digits)}` : id;
        known.set(id, { short, host: host.length > longestHost ? `${host.slice(0, longestHost - 1)}…` : host });
    }
}

// Returns the first label (all of an IP address), the host name, and the host with its port.
function readUrl(url) {
    try {
        const { host, hostname } = new URL(url);
        return { host, name: hostname, first: /^[\d.]+$|:/.test(hostname) ? hostname : hostname.split(".")[0] };
    } catch {
        return { host: "", name: "", first: "" };
    }
}

export function shortId(id) {
    return known.get(String(id))?.short ?? String(id);
}

export function hostOf(id) {
    return known.get(String(id))?.host ?? "";
}

// Replaces long ids by names: "node 482193789" becomes "node …789 (172.18.0.3)".
export function withNames(text, hosts = true) {
    for (const [id, { short, host }] of known)
        if (short !== id && text.includes(id)) text = text.replace(new RegExp(`\\b${id}\\b`, "g"), hosts && host ? `${short} (${host})` : short);
    return text;
}
