// Small helpers to change the document only where something is different, so that a selection, the focus and a screen
// reader are left alone by a page that is drawn twice a second. Nothing here or elsewhere writes HTML from text.

import { withNames } from "./names.js";

export function element(id) {
    return document.getElementById(id);
}

export function make(tag, attributes = {}, ...children) {
    const made = tag.nodeType ? tag : document.createElement(tag);
    for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
    made.append(...children);
    return made;
}

// Returns the parts of a sentence, such that no line ends inside "node 3" or "5 s".
export function bindNumbers(text) {
    const parts = text.split(/\b((?:[Nn]odes?|term) \d{1,4}|\d{1,4} (?:ms|s|min|h))\b/);
    return parts.map((part, at) => (at % 2 ? make("span", { class: "unbroken" }, part) : part));
}

function setSentence(target, text) {
    if (target.textContent !== text) target.replaceChildren(...bindNumbers(text));
}

// Commands, and what somebody wrote, are shown as they are; elsewhere a long id is a name.
export function setText(target, text) {
    if (target.matches("p, h1, #recent-words")) return setSentence(target, withNames(text));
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

// null removes the attribute.
export function setAttribute(target, name, value) {
    if (value === null) target.removeAttribute(name);
    else if (target.getAttribute(name) !== String(value)) target.setAttribute(name, value);
}

// Digits in groups of three, set apart by a comma of the stylesheet: what is copied is the plain number.
export function setNumber(target, value) {
    if (typeof value !== "number") return setText(target, "–");
    const digits = String(value);
    if (target.textContent === digits) return;
    const [first, ...groups] = digits.split(/(?=(?:\d{3})+$)/);
    if (target.childNodes.length === groups.length + 1) [first, ...groups].forEach((group, at) => setPlain(target.childNodes[at], group));
    else target.replaceChildren(first, ...groups.map((group) => make("span", { class: "group" }, group)));
}

// The address comes from a member's configuration: anything but http(s) stays plain text.
export const isWebAddress = (address) => /^https?:/i.test(address) && URL.canParse(address);

// A child that stays in its order is not moved, so it keeps focus, selection and an open menu.
export function setChildren(parent, wanted) {
    for (const child of [...parent.children]) if (!wanted.includes(child)) child.remove();
    for (const [at, child] of wanted.entries()) if (parent.children[at] !== child) parent.insertBefore(child, parent.children[at] ?? null);
}

// Gives the parent one child for each item, by its `id`, and fills each child.
export function updateChildren(parent, items, makeChild, fill) {
    const old = new Map([...parent.children].map((child) => [child.key, child]));
    setChildren(parent, items.map((item) => old.get(item.id) ?? Object.assign(makeChild(item), { key: item.id })));
    for (const [at, item] of items.entries()) fill?.(parent.children[at], item, at);
}
