"""Tests of the Data tab, which displays and edits the contents of a node's state machine."""

import base64
import json
import pathlib
import subprocess
import tempfile
import urllib.parse
import urllib.request

from accessible import find_axe, violations
from cluster import Cluster
from page_case import PageCase
from webdriver import ELEMENT, PATIENCE, wait_for

UNSAFE_TEXTS = ['<script>window.harmed = 1</script>', '<img src=x onerror="window.harmed = 1">', 'a"b\'c\\', "two\nlines", "\u202ereversed\u202c",
                "\0", " ends with a space ", "\ud800", "עברית", "__proto__", "constructor"]

CONTROL, ENTER, ESCAPE = "\ue009", "\ue007", "\ue00c"
LEFT, UP, RIGHT, DOWN = "\ue012", "\ue013", "\ue014", "\ue015"

# Replaces the first argument in the editor's text with the second, or all of the text if the first is null.
EDIT_TEXT = """
const area = document.querySelector("#data textarea");
area.value = arguments[0] === null ? arguments[1] : area.value.replace(arguments[0], arguments[1]);
area.dispatchEvent(new Event("input", { bubbles: true }));
"""

# Clicks the visible button with that text, in the dialog if one is open. Returns false while there is none, or a request runs.
PRESS_BUTTON = """
const buttons = (document.querySelector("dialog[open]") ?? document.getElementById("data")).querySelectorAll("button, summary");
const button = [...buttons].find((one) => one.checkVisibility() && one.textContent.startsWith(arguments[0]));
if (!button || document.querySelector("#data [aria-busy], dialog[aria-busy]")) return false;
button.click();
return true;
"""

# Fails the page's next write other than a dry run, before it reaches the node.
LOSE_NEXT_WRITE = """
const real = fetch;
window.fetch = async (path, how) => {
    if (!how.headers["Idempotency-Key"] || /"dry_run"/.test(how.body)) return real(path, how);
    window.fetch = real;
    throw new TypeError();
};
"""

# Sends the page's next write other than a dry run, but drops its response.
LOSE_NEXT_RESPONSE = """
const real = fetch;
window.fetch = async (path, how) => {
    const response = await real(path, how);
    if (!how.headers["Idempotency-Key"] || /"dry_run"/.test(how.body)) return response;
    window.fetch = real;
    throw new TypeError();
};
"""


def encode_field(number, content):
    """Returns a length-delimited field of protobuf, of up to 16,383 bytes."""
    size = len(content)
    return bytes([number << 3 | 2, *([size] if size < 128 else [size & 127 | 128, size >> 7])]) + content


def encode_object(kind, name, rest):
    """Returns an object in the namespace `shop`, as kube-apiserver stores it."""
    metadata = encode_field(1, name) + encode_field(3, b"shop") + b"\x38\x01"
    return b"k8s\0" + encode_field(1, encode_field(1, b"v1") + encode_field(2, kind)) + encode_field(2, encode_field(1, metadata) + rest)


