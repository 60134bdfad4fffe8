"""The page of nodes that ask for tokens: what each role sees, how a refusal is told, and where the token never is."""

import json
import os
import pathlib
import subprocess
import tempfile

from cluster import Cluster
from page_case import PageCase
from webdriver import PATIENCE, wait_for

TOKENS = {role: f"the-t0ken-of-{role}" for role in ("read", "write", "admin", "peer")} | {"query:next_mail": "the-t0ken-of-mailer"}
TOKENS["read:billing/"] = "the-t0ken-of-billing"
PUT = '{"op":"put","key":"a","value":1}'
OFFERED_CHANGES = ("return [...document.querySelectorAll('#motion-start, #propose, #operate form button, #nodes [aria-haspopup]')]"
                   ".filter((one) => one.checkVisibility()).map((one) => one.textContent)")
TRACES = """return [document.documentElement.outerHTML, location.href, window.earlier, JSON.stringify(history.state),
    ...[...document.querySelectorAll("input, textarea")].map((field) => field.value)].join()"""


class TokenCluster(PageCase):
    """Two nodes with a token file for each test; `raftd` is the program."""

    def setUp(self):
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        file = pathlib.Path(folder.name) / "tokens"
        file.write_text("".join(f"{role} {token}\n" for role, token in TOKENS.items()), encoding="ascii")
        os.chmod(file, 0o600)
        self.cluster = Cluster(self.raftd, 2, "--token-file", str(file), token=TOKENS["read"]).__enter__()
        self.addCleanup(self.cluster.__exit__)
        self.url = self.cluster.url(1)
        self.open_page(self.url)
        self.wait_for_state("token")

    def enter(self, token):
        self.browser.type_into("#token", token)
        self.browser.click("#token-form button.primary")

    def sign_in(self, role):
        """Enters a valid token. Returns when the page knows its role and shows its advice."""
        self.enter(TOKENS[role])
        self.wait_for_words("#token-change", f"({role})")
        self.wait_for_state("findings")

    def shows_form(self):
        return self.browser.run("return !document.getElementById('token-form').hidden")

    def assert_kept_nowhere(self):
        told = self.browser.run(
            "return [JSON.stringify({ ...localStorage }), JSON.stringify({ ...sessionStorage }), document.cookie, location.href,"
            " document.documentElement.outerHTML, ...[...document.querySelectorAll('input, textarea')].map((field) => field.value),"
            " ...performance.getEntries().map((entry) => entry.name)]")
        self.assertEqual(["{}", "{}", ""], told[:3])
        for token in TOKENS.values():
            self.assertFalse([text for text in told if token in text])

    def test_a_token_that_may_read_sees_the_cluster_and_one_that_may_write_proposes(self):
        self.assertIn("started with a token file", self.browser.text("#sentence"))
        self.assertEqual([], self.rows())
        self.enter("wr0ng")
        wait_for(lambda: "rejects that token. Use one" in self.browser.text("#sentence"), PATIENCE, "the wrong one is refused")
        self.sign_in("read")
        self.assertFalse(self.shows_form())
        self.assertEqual("banner", self.browser.run("return document.activeElement.id"))
        self.assertEqual([1, 2], sorted(row["key"] for row in self.rows()))
        self.wait_for_words("#motion", "you need the permission to write")
        self.wait_for_words("#console-send", "Query")
        self.assertEqual([], self.browser.run(OFFERED_CHANGES))
        self.browser.click("#token-change")
        self.sign_in("write")
        self.wait_for_words("#console-send", "Propose")
        self.assertTrue(self.send("propose", PUT)["outcome"].startswith("200 OK"))
        self.assertEqual(["Propose", "Watch a write"], self.browser.run(OFFERED_CHANGES))
        self.assert_kept_nowhere()
        self.browser.take_log("browser")

    def test_what_changes_the_cluster_wants_an_administrator_and_a_backup_is_downloaded_with_a_token(self):
        self.sign_in("write")
        self.send("propose", PUT)
        self.wait_for_words("#operate", "need the role admin")
        self.assertFalse(self.browser.run("return document.querySelector('#nodes [aria-haspopup]').checkVisibility()"))
        self.browser.click("#token-other")
        self.sign_in("admin")
        self.choose_on_node(2, "Compact log …")
        self.browser.click("#sure-yes")
        self.wait_for_words("#action-outcome", "Node 2 has a new snapshot.")
        self.assertEqual([False, True], [self.cluster.ask(node_id, "/v1/status")["snapshot"] is not None for node_id in (1, 2)])
        with tempfile.TemporaryDirectory() as folder:
            self.browser.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=folder)
            self.choose("download")
            self.browser.click("#sure-yes")
            self.assertTrue(self.take_outcome().startswith("200 OK"), self.browser.text("#operate .problem"))
            told = json.loads(self.browser.text("#operate pre"))
            file = pathlib.Path(folder) / told["file"]
            wait_for(lambda: file.exists() and file.stat().st_size == told["size_bytes"], PATIENCE, "the file")
        self.assertGreater(told["size_bytes"], 0)
        self.assert_kept_nowhere()
        self.browser.take_log("browser")

    def test_every_curl_line_names_the_variable_and_works_with_the_token_in_it(self):
        self.sign_in("admin")
        self.send("propose", PUT)
        self.choose("snapshot")
        lines = [self.browser.text(place) for place in ("#console .curl code", "#operate-exchange code", "#sure-curl")]
        self.browser.click("#sure-no")
        for line in lines:
            self.assertIn('-H "Raft-Token: $TOKEN"', line)
            self.assertNotIn(TOKENS["admin"], line)
            told = subprocess.run(["sh", "-c", line + " -sS -o /dev/null -w '%{http_code}'"], capture_output=True, text=True, check=True,
                                  env={**os.environ, "TOKEN": TOKENS["admin"]})
            self.assertEqual("200", told.stdout, line)
        self.browser.take_log("browser")

    def test_who_may_only_read_sees_the_data_and_is_offered_no_change(self):
        self.assertFalse(self.browser.run("return document.getElementById('data').checkVisibility()"))
        self.sign_in("write")
        self.send("propose", PUT)
        self.browser.click("#token-change")
        self.sign_in("read")
        self.browser.run("document.getElementById('data').scrollIntoView()")
        wait_for(lambda: self.browser.run("return document.querySelector('#data .piece a') !== null"), PATIENCE, "the key")
        self.browser.click("#data .piece a")
        self.wait_for_words("#data .editor .pairs", "read only")
        offered = "return [...document.querySelectorAll('#data .keys button')].filter((one) => one.checkVisibility()).map((one) => one.textContent)"
        self.assertEqual(["Export", "✕"], self.browser.run(offered))
        self.browser.take_log("browser")

    def leave_traces(self):
        """Writes a key, and opens it and its log entry. Leaves a draft, and a mark in the page's memory."""
        self.browser.run("location.hash = '#/console'")
        self.sign_in("write")
        self.send("propose", '{"op":"put","key":"s3cret-key","value":"s3cret-value"}')
        self.browser.click('#places [href="#/"]')
        index = str(self.cluster.ask(1, "/v1/status")["commit_index"])
        self.wait_until_equal(index, lambda: self.browser.run("return document.getElementById('lanes-slider').ariaValueMax"))
        self.browser.run("window.earlier = 's3cret'; document.getElementById('lanes-slider').focus()")
        self.browser.press("\ue010")
        self.wait_for_words("#entry-text", "s3cret-value")
        self.browser.run("location.hash = '#/data/s3cret-key'")
        self.wait_until_equal("s3cret-value", lambda: self.browser.run("return document.querySelector('#data textarea').value"))
        self.browser.type_into("#data textarea", "s3cret-draft")
        self.browser.click("#token-change")
        self.wait_for_words("#token-form", "including unsaved input")

    def test_nothing_stays_after_logging_out(self):
        self.leave_traces()
        self.browser.click("#token-forget")
        self.wait_for_state("token")
        self.assertNotIn("s3cret", self.browser.run(TRACES))
        self.assertEqual(f"{self.url}/#/data", self.href())
        self.assert_kept_nowhere()
        self.browser.take_log("browser")

    def test_nothing_stays_for_another_token(self):
        self.leave_traces()
        self.enter(TOKENS["read:billing/"])
        self.wait_for_words("#token-change", "(read, limited)")
        self.assertNotIn("s3cret", self.browser.run(TRACES))
        self.assert_kept_nowhere()
        self.browser.take_log("browser")

    def test_the_field_has_the_focus_whenever_a_token_is_needed(self):
        focused = "return document.activeElement.id"
        self.assertEqual("token", self.browser.run(focused))
        self.enter("wr0ng")
        self.wait_for_words("#sentence", "rejects that token")
        self.assertEqual("token", self.browser.run(focused))
        self.browser.take_log("browser")

    def test_a_reload_forgets_the_token_and_so_does_the_button(self):
        self.sign_in("read")
        self.browser.click("#token-change")
        self.browser.click("#token-forget")
        self.wait_for_state("token")
        self.sign_in("read")
        self.browser.go(self.url + "/")
        self.wait_for_state("token")
        self.assertTrue(self.shows_form())
        self.assertNotIn('$TOKEN', self.browser.text("#console .curl code"))
        self.assert_kept_nowhere()
        self.browser.take_log("browser")

    def test_a_token_is_kept_over_a_reload_if_somebody_wants_that_and_forgotten_by_the_button(self):
        self.browser.click("#token-keep")
        self.sign_in("read")
        self.browser.go("about:blank")
        self.browser.go(self.url + "/")
        self.wait_for_state("findings")
        self.assertFalse(self.shows_form())
        self.assertNotIn(TOKENS["read"], self.browser.run("return location.href + document.documentElement.outerHTML"))
        self.browser.click("#token-change")
        self.browser.click("#token-forget")
        self.wait_for_state("token")
        self.assert_kept_nowhere()
        self.browser.take_log("browser")

    def test_the_page_that_opens_instead_of_a_dead_nodes_asks_for_the_token_again(self):
        self.browser.click("#token-keep")
        self.sign_in("read")
        self.cluster.kill(1)
        self.be_silent_for_long()
        wait_for(lambda: self.href() == f"{self.cluster.url(2)}/#/all", PATIENCE, "the page of the other node")
        self.wait_for_state("token")
        self.assert_kept_nowhere()
        self.browser.take_log("browser")

    def test_a_token_that_is_limited_to_operations_is_not_for_the_page(self):
        self.enter(TOKENS["query:next_mail"])
        self.wait_for_words("#sentence", "That token may only call some operations of a service, and is not for this page.")
        self.assertEqual([], self.rows())
        self.sign_in("read")
        self.browser.take_log("browser")

    def test_what_cannot_be_a_token_is_said_to_be_none_and_is_not_sent(self):
        for text, words in (("", "Enter a token first."), ("with space", "no spaces"), ("päss", "visible ASCII")):
            with self.subTest(text):
                self.enter(text)
                self.assertIn(words, self.browser.text("#token-words"))
                self.assertEqual("token", self.state())
        self.browser.take_log("browser")
