"""Tests of the Data tab's parsers and of its comparison of texts. They need no node."""

import base64
import json

from page_case import PageCase

# Returns the seeded inputs for which a property does not hold.
CHECK_PROPERTIES = r"""
const done = arguments[0];
Promise.all([import("./data/json.js"), import("./data/diff.js")]).then(([json, diff]) => {
    let seed = 1;
    const pick = (list) => list[(seed = (seed * 48271) % 2147483647) % list.length];
    const make = (parts) => Array.from({ length: pick([0, 1, 2, 3, 4, 5, 7, 9]) }, () => pick(parts)).join("");
    const parse = (text) => { try { return JSON.stringify(JSON.parse(text)); } catch { return null; } };
    const wrong = [];
    for (let round = 0; round < 20000; round += 1) {
        const text = make(["[", "]", "[]", "{", "}", '{"a":', '"a, b"', '"\\', '"', ",", ",1]", ":", " ", "\n", "1", "-0.5e1", "0", "null"]);
        if ((json.findError(text) === null) !== (parse(text) !== null)) wrong.push(["error", text]);
        const line = parse(`[${text},"${"long ".repeat(8)}"]`);
        if (line && parse(json.indent(line)) !== line) wrong.push(["indent", line]);
        const [old, now] = [0, 1].map(() => make(["a\n", "b\r\n", "c\r", "\n", "\r", "d"]));
        const [lines, target] = [old, now].map(diff.splitLines);
        for (const { from, removed, to, added } of diff.findChanges(lines, target).reverse())
            lines.splice(from, removed, ...target.slice(to, to + added));
        if (lines.join("") !== now) wrong.push(["changes", old, now]);
        const typed = (one) => one.replace(/\r\n?/g, "\n");
        if (diff.restoreLineEnds(old, typed(old)) !== old || typed(diff.restoreLineEnds(old, typed(now))) !== typed(now))
            wrong.push(["ends", old, now]);
    }
    done([wrong.slice(0, 5), diff.restoreLineEnds("a\r\nb\nc\rd\r\n", "new\na\nc\nD\nmore\n")]);
});
"""

# Returns [format, [key, value, TTL], ...] for each file, or its error. A file is its base64 and the name of an encoding.
READ_FILES = """
const [files, done] = arguments;
const modules = Promise.all([import("./data/formats.js"), import("./data/json.js")]);
modules.then(([{ decodeFile, readItems }, { locate }]) => done(files.map(([file, encoding]) => {
    const about = { addLoss() {} };
    let text;
    try {
        text = decodeFile(Uint8Array.fromBase64(file), encoding);
        const items = [...readItems(text, about)];
        return [about.format, ...items.map(({ key, value, ttlMs }) => [key.text, value.text, ttlMs || 0])];
    } catch (error) {
        return text === undefined ? error.message : `${locate(text, error.at).line}: ${error.message}`;
    }
})));
"""

# Returns the lines and causes of each file's losses.
FIND_LOSSES = """
const [texts, done] = arguments;
Promise.all([import("./data/formats.js"), import("./data/json.js")]).then(([{ readItems }, { locate }]) => done(texts.map((text) => {
    const losses = [];
    [...readItems(text, { addLoss: (cause, at) => losses.push(`${locate(text, at).line}: ${cause}`) })];
    return losses.join("; ");
})));
"""
LOSSES = {
    "A='it\\'s' # c\nB='$B'\nC=5$ $1\nD=\"\\d\\\\b\"\nE=a #b\nF=x y=z": "",
    '[{"key":"a","flags":0,"value":""},{"key":"b","flags":3304740253564472344,"value":""}]': "",
    "A=1\nB=${A}": "2: variables",
    "A=1\nB": "2: the name has no =",
    "A= #fff": "1: # begins",
    "A=a\t#b": "1: # begins",
    "A='C:\\d\\' # c": "1: docker compose or",
    "A='a\\\\b'": "1: docker compose or",
    'A="C:\\bin"': "1: docker compose or",
    "A=one\\\nB=2": "1: a backslash does not continue",
    'A="one\\\ntwo"': "1: a backslash does not continue",
    "export A=1 B=2": "1: the second assignment",
    '[{"key":"a","flags":3304740253564472345,"value":""}]': "1: the key would lose its flags",
    '{"header":{"revision":2},"kvs":[{"key":"YQ==","value":"MQ=="}],"more":true}': '1: the list has "more":true',
    '{"header":{"revision":2},"kvs":[{"key":"YQ==","value":"MQ==","lease":7}]}': "1: the key has a lease but no TTL",
    '{"header":{"revision":2},"kvs":[{"key":"YQ=="}]}': "1: no key has a value",
}

# Python's codecs, and the names that a user enters for them.
ENCODINGS = {"utf-8": "UTF-8", "utf-8-sig": "UTF-8", "utf-16": "UTF-16", "utf-16-le": "UTF-16LE", "utf-16-be": "UTF-16BE",
             "cp1252": "Windows-1252", "gb18030": "gb18030"}
