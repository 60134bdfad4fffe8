// The components that all tabs share. A string is always inserted as text.

import { make, setAttribute, setText } from "./dom.js";

// kind: classes of style.css, such as "primary", "danger", "quiet" and "small".
export function makeButton(words, act, kind = "") {
    const button = make("button", { type: "button", class: kind }, words);
    button.addEventListener("click", act);
    return button;
}

// tone: "accent", "fine", "warn", "bad" or "idle".
export function makeTag(words, tone = "idle") {
    return make("span", { class: "tag", "data-tone": tone }, words);
}

// The clipboard needs HTTPS or localhost. Elsewhere execCommand works, or the text stays selected.
async function copyText(code, button) {
    let done = true;
    try {
        await navigator.clipboard.writeText(code.textContent);
    } catch {
        getSelection().selectAllChildren(code);
        done = document.execCommand("copy");
    }
    setText(button, done ? "Copied" : "Selected");
    setTimeout(() => setText(button, "Copy"), 1500);
}

// Returns a command with a button that copies it. Its first child is the <code>.
export function makeCommand(text, label = "Command", attributes = {}) {
    const code = make("code", { tabindex: "0", role: "group", "aria-label": label, ...attributes });
    const button = makeButton("Copy", () => copyText(code, button), "copy");
    setText(code, text);
    button.setAttribute("aria-live", "polite");
    return make("div", { class: "curl" }, code, button);
}

// Returns the content of a list that has no items: what is missing, and the next step.
export function makeEmpty(title, words) {
    return make("div", { class: "nothing" }, make("b", {}, title), make("p", {}, words));
}

// Returns a button that opens a menu; setMenuLabel names both. listItems() is called at each opening, and returns [{words, act, danger}].
export function makeMenu(words, listItems) {
    const button = make("button", { type: "button", class: "small", "aria-haspopup": "menu", "aria-expanded": "false" }, words);
    const menu = make("div", { class: "menu", role: "menu", popover: "" });
    const close = () => {
        menu.hidePopover();
        button.focus();
    };
    button.popoverTargetElement = menu;
    menu.addEventListener("beforetoggle", ({ newState }) => {
        button.setAttribute("aria-expanded", String(newState === "open"));
        if (newState !== "open") return;
        menu.replaceChildren(...listItems().map((item) => makeMenuItem(item, close)));
        menu.firstChild?.setAttribute("autofocus", "");
        placeMenu(menu, button.getBoundingClientRect());
    });
    menu.addEventListener("keydown", (event) => {
        const items = [...menu.children];
        const at = items.indexOf(document.activeElement);
        const next = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
        if (event.key === "Tab") close();
        if (next === undefined) return;
        event.preventDefault();
        items.at(next % items.length).focus();
    });
    return make("span", {}, button, menu);
}

export function setMenuLabel(menu, label) {
    for (const part of menu.children) setAttribute(part, "aria-label", label);
}

function makeMenuItem({ words, act, danger }, close) {
    const item = make("button", { type: "button", role: "menuitem", tabindex: "-1", class: danger ? "danger" : "" }, words);
    item.addEventListener("click", () => {
        close();
        act();
    });
    return item;
}

// Opens the menu towards the middle of the window. It scrolls with the page.
function placeMenu(menu, { left, right, top, bottom }) {
    const [isLeft, isHigh] = [left < innerWidth / 2, top < (2 * innerHeight) / 3];
    menu.style.left = `${scrollX + (isLeft ? left : right)}px`;
    menu.style.top = `${scrollY + (isHigh ? bottom + 4 : top - 4)}px`;
    menu.style.translate = `${isLeft ? 0 : "-100%"} ${isHigh ? 0 : "-100%"}`;
}

// Shows a modal dialog. Resolves when it is closed.
export function showDialog({ title, body }) {
    const cancel = makeButton("Close", () => dialog.close());
    const dialog = make("dialog", { "aria-label": title }, make("h2", {}, title), ...body, make("p", { class: "send" }, cancel));
    cancel.autofocus = true;
    document.querySelector("main").append(dialog);
    dialog.showModal();
    return new Promise((resolve) => dialog.addEventListener("close", resolve)).then(() => dialog.remove());
}
