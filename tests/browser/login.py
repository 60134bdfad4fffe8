"""Tests of the page on a cluster with etcd's users."""

import json

from etcd_members import EtcdCluster, encode
from page_case import PageCase

PASSWORD = ' pä:ss "word" '
KEPT = "return JSON.stringify([sessionStorage, localStorage, document.cookie, location.href, document.getElementById('token').value])"
KEYS = "return [...document.querySelectorAll('.piece .cell-key')].map((one) => one.textContent)"


class Login(PageCase):
    def setUp(self):
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        self.cluster = self.enterContext(EtcdCluster(self.raftd))
        self.url = self.cluster.url(1)
        for key in (b"app/a", b"flag", b"other/b"):
            self.call("kv/put", key=encode(key), value=encode(b"1"))
        self.add_user("root")
        self.open_page(place="#/")
        self.call("auth/enable")
        self.cluster.headers = {"Authorization": self.call("auth/authenticate", name="root", password=PASSWORD)["token"]}
        self.wait_for_words("#sentence", "Enter your name and password")

    def call(self, path, **body):
        return self.cluster.ask(2, f"/v3/{path}", json.dumps(body).encode())

    def add_user(self, name, *grants):
        self.call("auth/user/add", name=name, password=PASSWORD)
        self.call("auth/role/add", name=name)
        self.call("auth/user/grant", user=name, role=name)
        for kind, key, end in grants:
            self.call("auth/role/grant", name=name, perm={"permType": kind, "key": encode(key), "range_end": encode(end)})

    def is_shown(self, selector):
        return self.browser.run("return document.querySelector(arguments[0]).checkVisibility()", selector)

    def enter(self, name, password=PASSWORD):
        self.browser.type_into("#token-user", name)
        self.browser.type_into("#token", password)
        self.browser.click("#token-form button.primary")

    def open_as(self, name, *grants):
        self.add_user(name, *grants)
        self.open_page(place="#/data")
        self.enter(name)
        self.wait_for_words("#token-change", f"User {name} (limited)")

    def test_only_the_token_is_kept_and_its_revocation_leads_back_to_the_form(self):
        self.assertRegex(self.browser.run("return document.getElementById('token-form').innerText"), r"^Name\s+Password\s+Log in\s+Remember.*$")
        self.enter("root", "wrong")
        self.wait_for_words("#token-words", "The name or the password is wrong.")
        self.browser.click("#token-keep")
        self.enter("root")
        self.wait_for_words("#token-change", "User root (root)")
        session, *others = json.loads(self.browser.run(KEPT))
        self.assertEqual([["token /"], {}, "", f"{self.url}/#/", ""], [list(session), *others])
        self.cluster.headers = {"Authorization": session["token /"]}
        self.open_page(place="#/operate")
        self.wait_for_words("#operate", "Compact log")
        self.assertFalse(self.is_shown("#tokens"))
        self.browser.click("#token-change")
        self.assertTrue(self.is_shown("#token-user"))
        self.browser.run("window.earlier = true")
        self.call("auth/user/changepw", name="root", password="new")
        self.wait_for_words("#sentence", "Your login has ended. Enter your name and password")
        self.assertFalse(self.is_shown("#nodes"))
        self.enter("root", "new")
        self.wait_for_words("#operate", "Compact log")
        self.assertTrue(self.browser.run("return window.earlier"), "the same user keeps the page")
        for place in (2, 3):
            self.cluster.kill(place)
        self.open_page(place="#/")
        self.wait_for_state("majority-lost")
        self.browser.click("#token-change")
        self.browser.click("#token-forget")
        self.wait_for_state("token")
        self.assertEqual({}, json.loads(self.browser.run(KEPT))[0])
        self.enter("root", "new")
        self.wait_for_words("#token-words", "Cannot log in: ")

    def test_a_limited_user_is_offered_what_its_permissions_allow(self):
        self.open_as("app", ("READWRITE", b"app/", b"app0"), ("READ", b"flag", b""), ("WRITE", b"other/", b"other0"), ("READ", b"u", b"x"))
        self.wait_until_equal(["a"], lambda: self.browser.run(KEYS))
        self.assertEqual('Use the Console to read key "flag", read from "u" up to "x".', self.browser.text("#data-others"))
        self.assertEqual([True, False], [self.is_shown(one) for one in ("#data [name=new]", '#places [href="#/operate"]')])
        self.wait_for_words("#banner", "This login cannot see warnings.")
        self.browser.click('#places [href="#/console"]')
        for kind, text, status in (("query", "get flag", "200"), ("propose", "put app/b 1", "200"), ("propose", "put flag 2", "403")):
            self.assertEqual(status, self.send(kind, text)["outcome"][:3])

        self.open_as("reader", ("READ", b"\0", b"\0"), ("WRITE", b"app/", b"app0"))
        self.wait_until_equal(["app/", "flag", "other/"], lambda: sorted(self.browser.run(KEYS)))
        for folder, keys, is_writable in (("app/", ["a", "b"], True), ("other/", ["b"], False)):
            self.browser.run("location.hash = arguments[0]", f"#/data/{folder}")
            self.wait_until_equal(keys, lambda: self.browser.run(KEYS))
            self.assertEqual(is_writable, self.is_shown("#data [name=new]"))

        self.open_as("guest")
        self.wait_for_words("#data", "Nothing to list")
        self.browser.click('#places [href="#/console"]')
        self.wait_for_words("#motion", "you need the permission to write")
