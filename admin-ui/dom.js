// Small helpers to change the document only where something is different, so that a selection, the focus and a screen
// reader are left alone by a page that is drawn twice a second. Nothing here or elsewhere writes HTML from text.

import { withNames } from "./names.js";

export function element(id) {
    return document.getElementById(id);
}

export function make(tag, attributes = {}, ...children) {
    const made = document.createElement(tag);
    for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
    made.append(...children);
    return made;
}

// Commands, and what somebody wrote, are shown as they are; elsewhere a long id is a name.
export function setText(target, text) {
    if (target.tagName !== "CODE") return setPlain(target, target.tagName === "PRE" ? text : withNames(text));
    // Each flag gets a box, so that no line ends inside it.
    const parts = text.length < 2000 ? text.split(/(?<= )(-\S+)/) : [text];
    if (target.textContent !== text) target.replaceChildren(...parts.map((part, at) => (at % 2 ? make("span", {}, part) : part)));
}

export function setPlain(target, text) {
    if (target.textContent !== text) target.textContent = text;
}

export function say(id, text) {
    setText(element(id), text);
}

export function setAttribute(target, name, value) {
    if (target.getAttribute(name) !== value) target.setAttribute(name, value);
}

// Digits in groups of three, set apart by a comma of the stylesheet: what is copied is the plain number.
export function setNumber(target, value) {
    if (typeof value !== "number") return setText(target, "–");
    const digits = String(value);
    if (target.textContent === digits) return;
    const groups = [];
    for (let end = digits.length; end > 0; end -= 3) groups.unshift(digits.slice(Math.max(0, end - 3), end));
    if (target.childNodes.length === groups.length) groups.forEach((group, at) => setText(target.childNodes[at], group));
    else target.replaceChildren(groups[0], ...groups.slice(1).map((group) => make("span", { class: "group" }, group)));
}

export function setList(list, told) {
    const texts = told.map(withNames);
    list.hidden = texts.length === 0;
    if (list.children.length === texts.length && texts.every((text, at) => list.children[at].textContent === text)) return;
    list.replaceChildren(...texts.map((text) => make("li", {}, text)));
}

// A link to another node. The address comes from a member's configuration: anything but http(s) stays plain text.
export function setLink(target, address) {
    if (isWebAddress(address)) setAttribute(target, "href", address);
    else target.removeAttribute("href");
}

export function isWebAddress(address) {
    try {
        return ["http:", "https:"].includes(new URL(address).protocol);
    } catch {
        return false;
    }
}

// The roles are spelt out because a table that is laid out as cards on a phone would otherwise lose them.
export function makeHead(table, columns) {
    const row = table.tHead.rows[0];
    row.replaceChildren(
        ...columns.map(({ name, label }) => make("th", { scope: "col", role: "columnheader", class: `column-${name}` }, label)),
    );
}

// Brings the rows of a table in line with the items, each known by its key; a row that stays is the same element.
export function updateRows(table, columns, items, emptyText) {
    const body = table.tBodies[0];
    const old = new Map([...body.rows].map((row) => [row.dataset.key, row]));
    const rows = items.map((item) => {
        const row = old.get(String(item.id)) ?? makeRow(columns, item.id);
        for (const [at, column] of columns.entries()) column.fill(row.cells[at], item, row);
        return row;
    });
    if (rows.length === 0) {
        const cell = make("td", { role: "cell", colspan: String(columns.length) }, emptyText);
        rows.push(make("tr", { role: "row", class: "empty" }, cell));
    }
    const same = body.rows.length === rows.length && rows.every((row, at) => body.rows[at] === row);
    if (!same) body.replaceChildren(...rows);
}

function makeRow(columns, key) {
    const cells = columns.map(({ name, label }, at) => {
        const more = at === 0 ? { role: "rowheader", scope: "row" } : { role: "cell" };
        return make(at === 0 ? "th" : "td", { ...more, class: `column-${name}`, "data-label": label });
    });
    return make("tr", { role: "row", "data-key": String(key) }, ...cells);
}
