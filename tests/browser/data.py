"""Tests of the Data panel, which displays and edits the contents of a node's state machine."""

import base64
import json
import pathlib
import shlex
import subprocess
import tempfile
import time
import urllib.parse
import urllib.request

from accessible import find_axe, violations
from cluster import Cluster
from page_case import PageCase
from webdriver import ELEMENT, PATIENCE, BrowserError, wait_for

UNSAFE_TEXTS = ['<script>window.harmed = 1</script>', '<img src=x onerror="window.harmed = 1">', 'a"b\'c\\', "two\nlines", "\u202ereversed\u202c",
                "\0", " ends with a space ", "\ud800", "עברית", "__proto__", "constructor"]

# Sets feature level 0, as after an upgrade, until the next render. Then clicks Delete and returns the warning's display style and text.
CLICK_DELETE_AT_LEVEL_0 = """
document.body.dataset.level = "0";
[...document.querySelectorAll("#data button")].find((one) => one.textContent === "Delete").click();
const shown = document.querySelector("#data .result");
return [getComputedStyle(shown).display, shown.textContent];
"""

# Delays the response to the page's next read of a key until the test calls `release()`.
HOLD_NEXT_READ = """
const real = fetch;
window.fetch = async (path, how) => {
    if (!path.startsWith("v1/query") || how.method !== "POST") return real(path, how);
    window.fetch = real;
    const text = await (await real(path, how)).text();
    return new Promise((done) => { window.release = () => done({ ok: true, text: async () => text }); });
};
"""


