"""Tests of the panel that lists, creates and revokes tokens."""

import pathlib
import tempfile
import urllib.error
import urllib.request

from cluster import Cluster
from page_case import PageCase
from webdriver import PATIENCE, wait_for

TOKENS = {role: f"the-long-t0ken-of-{role}" for role in ("read", "admin", "peer")}
SECRET = "return document.querySelector('#tokens-secret code')?.textContent"
TRACES = "return document.documentElement.outerHTML + JSON.stringify([sessionStorage, localStorage, document.cookie, location.href])"


class Tokens(PageCase):
    def setUp(self):
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "tokens")
        file.touch(0o600)
        file.write_text("".join(f"{role} {token} {role}-of-file\n" for role, token in TOKENS.items()), encoding="ascii")
        self.cluster = self.enterContext(Cluster(self.raftd, 2, "--token-file", str(file), token=TOKENS["read"]))
        self.url = self.cluster.url(1)
        self.open_page(place="#/operate")
        self.log_in("admin")
        self.wait_for_words("#tokens-table", "read-of-file")

    def log_in(self, role):
        self.wait_for_state("token")
        self.browser.type_into("#token", TOKENS[role])
        self.browser.click("#token-form button.primary")
        self.wait_for_words("#token-change", f"({role})")

    def log_out(self):
        self.browser.click("#token-change")
        self.browser.click("#token-forget")
        self.wait_for_state("token")

    def create(self, name, role, ttl=""):
        for part, text in ("name", name), ("role", role), ("ttl", ttl):
            self.browser.run("document.getElementById(arguments[0]).value = arguments[1]", f"tokens-{part}", text)
        self.browser.click("#tokens button.primary")

    def read_secret(self):
        return wait_for(lambda: self.browser.run(SECRET), PATIENCE, "the secret")

    def find_row(self, name):
        return next((row for row in self.rows("tokens-table") if row["Name"] == name), None)

    def identify(self, token):
        """Returns the status of /v1/whoami at the other node."""
        try:
            with urllib.request.urlopen(urllib.request.Request(f"{self.cluster.url(2)}/v1/whoami", headers={"Raft-Token": token})) as response:
                return response.status
        except urllib.error.HTTPError as error:
            with error:
                return error.code

    def test_a_token_is_created_listed_and_revoked(self):
        self.create("ci", "write:<b>web</b>/", "1h")
        secret = self.read_secret()
        self.assertEqual(200, self.identify(secret))
        row = wait_for(lambda: self.find_row("ci"), PATIENCE, "the new row")
        self.assertEqual(["write:<b>web</b>/", "cluster"], [row["Role"], row["Source"]])
        self.assertRegex(row["Expires"], r"\d:\d\d")
        self.assertEqual(["file", "never"], [self.find_row("read-of-file")[column] for column in ("Source", "Expires")])
        self.assertEqual(1, self.browser.run(TRACES).count(secret))
        self.assert_readable()
        self.keep_picture("tokens")
        self.change_view(360, 740, True)
        self.assert_no_sideways_scroll("#tokens")
        self.change_view(1280, 900, False)

        self.browser.type_into("#tokens-filter", row["ID"])
        self.wait_until_equal(["ci"], lambda: [each["Name"] for each in self.rows("tokens-table")])
        self.browser.click("#tokens-table button")
        self.wait_for_words("#sure-question", row["ID"])
        self.browser.click("#sure-yes")
        self.wait_for_words("#tokens-table", "No token matches.")
        self.wait_until_equal(401, lambda: self.identify(secret))
        self.assertNotIn(secret, self.browser.run(TRACES))

    def test_a_peer_token_cannot_be_revoked(self):
        self.browser.type_into("#tokens-filter", "peer")
        self.wait_until_equal(["peer-of-file"], lambda: [each["Name"] for each in self.rows("tokens-table")])
        self.browser.click("#tokens-table button")
        self.wait_for_words("#sure-warning", "delete this one's line")
        self.assertTrue(self.browser.run("return document.getElementById('sure-yes').disabled"))

    def test_a_rejection_is_explained_and_keeps_the_input(self):
        self.create("ci", "raed")
        self.wait_for_words("#tokens .outcome", "400")
        self.assertIn("role", self.browser.text("#tokens .problem"))
        self.assertEqual("raed", self.browser.run("return document.getElementById('tokens-role').value"))
        self.assertFalse(self.is_visible("#tokens-secret"))

    def test_the_secret_and_the_list_do_not_survive_logging_out(self):
        self.create("ci", "read")
        secret = self.read_secret()
        self.log_out()
        for text in secret, "read-of-file":
            self.assertNotIn(text, self.browser.run(TRACES))
        self.log_in("read")
        self.assertFalse(self.is_visible("#tokens"))
