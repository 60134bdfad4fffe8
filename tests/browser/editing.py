"""The Data tab stores what was typed, keeps drafts, and exports and imports the same bytes."""

import json
import pathlib
import random
import re
import subprocess
import urllib.request

import data
from webdriver import PATIENCE, wait_for

SEED = 177
SPACES = ["", "", " ", "  ", "\t", "\n", "\n  ", "\r\n", "\r"]
SCALARS = ["1.10", "-0", "1E+400", "10000000000000000001", "null", '"a, b: c"', '"\\u00e4\\/"', '"ä\u200b\u2028😀"', '"\\ud800"']
WORDS = ["word", " ", "\t", "\n", "\r\n", "\r", "ä", "e\u0301", "😀", "\ufeff", "\u00a0", "\u202e", '"', "\\u0041", "{", "$&"]

# Returns whether the page would ask before it is left.
ASKS_BEFORE_LEAVING = "return !dispatchEvent(new Event('beforeunload', { cancelable: true }))"


def make_json(dice, depth=2):
    """Returns a document with long numbers, escapes and duplicate members, in any layout."""
    spaces = dice.choice([[""], SPACES, SPACES])
    name, brackets = dice.choice([("", "[]"), ('"same":', "{}")])
    values = [make_json(dice, depth - 1) if depth and dice.random() < 0.3 else dice.choice(SCALARS) for _ in range(dice.randint(1, 5))]
    return brackets[0] + ",".join(dice.choice(spaces) + name + value + dice.choice(spaces) for value in values) + brackets[1]


def make_text(dice):
    return dice.choice([make_json(dice), "".join(dice.choices(WORDS, k=12))]) + dice.choice(SPACES)


def as_typed(text):
    return re.sub(r"\r\n?", "\n", text)


class EditingCase(data.DataCase):
    def store(self, key, text, is_json=False):
        headers = {"Content-Type": "application/json" if is_json else "text/plain"}
        urllib.request.urlopen(urllib.request.Request(f"{self.url}/v1/kv/{key}", text.encode(), headers, method="PUT"), timeout=PATIENCE).close()

    def read_as_json(self, key):
        """Returns the value with its type, and with the escapes of a string."""
        request = urllib.request.Request(f"{self.url}/v1/kv/{key}", headers={"Accept": "application/json"})
        with urllib.request.urlopen(request, timeout=PATIENCE) as response:
            return response.headers["Content-Type"], response.read()

    def field(self, name):
        return self.browser.run("return document.querySelector(`#data .editor [name=${arguments[0]}]`).value", name)

    def raftctl(self, *arguments, given=None):
        command = [pathlib.Path(self.raftd).resolve().parent / "raftctl", "--endpoints", self.url, *arguments]
        return subprocess.run(command, input=given, check=True, capture_output=True).stdout

    def check_seeded_edits(self, *kinds):
        """A kind is True for JSON values, and False for text."""
        dice = random.Random(SEED)
        self.open_data()
        for number, is_json in enumerate(kinds):
            key, (old, new) = f"key-{number}", ((make_json if is_json else make_text)(dice) for _ in range(2))
            with self.subTest(old=old, new=new):
                self.store(key, old, is_json)
                self.open_key(key)
                self.assertEqual((as_typed(old), False), (self.editor_text(), self.browser.run(ASKS_BEFORE_LEAVING)))
                edited = old[0] + " " + old[1:] if old[0] in "[{" else " " + old
                self.edit_text(as_typed(edited))
                self.confirm("Save", "Save")
                self.assertEqual(edited.encode(), self.read(key))
                self.store(key, as_typed(old), is_json)
                self.wait_until_equal(as_typed(old), self.editor_text)
                self.edit_text(as_typed(new))
                self.press("JSON" if is_json else "Text")
                self.confirm("Save", "Save")
                self.assertEqual(as_typed(new).encode(), self.read(key))

    def check_seeded_exports(self, has_json):
        dice = random.Random(SEED)
        values = [(make_text(dice), False) for _ in range(30)]
        if has_json:
            values += [(text, True) for text in [*SCALARS, *(make_json(dice) for _ in range(30))]]
        keys = [f"k/{number}" for number in range(len(values))]
        for key, value in zip(keys, values):
            self.store(key, *value)
        before = [self.read_as_json(key) for key in keys]
        self.open_data()
        self.browser.run("URL.createObjectURL = (file) => { window.file = file; return '#/data' }")
        self.press("Export")
        self.wait_for_words("#data .result-words", "Exported")
        for content in self.browser.run_async("window.file.text().then(arguments[0])").encode(), self.raftctl("export"):
            self.assertEqual(len(keys), len([json.loads(line) for line in content.splitlines()]))
            for by_page in True, False:
                self.raftctl("del", "--prefix", "k/")
                if by_page:
                    self.press("Import")
                    self.choose_file(content)
                    self.confirm(f"Import {len(keys)} keys")
                else:
                    self.raftctl("import", "-", given=content)
                self.assertEqual(before, [self.read_as_json(key) for key in keys])


