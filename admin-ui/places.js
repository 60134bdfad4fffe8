// The tabs, each with an address of its own.

import { element } from "./dom.js";

const homes = new Map([
    ["", "overview"],
    ["advice", "overview"],
    ["data", "data"],
    ["console", "console"],
    ["timeline", "timeline"],
    ["history", "timeline"], // Its address up to release 1.2.
    ["failover", "timeline"],
    ["operate", "operate"],
    ["all", "all"],
]);

/**
 * Returns {place, rest}, where rest is the decoded remainder, or null if the hash names no tab.
 * @param {string} hash
 */
export function readAddress(hash) {
    const [, name = "", rest = ""] = hash.match(/^#\/([^/]*)\/?(.*)$/s) ?? [];
    if ((hash !== "" && !hash.startsWith("#/")) || !homes.has(name)) return null;
    try {
        return { place: homes.get(name), rest: decodeURIComponent(rest) };
    } catch {
        return { place: homes.get(name), rest };
    }
}

/**
 * Shows the tab that the address names, now and after each change, and calls onChange({place, rest}).
 * @param {(address: {place: string, rest: string}) => void} onChange
 */
export function followAddress(onChange) {
    const { dataset } = document.body;
    const go = () => {
        // Any other hash, such as a heading's, keeps the current tab.
        const found = readAddress(location.hash) ?? (dataset.place ? null : readAddress(""));
        if (!found) return;
        if (found.place !== dataset.place) scrollTo(0, 0);
        dataset.place = found.place;
        for (const link of element("places").querySelectorAll("a")) {
            link.ariaCurrent = readAddress(link.hash).place === found.place ? "page" : null;
        }
        onChange(found);
    };
    addEventListener("hashchange", go);
    go();
}
