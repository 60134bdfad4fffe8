// The name, role and prefixes of the page's token or certificate, from /v1/whoami.
//
// An element with data-needs="ABILITY" is hidden unless the token has that ability. Code calls may(), and listens for
// the event "principal" on the document.

const refreshMs = 60000; // The node's token file can change.
const retryMs = 2000;

/** @type {?Api.Whoami} */
let current = null;
let dueMs = 0;
let generation = 0;

// Returns null until the node has responded.
export const principal = () => current;

/**
 * Describes an item of `prefixes`.
 * @param {Grant} grant
 */
export function describeGrant(grant) {
    const forms = [
        [grant.prefix, grant.prefix_base64],
        [grant.key, grant.key_base64],
        [grant.range_end, grant.range_end_base64],
    ];
    const [prefix, key, end] = forms.map(([text, base64]) => text ?? base64?.replace(/^/, "base64:"));
    const until = end === "\0" ? "on" : `up to "${end}"`;
    const range = end ? `from "${key}" ${until}` : `key "${key}"`;
    return `${grant.access.replace("_only", "")} ${(prefix ?? range) || "all keys"}`;
}

/**
 * Returns true if the token has the ability: "read", "write", "admin", or "all" for what is not limited to prefixes
 * (/v1/log, /v1/doctor). Returns false until the node has responded.
 * @param {Ability} ability
 */
export const may = (ability) => listAbilities().includes(ability);

function listAbilities() {
    if (!current) return [];
    const { role, prefixes } = current;
    const mayWrite = prefixes?.some(({ access }) => access !== "read") ?? role !== "read";
    return ["read", mayWrite && "write", role === "admin" && "admin", !prefixes && "all"].filter(Boolean);
}

/** @param {?Api.Whoami} found */
function setPrincipal(found) {
    if (JSON.stringify(found) === JSON.stringify(current)) return;
    current = found;
    document.body.dataset.may = listAbilities().join(" ");
    document.dispatchEvent(new Event("principal"));
}

export function forgetPrincipal() {
    generation += 1;
    dueMs = 0;
    setPrincipal(null);
}

/** @param {(path: string) => Promise<Api.Whoami>} getJson */
export async function refreshPrincipal(getJson) {
    if (performance.now() < dueMs) return;
    const started = generation;
    dueMs = performance.now() + refreshMs;
    const found = await getJson("v1/whoami");
    if (started !== generation) return;
    if (found.role) setPrincipal(found);
    else dueMs = performance.now() + retryMs;
}