class HashmapEditing(EditingCase):
    def expiry(self, key):
        return self.query({"op": "get", "key": key, "meta": True}).get("expires_ms")

    def test_seeded_values_are_stored_as_typed(self):
        self.check_seeded_edits(*[False, True] * 4)

    def test_seeded_values_survive_export_and_import(self):
        self.check_seeded_exports(has_json=True)

    def test_an_edited_line_of_an_export_counts_more_than_its_verbatim_text(self):
        self.open_data()
        self.press("Import")
        self.choose_file(b'{"op":"put","key":"a","value":[ 2],"note":"[\\n1]"}\n{"op":"put","key":"b","value":[" "],"note":"[\\"\\n\\"]"}')
        self.confirm("Import 2 keys")
        self.assertEqual([b"[ 2]", b'[" "]'], [self.read("a"), self.read("b")])

    def test_the_confirmation_shows_the_lines_that_are_stored(self):
        line = '{"workers": 8, "name": "shop", "region": "eu-west-1"}'
        lines = ['{"workers": 8,', ' "name": "shop",', ' "region": "eu-west-1"', "}"]
        self.open_data()
        for key, is_json in ("text", False), ("json", True):
            self.store(key, line, is_json)
            self.open_key(key)
            for old, new in ([line], lines), (lines, [line]), ([line], [line.replace("8", "9")]):
                self.edit_text("\n".join(new))
                self.press("Save")
                self.assertEqual(["-" + one for one in old] + ["+" + one for one in new], [one.rstrip("↵") for one in self.changed_lines()])
                self.confirm("Save")
                self.assertEqual("\n".join(new).encode(), self.read(key))
        self.check_viewports("one-line")
        self.edit_text('"a"\n')
        self.press("Save")
        for words in "White space around JSON is not stored", "stored as text, without its quotes", "The value becomes text":
            self.wait_for_words("dialog[open]", words)
        self.assertEqual("+a", self.changed_lines()[-1])

    def test_a_draft_keeps_all_its_fields_and_is_not_discarded_unasked(self):
        self.store("a", "old")
        self.store("b", "other")
        self.open_data()
        self.open_key("a")
        self.edit_text("[1]")
        self.press("JSON")
        self.set_field("seconds", "600")
        self.press("New key")
        self.set_field("key", "only a name")
        self.open_key("b")
        self.assertEqual(("", True), (self.field("seconds"), self.browser.run(ASKS_BEFORE_LEAVING)))
        self.browser.run("location.hash = '#/console'")
        self.wait_until_equal(False, self.editor_title)
        self.open_key("a")
        self.assertEqual(["[1]", "600"], [self.editor_text(), self.field("seconds")])
        self.confirm("Save", "Save")
        self.assertEqual([1], self.query({"op": "get", "key": "a"})["value"])
        self.assertIsNotNone(self.expiry("a"))
        self.press("New key")
        self.assertEqual(("only a name", True), (self.field("key"), self.browser.run(ASKS_BEFORE_LEAVING)))
        self.press("Discard")
        self.assertEqual(("", False), (self.field("key"), self.browser.run(ASKS_BEFORE_LEAVING)))
        self.open_key("b")
        self.edit_text("draft")
        self.press("Delete")
        self.wait_for_words("dialog[open]", "Your unsaved edit is discarded.")

    def test_as_before_keeps_the_time_of_expiry(self):
        self.propose({"op": "set", "key": "a", "value": "old", "ttl_ms": 600_500})
        self.open_data()
        self.open_key("a")
        self.edit_text("new")
        self.press("Save")
        self.wait_for_words("dialog[open]", "keeps the time that it has left")
        self.propose({"op": "touch", "key": "a", "ttl_ms": 900_500})
        expiry = self.expiry("a")
        self.confirm("Save")
        self.assertEqual((b"new", expiry), (self.read("a"), self.expiry("a")))
        self.wait_for_words("#data .notice", "Saved.")
        self.set_field("seconds", "0")
        self.assertEqual("", self.browser.text("#data .notice"))
        self.press("Save")
        self.wait_for_words("dialog[open]", "The key no longer expires.")
        self.confirm("Save")
        self.assertEqual((b"new", None), (self.read("a"), self.expiry("a")))