class DataCase(PageCase):
    """Starts a single-node cluster for each test. `raftd` is the path of the binary."""

    machine = "hashmap"
    flags = ()

    def setUp(self):
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        self.cluster = Cluster(self.raftd, 1, "--machine", self.machine_argument(), *self.flags).__enter__()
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

    def open_data(self, **view):
        self.open_page(self.url, **view)
        if self.browser.run("return document.querySelector('#data .fold') !== null"):
            self.browser.click("#data .fold")
        self.browser.run("document.getElementById('data').scrollIntoView()")

    def cells(self):
        """Returns the table's rows, each as a list of cell texts."""
        return self.browser.run("return [...document.querySelectorAll('#data .rows [data-key]')]"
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

    def choose_option(self, name, value):
        self.browser.run("const one = document.querySelector(`#data [name=${arguments[0]}]`);"
                         "one.value = arguments[1]; one.dispatchEvent(new Event('change'))", name, value)

    def editor_title(self):
        return self.browser.text("#data .editor h3")

    def click_link(self, name):
        """Clicks a link in the key list or the breadcrumbs. Uses a real click: when its history is full, Chromium drops
        entries that were added without user input."""
        link = self.browser.run("return [...document.querySelectorAll('#data .keys a')].find((one) => one.textContent === arguments[0])", name)
        self.browser.call("POST", f"/element/{link[ELEMENT]}/click", {})

    def wait_for_cells(self, expected):
        try:
            wait_for(lambda: [row[:len(expected[0])] for row in self.cells()] == expected, PATIENCE, "the rows")
        except BrowserError:
            self.assertEqual(expected, self.cells())

    def wait_until_idle(self):
        """Waits until no command or read of a key is in progress."""
        wait_for(lambda: self.browser.run("return !document.querySelector('#data :is(.busy, [aria-busy])')"), PATIENCE, "the answer")

    def choose_key(self, i):
        """Clicks the key in the given row, and waits until the editor has loaded it."""
        self.wait_until_idle()
        self.browser.run("document.querySelector('#data .editor .hint').textContent = 'asked'")
        self.browser.run("document.querySelectorAll('#data .piece .cell-key > *')[arguments[0]].click()", i)
        wait_for(lambda: self.browser.text("#data .editor .hint") != "asked", PATIENCE, "the key")

    def fill_in(self, label, text):
        """Sets the text of the field with that label and fires one input event, like a paste."""
        self.wait_until_idle()
        self.browser.run(
            "const label = [...document.querySelectorAll('#data label')]"
            ".find((one) => one.checkVisibility() && one.textContent.startsWith(arguments[0]));"
            "label.control.value = arguments[1]; label.control.dispatchEvent(new Event('input', { bubbles: true }))", label, text)

    def press_button(self, text):
        self.wait_until_idle()
        self.browser.run("[...document.querySelectorAll('#data button')]"
                         ".find((one) => one.checkVisibility() && one.textContent === arguments[0]).click()", text)

    def outcome(self):
        return self.browser.text("#data .outcome")

    def wait_for_outcome(self, text):
        wait_for(lambda: text in self.outcome(), PATIENCE, lambda: f"{text}, not {self.outcome()}")
        self.wait_until_idle()

    def export(self, count):
        """Clicks Export and returns the lines of the exported file. Asserts that there are `count` of them."""
        self.open_data(place="#/data")
        wait_for(self.cells, PATIENCE, "the keys")
        self.browser.run("URL.createObjectURL = (file) => { window.file = file; return '#/data' }")
        self.press_button("Export")
        wait_for(lambda: self.browser.run("return window.file !== undefined"), 60, "the file")
        lines = self.browser.run_async("window.file.text().then(arguments[0])").splitlines(keepends=True)
        self.assertEqual(count, len(lines))
        return lines

    def import_into(self, cluster, lines):
        with tempfile.NamedTemporaryFile("w", suffix=".ndjson", encoding="utf-8") as file:
            file.writelines(lines)
            file.flush()
            raftctl = pathlib.Path(self.raftd).resolve().parent / "raftctl"
            subprocess.run([raftctl, "--endpoints", cluster.url(1), "propose", "--file", file.name], check=True, stdout=subprocess.DEVNULL)

    def check_all_viewports(self, name):
        """Checks the panel's layout, readability and accessibility at three widths, in the light and the dark theme."""
        axe = find_axe()
        for width in (390, 1024, 1440):
            for dark in (False, True):
                with self.subTest(name, width=width, dark=dark):
                    self.change_view(width, 900, dark)
                    self.browser.run("document.getElementById('data').scrollIntoView()")  # Keeps the sticky bar from covering the button.
                    if self.browser.run("return document.querySelector('#data .fold[aria-expanded=\"false\"]') !== null"):
                        self.browser.click("#data .fold")
                    self.browser.run("document.getElementById('data').scrollIntoView()")
                    self.assert_no_sideways_scroll()
                    self.assert_readable()
                    self.assertEqual([], violations(self.browser, axe) if axe else [])
                    if self.pictures:
                        self.browser.save_screenshot(self.pictures / f"data-{name}-{width}-{'dark' if dark else 'light'}.png", whole_page=False)

    def take_requests(self, path):
        sent = [json.loads(entry["message"])["message"] for entry in self.browser.take_log("performance")]
        urls = [event["params"]["request"]["url"] for event in sent if event["method"] == "Network.requestWillBeSent"]
        return [url for url in urls if path in url]


class HashmapData(DataCase):
    def test_keys_update_live_and_can_be_edited_deleted_and_restored(self):
        self.open_data()
        wait_for(lambda: "No keys." in self.browser.text("#data .rows"), PATIENCE, "that there are none")
        self.propose({"op": "put", "key": "a", "value": {"b": 1}})
        self.wait_for_cells([["a", '{"b":1}', str(self.query({"op": "get", "key": "a", "meta": True})["modified"]), ""]])
        self.propose({"op": "set", "key": "b", "value": "x", "ttl_ms": 600_000})
        wait_for(lambda: len(self.cells()) == 2 and self.cells()[1][3].startswith("9 min "), PATIENCE, "the time left")
        self.assertEqual(str(self.query({"op": "get", "key": "a", "meta": True})["modified"]), self.cells()[0][2])
        self.assertEqual("", self.browser.text("#data-words"))
        self.choose_key(0)
        self.fill_in("Value", "10000000000000000001")
        self.press_button("Save")
        self.wait_for_outcome("200 OK")
        self.wait_for_cells([["a", "10000000000000000001"], ["b", '"x"']])
        self.press_button("Delete")
        self.assertIn('"op":"delete"', self.browser.text("#data .curl code"))
        self.assertNotEqual("not sent yet", self.outcome())
        self.assertEqual(2, len(self.cells()), "the first click only asks")
        self.press_button("Confirm delete")
        self.wait_for_cells([["b", '"x"']])
        wait_for(lambda: "Save as new" in self.browser.text("#data form"), PATIENCE, "that it can be brought back")
        self.press_button("Save as new")
        self.wait_for_cells([["a", "10000000000000000001"], ["b", '"x"']])
        self.choose_key(1)
        self.fill_in("Value", '"y"')
        self.press_button("Save")
        self.wait_for_cells([["a", "10000000000000000001"], ["b", '"y"']])
        self.assertIn("expires_ms", self.query({"op": "get", "key": "b", "meta": True}), "what expires still does")
        self.assert_quiet_console()

    def test_a_cluster_from_an_earlier_version_warns_before_a_command_prevents_a_downgrade(self):
        self.propose({"op": "put", "key": "a", "value": 1})
        self.open_data()
        self.wait_for_cells([["a", "1"]])
        self.choose_key(0)
        shown = self.browser.run(CLICK_DELETE_AT_LEVEL_0)
        self.assertNotEqual("none", shown[0])
        self.assertIn("no node can go back", shown[1])

    def test_a_concurrent_change_is_shown_before_it_can_be_overwritten(self):
        for again in (False, True):
            with self.subTest(again=again):
                self.propose({"op": "put", "key": "a", "value": "first"})
                self.open_data()
                wait_for(self.cells, PATIENCE, "the key")
                self.choose_key(0)
                self.fill_in("Value", '"mine"')
                self.propose({"op": "put", "key": "a", "value": "theirs"})
                wait_for(lambda: self.cells()[0][1] == '"theirs"', PATIENCE, "theirs in the table")
                self.assertEqual('"mine"', self.browser.run("return document.querySelector('#data textarea').value"))
                self.press_button("Save")
                self.wait_for_outcome("not applied")
                wait_for(lambda: self.browser.text("#data .result pre") == '"theirs"', PATIENCE, "what there is")
                self.assertEqual("theirs", self.query({"op": "get", "key": "a"})["value"])
                self.press_button("Save")
                self.wait_for_outcome("200 OK")
                self.assertEqual("mine", self.query({"op": "get", "key": "a"})["value"])
        self.press_button("Delete")
        self.propose({"op": "put", "key": "a", "value": "again theirs"})
        self.press_button("Confirm delete")
        self.wait_for_outcome("not applied")
        self.assertEqual("again theirs", self.query({"op": "get", "key": "a"})["value"])
        wait_for(lambda: "again theirs" in self.browser.text("#data .result pre"), PATIENCE, "what there is")
        self.propose({"op": "delete", "key": "a"})
        self.press_button("Save")
        wait_for(lambda: "There is no such key." in self.browser.text("#data .result pre"), PATIENCE, "that it is gone")
        self.assert_quiet_console()

    def test_key_list_and_conflict_are_readable_in_all_viewports(self):
        self.propose({"op": "set", "key": "services/api/10.0.0.17:8080", "value": {"since": "2026-01-01", "weight": 10}, "ttl_ms": 900_000},
                     {"op": "put", "key": "configuration", "value": {"limit": 100, "names": ["a", "b"]}},
                     {"op": "put", "key": "k" * 300, "value": "v" * 3000}, {"op": "put", "key": UNSAFE_TEXTS[0], "value": UNSAFE_TEXTS[1]})
        self.open_data(width=1440)
        wait_for(self.cells, PATIENCE, "the keys")
        self.check_all_viewports("keys")
        self.choose_key(1)
        self.fill_in("Value", "7")
        self.propose({"op": "put", "key": self.cells()[1][0], "value": {"limit": 200}})
        self.press_button("Save")
        self.wait_for_outcome("not applied")
        self.check_all_viewports("conflict")

    def test_new_key_does_not_overwrite_and_invalid_json_is_not_sent(self):
        self.propose({"op": "put", "key": "there", "value": 1})
        self.open_data()
        self.press_button("New key")
        self.fill_in("Key ", "there")
        self.fill_in("Value", "hello")
        self.press_button("Save as new")
        self.assertIn("double quotes", self.browser.run("return document.querySelector('#data textarea').validationMessage"))
        self.fill_in("Value", '"hello"')
        self.press_button("Save as new")
        self.wait_for_outcome("not applied")
        self.assertEqual(1, self.query({"op": "get", "key": "there"})["value"])
        self.press_button("New key")
        self.fill_in("Key ", "new")
        self.fill_in("Value", '"hello"')
        self.fill_in("Expires after", "600")
        self.press_button("Save as new")
        self.wait_for_outcome("200 OK")
        self.assertIn("expires_ms", self.query({"op": "get", "key": "new", "meta": True}))
        self.assert_quiet_console()

    def test_unsafe_texts_are_escaped_and_round_trip(self):
        self.propose(*({"op": "put", "key": text, "value": text} for text in UNSAFE_TEXTS))
        self.open_data()
        self.choose_option("separator", "")
        wait_for(lambda: len(self.cells()) == len(UNSAFE_TEXTS), PATIENCE, "all of them")
        shown = [row[0] for row in self.cells()]
        for name in ("<script>window.harmed = 1</script>", '"two\\nlines"', '"\\u202ereversed\\u202c"', '"\\u0000"', '" ends with a space "',
                     '"\\ud800"', "עברית", "__proto__"):
            self.assertIn(name, shown)
        for i in range(len(UNSAFE_TEXTS)):
            self.choose_key(i)
            self.fill_in("Value", str(i))
            line = self.browser.text("#data .curl code")
            self.press_button("Save")
            wait_for(lambda: self.cells()[i][1] == str(i), PATIENCE, f"the change of key {i}: {line}")  # noqa: B023
        self.assertEqual(len(UNSAFE_TEXTS), self.query({"op": "count"})["count"])
        self.assertIsNone(self.browser.run("return window.harmed"))
        self.assert_quiet_console()

    def test_an_open_key_shows_changes_by_other_clients(self):
        self.propose({"op": "put", "key": "a", "value": "before"})
        self.open_data(place="#/data/a")
        text = "return document.querySelector('#data textarea').value"
        wait_for(lambda: self.browser.run(text) == '"before"', PATIENCE, "the key")
        self.propose({"op": "put", "key": "a", "value": "after"})
        wait_for(lambda: self.browser.run(text) == '"after"', PATIENCE, "the news")

    def test_reload_after_save_does_not_overwrite_later_user_actions(self):
        self.propose({"op": "put", "key": "a", "value": 1}, {"op": "put", "key": "b", "value": "other"})
        text = "return document.querySelector('#data textarea').value"
        for user_action, expected in (("document.querySelector('#data textarea').value = '3'", ["a", "3"]),
                                      ("location.hash = '#/data/b'", ["b", '"other"'])):
            with self.subTest(user_action):
                self.open_data(place="#/data/a")
                self.wait_until_equal("a", self.editor_title)
                self.fill_in("Value", "2")
                self.browser.run(HOLD_NEXT_READ)
                self.press_button("Save")
                wait_for(lambda: self.browser.run("return 'release' in window"), PATIENCE, "that the key is read again")
                self.browser.run(user_action)
                self.wait_until_equal(expected, lambda: [self.editor_title(), self.browser.run(text)])
                self.browser.run_async("release(); setTimeout(arguments[0])")
                self.wait_until_idle()
                self.assertEqual(expected, [self.editor_title(), self.browser.run(text)])

    def test_polling_does_not_resend_unchanged_results(self):
        self.propose(*({"op": "put", "key": f"{i:03}", "value": i} for i in range(200)))
        self.open_data(place="#/data")
        wait_for(lambda: len(self.cells()) >= 100, PATIENCE, "the keys")
        statuses = []

        def has_polled_enough():
            log = [json.loads(entry["message"])["message"] for entry in self.browser.take_log("performance")]
            statuses.extend(event["params"]["response"]["status"] for event in log
                            if event["method"] == "Network.responseReceived" and "/v1/query" in event["params"]["response"]["url"])
            return len(statuses) >= 5
        wait_for(has_polled_enough, PATIENCE, "some questions")
        self.assertLessEqual(statuses.count(200), 2, statuses)

    def test_a_large_value_is_fetched_when_its_key_is_chosen(self):
        self.propose(*({"op": "put", "key": f"{i:02}", "value": "x" * 100_000} for i in range(60)))
        self.open_data()
        wait_for(lambda: len(self.cells()) == 60, PATIENCE, "the keys")
        self.assertEqual("100,002 bytes", self.cells()[0][1])
        self.choose_key(1)
        self.assertEqual(100_002, self.browser.run("return document.querySelector('#data textarea').value.length"))
        self.fill_in("Value", '"' + "y" * 100_000 + '"')
        self.press_button("Save")
        self.wait_for_outcome("200 OK")
        self.assertEqual("y" * 100_000, self.query({"op": "get", "key": "01"})["value"])

    def test_large_key_list_fetches_only_visible_rows(self):
        for begin in range(0, 100_000, 10_000):
            self.propose(*({"op": "put", "key": f"users/{i:05}", "value": {"number": i}} for i in range(begin, begin + 10_000)))
        self.propose({"op": "put", "key": "users", "value": 1})
        self.open_data(place="#/data")
        self.wait_for_cells([["users", "1"], ["users/", "100,000 keys"]])
        self.assertEqual("100,001 keys", self.browser.text("#data .count"))
        self.click_link("users/")
        wait_for(lambda: self.names()[:1] == ["00000"], PATIENCE, "the first")
        for reached in (100, 200, 300, 400):
            self.scroll_down_to(f"{reached:05}")
        wait_for(lambda: len(self.names()) < 400, PATIENCE, "that what is out of sight has no rows")
        urls = {urllib.parse.unquote(url) for url in self.take_requests("/v1/query")}
        self.assertTrue(all('"limit":100,' in url for url in urls), urls)
        self.browser.run("document.querySelector('#data .rows').scrollTop = 0")
        wait_for(lambda: self.names()[:1] == ["00000"], PATIENCE, "the first again")
        self.browser.type_into("#data [name=search]", "9999")
        self.wait_for_names([f"{i:05}" for i in (9999, 19999, 29999, 39999, 49999, 59999, 69999, 79999, 89999, *range(99990, 100_000))])
        wait_for(lambda: self.browser.text("#data .count") == "19 found in 100,000 keys", PATIENCE, "their number")
        self.assertTrue(self.browser.run("return document.activeElement.type === 'search'"))
        self.browser.type_into("#data [name=search]", "no such")
        wait_for(lambda: "No key matches." in self.browser.text("#data .rows"), PATIENCE, "that there is none")
        self.assert_quiet_console()

    def test_folders_and_keys_have_urls_and_support_back_and_forward(self):
        self.propose(*({"op": "put", "key": key, "value": key} for key in ("users/7", "users/7/name", "users/8", "greeting", "a:b")))
        self.open_data(place="#/data")
        self.wait_for_names(["a:b", "greeting", "users/"])
        self.click_link("users/")
        self.wait_for_names(["7", "7/", "8"])
        self.click_link("7")
        wait_for(lambda: self.editor_title() == "users/7", PATIENCE, "the key")
        self.assertEqual("#/data/users/7", self.browser.run("return location.hash"))
        self.assertEqual(["7"], self.browser.run("return [...document.querySelectorAll('#data .chosen .cell-key')].map((one) => one.textContent)"))
        self.browser.run("history.back()")
        wait_for(lambda: self.editor_title() == "New key", PATIENCE, "the folder")
        self.browser.run("history.back()")
        self.wait_for_names(["a:b", "greeting", "users/"])
        self.browser.run("history.go(2)")
        wait_for(lambda: self.editor_title() == "users/7" and self.names() == ["7", "7/", "8"], PATIENCE, "the key again")
        self.open_data(place="#/data/users/7/name")
        wait_for(lambda: self.editor_title() == "users/7/name" and self.names() == ["name"], PATIENCE, "the key of the address")
        breadcrumbs = "return [...document.querySelectorAll('#data .trail a')].map((one) => one.textContent)"
        self.assertEqual(["All keys", "users/", "7/"], self.browser.run(breadcrumbs))
        self.open_data(place="#/data/users/9")
        wait_for(lambda: self.browser.text("#data .editor .hint") == "There is no such key.", PATIENCE, "that there is none")
        self.propose({"op": "put", "key": "users/9/name", "value": 1})
        self.open_data(place="#/data/users/9")
        wait_for(lambda: self.names() == ["name"] and self.editor_title() == "New key", PATIENCE, "the folder of that name")
        self.assertEqual("#/data/users/9/", self.browser.run("return location.hash"))
        self.assert_quiet_console()

    def test_colon_is_detected_as_folder_separator(self):
        self.propose(*({"op": "put", "key": f"user:{i}:name", "value": i} for i in range(3)))
        self.open_data(place="#/data")
        self.wait_for_cells([["user:", "3 keys"]])
        self.click_link("user:")
        self.wait_for_names(["0:", "1:", "2:"])
        self.choose_option("separator", "")
        self.wait_for_names(["user:0:name", "user:1:name", "user:2:name"])

    def test_sort_options_apply_to_at_most_1000_keys(self):
        self.propose({"op": "put", "key": "b", "value": 1}, {"op": "put", "key": "a/1", "value": 1}, {"op": "put", "key": "c", "value": 1},
                     {"op": "set", "key": "d", "value": 1, "ttl_ms": 600_000}, {"op": "put", "key": "b", "value": 2})
        self.open_data(place="#/data")
        self.wait_for_names(["a/", "b", "c", "d"])
        for name, expected in (("down", ["a/", "d", "c", "b"]), ("new", ["a/", "b", "d", "c"]), ("ends", ["a/", "d", "b", "c"])):
            self.choose_option("order", name)
            self.wait_for_names(expected)
        self.propose(*({"op": "put", "key": f"key-{i:04}", "value": i} for i in range(1000)))
        wait_for(lambda: "Only up to 1000 keys" in self.browser.text("#data-words"), PATIENCE, "that there are too many")
        self.assertTrue(self.browser.run("return document.getElementById('data-words').checkVisibility()"))
        wait_for(lambda: self.names()[:4] == ["a/", "b", "c", "d"], PATIENCE, "the order of names")

    def test_emoji_and_non_latin_scripts_are_not_escaped(self):
        family, persian = "\U0001f468\u200d\U0001f469\u200d\U0001f467", "\u0645\u06cc\u200c\u062e\u0648\u0627\u0647\u0645"
        flag = "\U0001f3f4\U000e0067\U000e0062\U000e0065\U000e006e\U000e0067\U000e007f"
        names = sorted((family, flag, persian), key=str.encode)
        self.propose(*({"op": "put", "key": name, "value": name} for name in names))  # json.dumps escapes all of them as \\u.
        self.open_data(place="#/data")
        self.wait_for_cells([[name, f'"{name}"'] for name in names])
        self.choose_key(0)
        self.assertEqual(f'"{names[0]}"', self.browser.run("return document.querySelector('#data textarea').value"))
        self.propose({"op": "put", "key": "a\u200db", "value": 1})
        wait_for(lambda: '"a\\u200db"' in self.names(), PATIENCE, "what nobody would see, as an escape")

    def test_long_value_is_pretty_printed_and_saved_compactly(self):
        value = {"names": [f"name {i}" for i in range(12)], "limit": 10}
        self.propose({"op": "put", "key": "a", "value": value})
        self.open_data(place="#/data/a")
        text = "return document.querySelector('#data textarea').value"
        wait_for(lambda: self.browser.run(text).startswith('{\n  "names":['), PATIENCE, "the value on several lines")
        self.fill_in("Value", self.browser.run(text).replace('"limit":10', '"limit":11'))
        self.press_button("Save")
        self.wait_for_outcome("200 OK")
        self.assertIn('"limit":11', json.dumps(self.query({"op": "get", "key": "a"})["value"], separators=(",", ":")))
        self.assertEqual(len(json.dumps(value, separators=(",", ":"))), self.query({"op": "list", "longest": 1})["entries"][0]["bytes"])

    def test_export_recreates_the_keys_in_a_new_cluster(self):
        self.propose(*({"op": "put", "key": text, "value": text} for text in UNSAFE_TEXTS),
                     *({"op": "put", "key": f"many/{i}", "value": {"at": i}} for i in range(2500)),
                     {"op": "set", "key": "ends", "value": 1, "ttl_ms": 600_000})
        body = b'{"op":"put","key":"laid out","value":{\n "a": 10000000000000000001\n}}'
        urllib.request.urlopen(urllib.request.Request(self.url + "/v1/propose", body), timeout=60).close()
        lines = self.export(2500 + len(UNSAFE_TEXTS) + 2)
        self.assertIn('"ttl_ms":', next(line for line in lines if '"ends"' in line))
        with Cluster(self.raftd, 1) as other:
            self.import_into(other, lines)
            after = ""
            for _ in range(3):
                page = json.dumps({"op": "list", "limit": 1000, "after": after}).encode()
                results = [cluster.ask(1, "/v1/query", page)["result"] for cluster in (self.cluster, other)]
                self.assertEqual(*results)
                after = results[0]["entries"][-1]["key"]
            self.assertFalse(results[0]["more"])
            expiring = other.ask(1, "/v1/query", b'{"op":"get","key":"ends","meta":true}')["result"]
            self.assertLess(0, expiring["expires_ms"] - expiring["now_ms"])
            self.assertLessEqual(expiring["expires_ms"] - expiring["now_ms"], 600_000)

    def test_no_query_is_sent_while_the_panel_is_not_visible(self):
        self.open_page(self.url, width=390, height=740)
        self.browser.run("document.getElementById('data').scrollIntoView()")
        self.let_draw()
        self.assertEqual([], self.take_requests("/v1/query"), "folded")
        self.browser.click("#data .fold")
        wait_for(lambda: "No keys." in self.browser.text("#data .rows"), PATIENCE, "the keys")
        self.browser.click("#data .fold")
        self.let_draw()
        self.take_requests("/v1/query")
        time.sleep(1.6)  # Wait longer than one polling interval to show that no query is sent.
        self.assertEqual([], self.take_requests("/v1/query"), "folded again")
        self.propose({"op": "put", "key": "a", "value": 1})
        self.browser.click("#data .fold")
        self.wait_for_cells([["a", "1"]])

    def test_slow_save_is_shown_as_in_progress(self):
        self.propose({"op": "put", "key": "a", "value": 1})
        self.open_data()
        self.wait_for_cells([["a", "1"]])
        self.choose_key(0)
        self.fill_in("Value", "2")
        self.cluster.pause(1)
        self.press_button("Save")
        is_visible = "return document.querySelector('#data .outcome').checkVisibility()"
        wait_for(lambda: self.outcome() == "in progress" and self.browser.run(is_visible), PATIENCE, "that it runs")
        self.cluster.go_on(1)
        self.wait_for_outcome("200 OK")
        self.browser.take_log("browser")

    def test_live_updates_preserve_input_and_focus(self):
        self.propose(*({"op": "put", "key": f"{i:02}", "value": 0} for i in range(20)))
        self.open_data()
        wait_for(self.cells, PATIENCE, "the keys")
        self.choose_key(3)
        self.browser.run("const text = document.querySelector('#data textarea'); text.focus(); text.setSelectionRange(0, 1)")
        self.propose({"op": "put", "key": "00a", "value": 0}, {"op": "put", "key": "03", "value": 1}, {"op": "delete", "key": "05"})
        wait_for(lambda: self.cells()[1][0] == "00a", PATIENCE, "the news")
        self.assertEqual(["0", 0, 1, True], self.browser.run(
            "const text = document.querySelector('#data textarea');"
            "return [text.value, text.selectionStart, text.selectionEnd, text === document.activeElement]"))
        self.browser.run("document.querySelectorAll('#data .piece a')[7].focus()")
        self.propose({"op": "delete", "key": "00"})
        wait_for(lambda: self.cells()[0][0] == "00a", PATIENCE, "the news")
        self.assertEqual("07", self.browser.run("return document.activeElement.textContent"))


class EtcdData(DataCase):
    machine = "etcd"

    def put(self, key, value, **fields):
        key, value = (base64.b64encode(part).decode() for part in (key, value))
        self.propose({"put": {"key": key, "value": value, **fields}})

    def get(self, key):
        kv = self.query({"range": {"key": base64.b64encode(key).decode()}})["kvs"][0]
        return base64.b64decode(kv.get("value", "")), kv.get("lease")

    def test_keys_are_shown_as_text_and_binary_data_as_base64(self):
        self.put(b"/service/main/leader", b'{"name":"pg1"}')
        self.put(b"/service/main/sync", b"\x00\xff")
        self.put(b"\xff\xfe", "é\u202e".encode())
        self.put(b"empty", b"")
        self.open_data()
        self.wait_for_cells([["/", "2 keys", ""], ["empty", "", "5"], ["binary, in base64: //4=", "é\\u202e", "4"]])
        self.browser.type_into("#data input[type=search]", "MAIN")
        self.wait_for_cells([["/service/main/leader", '{"name":"pg1"}', "2"], ["/service/main/sync", "binary, in base64: AP8=", "3"]])
        self.check_all_viewports("etcd")
        self.put(b"/service/main/x", b"live")
        wait_for(lambda: len(self.cells()) == 3, PATIENCE, "the news")
        self.choose_key(1)
        self.assertIn("cannot be edited", self.browser.text("#data .editor .hint"))
        self.assertFalse(self.browser.run("return document.querySelector('#data .editor .primary').checkVisibility()"))
        self.assert_quiet_console()

    def test_the_copied_command_and_an_undone_delete_keep_the_bytes(self):
        for key, value in ((b"a\xff'", b"\x00\xff"), (b"b\n\"", b"one\r\n'two'\r")):
            with self.subTest(value):
                self.put(key, value)
                self.open_data(place="#/data")
                wait_for(self.cells, PATIENCE, "the key")
                self.choose_key(0)
                line = self.browser.text("#data .editor .curl code")
                put = json.loads(shlex.split(line)[-1])["txn"]["success"][0]["request_put"]
                self.assertEqual((key, value), (base64.b64decode(put["key"]), base64.b64decode(put["value"])))
                self.press_button("Delete")
                self.press_button("Confirm delete")
                self.wait_for_names([])
                self.press_button("Save as new")
                wait_for(self.cells, PATIENCE, "the key")
                self.assertEqual(value, self.get(key)[0])
                self.propose({"deleterange": {"key": put["key"]}})
                self.browser.call("POST", "/url", {"url": "about:blank"})

    def test_text_value_can_be_edited_with_its_lease_kept_and_deleted(self):
        lease = self.propose({"grant": {"TTL": 600}})["ID"]
        self.put(b"config/a", b"one\ntwo", lease=lease)
        self.open_data(place="#/data/config/a")
        wait_for(lambda: self.editor_title() == "config/a" and lease in self.browser.text("#data .editor .hint"), PATIENCE, "the key")
        self.fill_in("Value", 'é "three"\n')
        self.press_button("Save")
        self.wait_for_outcome("200 OK")
        self.assertEqual(('é "three"\n'.encode(), lease), self.get(b"config/a"))
        self.fill_in("Value", "mine")
        self.put(b"config/a", b"theirs")
        self.press_button("Save")
        self.wait_for_outcome("not applied")
        wait_for(lambda: self.browser.text("#data .result pre") == "theirs", PATIENCE, "what there is")
        self.press_button("Save")
        self.wait_for_outcome("200 OK")
        self.assertEqual(b"mine", self.get(b"config/a")[0])
        self.press_button("New key")
        self.fill_in("Key ", "config/b")
        self.fill_in("Value", "new")
        self.press_button("Save as new")
        self.wait_for_names(["a", "b"])
        self.assertEqual(b"new", self.get(b"config/b")[0])
        self.press_button("Delete")
        self.press_button("Confirm delete")
        self.wait_for_names(["a"])
        self.assert_quiet_console()

    def test_paging_continues_after_a_binary_key(self):
        self.propose(*({"put": {"key": base64.b64encode(b"\xf0%03d" % i).decode()}} for i in range(220)))
        self.open_data()
        for i in (100, 200):
            self.scroll_down_to("binary, in base64: " + base64.b64encode(b"\xf0%03d" % i).decode())

    def test_export_recreates_the_keys_in_a_new_cluster(self):
        lease = self.propose({"grant": {"TTL": 600}})["ID"]
        self.put(b"a\xff", b"1", lease=lease)
        self.put(b"b", b"", lease=lease)
        self.put(b"c", "é".encode())
        lines = self.export(4)
        all_keys = b'{"range":{"key":"AA==","range_end":"AA=="}}'
        with Cluster(self.raftd, 1, "--machine", "etcd") as other:
            self.import_into(other, lines)
            results = [cluster.ask(1, "/v1/query", all_keys)["result"]["kvs"] for cluster in (self.cluster, other)]
            self.assertEqual(*([(kv["key"], kv.get("value"), kv.get("lease")) for kv in kvs] for kvs in results))
            self.assertGreater(int(other.ask(1, "/v1/query", json.dumps({"timetolive": {"ID": lease}}).encode())["result"]["TTL"]), 0)


class SqlData(DataCase):
    def machine_argument(self):
        library = pathlib.Path(self.raftd).resolve().parent / "machines" / "sqlite.so"
        if not library.exists():
            self.skipTest("needs `make machines`")
        return str(library)

    def test_query_rows_update_live_and_statements_can_be_proposed(self):
        self.propose({"sql": "CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT, photo BLOB)"})
        self.open_data()
        wait_for(lambda: [row[0] for row in self.cells()] == ["people"], PATIENCE, "the tables")
        self.fill_in("SQL", "SELECT * FROM people")
        self.press_button("Query")
        wait_for(lambda: "No rows." in self.browser.text("#data .rows"), PATIENCE, "that it is empty")
        self.fill_in("SQL", "INSERT INTO people VALUES (9007199254740993, '<b>Ada</b>\u202e', x'00ff'), (2, NULL, NULL)")
        self.assertIn("INSERT INTO people", self.browser.text("#data .curl code"))
        self.press_button("Propose")
        self.wait_for_outcome("200 OK")
        self.wait_for_cells([["2", "null", "null"], ["9007199254740993", "<b>Ada</b>\\u202e", '{"blob":"00ff"}']])
        self.check_all_viewports("sql")
        self.press_button("Query")
        wait_for(lambda: "propose this" in self.browser.text("#data-words"), PATIENCE, "that a query does not write")
        self.assertEqual([], self.cells(), "what stood there answered another query")
        self.browser.take_log("browser")

    def test_large_result_is_truncated_to_500_rows(self):
        self.open_data()
        self.fill_in("SQL", "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9000) SELECT i, i AS i FROM n")
        self.press_button("Query")
        wait_for(lambda: "first 500 rows" in self.browser.text("#data-words"), PATIENCE, "that there are more")
        self.assertEqual(["500", "500"], self.cells()[-1])


class GenericData(DataCase):
    machine = "register"

    def test_the_result_of_a_query_is_shown_live(self):
        self.propose({"op": "write", "value": 1})
        self.open_data()
        wait_for(lambda: self.browser.text("#data pre") == '{"value":1}', PATIENCE, "the value")
        self.propose({"op": "write", "value": "</pre><script>window.harmed = 1</script>"})
        wait_for(lambda: "<script>" in self.browser.text("#data pre"), PATIENCE, "the next")
        self.fill_in("Query", '{"op":"nothing"}')
        self.press_button("Query")
        wait_for(lambda: "(invalid_command)" in self.browser.text("#data-words"), PATIENCE, "why it is refused")
        self.assertIsNone(self.browser.run("return window.harmed"))
        self.browser.take_log("browser")


CASES = [HashmapData, EtcdData, SqlData, GenericData]
