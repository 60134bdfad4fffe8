// The components that all tabs share. A string is always inserted as text.

import { element, make, setText } from "./dom.js";

/**
 * Returns a copy of the element in a <template>.
 * @param {string} id
 */
export function cloneTemplate(id) {
    const template = /** @type {HTMLTemplateElement} */ (element(id));
    return /** @type {HTMLElement} */ (template.content.firstChild.cloneNode(true));
}

/**
 * kind: classes of style.css, such as "primary", "danger", "quiet" and "small".
 * @param {string} words
 * @param {(event: MouseEvent) => unknown} act
 * @param {string} [kind]
 * @returns {HTMLButtonElement}
 */
export function makeButton(words, act, kind = "") {
    const button = make("button", { type: "button", class: kind }, words);
    button.addEventListener("click", act);
    return button;
}

/**
 * @param {string} words
 * @param {Tone} [tone]
 * @returns {HTMLElement}
 */
export function makeTag(words, tone = "idle") {
    return make("span", { class: "tag", "data-tone": tone }, words);
}

/**
 * The clipboard needs HTTPS or localhost. Elsewhere execCommand works, or the text stays selected.
 * @param {HTMLElement} code
 * @param {HTMLButtonElement} button
 */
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

/**
 * Returns a command with a button that copies it. Its first child is the <code>.
 * @param {string} text
 * @param {string} [label]
 * @param {Record<string, string>} [attributes]
 * @returns {HTMLElement}
 */
export function makeCommand(text, label = "Command", attributes = {}) {
    const code = make("code", { tabindex: "0", role: "group", "aria-label": label, ...attributes });
    const button = makeButton("Copy", () => copyText(code, button), "copy");
    setText(code, text);
    button.setAttribute("aria-live", "polite");
    return make("div", { class: "curl" }, code, button);
}

/**
 * Returns the content of a list that has no items: what is missing, and the next step.
 * @param {string} title
 * @param {string} words
 * @returns {HTMLElement}
 */
export function makeEmpty(title, words) {
    return make("div", { class: "nothing" }, make("b", {}, title), make("p", {}, words));
}

/**
 * @param {string} text
 * @returns {HTMLTableCellElement}
 */
export const makeNumeric = (text) => make("td", { class: "numeric" }, text);

/**
 * Each row is a list of texts or <td>. A heading is aligned like the cell below it.
 * @param {string[]} names
 * @param {(string | HTMLTableCellElement)[][]} rows
 * @param {string} [emptyText]
 * @returns {HTMLTableElement}
 */
export function makeTable(names, rows, emptyText = "") {
    const body = rows.map((cells) =>
        make("tr", {}, ...cells.map((cell) => (cell instanceof Element ? cell : make("td", {}, cell)))),
    );
    const heads = names.map((name, at) => make("th", { scope: "col", class: body[0]?.cells[at].className ?? "" }, name));
    if (body.length === 0) body.push(make("tr", {}, make("td", { class: "hint", colspan: names.length }, emptyText)));
    return make("table", {}, make("thead", {}, make("tr", {}, ...heads)), make("tbody", {}, ...body));
}

/**
 * Returns a button that opens a menu. listItems() is called at each opening.
 * @param {() => MenuItem[]} listItems
 * @returns {HTMLElement}
 */
export function makeMenu(listItems) {
    const button = make("button", { type: "button", "aria-haspopup": "menu", "aria-expanded": "false" }, "⋯");
    const menu = make("div", { class: "menu", role: "menu", popover: "" });
    const close = () => {
        menu.hidePopover();
        button.focus();
    };
    button.popoverTargetElement = menu;
    menu.addEventListener("beforetoggle", (/** @type {{newState: string}} */ { newState }) => {
        button.setAttribute("aria-expanded", newState === "open");
        if (newState !== "open") return;
        menu.replaceChildren(...listItems().map((item) => makeMenuItem(item, close)));
        menu.firstChild?.setAttribute("autofocus", "");
        placeMenu(menu, button.getBoundingClientRect());
    });
    menu.addEventListener("keydown", (/** @type {KeyboardEvent} */ event) => {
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

/**
 * @param {MenuItem} item
 * @param {() => void} close
 */
function makeMenuItem({ words, act, danger, obstacle }, close) {
    const choose = () => {
        close();
        act();
    };
    // Unlike `disabled`, aria-disabled leaves the item to the arrow keys, so a screen reader reaches the reason.
    const item = obstacle
        ? make("button", { type: "button", "aria-disabled": "true" }, words, make("small", {}, obstacle))
        : makeButton(words, choose, danger ? "danger" : "");
    return Object.assign(item, { role: "menuitem", tabIndex: -1 });
}

/**
 * Opens the menu to the left of its button, and upwards if that is low in the window. It scrolls with the page.
 * @param {HTMLElement} menu
 * @param {DOMRect} button
 */
function placeMenu(menu, { right, top, bottom }) {
    const isHigh = top < (2 * innerHeight) / 3;
    menu.style.left = `${scrollX + right}px`;
    menu.style.top = `${scrollY + (isHigh ? bottom + 4 : top - 4)}px`;
    menu.style.translate = `-100% ${isHigh ? 0 : "-100%"}`;
}

/**
 * Shows a modal dialog with the buttons below its body. Returns {node, closed}: the promise resolves when the dialog is
 * gone.
 * @param {string} title
 * @param {Content[]} body
 * @param {HTMLButtonElement[]} [buttons]
 * @returns {{node: HTMLDialogElement, closed: Promise<void>}}
 */
export function showDialog(title, body, buttons) {
    const close = Object.assign(makeButton("Close", () => node.close()), { autofocus: true });
    const footer = make("p", { class: "send" }, ...(buttons ?? [close]));
    const node = make("dialog", { "aria-label": title }, make("h2", {}, title), ...body, footer);
    document.querySelector("main").append(node);
    node.showModal();
    return { node, closed: new Promise((resolve) => node.addEventListener("close", resolve)).then(() => node.remove()) };
}