class EtcdEditing(EditingCase):
    machine = "etcd"

    def test_seeded_values_are_stored_as_typed(self):
        self.check_seeded_edits(*[False] * 4)

    def test_seeded_values_survive_export_and_import(self):
        self.check_seeded_exports(has_json=False)


class ChangedTables(data.DataCase):
    machine_argument = data.SqlData.machine_argument

    def wait_for_table(self, *rows):
        header = "return [...document.querySelectorAll('#data .rows th')].map((cell) => cell.textContent)"
        self.wait_until_equal(list(rows), lambda: [self.browser.run(header), *self.cells()])

    def test_rows_follow_a_change_of_the_schema(self):
        self.propose({"sql": 'CREATE TABLE t (name, "a`b""*\u2028", "", "true")'}, {"sql": "INSERT INTO t VALUES (1, 2, 3, 4), (5, 6, 7, 8)"})
        odd = ['a`b"*\\u2028', "", "true"]
        self.open_data("/t")
        self.wait_for_table(["name", *odd], ["1", "2", "3", "4"], ["5", "6", "7", "8"])
        self.browser.run("window.cells = new Set(); const rows = document.querySelector('#data .rows');"
                         "const record = () => rows.querySelectorAll('td').forEach((cell) => cells.add(cell.textContent));"
                         "new MutationObserver(record).observe(rows, { childList: true })")
        self.propose({"sql": "ALTER TABLE t RENAME name TO title"})
        self.wait_for_table(["title", *odd], ["1", "2", "3", "4"], ["5", "6", "7", "8"])
        self.edit_text("OFFSET 1", "OFFSET 0")
        self.press("Query")
        self.edit_text("not yet submitted")
        for change, *table in (("RENAME title TO label", ["label", *odd], ["5", "6", "7", "8"]), ("DROP label", odd, ["6", "7", "8"]),
                               ("ADD more DEFAULT 9", [*odd, "more"], ["6", "7", "8", "9"])):
            self.propose({"sql": f"ALTER TABLE t {change}"})
            self.wait_for_table(*table)
        self.assertEqual([], self.browser.run("return [...cells].filter(isNaN)"))
        self.assertEqual("not yet submitted", self.editor_text())
        self.assertIn("more DEFAULT 9", self.browser.text("#data code"))
        for table, change in ("t", "ALTER TABLE t RENAME TO u"), ("u", "DROP TABLE u"):
            self.go_to(table)
            wait_for(self.cells, PATIENCE, "the rows")
            self.propose({"sql": change})
            self.wait_for_words("#data-words", f"No such table: {table}")
            self.wait_for_table([])
        self.browser.take_log("browser")


CASES = [HashmapEditing, EtcdEditing, ChangedTables]
