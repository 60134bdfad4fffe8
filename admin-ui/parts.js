// Elements that several panels use.

import { make } from "./dom.js";

export function makeButton(words, act) {
    const button = make("button", { type: "button" }, words);
    button.addEventListener("click", act);
    return button;
}
