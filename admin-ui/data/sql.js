// The tables of SQLite, beside a live query. A click on a table queries its first rows.

import { make, setPlain } from "../dom.js";
import { makeButton, makeEmpty } from "../parts.js";
import { items, members, reveal, textWords } from "../raw.js";
import { makeDataAddress, readDataAddress } from "./address.js";
import { PromptView } from "./prompt.js";
import { makeTable } from "./show.js";

const mostRows = 500;
const longestCell = 160; // Characters before a click.
const schemaQuery = JSON.stringify({ sql: "SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') ORDER BY name" });

// A cell is null, a number, {"blob":"00ff"} or a string.
function makeCell(json) {
	const text = json[0] === '"' ? reveal(JSON.parse(json)) : json[0] === "{" ? `x'${JSON.parse(json).blob}'` : json.replace("null", "NULL");
	const cell = make("td", { class: json === "null" ? "hint" : /^["{]/.test(json) ? "" : "numeric" }, text.slice(0, longestCell));
	if (text.length > longestCell) cell.append(" … ", makeButton("More", () => setPlain(cell, text), "small"));
	return cell;
}

export class TablesView extends PromptView {
	constructor(panel) {
		super(panel, "SQL", "");
		this.nav = this.node.firstChild;
		this.nav.addEventListener("click", ({ target }) => target.href === location.href && this.openTable(this.table));
	}

	toQuery = (sql) => JSON.stringify({ sql });

	get queries() {
		return [schemaQuery, ...super.queries];
	}

	// Opens the table of the URL, or else the first one.
	choose() {
		const name = readDataAddress().path || this.tables?.[0];
		for (const [at, link] of [...this.nav.children].entries()) link.ariaCurrent = this.tables[at] === name ? "true" : null;
		if (name !== undefined && name !== this.table) this.openTable(name);
	}

	openTable(name) {
		this.table = name;
		this.text.value = `SELECT * FROM "${name.replaceAll('"', '""')}" LIMIT 100 OFFSET 0`;
		this.run();
	}

	take(result, query) {
		const { columns, rows } = members(result);
		if (query === schemaQuery) return this.showTables(JSON.parse(rows).flat());
		const found = items(rows, mostRows + 1).map((json) => make("tr", {}, ...items(json).map(makeCell)));
		this.rows.replaceChildren(makeTable(JSON.parse(columns).map(reveal), found.slice(0, mostRows)), found.length > 0 ? "" : make("p", { class: "nothing" }, "No rows."));
		return found.length > mostRows ? `These are the first ${mostRows} rows: see LIMIT and OFFSET.` : "";
	}

	showTables(names) {
		if (String(names) === this.tables?.join()) return;
		this.tables = names;
		this.nav.replaceChildren(...names.map((name) => make("a", { href: makeDataAddress(name) }, textWords(name))));
		if (!this.query) this.rows.replaceChildren(makeEmpty("No tables.", "Create one in the Console."));
		this.choose();
	}
}
