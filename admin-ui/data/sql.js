// The tables of SQLite, beside a live query.

import { make, setPlain } from "../dom.js";
import { makeButton, makeEmpty, makeTable } from "../parts.js";
import { items, members, reveal } from "../raw.js";
import { makeDataAddress, readDataAddress } from "./address.js";
import { queryObject } from "./client.js";
import { PromptView } from "./prompt.js";

const longestFetched = 2000;
const mostRows = 500;
const longestCell = 160; // Characters before a click.
const schemaQuery = JSON.stringify({
    sql: "SELECT name, sql FROM sqlite_schema WHERE type IN ('table', 'view') ORDER BY name",
});
/** @param {string} name */
const quote = (name) => `"${name.replaceAll('"', '""')}"`;
/**
 * SQLite takes a name in double quotes as a string if no column has it, but never one in backticks.
 * @param {string} name
 */
const quoteColumn = (name) => `\`${name.replaceAll("`", "``")}\``;

/**
 * A cell is null, a number, {"blob":"00ff"} or a string.
 * @param {string} json
 */
function makeCell(json) {
    let text = json.replace("null", "NULL");
    if (json[0] === '"') text = reveal(JSON.parse(json)).replace(/^(-?\d+(\.\d+)?|NULL)$/, "'$&'");
    else if (json[0] === "{") text = `x'${JSON.parse(json).blob}'`;
    const alignment = /^["{]/.test(json) ? "" : "numeric";
    const cell = make("td", { class: json === "null" ? "hint" : alignment }, text.slice(0, longestCell));
    if (text.length > longestCell) cell.append(" … ", makeButton("More", () => setPlain(cell, text), "small"));
    return cell;
}

/**
 * Returns [table, notice] for the members of an SQL result. Numbers keep all their digits.
 * @param {{columns?: string, rows?: string}} result
 * @returns {[HTMLTableElement, string]}
 */
export function showRows({ columns, rows }) {
    const found = items(rows, mostRows + 1);
    const cells = found.slice(0, mostRows).map((json) => items(json).map(makeCell));
    const table = makeTable(JSON.parse(columns).map(reveal), cells, "No rows.");
    return [table, found.length > mostRows ? `These are the first ${mostRows} rows: see LIMIT and OFFSET.` : ""];
}

/**
 * Cuts long values, because a result may have only 8 MiB.
 * @param {string} name
 */
function shorten(name) {
    const column = quoteColumn(name);
    const blobSize = `'blob of '||length(${column})||' bytes'`;
    const shortened = `iif(typeof(${column})='blob',${blobSize},substr(${column},1,${longestFetched})||'…')`;
    return `iif(length(${column})>${longestFetched},${shortened},${column}) ${column}`;
}

export class TablesView extends PromptView {
    /** @type {string | undefined} */
    statement;
    /** @type {string | undefined} */
    name; // The chosen table.
    /** @type {[name: string, definition: string][] | undefined} */
    tables;
    /** @type {string | undefined} */
    schema; // The JSON text of `tables`.
    submitted = ""; // The statement whose rows are shown.

    /** @param {DataPanel} panel */
    constructor(panel) {
        super(panel, "SQL", "");
        this.nav = this.node.querySelector("nav");
        this.nav.addEventListener("click", (/** @type {ElementEvent<MouseEvent, HTMLAnchorElement>} */ { target }) => {
            if (target.href === location.href) this.choose(true);
        });
        this.nav.addEventListener("keydown", (/** @type {ElementEvent<KeyboardEvent>} */ { key, target }) => {
            const next = { ArrowDown: target.nextSibling, ArrowUp: target.previousSibling }[key];
            if (next instanceof HTMLElement) next.focus();
        });
    }

    /**
     * Only the page's own statement, at any offset, is shortened.
     * @param {string} sql
     */
    toQuery(sql) {
        const isBrowsing = sql.replace(/\d+$/, "0") === this.statement;
        return JSON.stringify({ sql: isBrowsing ? sql.replace("*", () => this.columns) : sql });
    }

    /** @param {string} [sql] */
    run(sql = this.text.value) {
        this.submitted = sql;
        super.run(sql);
    }

    get queries() {
        return [schemaQuery, ...super.queries];
    }

    /** @param {boolean} [isAgain] */
    choose(isAgain) {
        if (!this.tables?.length) return;
        const name = readDataAddress().path || this.tables[0][0];
        if (name === this.name && !isAgain) return;
        this.name = name;
        this.columns = "*";
        this.text.value = this.submitted = this.statement = `SELECT * FROM ${quote(name)} LIMIT 100 OFFSET 0`;
        this.refresh();
    }

    // Reads the columns of the chosen table, and repeats the submitted statement.
    async refresh() {
        const { name, schema } = this;
        const head = await queryObject({ sql: `SELECT * FROM ${quote(name)} LIMIT 0` }).catch(() => null);
        if (name !== this.name || schema !== this.schema) return;
        const columns = head?.columns.map(shorten).join();
        this.columns = columns?.length < 8000 ? columns : "*"; // The query is part of a URL.
        for (const link of this.nav.children) {
            link.ariaCurrent = link.getAttribute("href") === makeDataAddress(name) ? "true" : null;
        }
        const [, definition = ""] = this.tables.find(([one]) => one === name) ?? [];
        setPlain(this.node.querySelector("code"), reveal(definition));
        this.run(this.submitted);
    }

    /**
     * @param {string} result
     * @param {string} [query]
     */
    take(result, query) {
        if (query === schemaQuery) return this.showTables(members(result).rows);
        const [table, notice] = showRows(members(result));
        this.rows.replaceChildren(table);
        return notice;
    }

    /** @param {string} rows */
    showTables(rows) {
        if (rows === this.schema) return;
        this.schema = rows;
        this.tables = JSON.parse(rows);
        this.nav.replaceChildren(...this.tables.map(([name]) => make("a", { href: makeDataAddress(name) }, reveal(name))));
        if (!this.query) this.rows.replaceChildren(makeEmpty("No tables.", "Create one in the Console."));
        const isUntouched = [this.text.value, this.submitted].every((sql) => sql === (this.statement ?? ""));
        if (isUntouched && this.tables.length > 0) this.choose(true);
        else if (this.name !== undefined) this.refresh();
    }
}