class DataCase(PageCase):
    """Starts a single-node cluster for each test. `raftd` is the path of the binary."""

    machine = "hashmap"
    flags = ()
    token = None

    def setUp(self):
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        self.cluster = Cluster(self.raftd, 1, "--machine", self.machine_argument(), *self.flags, token=self.token).__enter__()
        self.addCleanup(self.cluster.__exit__)
        self.url = self.cluster.url(1)

    def machine_argument(self):
        return self.machine

    def post(self, path, *values):
        """Posts the values as JSON commands or queries. Returns the result of the last one."""
        lines = "\n".join(json.dumps(value, separators=(",", ":")) for value in values).encode()
        request = urllib.request.Request(self.url + path, lines, {"Content-Type": "application/x-ndjson" if len(values) > 1 else "application/json"})
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.loads(response.read().splitlines()[-1])["result"]

    def propose(self, *commands):
        return self.post("/v1/propose", *commands)

    def query(self, query):
        return self.post("/v1/query", query)

    def read(self, key):
        with urllib.request.urlopen(f"{self.url}/v1/kv/{urllib.parse.quote(key, safe='')}", timeout=PATIENCE) as response:
            return response.read()

    def open_data(self, path="", **view):
        self.open_page(self.url, place="#/data" + path, **view)

    def go_to(self, path):
        self.browser.run("location.hash = arguments[0]", "#/data/" + path)

    def address(self):
        return self.browser.run("return location.hash")

    def cells(self):
        """Returns the table's rows, each as a list of cell texts."""
        return self.browser.run("return [...document.querySelectorAll('#data .rows :is([data-key], tbody tr)')]"
                                ".map((row) => [...row.children].map((cell) => cell.textContent))")

    def names(self):
        return [row[0] for row in self.cells()]

    def wait_for_names(self, expected):
        self.wait_until_equal(expected, self.names)

    def scroll_down_to(self, name):
        """Scrolls to the bottom repeatedly until the name appears, because the list grows as more keys load."""
        def scroll_and_find():
            self.browser.run("const rows = document.querySelector('#data .rows'); rows.scrollTop = rows.scrollHeight")
            return name in self.names()
        wait_for(scroll_and_find, PATIENCE, name)

    def set_field(self, name, value):
        self.browser.run("const one = document.querySelector(`[name=${arguments[0]}]`);"
                         "one.value = arguments[1]; for (const kind of ['input', 'change']) one.dispatchEvent(new Event(kind, { bubbles: true }))",
                         name, value)

    def editor_title(self):
        return self.browser.run("const title = document.querySelector('#data .editor h3'); return title.checkVisibility() && title.textContent")

    def editor_text(self):
        return self.browser.run("return document.querySelector('#data textarea').value")

    def click_link(self, name):
        """Clicks a link in the key list or the breadcrumbs. Uses a real click: when its history is full, Chromium drops
        entries that were added without user input."""
        find = "return [...document.querySelectorAll('#data a')].find((one) => one.textContent === arguments[0])"
        link = wait_for(lambda: self.browser.run(find, name), PATIENCE, f"the link {name}")
        self.browser.call("POST", f"/element/{link[ELEMENT]}/click", {})

    def wait_for_cells(self, expected):
        self.wait_until_equal(expected, lambda: [row[:len(expected[0])] for row in self.cells()])

    def wait_until_idle(self):
        """Waits until no dialog is open, and no key is being read."""
        wait_for(lambda: self.browser.run("return !document.querySelector('#data [aria-busy], dialog.review')"), PATIENCE, "the response")

    def choose_key(self, i):
        """Clicks the key in the given row, and waits until the editor has loaded it."""
        row = "const row = document.querySelectorAll('#data [data-key]')[arguments[0]];"
        self.wait_until_idle()
        wait_for(lambda: self.browser.run(row + "row.click(); return row.matches('.chosen')", i), PATIENCE, "the key")
        self.wait_until_idle()

    def open_key(self, path):
        self.go_to(path)
        self.wait_until_equal(path, self.editor_title)
        self.wait_until_idle()

    def edit_text(self, new, old=None):
        self.browser.run(EDIT_TEXT, old, new)

    def press(self, *texts):
        for text in texts:
            wait_for(lambda: self.browser.run(PRESS_BUTTON, text), PATIENCE, f"the button {text}")  # noqa: B023

    def confirm(self, *texts):
        """Presses the buttons, the last of which closes a dialog."""
        self.press(*texts)
        self.wait_until_idle()

    def changed_lines(self, parent="dialog[open]"):
        return self.browser.run("return [...document.querySelectorAll(`${arguments[0]} :is(del, ins)`)]"
                                ".map((one) => (one.localName === 'del' ? '-' : '+') + one.textContent)", parent)

    def focused(self):
        return self.browser.run("return document.activeElement.textContent")

    def is_visible(self, selector):
        return self.browser.run("return document.querySelector(arguments[0]).checkVisibility()", selector)

    def offered(self):
        return self.browser.run("return [...document.querySelectorAll('#data button')].filter((one) => one.checkVisibility())"
                                ".map((one) => one.textContent)")

    def enter_token(self, token):
        self.browser.type_into("#token", token)
        self.browser.click("#token-form button.primary")

    def is_in_page(self, text):
        return text in self.browser.run("return document.body.textContent") + self.editor_text()

    def export(self, count):
        """Clicks Export and returns the lines of the exported file. Asserts that there are `count` of them."""
        self.browser.run("URL.createObjectURL = (file) => { window.file = file; return '#/data' }")
        self.press("Export")
        wait_for(lambda: self.browser.run("return window.file !== undefined"), 60, "the file")
        lines = self.browser.run_async("window.file.text().then(arguments[0])").splitlines(keepends=True)
        self.assertEqual(count, len(lines))
        return lines

    def choose_file(self, content):
        file = pathlib.Path(tempfile.mkdtemp(dir=self.cluster.folder)) / "keys"
        file.write_bytes(content)
        self.browser.call("POST", f"/element/{self.browser.find('dialog [type=file]')}/value", {"text": str(file)})

    def check_viewports(self, name):
        """Checks the layout, contrast and accessibility on a phone in the dark theme, and on a desktop in the light one."""
        axe = find_axe()
        for width, dark in ((390, True), (1280, False)):
            with self.subTest(name, width=width):
                self.change_view(width, 900, dark)
                self.assert_no_sideways_scroll()
                self.assert_readable()
                self.assertEqual([], violations(self.browser, axe) if axe else [])
                self.keep_picture(f"data-{name}-{width}")

    def take_requests(self, path):
        sent = [json.loads(entry["message"])["message"] for entry in self.browser.take_log("performance")]
        requests = [event["params"]["request"] for event in sent if event["method"] == "Network.requestWillBeSent"]
        return [request for request in requests if path in request["url"]]


