"""Checks that hold for the page of any running cluster with a leader."""

import json
import pathlib
import secrets
import subprocess
import tempfile
import urllib.request

from page_case import DURATION, VIEWS, PageCase
from webdriver import PATIENCE, wait_for  # Also puts tests/cluster on the path.

import harness

# Numbers that no double holds, an exponent that printing would lose, and everything a shell could trip over.
VALUE = '[10000000000000000001,1e2,-0.0,"it\'s \\"quoted\\", $HOME `x` \\\\ \\u0041 ä €"]'


class LivePage(PageCase):
    def ask_cluster(self, url=None):
        with urllib.request.urlopen((url or self.url) + "/v1/cluster", timeout=PATIENCE) as answer:
            return json.load(answer)

    def machine(self):
        return self.browser.text("#machine")

    def make_pair(self, value):
        """A command that stores the value, and the query that reads it."""
        if self.machine() == "register":
            return f'{{"op":"write","value":{value}}}', '{"op":"read"}'
        key = f"browser-{secrets.token_hex(4)}"
        return f'{{"op":"put","key":"{key}","value":{value}}}', f'{{"op":"get","key":"{key}"}}'

    def test_the_page_loads_without_a_word_in_the_console_or_a_request_to_another_host(self):
        self.open_page()
        wait_for(lambda: self.browser.text("#glance-rate b") != "–", PATIENCE, "a few polls")
        self.assert_quiet_console()
        self.assert_no_foreign_request()

    def test_every_node_of_the_cluster_is_shown_and_exactly_one_leads(self):
        self.open_page()

        def told():
            cluster = self.ask_cluster()
            leader, nodes = cluster["leader"], cluster["nodes"]
            return {"nodes": {node["id"]: (node["client_url"], node["reachable"]) for node in nodes}, "leaders": [leader]}

        def shown():
            rows = self.rows()
            return {"nodes": {row["key"]: (row["Node"][row["Node"].index("http"):], row["role"] != "unreachable") for row in rows},
                    "leaders": self.leaders()}

        wait_for(lambda: told() == shown(), PATIENCE, lambda: f"{told()}, not {shown()}")

    def test_every_node_tells_the_same_on_its_own_page(self):
        leader = self.ask_cluster()["leader"]
        for url in self.nodes:
            with self.subTest(url):
                self.open_page(url)
                self.wait_until_equal([leader], self.leaders)
                self.assert_quiet_console()

    def test_a_value_that_is_proposed_is_queried_back_to_the_last_digit(self):
        self.open_page()
        command, query = self.make_pair(VALUE)
        proposed = self.send("propose", command)
        self.assertRegex(proposed["outcome"], rf"^200 OK · {DURATION} in the browser · from node [0-9]+ · index [0-9,]+ · term [0-9]+$")
        self.assertEqual("", proposed["problem"])
        for level in ("linearizable", "stale"):
            with self.subTest(level):
                self.browser.run(
                    "const select = document.getElementById('consistency'); select.value = arguments[0];"
                    "select.dispatchEvent(new Event('change'))", level,
                )
                queried = self.send("query", query)
                self.assertTrue(queried["outcome"].endswith(level), queried["outcome"])
                if level == "linearizable":
                    self.assertEqual(squeeze(VALUE), squeeze(value_in(queried["answer"])))
        self.assert_quiet_console()

    def test_the_keyboard_alone_sends_a_proposal(self):
        self.open_page()
        wait_for(lambda: self.browser.run("return document.querySelector('#console textarea').value"), PATIENCE, "the example")
        self.browser.run("document.querySelector('#console .outcome').textContent = 'being asked'")
        self.browser.run("document.querySelector('#console textarea').focus()")
        self.browser.press("\ue009", "\ue007")
        self.assertTrue(self.take_result()["outcome"].startswith("200 OK"))

    def test_the_curl_line_does_in_a_shell_what_the_button_does(self):
        self.open_page()
        command, query = self.make_pair(VALUE)
        self.send("propose", command)
        first = json.loads(self.browser.text("#console pre"))
        line = self.browser.text("#console .curl code")
        for text in (line.replace("1e2", "1e3"), line):  # It can be edited, and run again.
            self.assertGreater(json.loads(run_in_shell(text))["index"], first["index"])
        self.send("query", query)
        self.assertEqual(squeeze(VALUE), squeeze(value_in(run_in_shell(self.browser.text("#console .curl code")))))

    def test_a_double_click_is_applied_once(self):
        if self.stand_in is not None:
            self.skipTest("a stand-in has no table of keys")
        self.open_page(still=True)
        self.browser.run(  # The second click comes the moment the first is answered, however busy the machine is.
            "const outcome = document.querySelector('#console .outcome');"
            "const seen = new MutationObserver(() => { if (!outcome.textContent.startsWith('200 OK')) return; seen.disconnect();"
            " window.firstAnswer = document.querySelector('#console pre').textContent;"
            " setTimeout(() => document.querySelector('#console button.primary').click()); });"
            "seen.observe(outcome, { childList: true })",
        )
        self.send("propose", self.make_pair("1")[0])
        wait_for(lambda: "Applied once" in self.browser.text("#console .problem"), PATIENCE, "the answer to the second click")
        second = json.loads(self.browser.text("#console pre"))
        self.assertEqual({**json.loads(self.browser.run("return window.firstAnswer")), "duplicate": True}, second)

    def test_a_snapshot_is_taken_and_downloaded_from_the_page(self):
        if self.stand_in is not None:
            self.skipTest("a stand-in has no snapshots")
        self.open_page()
        self.send("propose", self.make_pair("1")[0])
        self.choose("snapshot")
        self.browser.click("#sure-yes")
        self.assertTrue(self.take_outcome().startswith("200 OK"))
        taken = json.loads(self.browser.text("#operate pre"))
        self.open_page()
        with tempfile.TemporaryDirectory() as folder:
            self.browser.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=folder)
            self.choose("download")
            self.browser.click("#sure-yes")
            self.assertTrue(self.take_outcome().startswith("200 OK"))
            told = json.loads(self.browser.text("#operate pre"))
            file = pathlib.Path(folder) / told["file"]
            wait_for(lambda: file.exists() and file.stat().st_size == told["size_bytes"], PATIENCE, "the file")
        self.assertGreater(told["size_bytes"], 0)
        self.assertGreater(taken["index"], 0)
        self.assert_quiet_console()

    def test_a_fourth_node_is_promoted_and_removed_from_the_page(self):
        if self.raftd is None:
            self.skipTest("needs --raftd to start a node of its own")
        processes = harness.Cluster(0, heartbeat=None, election=None, program=self.raftd)
        self.addCleanup(processes.destroy)
        node = processes.add_node(4, "--join", self.url, "--learner").start()
        self.addCleanup(node.stop)
        url = f"http://127.0.0.1:{node.port}"
        self.open_page()
        self.wait_for_role(4, "learnerdoes not vote")
        self.browser.type_into("#member-id", "4")
        self.wait_for_words("#add-member", f"Node 4 has already joined. This member is a learner at {url}.")
        for action, role in (("promote", "follower"), ("remove", None)):
            with self.subTest(action):
                self.choose(action, id=4)
                self.browser.click("#sure-yes")
                self.assertTrue(self.take_outcome(70).startswith("200 OK"), self.browser.text(self.outcome_box))
                self.wait_for_role(4, role)
        self.assert_quiet_console()

    def wait_for_role(self, node_id, role):
        told = lambda: next((row["Role"] for row in self.rows() if row["key"] == node_id), None)  # noqa: E731
        wait_for(lambda: told() == role, PATIENCE, f"node {node_id} as {role}")

    def test_leadership_is_handed_over_from_the_page(self):
        if self.stand_in is not None or not self.nodes:
            self.skipTest("needs a cluster of several nodes")
        cluster = self.ask_cluster()
        target = next(node["id"] for node in cluster["nodes"] if node["id"] != cluster["leader"])
        self.open_page(still=True)  # However long a busy machine takes for it, it is within the second that the page allows.
        self.record_headlines()
        self.choose_on_node(target, "Make leader …")
        self.browser.click("#sure-yes")
        self.wait_for_words("#action-outcome", f"Node {target} leads now.")
        self.wait_until_equal([target], self.leaders)
        self.assertNotIn("The cluster has no leader", self.browser.run("return window.headlines"))
        self.assert_quiet_console()

    def test_a_text_that_is_not_json_is_refused_in_words(self):
        self.open_page()
        result = self.send("propose", '{"op":"put",')
        self.assertTrue(result["outcome"].startswith("400 · "), result["outcome"])
        self.assertIn("(bad_json)", result["problem"])
        self.assertEqual(1, result["problem"].count("stops being JSON at byte 12."))
        self.assertIn("It was not applied.", result["problem"])
        self.browser.take_log("browser")

    def test_light_and_dark_are_readable_and_no_width_scrolls_sideways(self):
        self.open_page()
        self.send("propose", self.make_pair(f'"{"long" * 40}"')[0])
        for dark in (False, True):
            for width, height in VIEWS:
                with self.subTest(width=width, dark=dark):
                    self.change_view(width, height, dark)
                    self.assert_no_sideways_scroll()
                    self.assert_readable()
                    self.keep_picture(f"live-{width}-{'dark' if dark else 'light'}")
            ground = self.browser.run("return getComputedStyle(document.body).backgroundColor.match(/[0-9]+/g).map(Number)")
            self.assertEqual(dark, sum(ground) < 3 * 128, ground)

    def test_whatever_can_have_the_focus_has_a_name_and_tables_keep_their_roles_on_a_phone(self):
        self.open_page(width=360, height=740)
        wait_for(lambda: self.state() != "checking", PATIENCE, "the advice")
        wanted = "a[href], button, textarea, select, [tabindex='0']"
        found = self.browser.call("POST", "/elements", {"using": "css selector", "value": wanted})
        self.assertGreater(len(found), 10)
        for reference in found:
            element = next(iter(reference.values()))
            if self.browser.call("GET", f"/element/{element}/displayed"):
                self.assertNotEqual("", self.browser.call("GET", f"/element/{element}/computedlabel"))
        row = self.browser.find("#nodes tbody tr[data-key]")
        self.assertEqual("row", self.browser.call("GET", f"/element/{row}/computedrole"))


def run_in_shell(curl_line):
    quiet = curl_line.replace("curl ", "curl -sS ", 1)
    return subprocess.run(["sh", "-c", quiet], capture_output=True, text=True, check=True).stdout


def squeeze(json_text):
    """The tokens without the white space between them, which is all that laying out changes."""
    out, in_string, escaped = [], False, False
    for character in json_text:
        if in_string or not character.isspace():
            out.append(character)
        if in_string:
            in_string, escaped = escaped or character != '"', character == "\\" and not escaped
        else:
            in_string = character == '"'
    return "".join(out)


def value_in(answer):
    """The text of the member "value", which is the last one of the answer and of its result."""
    squeezed = squeeze(answer)
    return squeezed[squeezed.index('"value":') + len('"value":'):].removesuffix("}}")
