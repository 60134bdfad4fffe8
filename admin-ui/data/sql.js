// The tables of SQLite: a list of them, and the rows of the chosen one, a page at a time.

import { element, make, setPlain } from "../dom.js";
import { number, plural } from "../format.js";
import { makeButton, makeEmpty } from "../parts.js";
import { items, members, reveal, textWords } from "../raw.js";
import { makeDataAddress, readDataAddress } from "./address.js";
import { runQuery } from "./client.js";

const pageRows = 100;
const longestCell = 160; // Characters before a click.
const longestFetched = 2000; // Characters or bytes, so that a page stays within the limit of a result.

const toQuery = (sql) => JSON.stringify({ sql });
const quoteName = (name) => `"${name.replaceAll('"', '""')}"`;
const schemaQuery = toQuery("SELECT name, type, sql FROM sqlite_schema WHERE type IN ('table', 'view') ORDER BY name");

// A cell is null, a number, {"blob":"00ff"} or a string.
function makeCell(json) {
	const text = json[0] === '"' ? reveal(JSON.parse(json)) : json[0] === "{" ? `x'${JSON.parse(json).blob}'` : json.replace("null", "NULL");
	const cell = make("td", { class: json === "null" ? "hint" : /^["{]/.test(json) ? "" : "numeric" }, text.slice(0, longestCell));
	if (text.length > longestCell) cell.append(" … ", makeButton("More", () => setPlain(cell, text), "small"));
	return cell;
}

// Shows the first `most` rows of a result in `frame`. Returns the number of rows, up to most + 1.
export function showRows(frame, result, most) {
	const { columns, rows } = members(result);
	const found = items(rows, most + 1);
	const shown = found.slice(0, most).map((json) => make("tr", {}, ...items(json).map(makeCell)));
	const heads = JSON.parse(columns).map((name, at) => make("th", { scope: "col", class: shown[0]?.cells[at].className === "numeric" ? "numeric" : "" }, reveal(name)));
	const table = make("table", { class: "plain" }, make("thead", {}, make("tr", {}, ...heads)), make("tbody", {}, ...shown));
	frame.replaceChildren(table, ...(shown.length > 0 ? [] : [make("p", { class: "nothing" }, "No rows.")]));
	return found.length;
}

export class TablesView {
	constructor(panel) {
		this.panel = panel;
		this.node = element("data-tables").content.firstChild.cloneNode(true);
		this.part = (selector) => this.node.querySelector(selector);
		this.part(".previous").addEventListener("click", () => this.showPage(this.offset - pageRows));
		this.part(".next").addEventListener("click", () => this.showPage(this.offset + pageRows));
	}

	get queries() {
		return [schemaQuery, this.rowsQuery, this.countQuery].filter(Boolean);
	}

	// Opens the table of the URL, or else the first one.
	async choose() {
		if (!this.tables) return;
		const { path } = readDataAddress();
		const table = path ? this.tables.find(([name]) => name === path) : this.tables[0];
		const [name, type, sql] = table ?? [path];
		const links = this.tables.map(([one]) => make("a", { href: makeDataAddress(one), ...(one === name && { "aria-current": "true" }) }, textWords(one)));
		const hasFocus = this.part("nav").contains(document.activeElement);
		this.part("nav").replaceChildren(...links);
		if (hasFocus) this.part("nav [aria-current]")?.focus();
		this.part("nav").hidden = links.length === 0;
		this.part(".place").hidden = !table;
		if (table && sql === this.sql) return;
		this.sql = sql;
		this.rowsQuery = this.countQuery = this.count = this.shown = undefined;
		this.part(".rows").replaceChildren(...(table ? [] : [path ? makeEmpty("There is no such table.", textWords(path)) : makeEmpty("No tables.", "Create one in the Console.")]));
		this.showRange();
		this.panel.follow();
		if (!table) return;
		setPlain(this.part("h3"), textWords(name));
		const result = await runQuery(toQuery(`SELECT * FROM ${quoteName(name)} LIMIT 0`)).catch(() => null);
		if (sql !== this.sql) return;
		const shorten = (column) => `CASE WHEN length(${column}) <= ${longestFetched} OR ${column} IS NULL THEN ${column} WHEN typeof(${column}) = 'blob' THEN 'blob of ' || length(${column}) || ' bytes' ELSE substr(${column}, 1, ${longestFetched}) || '…' END AS ${column}`;
		const columns = result && JSON.parse(result).columns.map(quoteName).map(shorten).join(", ");
		this.select = `SELECT ${columns?.length < 8000 ? columns : "*"} FROM ${quoteName(name)}`; // The query is part of a URL.
		if (type === "table") this.countQuery = toQuery(`SELECT count(*) FROM ${quoteName(name)}`);
		this.showPage(0);
	}

	showPage(offset) {
		this.offset = Math.max(0, offset);
		this.rowsQuery = toQuery(`${this.select} LIMIT ${pageRows + 1} OFFSET ${this.offset}`);
		this.part(".rows").scrollTop = 0;
		this.panel.follow();
	}

	showRange() {
		const { offset, shown, count } = this;
		const isPaged = offset > 0 || shown > pageRows;
		const range = `Rows ${number(offset + 1)} to ${number(offset + Math.min(shown, pageRows))}${count === undefined ? "" : ` of ${number(count)}`}`;
		setPlain(this.part(".count"), shown === undefined ? "" : isPaged ? range : plural(shown, "row"));
		this.part(".segments").hidden = !isPaged || shown === undefined;
		this.part(".previous").disabled = offset === 0;
		this.part(".next").disabled = !(shown > pageRows);
	}

	take(result, query) {
		if (query === schemaQuery) {
			this.tables = JSON.parse(result).rows;
			this.choose();
			return "";
		}
		if (query === this.countQuery) [[this.count]] = JSON.parse(result).rows;
		else this.shown = showRows(this.part(".rows"), result, pageRows);
		this.showRange();
		return query === this.rowsQuery ? "" : undefined;
	}
}
