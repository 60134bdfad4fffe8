// The token of this tab: in no address and no other tab. A reload forgets it, unless somebody wants it kept until the tab is closed.
//
// When a login gives way to another or to none, the page loads anew, so that no module keeps what it has read.

import { element, make, say } from "./dom.js";
import { markSent } from "./leave.js";
import { describeGrant, forgetPrincipal, principal, refreshPrincipal } from "./principal.js";

// What a token may be made of (the same rule as in the token file), so that it fits into a header.
const visibleAscii = /^[\x21-\x7e]{1,256}$/;
const timeoutMs = 10000;

// Behind a proxy several clusters may have one origin.
const place = `token ${location.pathname}`;
const handover = `next ${place}`; // A new token that is not to be kept, for the moment of that load.

// A browser may forbid storage: then nothing is kept.
function useStorage(method, name, text) {
    try {
        return sessionStorage[method](name, text);
    } catch {
        return null;
    }
}

const keptToken = useStorage("getItem", place);
let token = keptToken ?? useStorage("getItem", handover) ?? "";
useStorage("removeItem", handover);

// The old page is hidden at once, because a frozen node sends no new one.
function loadAnew() {
    token = "";
    document.body.hidden = true;
    document.title = "raftd";
    const [tab] = /^(#\/\w*)?/.exec(location.hash); // The rest may name a key.
    history.replaceState(null, "", location.pathname + location.search + tab);
    location.reload();
}

// No draft may prevent that load. This listener precedes those of the modules that import this one.
addEventListener("beforeunload", (event) => document.body.hidden && event.stopImmediatePropagation(), { capture: true });

// "Back" may revive a page whose login has ended in a later one.
addEventListener("pageshow", ({ persisted }) => persisted && token && loadAnew());

export const hasToken = () => token !== "";

// With etcd's users, the node issues a token for a name and a password.
export const hasUsers = () => document.body.matches(".users");
const loginPath = "v3/auth/authenticate";

// Authorization is left to a proxy's Basic authentication.
export function fetchApi(path, { headers, signal = AbortSignal.timeout(timeoutMs), ...rest } = {}) {
    return fetch(path, { ...rest, signal, headers: { ...headers, ...(token && { "Raft-Token": token }) }, cache: "no-store" });
}

// Returns the JSON of a response, which may be a problem with its `status`, or {} if there is none.
export function getJson(path, request) {
    return fetchApi(path, request).then((response) => response.json()).catch(() => ({}));
}

// The form in the banner, and the button in the top line that opens it again.
export class TokenForm {
    // onChange is called when there is another token, or none any more.
    constructor(onChange) {
        this.onChange = onChange;
        this.form = element("token-form");
        this.input = element("token");
        this.change = element("token-change");
        this.asked = false; // By the node: without a token nothing is shown.
        this.reader = null; // The {token, user} whose responses this page has, if any.
        this.form.addEventListener("submit", (event) => this.use(event));
        this.change.addEventListener("click", () => this.toggle());
        element("token-forget").addEventListener("click", () => this.set(""));
        document.addEventListener("click", ({ target }) => target.matches(".another") && this.open());
        document.addEventListener("principal", () => this.showPrincipal());
        element("token-keep").checked = keptToken !== null;
        this.show(false);
    }

    use(event) {
        event.preventDefault();
        if (hasUsers()) return this.logIn();
        const text = this.input.value.trim();
        if (visibleAscii.test(text)) this.set(text);
        else say("token-words", text === "" ? "Enter a token first." : "A token has 1 to 256 visible ASCII characters and no spaces.");
    }

    async logIn() {
        const name = element("token-user").value;
        const body = JSON.stringify({ name, password: this.input.value });
        this.input.value = "";
        this.input.focus();
        say("token-words", "");
        const { token: issued, message = "this node has no leader, or does not respond" } = await getJson(loginPath, { method: "POST", body });
        if (issued) this.set(issued, name);
        else say("token-words", message.includes("invalid user ID") ? "The name or the password is wrong." : `Cannot log in: ${message}.`);
    }

    // `user` is the name for which the node has issued the token. Whoever logs in again keeps the page and its drafts.
    set(text, user) {
        const isKept = text !== "" && element("token-keep").checked;
        useStorage(isKept ? "setItem" : "removeItem", place, text);
        const isAnother = this.reader && text !== this.reader.token && !(user && user === this.reader.user);
        if (isAnother && text && !isKept) useStorage("setItem", handover, text);
        if (isAnother || text === "") return loadAnew();
        token = text;
        forgetPrincipal();
        this.input.value = "";
        markSent(this.form, true);
        say("token-words", "");
        // One that the node asked for stays until it has answered.
        if (this.asked) this.open();
        else this.close();
        this.onChange();
    }

    showPrincipal() {
        const { name, role, credential = "none", prefixes, user = false } = principal() ?? {};
        if (credential === "none") return Object.assign(this.change, { textContent: "Login", title: "" });
        document.body.classList.toggle("users", user);
        if (user && this.reader) this.reader.user = name;
        const noun = user ? "User" : credential === "token" ? "Token" : "Certificate";
        const rights = user ? (prefixes ? "limited" : "root") : prefixes ? `${role}, limited` : role;
        this.change.replaceChildren(`${noun} `, make("bdi", { class: "token-name" }, name ?? ""), ` (${rights})`);
        this.change.title = `${noun}: ${prefixes?.map(describeGrant).join(", ") || rights}`;
        this.change.hidden = false;
    }

    // Opens the form after a rejection. Returns what to enter.
    ask(status, body) {
        document.body.classList.toggle("users", body.includes(loginPath));
        forgetPrincipal();
        for (const dialog of document.querySelectorAll("dialog[open]")) dialog.close();
        if (!this.asked) this.open();
        this.asked = true;
        if (hasUsers()) return `${token && "Your login has ended. "}Enter your name and password, as for etcdctl.`;
        if (body.includes('"reason":"limited_to_operations"')) {
            const limit = `${token ? "That token" : "Your certificate"} may only call some operations of a service`;
            return `${limit}, and is not for this page. Use a token with the role read, write or admin.`;
        }
        if (!token) return "It was started with a token file. Enter a token to see the cluster.";
        return status === 403 ? "That token is unknown or lacks the read permission. Use one with the role read, write or admin." : "This node rejects that token. Use one that it knows, and that is neither revoked nor expired.";
    }

    // The node has answered: a form that it asked for is done with, one that somebody opened stays.
    answered() {
        this.reader = { ...this.reader, token };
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
        element(hasUsers() ? "token-user" : "token").focus();
    }

    toggle() {
        if (this.form.hidden) this.open();
        else if (!this.asked) this.close();
    }

    show(open) {
        this.form.hidden = !open;
        if (open || token) this.change.hidden = false;
        this.change.setAttribute("aria-expanded", open);
        element("token-forget").hidden = !hasToken();
        element("token-clears").hidden = this.reader === null || !hasToken();
        element("json-links").hidden = open || hasToken(); // A link sends no token.
    }
}
