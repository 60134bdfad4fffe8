// The tabs, each with an address of its own.

import { element, setAttribute } from "./dom.js";

const homes = new Map([["", "overview"], ["advice", "overview"], ["data", "data"], ["console", "console"], ["history", "history"], ["failover", "history"], ["operate", "operate"], ["all", "all"]]);

// Returns {place, rest}, where rest is the decoded remainder, or null if the hash names no tab.
export function readAddress(hash) {
	const [, name = "", rest = ""] = hash.match(/^#\/([^/]*)\/?(.*)$/s) ?? [];
	if ((hash !== "" && !hash.startsWith("#/")) || !homes.has(name)) return null;
	try {
		return { place: homes.get(name), rest: decodeURIComponent(rest) };
	} catch {
		return { place: homes.get(name), rest };
	}
}

// Keeps slashes, so that the URL looks like the key. Returns null if the key has a lone surrogate.
export function keyAddress(key) {
	try {
		return `#/data/${encodeURIComponent(key).replaceAll("%2F", "/")}`;
	} catch {
		return null;
	}
}

export class Places {
	// onChange({place, rest}) is also called for the initial tab.
	constructor(onChange) {
		this.onChange = onChange;
		addEventListener("hashchange", () => this.go());
		this.go();
	}

	// Any other hash, such as a heading's, keeps the current tab.
	go() {
		const found = readAddress(location.hash) ?? (document.body.dataset.place ? null : readAddress(""));
		if (!found) return;
		const isOther = found.place !== document.body.dataset.place;
		document.body.dataset.place = found.place;
		for (const link of element("places").querySelectorAll("a"))
			if (readAddress(link.hash).place === found.place) setAttribute(link, "aria-current", "page");
			else link.removeAttribute("aria-current");
		if (isOther) scrollTo(0, 0);
		this.onChange(found);
	}
}