class HashmapData(DataCase):
    def put(self, key, value):
        self.propose({"op": "put", "key": key, "value": value})

    def meta(self, key):
        return self.query({"op": "get", "key": key, "meta": True})

    def test_keys_update_live_and_can_be_created_edited_and_deleted(self):
        self.open_data()
        self.wait_for_words("#data .rows", "No keys.")
        self.press("New key")
        self.set_field("key", "b")
        self.edit_text("x")
        self.set_field("seconds", "600")
        self.confirm("Create", "Create")
        self.assertEqual("#/data/b", self.address())
        self.put("a", {"b": 1})
        self.wait_for_cells([["a", '{"b":1}', str(self.meta("a")["modified"])], ["b", "x", str(self.meta("b")["modified"])]])
        self.assertRegex(self.cells()[1][3], "^(9|10) min ")
        self.edit_text("y")
        self.choose_key(0)
        self.put("a", {"b": 2})
        self.wait_until_equal('{"b":2}', self.editor_text)
        self.edit_text("10000000000000000001")
        version = self.meta("a")["modified"]
        self.browser.click("#data textarea")
        self.browser.press(CONTROL, ENTER)
        self.assertEqual(['-{"b":2}', "+10000000000000000001"], self.changed_lines())
        self.assertFalse(self.browser.run("return document.querySelector('dialog.review').ariaBusy"))
        self.browser.press(CONTROL, ENTER)
        self.wait_until_idle()
        request = [one for one in self.take_requests("/v1/kv/a") if one["method"] == "PUT"][-1]
        self.assertEqual(f'"{version}"', request["headers"]["If-Match"])
        self.assertEqual(b"10000000000000000001", self.read("a"))
        self.confirm("Delete", "Delete")
        self.wait_for_names(["b"])
        self.choose_key(0)
        self.assertEqual("y", self.editor_text(), "the unsaved text")
        self.browser.run(LOSE_NEXT_RESPONSE)
        self.press("Save", "Save")
        self.wait_for_words("dialog[open]", "may have been applied")
        self.confirm("Save")
        self.assertEqual(("y", True), (self.meta("b")["value"], "expires_ms" in self.meta("b")))
        self.assert_quiet_console()

    def test_a_concurrent_change_is_shown_before_it_can_be_overwritten(self):
        self.propose({"op": "put", "key": "a", "value": "first"}, {"op": "put", "key": "k" * 300, "value": "v" * 3000})
        self.open_data("/a")
        self.wait_until_equal("first", self.editor_text)
        self.edit_text("mine")
        self.browser.run("const text = document.querySelector('#data textarea'); text.focus(); text.setSelectionRange(0, 1)")
        self.put("a", "theirs")
        self.wait_for_words("#data .notice", "This key has changed meanwhile")
        self.assertEqual(["mine", 0, 1], self.browser.run("const { value, selectionStart, selectionEnd } = document.activeElement;"
                                                          "return [value, selectionStart, selectionEnd]"))
        self.press("Save", "Save")
        self.wait_until_equal(["-first", "+theirs", "-theirs", "+mine"], self.changed_lines)
        self.assertEqual("Cancel", self.focused())
        self.browser.press(CONTROL, ENTER)  # It does not overwrite.
        self.check_viewports("conflict")
        self.put("a", "third")
        self.press("Overwrite")
        self.wait_until_equal(["-first", "+third", "-third", "+mine"], self.changed_lines)
        self.assertEqual(b"third", self.read("a"))
        self.confirm("Overwrite")
        self.assertEqual(b"mine", self.read("a"))
        self.press("Delete")
        self.put("a", "again")
        self.press("Delete")
        self.wait_for_words("dialog[open]", "Nothing was changed")
        self.confirm("Cancel")
        self.press("New key")
        self.set_field("key", "a")
        self.press("Create", "Create")
        self.wait_for_words("dialog[open]", "This key exists already")
        self.assertEqual(b"again", self.read("a"))
        self.browser.take_log("browser")

    def test_an_edit_keeps_line_ends_and_invalid_json_is_not_sent(self):
        value = {"names": [f"name {i}" for i in range(12)], "limit": 10}
        large = "".join(f"line {i:06} of a long text\r\n" for i in range(30_000))
        self.propose({"op": "put", "key": "json", "value": value}, {"op": "put", "key": "large", "value": large},
                     {"op": "put", "key": "mixed", "value": "\ufeffone\r\ntwo\nthree\rfour"})
        self.open_data()
        self.wait_for_cells([["json", json.dumps(value, separators=(",", ":"))], ["large", "879 KiB"], ["mixed", "\\ufeffone\r\ntwo\nthree\rfour"]])
        for key, old, new, expected in (("mixed", "three", "3", "\ufeffone\r\ntwo\n3\rfour"), ("large", "020000", "x", large.replace("020000", "x"))):
            self.open_key(key)
            self.edit_text(new, old)
            self.press("Save", "The request as a command")
            self.assertEqual(2, len(self.changed_lines()))
            command = wait_for(lambda: self.browser.text("dialog[open] .curl code"), PATIENCE, "the command")
            subprocess.run(["bash"], input=command.encode(), check=True, capture_output=True)
            self.assertEqual(expected.encode(), self.read(key))
            self.confirm("Save")  # It has the command's idempotency key, so it is no conflict.
        self.open_key("json")
        self.press("Indent")
        self.edit_text('"limit" 11', '"limit": 10')
        self.wait_for_words("#data-json-error", "Line 16, column 11: expected a colon")
        self.assertEqual(['"limit" 11', '"names"'], [self.browser.text(f"#data .code {part}").strip() for part in (".wrong", ".json-name")])
        self.press("Save")
        self.assertEqual([], self.changed_lines())
        self.assertTrue(self.is_visible("#data .save[aria-disabled=true]"))
        self.check_viewports("json")
        self.assertEqual(900, self.browser.run("return document.documentElement.scrollHeight"))
        self.edit_text('"limit": 11', '"limit" 11')
        self.press("Save")
        self.put("json", {"limit": 10})
        self.press("Save")
        self.wait_for_words("dialog[open]", "Changed meanwhile")
        self.assertEqual(["-" + json.dumps(value, separators=(",", ":")), "+}"], [self.changed_lines()[at] for at in (0, -1)])
        self.confirm("Overwrite")
        self.assertEqual(json.dumps({**value, "limit": 11}, indent=2).encode(), self.read("json"))

    def test_unsafe_texts_are_escaped_and_round_trip(self):
        family, persian = "\U0001f468\u200d\U0001f469\u200d\U0001f467", "\u0645\u06cc\u200c\u062e\u0648\u0627\u0647\u0645"
        texts = [*UNSAFE_TEXTS, family, persian, "a\u200db", "..", "a/../b", "?search=%41#+"]
        self.propose(*({"op": "put", "key": text, "value": [text]} for text in texts))
        self.open_data()
        wait_for(self.cells, PATIENCE, "the keys")
        self.set_field("separator", "")
        wait_for(lambda: "a/../b" in self.names(), PATIENCE, "all of them")
        for name in ("<script>window.harmed = 1</script>", '"two\\nlines"', '"\\u202ereversed\\u202c"', '"\\u0000"', '" ends with a space "',
                     '"\\ud800"', "עברית", "__proto__", '"a\\u200db"', family, persian):
            self.assertIn(name, self.names())
        self.assertIn([family, f'["{family}"]'], [row[:2] for row in self.cells()])
        for i in range(len(texts)):
            self.choose_key(i)
            self.edit_text(str(i))
            self.confirm("Save", "Save")
        self.assertEqual(list(range(len(texts))), [entry["value"] for entry in self.query({"op": "list"})["entries"]])
        self.assertIsNone(self.browser.run("return window.harmed"))
        self.assert_quiet_console()

    def test_large_key_list_fetches_only_visible_rows_and_a_folder_is_deleted_with_its_count(self):
        for begin in range(0, 100_000, 10_000):
            self.propose(*({"op": "put", "key": f"users/{i:05}", "value": {"number": i}} for i in range(begin, begin + 10_000)))
        self.propose({"op": "put", "key": "users", "value": 1})
        self.open_data()
        self.wait_for_cells([["users", "1"], ["users/", "100,000 keys"]])
        self.assertEqual("100,001 keys", self.browser.text("#data .count"))
        self.click_link("users/")
        wait_for(lambda: self.names()[:1] == ["00000"], PATIENCE, "the first")
        for reached in (100, 200, 300, 400):
            self.scroll_down_to(f"{reached:05}")
        wait_for(lambda: len(self.names()) < 400, PATIENCE, "that what is out of sight has no rows")
        urls = {urllib.parse.unquote(request["url"]) for request in self.take_requests("/v1/query")}
        self.assertTrue(all('"limit":100,' in url for url in urls), urls)
        self.browser.run("document.querySelector('#data .rows').scrollTop = 0")
        wait_for(lambda: self.names()[:1] == ["00000"], PATIENCE, "the first again")
        self.browser.type_into("#data [name=search]", "9999")
        self.wait_for_names([f"{i:05}" for i in (9999, 19999, 29999, 39999, 49999, 59999, 69999, 79999, 89999, *range(99990, 100_000))])
        wait_for(lambda: self.browser.text("#data .count") == "19 found in 100,000 keys", PATIENCE, "their number")
        self.assertTrue(self.browser.run("return document.activeElement.type === 'search'"))
        self.browser.type_into("#data [name=search]", "no such")
        self.wait_for_words("#data .rows", "No key matches.")
        self.go_to("users/")
        self.press("Delete folder")
        self.wait_for_words("dialog[open]", "This deletes 100,000 keys")
        self.wait_for_words("dialog[open]", "this cannot be reverted.")
        self.confirm("Delete 100,000 keys")
        self.wait_until_equal("Deleted 100,000 keys.", self.focused)
        self.assertEqual(1, self.query({"op": "count"})["count"])
        self.assert_quiet_console()

    def test_folders_keys_and_searches_have_urls_and_follow_the_keyboard(self):
        self.propose(*({"op": "put", "key": key, "value": key} for key in ("users/7", "users/7/name", "users/8", "greeting", "a:b")))
        self.open_data()
        self.wait_for_names(["a:b", "greeting", "users/"])
        self.click_link("users/")
        self.wait_for_names(["7", "7/", "8"])
        self.click_link("7")
        self.wait_until_equal(["users/7", "#/data/users/7"], lambda: [self.editor_title(), self.address()])
        self.browser.run("history.back()")
        self.wait_until_equal(False, self.editor_title)
        self.browser.run("history.back()")
        self.wait_for_names(["a:b", "greeting", "users/"])
        self.browser.run("history.go(2)")
        self.wait_until_equal(["users/7", ["7", "7/", "8"]], lambda: [self.editor_title(), self.names()])
        self.browser.run("document.querySelector('#data .rows').focus()")
        for key in (DOWN, DOWN):
            self.browser.press(key)
        self.wait_until_equal(["users/8", "#/data/users/8"], lambda: [self.editor_text(), self.address()])
        self.put("users/6", 0)
        self.wait_for_names(["6", "7", "7/", "8"])
        for keys, names in (((UP, RIGHT), ["name"]), ((LEFT,), ["6", "7", "7/", "8"]), ("/NA", ["7/name"])):
            for key in keys:
                self.browser.press(key)
            self.wait_for_names(names)
        self.wait_until_equal("#/data/users/?search=NA", self.address)
        self.browser.press(DOWN)
        self.wait_until_equal("#/data/users/7/name?search=NA", self.address)
        self.assertEqual(["7/name"], self.names())
        self.browser.call("POST", "/refresh", {})
        self.wait_until_equal(["users/7/name", ["name"]], lambda: self.cells() and [self.editor_title(), self.names()])
        self.go_to("users/9")
        self.wait_for_words("#data .notice", "There is no such key.")
        self.put("old/9/name", 1)
        self.go_to("old/9")
        self.wait_until_equal(["#/data/old/9/", ["name"]], lambda: [self.address(), self.names()])
        self.assertEqual("All keysold/9/", self.browser.text("#data .trail"))
        self.set_field("order", "name")  # Lists again with the same query.
        self.wait_for_names(["name"])
        self.change_view(820, 900, False)  # An open key hides the list and the search.
        for key, focus in ((ESCAPE, ".rows"), ("/", "[name=search]")):
            self.click_link("name")
            self.wait_until_equal("old/9/name", self.editor_title)
            self.wait_until_idle()
            self.browser.press(key)
            self.assertEqual([False, True], [self.editor_title(), self.browser.run("return document.activeElement.matches(arguments[0])", focus)])
        self.assert_quiet_console()

    def test_colon_is_detected_as_separator_and_only_a_visible_list_is_polled(self):
        self.propose(*({"op": "put", "key": f"user:{i}:name", "value": i} for i in range(3)))
        self.open_page(self.url, place="#/timeline")
        self.assertEqual([], self.take_requests("/v1/query"))
        self.go_to("")
        self.wait_for_cells([["user:", "3 keys"]])
        self.click_link("user:")
        self.wait_for_names(["0:", "1:", "2:"])
        wait_for(lambda: any("If-None-Match" in one["headers"] for one in self.take_requests("/v1/query")), PATIENCE, "a conditional poll")
        self.set_field("separator", "")
        self.wait_for_names(["user:0:name", "user:1:name", "user:2:name"])

    def test_sort_options_apply_to_at_most_1000_keys(self):
        self.propose({"op": "put", "key": "b", "value": 1}, {"op": "put", "key": "a/1", "value": 1}, {"op": "put", "key": "c", "value": 1},
                     {"op": "set", "key": "d", "value": 1, "ttl_ms": 600_000}, {"op": "put", "key": "b", "value": 2})
        self.open_data()
        self.wait_for_names(["a/", "b", "c", "d"])
        for name, expected in (("down", ["a/", "d", "c", "b"]), ("new", ["a/", "b", "d", "c"]), ("ends", ["a/", "d", "b", "c"])):
            self.set_field("order", name)
            self.wait_for_names(expected)
        self.propose(*({"op": "put", "key": f"key-{i:04}", "value": i} for i in range(1000)))
        wait_for(lambda: "Only up to 1,000 keys" in self.browser.text("#data-words"), PATIENCE, "that there are too many")
        self.assertTrue(self.browser.run("return document.getElementById('data-words').checkVisibility()"))
        wait_for(lambda: self.names()[:4] == ["a/", "b", "c", "d"], PATIENCE, "the order of names")

    def test_an_export_is_one_read(self):
        self.propose(*({"op": "put", "key": f"many/{i}", "value": i} for i in range(2500)), {"op": "put", "key": "other", "value": 1})
        self.open_data()
        self.go_to("many/")
        self.wait_for_words("#data .count", "2,500 keys")
        self.export(2500)
        self.assertEqual(1, len(self.take_requests("&whole")))

    def test_an_import_has_a_preview_and_recreates_an_export(self):
        self.propose(*({"op": "put", "key": text, "value": text} for text in UNSAFE_TEXTS),
                     *({"op": "put", "key": f"many/{i}", "value": {"at": i}} for i in range(2500)),
                     {"op": "set", "key": "ends", "value": 1, "ttl_ms": 600_000})
        self.cluster.ask(1, "/v1/propose", b'{"op":"put","key":"laid out","value":{\n "a": 10000000000000000001\n}}')
        pages = [{"op": "list", "limit": 1000, **after} for after in ({}, {"after": "many/18"}, {"after": "many/4"})]

        def read_pages():
            return [self.cluster.ask(1, "/v1/query", json.dumps(page).encode())["result"] for page in pages]
        before = read_pages()
        self.open_data()
        lines = self.export(2500 + len(UNSAFE_TEXTS) + 2)
        self.wait_for_words("#data .result-words", "Exported 2,513 keys to raftd-keys.ndjson.")
        self.propose({"op": "delete", "prefix": "", "all": True})
        self.press("Import")
        self.choose_file("".join([*lines, '{"key":}']).encode())
        self.wait_for_words("dialog[open]", "Line 2,514: expected a value")
        self.choose_file("".join(lines).encode())
        self.wait_for_words("dialog[open]", "2,513 keys")
        self.assertEqual(0, self.query({"op": "count"})["count"])
        self.browser.run(LOSE_NEXT_RESPONSE)
        self.confirm("Import 2,513 keys", "Continue")
        self.wait_for_words("#data .result-words", "Imported 2,513 keys.")
        self.assertEqual(before, read_pages())
        self.assertIn("expires_ms", self.meta("ends"))
        self.go_to("many/")
        self.wait_for_words("#data .count", "2,500 keys")
        self.put("many/2", "v" * 3000)
        self.put("many/1", "text")
        self.press("Import")
        self.choose_file(f"1=één€\r\nmany/NEW='x'\r\n2={'v' * 3000}".encode())
        for words in ("many/1\téén€\toverwrites\nmany/many/NEW\tx\tnew", "v\tsame value", "already begin with the prefix"):
            self.wait_for_words("dialog[open]", words)
        self.confirm("Import 3 keys")
        self.assertEqual(["één€".encode(), b"x"], [self.read("many/1"), self.read("many/many/NEW")])

    def test_a_file_in_another_encoding_is_imported_only_after_that_is_named(self):
        self.open_data()
        for key, value, encoding in ("price", "5 €", "Windows-1252"), ("plain", "text", "UTF-16LE"):
            self.press("Import")
            self.choose_file(f"{key}={value}\r\n".encode(encoding))
            self.wait_for_words("dialog[open]", "It is not text in UTF-8. Enter the file's encoding")
            self.assertFalse(self.browser.run(PRESS_BUTTON, "Import"))
            self.check_viewports("import-encoding")
            self.set_field("encoding", "ANSI")
            self.wait_for_words("dialog[open]", 'The encoding "ANSI" is unknown')
            self.set_field("encoding", encoding)
            self.confirm("Import 1 key")
            self.assertEqual(value.encode(), self.read(key))

    def test_an_import_with_a_loss_needs_consent(self):
        self.open_data()
        self.press("Import")
        self.choose_file(b'{"op":"put","key":"close","value":1,"at_ms":0}')
        self.wait_for_words("dialog[open]", "Line 1: a service's timer would become a plain key")
        self.assertFalse(self.browser.run(PRESS_BUTTON, "Import"))
        self.check_viewports("import-loss")
        self.browser.click("dialog [name=lossy]")
        self.confirm("Import 1 key")
        self.wait_for_names(["close"])

    def test_an_import_keeps_types_and_leaves_out_locks(self):
        self.propose(*({"op": "put", "key": f"k{i:04}", "value": True} for i in range(1200)),
                     {"op": "set", "key": "lock", "value": "holder", "ttl_ms": 600_000})
        fence = self.meta("lock")["modified"]
        self.open_data()
        self.press("Import")
        self.choose_file(b"k0000=false\nk1000=false\nk1001=false\nk1199=no")
        self.wait_for_words("dialog[open]", "Line 4: the key holds a Boolean")
        self.choose_file(b"k0000=false\nlock=other")
        self.wait_for_words("dialog[open]", "Line 2: the key has a TTL in the cluster")
        self.assertFalse(self.browser.run(PRESS_BUTTON, "Import"))
        value = base64.b64encode("\ufefffalse".encode()).decode()
        self.choose_file(json.dumps([{"key": key, "flags": flags, "value": value}
                                     for key, flags in (("k1199", 0), ("late", 0), ("job/.lock", 0x2DDCCBC058A50C18))]).encode())
        self.wait_for_words("dialog[open]", "leaves out 1 key of Consul's locks")
        self.propose({"op": "set", "key": "late", "value": "holder", "ttl_ms": 600_000})
        self.press("Import 2 keys")
        self.wait_for_words("dialog[open]", "another client took meanwhile")
        self.assertIs(False, self.meta("k1199")["value"])
        self.assertEqual(("holder", False, fence), (self.meta("late")["value"], self.meta("job/.lock")["found"], self.meta("lock")["modified"]))


