// The token of this tab: in no address and no other tab. A reload forgets it, unless somebody wants it kept until the tab is closed.

import { element, make, say } from "./dom.js";
import { markSent } from "./leave.js";
import { forgetPrincipal, principal, refreshPrincipal } from "./principal.js";

// What a token may be made of (the same rule as in the token file), so that it fits into a header.
const visibleAscii = /^[\x21-\x7e]{1,256}$/;
const timeoutMs = 10000;

// Behind a proxy several clusters may have one origin.
const place = `token ${location.pathname}`;

// A browser may forbid storage: then nothing is kept.
function useStorage(method, text) {
    try {
        return sessionStorage[method](place, text);
    } catch {
        return null;
    }
}

let token = useStorage("getItem") ?? "";

export function hasToken() {
    return token !== "";
}

// Authorization is left to a proxy's Basic authentication.
export function fetchApi(path, { headers, signal = AbortSignal.timeout(timeoutMs), ...rest } = {}) {
    return fetch(path, { ...rest, signal, headers: { ...headers, ...(token && { "Raft-Token": token }) }, cache: "no-store" });
}

// Returns the JSON of a response, which may be a problem with its `status`, or {} if there is none.
export function getJson(path, request) {
    return fetchApi(path, request).then((response) => response.json()).catch(() => ({}));
}

// Returns "admin", or "write billing/, read shared/".
function describeAccess({ role, prefixes }) {
    return prefixes?.map(({ access, prefix, prefix_base64: base64 }) => `${access} ${prefix ?? `base64:${base64}`}`).join(", ") ?? role;
}

// The form in the banner, and the button in the top line that opens it again.
export class TokenForm {
    // onChange is called when there is another token, or none any more.
    constructor(onChange) {
        this.onChange = onChange;
        this.form = element("token-form");
        this.input = element("token");
        this.change = element("token-change");
        this.wanted = hasToken(); // This page has asked for a token before.
        this.asked = false; // By the node: without a token nothing is shown.
        this.form.addEventListener("submit", (event) => this.use(event));
        this.change.addEventListener("click", () => this.toggle());
        element("token-forget").addEventListener("click", () => this.set(""));
        document.addEventListener("click", ({ target }) => target.matches(".another") && this.open());
        document.addEventListener("principal", () => this.showPrincipal());
        element("token-keep").checked = hasToken();
        this.show(false);
    }

    use(event) {
        event.preventDefault();
        const text = this.input.value.trim();
        if (visibleAscii.test(text)) this.set(text);
        else say("token-words", text === "" ? "Enter a token first." : "A token has 1 to 256 visible ASCII characters and no spaces.");
    }

    set(text) {
        token = text;
        forgetPrincipal();
        useStorage(text && element("token-keep").checked ? "setItem" : "removeItem", text);
        this.input.value = "";
        markSent(this.form, true);
        say("token-words", "");
        // One that the node asked for stays until it has answered.
        if (this.asked) this.show(true);
        else this.close();
        this.onChange();
    }

    showPrincipal() {
        const found = principal();
        if (!found || found.credential === "none") {
            this.change.replaceChildren("Token");
            this.change.removeAttribute("title");
            return;
        }
        const noun = found.credential === "token" ? "Token" : "Certificate";
        const role = found.prefixes ? `${found.role}, limited` : found.role;
        this.change.replaceChildren(`${noun} `, make("bdi", { class: "token-name" }, found.name ?? ""), ` (${role})`);
        this.change.title = `${noun}: ${describeAccess(found)}`;
        this.wanted = true;
        this.change.hidden = false;
    }

    // The node has refused what the page asked for.
    ask() {
        forgetPrincipal();
        if (!this.asked) this.show(true);
        this.asked = true;
    }

    // The node has answered: a form that it asked for is done with, one that somebody opened stays.
    answered() {
        refreshPrincipal(getJson);
        if (this.asked) this.close();
        this.asked = false;
    }

    // Whoever typed is not left with the focus nowhere.
    close() {
        const focused = this.form.contains(document.activeElement);
        this.show(false);
        if (focused) element("banner").focus({ preventScroll: true });
    }

    open() {
        this.show(true);
        this.input.focus();
    }

    toggle() {
        if (this.form.hidden) this.open();
        else if (!this.asked) this.close();
    }

    show(open) {
        this.wanted ||= open;
        this.form.hidden = !open;
        this.change.hidden = !this.wanted;
        this.change.setAttribute("aria-expanded", open);
        element("token-forget").hidden = !hasToken();
        element("json-links").hidden = open || hasToken(); // A link sends no token.
    }
}
