/** Parses Server-Sent Events as raftd sends them. Only LF ends a line: values may contain U+2028. */
export class EventParser {
  #decoder = new TextDecoder();
  #partialLine = "";
  /** @type {{id?: string, event?: string, data: string}} */
  #block = { data: "" };

  /**
   * Yields the blocks that a chunk completes.
   * @param {Uint8Array} chunk
   */
  *parse(chunk) {
    const lines = this.#decoder.decode(chunk, { stream: true }).split("\n");
    lines[0] = this.#partialLine + lines[0];
    this.#partialLine = lines.pop() ?? "";
    for (const line of lines) {
      const [, field, value] = /^(\w+): ?(.*)$/s.exec(line) ?? [];
      if (field === "id" || field === "event") {
        this.#block[field] = value;
      } else if (field === "data") {
        this.#block.data += `${value}\n`;
      } else if (line === "") {
        yield this.#block;
        this.#block = { data: "" };
      }
    }
  }
}
