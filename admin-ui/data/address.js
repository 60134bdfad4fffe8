// The Data tab's part of the URL: #/data/PATH, where PATH is a key, a folder or a table. A search adds ?search=TEXT, and &in=FOLDER
// if it has found the key from a folder further up.

import { keyAddress, readAddress } from "../places.js";

// Returns {path, search, folder}, which are empty on other tabs.
export function readDataAddress() {
	const [, hash, query] = /^(.*?)(?:\?(search=[^?]*))?$/s.exec(location.hash);
	const found = readAddress(hash);
	const parameters = new URLSearchParams(query);
	return { path: found?.place === "data" ? found.rest : "", search: parameters.get("search") ?? "", folder: parameters.get("in") };
}

export function makeDataAddress(path, search = "", folder = null) {
	const address = path === null ? null : keyAddress(path);
	const parameters = new URLSearchParams({ search, ...(folder !== null && { in: folder }) });
	return address && search ? `${address}?${String(parameters).replaceAll("%2F", "/")}` : address;
}

// Changes the URL without a new entry in the browser's history. The view of all tabs keeps its own.
export function replaceAddress(address) {
	if (address && document.body.dataset.place === "data") history.replaceState(null, "", address);
}
