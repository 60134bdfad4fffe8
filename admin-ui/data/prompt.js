// Shows the live result of the user's query. SQL results are tables.

import { element, make, setPlain } from "../dom.js";
import { shorten } from "../format.js";
import { layOut, reveal } from "../raw.js";
import { showRows } from "./sql.js";

const longestShown = 256 * 1024;
const mostRows = 500;
const examples = new Map([["hashmap", '{"op":"count"}'], ["etcd", '{"range":{"key":"AA==","range_end":"AA==","count_only":true}}'], ["register", '{"op":"read"}']]);

export class PromptView {
	constructor(machine, panel, isSql) {
		this.node = element("data-box").content.firstChild.cloneNode(true);
		const form = this.node.querySelector("form");
		const { text } = form.elements;
		const toQuery = () => (isSql ? JSON.stringify({ sql: text.value }) : text.value.trim());
		this.isSql = isSql;
		this.rows = this.node.querySelector(".rows");
		setPlain(form.querySelector("label span"), isSql ? "SQL" : "Query, any JSON value");
		text.value = isSql ? "SELECT name, sql FROM sqlite_schema" : (examples.get(machine) ?? "");
		this.query = toQuery();
		form.addEventListener("submit", (event) => {
			event.preventDefault();
			this.query = toQuery();
			this.rows.replaceChildren();
			panel.restart();
		});
		text.addEventListener("keydown", (event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && form.requestSubmit());
	}

	get queries() {
		return this.query ? [this.query] : [];
	}

	take(result) {
		if (this.isSql) return showRows(this.rows, result, mostRows) > mostRows ? `These are the first ${mostRows} rows: see LIMIT and OFFSET.` : "";
		if (!this.rows.firstChild) this.rows.append(make("pre"));
		setPlain(this.rows.firstChild, reveal(shorten(layOut(result), longestShown, "use the Console")));
		return "";
	}
}