class EtcdData(DataCase):
    machine = "etcd"

    def put(self, key, value, **fields):
        key, value = (base64.b64encode(part).decode() for part in (key, value))
        self.propose({"put": {"key": key, "value": value, **fields}})

    def get(self, key):
        kv = self.query({"range": {"key": base64.b64encode(key).decode()}})["kvs"][0]
        return base64.b64decode(kv.get("value", "")), kv.get("lease")

    def test_binary_keys_and_values_are_shown_in_hexadecimal_and_keep_their_bytes(self):
        self.put(b"/service/main/sync", b"\x00\xffa string\x01")
        self.put(b"empty", b"")
        self.put(b"\xff\xfe", b"\x00\xff")
        self.propose(*({"put": {"key": base64.b64encode(b"\xff\xff/\xf0%03d" % i).decode()}} for i in range(120)))
        self.open_data()
        self.wait_for_cells([["/", "1 key", ""], ["empty", "empty", "3"], ["\\xFF\\xFE", "binary 00 ff", "4"], ["\\xFF\\xFF/", "120 keys", ""]])
        self.choose_key(2)
        self.confirm("Delete", "Delete")
        self.press("History")
        self.wait_for_words("#data .past-values", "Created in revision 4.")
        self.confirm("Restore this value", "Restore")
        self.assertEqual(b"\x00\xff", self.get(b"\xff\xfe")[0])
        wait_for(lambda: len(self.cells()) == 4, PATIENCE, "the key")
        self.press("\\xFF\\xFF/")
        self.scroll_down_to("\\xF0119")
        self.open_key("/service/main/sync")
        self.assertEqual("a string", self.browser.text("#data [aria-label=Strings]"))
        self.assertIn("000000  00 ff 61 20 73", self.browser.text("#data .dump"))
        self.assert_quiet_console()

    def test_an_ordinary_key_stands_in_the_path(self):
        self.put("app/.ä b".encode(), b"old")
        self.open_data()
        self.open_key("app/.ä b")
        self.edit_text("new")
        self.confirm("Save", "Save")
        self.assertEqual({"/v1/kv/app/.%C3%A4%20b"}, {urllib.parse.urlsplit(one["url"]).path for one in self.take_requests("/v1/kv")})

    def test_a_key_that_a_proxy_would_change_stays_out_of_the_path(self):
        self.put(b"/a/../b+c", b"old")
        self.open_data()
        self.open_key("/a/../b+c")
        self.edit_text("new")
        self.confirm("Save", "Save")
        self.assertEqual(b"new", self.get(b"/a/../b+c")[0])
        self.assertEqual({"/v1/kv/"}, {urllib.parse.urlsplit(one["url"]).path for one in self.take_requests("/v1/kv")})

    def test_a_key_keeps_its_lease_and_earlier_values_can_be_restored(self):
        lease = self.propose({"grant": {"ID": "7587869125434634753", "TTL": 600}})["ID"]
        self.put(b"config/a", b"compacted")
        self.put(b"config/a", b"former life")
        self.propose({"compaction": {"revision": 3}}, {"deleterange": {"key": base64.b64encode(b"config/a").decode()}})
        self.put(b"config/a", b"one\r\ntwo", lease=lease)
        self.open_data("/config/a")
        self.wait_for_words("#data .editor .pairs", f"{int(lease):016x}")
        self.wait_for_words("#data .editor .pairs", " min ")
        self.edit_text("é", "two")
        self.press("Save")
        self.put(b"config/a", b"theirs", lease=lease)
        self.confirm("Save", "Overwrite")
        self.assertEqual(("one\r\né".encode(), lease), self.get(b"config/a"))
        self.press("History")
        self.wait_for_words("#data .past-values", "older revisions are compacted")
        self.assertEqual(["Revision 6: theirs", "Revision 5: one\r\ntwo", "Deleted in revision 4", "Revision 3: former life"],
                         self.browser.run("return [...document.querySelectorAll('#data .history li')]"
                                          ".map((one) => (one.querySelector('summary') ?? one).textContent)"))
        self.press("Revision 6", "Revision 5")
        self.wait_until_equal(["-é", "+two"], lambda: self.changed_lines("#data [open]"))
        self.check_viewports("history")
        self.confirm("Restore this value", "Restore")
        self.assertEqual((b"one\r\ntwo", lease), self.get(b"config/a"))
        self.assert_quiet_console()

    def test_kubernetes_objects_are_named_and_a_secret_is_hidden_until_requested(self):
        for password in (b"old-password", b"new-password"):
            self.put(b"/own/secrets/shop/db", encode_object(b"Secret", b"db", encode_field(2, encode_field(1, b"key") + encode_field(2, password))))
        self.put(b"/own/secrets/shop/json", b'{"apiVersion":"v1","kind":"Secret","metadata":{"name":"json"},"data":"json-password"}')
        self.put(b"/registry/example.com/widgets/w", b'{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"w"}}')
        self.put(b"/registry/pods/shop/web", encode_object(b"Pod", b"web", encode_field(2, bytes(2000))))
        self.put(b"/registry/secrets/shop/cut", b"k8s\0\x0a\xffcut-password")
        self.put(b"/registry/secrets/shop/tls", b"k8s:enc:aescbc:v1:key1:\xff")
        self.open_data("//?search=/")
        self.wait_until_equal(["Secret shop/db · 55 B", "Secret json · 85 B", "Widget w · 71 B", "Pod shop/web · 2.0 KiB", "Secret 18 B",
                               "Secret shop/tls · 24 B"], lambda: [row[1] for row in self.cells()])
        self.press("New key")
        self.set_field("key", "/own/secrets/shop/db")
        self.press("Create", "Create")
        self.wait_for_words("dialog[open]", "This key exists already")
        self.assertFalse(self.is_in_page("-password"))
        self.confirm("Cancel")
        for row in (1, 4, 0):
            self.choose_key(row)
            self.press("Delete")
            self.assertFalse(self.is_in_page("-password"))
            self.confirm("Cancel")
        self.press("History", "Restore this value")
        self.wait_for_words("dialog[open]", "The value of a Secret is hidden.")
        self.assertFalse(self.is_in_page("-password"))
        self.press("Show value")
        self.assertEqual(["-new-password", "+old-password"], self.changed_lines())
        self.confirm("Cancel")
        self.press("Value", "Show value")
        self.assertTrue(self.is_in_page("new-password"))
        self.browser.run("document.querySelector('#data .dump').focus()")
        self.open_key("/registry/pods/shop/web")
        self.assertEqual("/registry/pods/shop/web", self.focused())
        self.open_key("/own/secrets/shop/json")
        self.choose_key(0)
        self.assertFalse(self.is_in_page("-password"))
        key, value = (base64.b64encode(part).decode() for part in (b"/own/secrets/shop/new", encode_object(b"Secret", b"new", b"")))
        self.propose({"txn": {"success": [{"request_put": {"key": key, "value": value}}]}})
        self.browser.run("location.hash = '#/'")

        def open_last_entry():
            self.browser.run("document.getElementById('lanes-slider').dispatchEvent(new KeyboardEvent('keydown', { key: 'End', bubbles: true }))")
            return "Secret is hidden" in self.browser.text("#entry-text") and self.browser.text("#entry-title") == f"Entry {last}"
        last = self.cluster.ask(1, "/v1/status")["last_index"]
        wait_for(open_last_entry, PATIENCE, "the entry")
        self.assertFalse(self.is_in_page(value))
        wait_for(lambda: self.browser.run("document.querySelector('#entry-text button')?.click(); return true") and self.is_in_page(value),
                 PATIENCE, "the value")

    def test_an_export_is_recreated_by_the_page_and_by_raftctl(self):
        lease = self.propose({"grant": {"TTL": 600}})["ID"]
        self.put(b"a\xff", b"\x00\xff", lease=lease)
        self.put(b"b", b"", lease=lease)
        self.put(b"c", "é".encode())
        self.open_data()
        content = "".join(self.export(4)).encode()
        self.wait_for_words("#data .result-words", "Exported 3 keys")
        self.open_key("c")
        self.assertEqual("", self.browser.text("#data .result-words"))
        self.press("Import")
        self.choose_file(content)
        self.wait_for_words("dialog[open]", "leaves out 2 keys with a TTL")
        self.assertRegex(self.browser.text("dialog .preview"), "(left out.*){2}same value$")
        self.check_viewports("import")
        self.confirm("Cancel")
        for by_page in (True, False):
            self.propose({"deleteprefix": {"prefix": "", "all": True}})
            if by_page:
                self.press("Import")
                self.choose_file(content)
                self.confirm("Import 3 keys")
            else:
                raftctl = pathlib.Path(self.raftd).resolve().parent / "raftctl"
                subprocess.run([raftctl, "--endpoints", self.url, "import", "-"], input=content, check=True, capture_output=True)
            values, leases = zip(*(self.get(key) for key in (b"a\xff", b"b", b"c")))
            self.assertEqual(((b"\x00\xff", b"", "é".encode()), (leases[0], leases[0], None)), (values, leases))
            self.assertGreater(int(self.query({"timetolive": {"ID": leases[0]}})["TTL"]), 0)


