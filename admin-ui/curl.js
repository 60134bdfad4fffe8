// Builds the shell command that sends the same request as the page. The token is never part of it: it is read from $TOKEN.

import { shellQuote } from "./format.js";
import { principal } from "./principal.js";
import { hasToken, hasUsers } from "./token.js";

// Linux limits an argument to 128 KiB, and a character can have three bytes. The shell's own printf has no limit.
const longestArgument = 40000;
// A terminal would act on these characters, and no argument can hold a NUL.
const controls = /[\0-\t\v-\x1f\x7f]/;

/**
 * `options` are further arguments of curl.
 * @param {ApiRequest} request
 * @param {string[]} [options]
 * @returns {string}
 */
export function curlCommand({ method = "GET", path, headers = {}, body = null }, options = []) {
    const isImplied = method === (body === null ? "GET" : "POST");
    const url = new URL(path, document.baseURI).href;
    const start = ["curl", ...options, ...(isImplied ? [] : ["-X", method]), shellQuote(url)].join(" ");
    const headerOptions = Object.entries(headers).map(([name, value]) => `-H ${shellQuote(`${name}: ${value}`)}`);
    const more = [...listCredentials(), ...headerOptions];
    const gap = more.length > 0 ? " \\\n  " : " ";
    const words = [start, ...more].join(gap);
    if (body === null) return words;
    if (controls.test(body)) return `printf %b ${shellQuote(escapeControls(body))} | ${words}${gap}--data-binary @-`;
    if (body.length > longestArgument) return `printf %s ${shellQuote(body)} | ${words}${gap}--data-binary @-`;
    // -d reads a file if its text begins with @.
    return `${words}${gap}${body.startsWith("@") ? "--data-raw" : "-d"} ${shellQuote(body)}`;
}

/** @param {string} text */
function escapeControls(text) {
    /** @param {string} one */
    const escape = (one) => `\\0${one.charCodeAt(0).toString(8).padStart(3, "0")}`;
    return text.replaceAll("\\", "\\\\").replace(new RegExp(controls, "g"), escape);
}

function listCredentials() {
    const tokens = hasToken() ? ['-H "Raft-Token: $TOKEN"'] : [];
    return principal()?.credential === "certificate" ? ['--cert "$CERT" --key "$KEY"', ...tokens] : tokens;
}

// Returns what the user must set before running a command, or "".
export function describeVariables() {
    if (principal()?.credential === "certificate") return "Set CERT and KEY to the files of your certificate first.";
    if (hasUsers() && hasToken()) return "Set TOKEN first: POST /v3/auth/authenticate returns one.";
    return hasToken() ? "Set TOKEN first; in bash and zsh, read -rs TOKEN does not show it." : "";
}
