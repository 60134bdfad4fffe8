// Drawing: a list of shapes is brought into the document with as few changes as there are differences.

import { make } from "./dom.js";

export const makeSvg = (tag, attributes) => make(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes);

// How much larger than usual the letters are: drawings grow with them on the largest screens.
export function scale() {
    return parseFloat(getComputedStyle(document.documentElement).fontSize) / 16;
}

// A drawing of `width` x `height` of its own units, which are scale() pixels each.
export function setSize(svg, width, height) {
    const box = `0 0 ${round(width)} ${height}`;
    if (svg.getAttribute("viewBox") === box) return;
    svg.setAttribute("viewBox", box);
    svg.setAttribute("height", round(height * scale()));
}

// The shapes, each with its class.
export const rect = (kind, x, y, width, height) => ["rect", { class: kind, x, y, width, height }];
export const circle = (kind, cx, cy, r) => ["circle", { class: kind, cx, cy, r }];
export const path = (kind, d) => ["path", { class: kind, d }];
export const label = (kind, x, y, words, anchor = "start") => ["text", { class: kind, x, y, "text-anchor": anchor }, words];

// shapes: [[tag, attributes, text]]. The elements are used again from drawing to drawing, in order.
export function draw(parent, shapes) {
    for (const [at, [tag, attributes, text]] of shapes.entries()) {
        let child = parent.children[at];
        if (child?.localName !== tag) {
            const made = makeSvg(tag);
            if (child) child.replaceWith(made);
            else parent.append(made);
            child = made;
            child.drawn = {};
        }
        setAll(child, attributes);
        if (text !== undefined && child.textContent !== text) child.textContent = text;
    }
    while (parent.children.length > shapes.length) parent.lastElementChild.remove();
}

function setAll(child, attributes) {
    const before = child.drawn;
    for (const name of Object.keys(before)) if (!(name in attributes)) child.removeAttribute(name);
    for (const [name, value] of Object.entries(attributes))
        if (before[name] !== value) child.setAttribute(name, typeof value === "number" ? round(value) : value);
    child.drawn = attributes;
}

function round(value) {
    return String(Math.round(value * 10) / 10);
}