class LimitedData(DataCase):
    def setUp(self):
        tokens = tempfile.NamedTemporaryFile("w")
        self.addCleanup(tokens.close)
        tokens.write("peer peer-token-01234\nadmin admin-token-0123\n"
                     "write:billing/,read:shared/ billing-token-01 billing\nread:bill one-token-012345 auditor\n")
        tokens.flush()
        self.flags, self.token = ("--token-file", tokens.name), "admin-token-0123"
        super().setUp()

    def test_the_page_opens_at_the_prefixes_and_offers_only_what_the_token_may_do(self):
        for key in ("billing/a", "shared/a", "other/c"):
            self.cluster.ask(1, f"/v1/kv/{key}", b"1", "PUT")
        self.open_page(self.url, place="")
        self.enter_token("billing-token-01")
        self.wait_for_cells([["billing/", "read and write", "1"], ["shared/", "read only", "1"]])
        self.assertEqual("Prefix\nAccess\nKeys", self.browser.run("return document.querySelector('#data .head').innerText"))
        self.assertEqual([False, False], [self.is_visible(link) for link in ("footer [href=metrics]", "#places [href='#/operate']")])
        self.wait_for_words('#banner[data-tone="idle"]', "This login cannot see warnings.")
        self.keep_picture("data-prefixes")
        self.browser.type_into("#data [name=search]", "a")
        self.wait_for_names(["billing/a", "shared/a"])
        self.assertIn("billing (write, limited)", self.browser.text("#token-change"))
        self.open_key("shared/a")
        self.wait_until_equal(["Recent changes", "Export", "Value", "Changes", "✕"], self.offered)
        self.open_key("billing/a")
        tools = ["Delete folder", "Recent changes", "Export", "Import", "New key"]
        self.wait_until_equal([*tools, "Value", "Changes", "✕", "Text", "JSON", "Save", "Delete"], self.offered)
        self.edit_text("2")
        self.confirm("Save", "Save")
        self.wait_for_cells([["a", '"2"']])
        self.open_key("other/c")
        self.wait_for_words("#data .notice", "This key is not in your prefixes.")
        self.go_to("")
        self.browser.click("#token-change")
        self.enter_token("one-token-012345")
        self.wait_until_equal(["#/data/bill", ["ing/"], ["Recent changes", "Export"]], lambda: [self.address(), self.names(), self.offered()])
        self.assertEqual([], [entry for entry in self.browser.take_log("browser") if "403" in entry["message"] and "/v1/query" in entry["message"]])


