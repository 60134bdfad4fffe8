// Guesses the keys that the next commands will read, so that they share one round trip. A wrong guess only costs time.
import { toSortable } from "./service-keys.js";

const WINDOW_COMMANDS = 64;
const GUESSES_PER_WINDOW = 4;
const ARGUMENT_LENGTH_MAX = 256;

export class Lookahead {
  /** Position of the running command. */
  position = 0;
  #commands;
  #guessesLeft;

  /** @param {any[]} commands */
  constructor(commands) {
    this.#commands = commands;
    this.#guessesLeft = GUESSES_PER_WINDOW * Math.ceil(commands.length / WINDOW_COMMANDS);
  }

  /**
   * Finds an argument of the running command in its key, and substitutes that of each following command. All keys are sortable.
   * @param {string} key
   */
  guessKeys(key) {
    const following = this.#commands.slice(this.position + 1, this.position + WINDOW_COMMANDS);
    if (following.length === 0 || this.#guessesLeft === 0) return [];
    this.#guessesLeft--;
    let longest = { name: "", text: "" };
    for (const [name, value] of Object.entries(this.#commands[this.position])) {
      const text = formatArgument(value);
      if (name !== "op" && text.length > longest.text.length && key.includes(text)) longest = { name, text };
    }
    if (!longest.text) return [];
    const at = key.lastIndexOf(longest.text);
    const texts = following.map((command) => formatArgument(command?.[longest.name])).filter(Boolean);
    return texts.map((text) => key.slice(0, at) + text + key.slice(at + longest.text.length));
  }
}

/**
 * Returns an argument as a part of a sortable key, or "" if it is unlikely to be one.
 * @param {unknown} value
 */
function formatArgument(value) {
  const text = typeof value === "string" || typeof value === "number" ? String(value) : "";
  return text.length <= ARGUMENT_LENGTH_MAX && !/\p{Cs}/u.test(text) ? toSortable(text) : "";
}
