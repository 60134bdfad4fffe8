// The name, role and prefixes of the page's token or certificate, from /v1/whoami.
//
// An element with data-needs="ABILITY" is hidden unless the token has that ability. Code calls may(), and listens for the event
// "principal" on the document.

const refreshMs = 60000; // The node's token file can change.
const retryMs = 2000;

const abilitiesOfRoles = { read: ["read"], write: ["read", "write"], admin: ["read", "write", "admin"] };

let current = null;
let dueMs = 0;
let generation = 0;

// Returns {name, role, credential, prefixes}, or null until the node has responded. prefixes is undefined unless the token is
// limited. Each is {prefix, access}, or {prefix_base64, access} if it is not UTF-8.
export function principal() {
	return current;
}

// Returns true if the token has the ability: "read", "write", "admin", or "all" for what is not limited to prefixes (/v1/log,
// /v1/doctor). Returns false until the node has responded.
export function may(ability) {
	return listAbilities().includes(ability);
}

function listAbilities() {
	return current ? [...(abilitiesOfRoles[current.role] ?? []), ...(current.prefixes ? [] : ["all"])] : [];
}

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

export async function refreshPrincipal(getJson) {
	if (performance.now() < dueMs) return;
	const started = generation;
	dueMs = performance.now() + refreshMs;
	const found = await getJson("v1/whoami");
	if (started !== generation) return;
	if (found.role) setPrincipal(found);
	else dueMs = performance.now() + retryMs;
}
