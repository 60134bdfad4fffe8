// Example commands and queries for the state machines that ship with raftd.

const json = JSON.stringify;
const base64 = (text) => btoa(String.fromCharCode(...new TextEncoder().encode(text)));

// Each function takes the key prefix that the token may use. `first` is the command of the invitation to slow motion: it is sent with
// one click, so it never overwrites anything.
const machines = {
	hashmap: (prefix, key = `${prefix}greeting`) => ({
		first: { text: json({ op: "cas", key, value: "hello" }), words: `It creates the key ${json(key)}, unless that exists.` },
		propose: {
			put: json({ op: "put", key, value: "hello" }),
			cas: json({ op: "cas", key, expected: "hello", value: "good morning" }),
			delete: json({ op: "delete", key }),
		},
		query: { get: json({ op: "get", key }), list: json({ op: "list", ...(prefix && { prefix }), limit: 100 }), ...(!prefix && { count: json({ op: "count" }) }) },
	}),
	register: () => ({
		first: { text: json({ op: "cas", expected: null, value: "hello" }), words: 'It writes "hello", unless the register has a value.' },
		propose: { write: json({ op: "write", value: 1 }), cas: json({ op: "cas", expected: 1, value: 2 }) },
		query: { read: json({ op: "read" }) },
	}),
	etcd: (prefix, key = base64(`${prefix}greeting`), put = { key, value: base64("hello") }) => ({
		first: {
			text: json({ txn: { compare: [{ key, target: "CREATE", create_revision: 0 }], success: [{ request_put: put }] } }),
			words: `It creates the key ${json(`${prefix}greeting`)}, unless that exists.`,
		},
		propose: { put: json({ put }), delete: json({ deleterange: { key } }) },
		query: { range: json({ range: { key } }) },
		language: "JSON, with keys and values in base64",
	}),
	sqlite: () => ({
		first: { text: "CREATE TABLE IF NOT EXISTS people (name TEXT)", words: 'It creates the table "people", unless that exists.' },
		propose: { create: "CREATE TABLE IF NOT EXISTS people (name TEXT)", insert: "INSERT INTO people VALUES ('Ada')" },
		query: { tables: "SELECT name, sql FROM sqlite_schema", select: "SELECT * FROM people" },
		language: "SQL, or JSON with arguments or a batch",
		isSql: true,
	}),
};

// Returns {first, propose, query, language, isSql}. In `machine`, a dash precedes the version.
export function findExamples(machine, prefix = "") {
	const name = machine?.split("-")[0];
	return { propose: {}, query: {}, language: "any JSON value", ...(Object.hasOwn(machines, name) && machines[name](prefix)) };
}