ONE_KEY = ["a", "é", 0]
VALID_FILES = {
    '# note\nexport a = é # note\nb="1\\n\n2" \nc=\'it\'\\\'\'s\'\nd=\ne=x#y':
        [".env", ONE_KEY, ["b", "1\n\n2", 0], ["c", "it's", 0], ["d", "", 0], ["e", "x#y", 0]],
    "// note\nBARE\nexport TOO\na='it\\'s'\nb='C:\\' # note\nc='x\\''\nd=\xa0x\xa0\ne=\"1\\\n2\"\n/* f=1 */":
        [".env", ["a", "it's", 0], ["b", "C:\\", 0], ["c", "x'", 0], ["d", "\xa0x\xa0", 0], ["e", "1\\\n2", 0]],
    '{"a": "é",\n "key": 10000000000000000001,\n "url": "http://x/#y"}':
        ["JSON object", ONE_KEY, ["key", "10000000000000000001", 0], ["url", "http://x/#y", 0]],
    '{"op":"put","key":"a","value":"é"}\n\n{"op":"set","key_base64":"Yg==","value":[1.0],"ttl_ms":5}\n':
        ["raftd export", ONE_KEY, ["b", "[1.0]", 5]],
    '{"grant":{"ID":"7","TTL":"9"}}\n{"put":{"key":"YQ==","value":"w6k=","lease":"7"}}': ["raftd export", ["a", "é", 9000]],
    '[\n{"key":"a","flags":0,"value":"w6k="},\n{"key":"b/","flags":0,"value":null}]': ["consul kv export", ONE_KEY, ["b/", "", 0]],
    '{"header":{"revision":2},"kvs":[{"key":"YQ==","value":"w6k=","version":1}],"count":1}': ["etcdctl get -w json", ONE_KEY],
}
INVALID_FILES = {
    "a=1\nb c": "2: expected NAME=VALUE",
    "a=1\n//b=2": "2: expected NAME=VALUE",
    "word": "1: expected NAME=VALUE",
    '{"type":"about:blank","title":"Unauthorized","status":401,"code":"unauthorized"}': "1: this is an error response",
    '{"error":"no leader","code":14,"message":"no leader"}': "1: this is an error response",
    '{"index":5,"term":2,"result":{}}': "1: this is a response of /v1/query",
    '{"index":5,"entries":[],"more":false}': "1: this is a list of /v1/kv",
    "a=1\nb+=2": "2: expected NAME=VALUE",
    'a="1\nb="2"': "1: the closing quote is missing",
    '{\n"a": 1\n"b": 2}': "3: expected a comma",
    '{"op":"put","key":"a","value":1}\n{"op":"delete","key":"a"}': "2: an import takes only put and set",
    '{"op":"set","key":"a","value":1,"ttl":5}': '1: expected "key", "value"',
    '[\n{"key":"a","value":"text"}]': '2: expected "key", "flags"',
    '[{"key":"a","flags":0,"value":"!"}]': "1: expected base64",
    '[{"key":"a","flags":0,"value":""},\n{"key":"a","flags":0,"value":"","namespace":"n"}]': "2: the entry has another namespace",
}


class DataParts(PageCase):
    def read_files(self, files):
        return self.browser.run_async(READ_FILES, [(base64.b64encode(file).decode(), encoding) for file, encoding in files])

    def test_json_errors_differences_line_ends_and_files_to_import(self):
        self.open_page(place="#/data")
        self.assertEqual([[], "new\r\na\r\nc\rD\r\nmore\r\n"], self.browser.run_async(CHECK_PROPERTIES))
        for text, expected in VALID_FILES.items():
            files = [(text.replace("\n", end).encode(codec), name) for codec, name in ENCODINGS.items() for end in ("\n", "\r\n", "\r")]
            self.assertEqual([expected] * len(files), self.read_files(files), json.dumps(text))
        for expected, error in zip(INVALID_FILES.values(), self.read_files((text.encode(), "UTF-8") for text in INVALID_FILES)):
            self.assertEqual(expected, error[:len(expected)])

    def test_losses_are_reported(self):
        self.open_page(place="#/data")
        for (text, expected), found in zip(LOSSES.items(), self.browser.run_async(FIND_LOSSES, list(LOSSES)), strict=True):
            self.assertEqual(expected, found[:len(expected) or None], text)

    def test_no_encoding_is_guessed(self):
        self.open_page(place="#/data")
        files = [text.encode(codec) for text in ("a=1", "a=é") for codec in ("utf-16", "utf-16-le", "utf-16-be", "utf-32")]
        files.append("a=é".encode("cp1252"))
        errors = self.read_files((file, "UTF-8") for file in files)
        self.assertEqual(["It is not text in UTF-8. Enter the file's encoding, such as UTF-16LE or Windows-1252."] * len(files), errors)
