// Shows the live result of the user's query. SQL results are tables, and SQL writes are proposed.

import { RequestBox, findExamples } from "../box.js";
import { element, make, makeHead, setPlain, setText, updateRows } from "../dom.js";
import { shorten } from "../format.js";
import { makeButton } from "../parts.js";
import { items, layOut, members, reveal } from "../raw.js";

const longestShown = 256 * 1024;
const mostRows = 500;
const longestCell = 160;

// A cell is null, a number, {"blob":"00ff"} or a string.
function cellText(json) {
    return json.startsWith('"') ? reveal(JSON.parse(json)) : json;
}

// Returns a table and a form without a request box. `words` labels the input.
function makeBox(words) {
    const box = element("data-box").content.firstChild.cloneNode(true);
    setText(box.querySelector("label span"), words);
    return box;
}

// Truncates long text, with a button that expands it.
function fillText(cell, text) {
    if (cell.whole === text) return;
    cell.whole = text;
    if (text.length <= longestCell) setPlain(cell, text);
    else cell.replaceChildren(`${text.slice(0, longestCell)} … `, makeButton(`all ${text.length} characters`, () => setPlain(cell, text)));
}

export class PromptView {
    constructor(machine, follow, isSql) {
        this.node = makeBox(isSql ? "SQL" : "Query, any JSON value");
        const [rows, form] = this.node.children;
        const { text, other } = form.elements;
        const toQuery = () => (isSql ? reveal(JSON.stringify({ sql: text.value })) : text.value.trim());
        form.addEventListener("submit", (event) => {
            event.preventDefault();
            event.stopImmediatePropagation(); // The box would propose it.
            this.query = toQuery();
            follow();
        });
        if (isSql) {
            text.value = "SELECT name, sql FROM sqlite_schema";
            this.table = rows.firstChild;
            this.box = new RequestBox(this.node, "propose", { body: toQuery });
            other.addEventListener("click", () => this.box.send());
        } else {
            text.value = Object.values(findExamples(machine, "query"))[0] ?? "";
            this.text = make("pre");
            rows.replaceChildren(this.text);
            other.remove();
        }
        this.query = toQuery();
    }

    get queries() {
        return [this.query];
    }

    // Clears the previous query's result.
    clear() {
        if (this.text) this.text.textContent = "";
        else this.table.tBodies[0].replaceChildren();
    }

    take(result) {
        if (this.text) return setText(this.text, reveal(shorten(layOut(result), longestShown, "use the query box")));
        const { columns, rows } = members(result);
        if (columns !== this.columns) {
            this.columns = columns;
            this.heads = JSON.parse(columns).map((name, at) => ({ name: at, label: reveal(name), fill: (cell, { cells }) => fillText(cell, cellText(cells[at])) }));
            makeHead(this.table, this.heads);
            this.table.tBodies[0].replaceChildren();
        }
        const found = items(rows, mostRows + 1).map((row, id) => ({ id, cells: items(row) }));
        updateRows(this.table, this.heads, found.slice(0, mostRows), "No rows.");
        return found.length > mostRows ? `These are the first ${mostRows} rows: see LIMIT and OFFSET.` : "";
    }
}