class SqlData(DataCase):
    def machine_argument(self):
        library = pathlib.Path(self.raftd).resolve().parent / "machines" / "sqlite.so"
        if not library.exists():
            self.skipTest("needs `make machines`")
        return str(library)

    def test_tables_open_on_a_click_and_a_query_is_live(self):
        numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 650) SELECT i FROM n"
        self.propose({"sql": 'CREATE TABLE "odd ""people" (id INTEGER PRIMARY KEY, name TEXT, photo BLOB)'},
                     {"sql": f"CREATE TABLE numbers AS {numbers}"})
        self.open_data()
        self.wait_for_names([str(i) for i in range(1, 101)])
        self.edit_text("OFFSET 100", "OFFSET 0")
        self.press("Query")
        self.wait_until_equal(["101"], lambda: self.names()[:1])
        self.click_link('odd "people')
        self.wait_for_words("#data .rows", "No rows.")
        self.propose({"sql": """INSERT INTO "odd ""people" VALUES (9007199254740993, '<b>Ada</b>\u202e', x'00ff'), (2, NULL, zeroblob(900000))"""},
                     *({"sql": f'INSERT INTO "odd ""people" VALUES ({i}, hex(zeroblob(200000)), zeroblob(500000))'} for i in range(3, 10)))
        large = [[str(i), "0" * 160 + " … More", "blob of 500000 bytes"] for i in range(3, 10)]  # Whole, they exceed the limit of a result.
        self.wait_for_cells([["2", "NULL", "blob of 900000 bytes"], *large, ["9007199254740993", "<b>Ada</b>\\u202e", "x'00ff'"]])
        self.check_viewports("sql")
        self.edit_text(numbers)
        self.press("Query")
        self.wait_for_words("#data-words", "first 500 rows")
        self.edit_text("DELETE FROM numbers")
        self.press("Query")
        self.wait_for_words("#data-words", "propose this")
        self.assertEqual([], self.cells())
        self.browser.take_log("browser")


class GenericData(DataCase):
    machine = "register"

    def test_the_result_of_a_query_is_shown_live(self):
        self.propose({"op": "write", "value": 1})
        self.open_data()
        wait_for(lambda: self.browser.text("#data pre") == '{"value":1}', PATIENCE, "the value")
        self.propose({"op": "write", "value": "</pre><script>window.harmed = 1</script>"})
        wait_for(lambda: "<script>" in self.browser.text("#data pre"), PATIENCE, "the next")
        self.edit_text('{"op":"nothing"}')
        self.press("Query")
        wait_for(lambda: "(invalid_command)" in self.browser.text("#data-words"), PATIENCE, "why it is refused")
        self.assertIsNone(self.browser.run("return window.harmed"))
        self.browser.take_log("browser")


CASES = [HashmapData, EtcdData, LimitedData, SqlData, GenericData]
