"""Tests of the Console: its commands to copy, and its examples for each state machine."""

import json
import subprocess

from cluster import Cluster
from page_case import PageCase

BUILD_COMMAND = ("const [body, done] = arguments;"
                 "import(`${location.origin}/curl.js`).then(({ curlCommand }) => done(curlCommand({ method: 'POST', path: 'v1/query', body })))")
# Replaces curl by a function that prints the body that curl would send.
PRINT_BODY = 'curl() { case "$2 $3" in "--data-binary @-") cat;; "-d @"*) exit 1;; *) printf %s "$3";; esac; }; '
EXAMPLES = ("document.getElementById(arguments[0]).click(); return [...document.querySelectorAll('#console-examples button')]"
            ".map((one) => { one.click(); return document.getElementById('console-text').value; })")


class Console(PageCase):
    def test_command_has_the_exact_body_for_any_text(self):
        self.open_page(place="#/console")
        for text in ("it's $HOME `id` !x \\n \"ä😀\"\n", "@file", "a\tb\r\n\x00\x1b7 \\c %s \\0101", "ä'" * 70000):
            for shell in ("sh", "bash"):
                with self.subTest(text[:20], shell=shell):
                    command = self.browser.run_async(BUILD_COMMAND, text)
                    printed = subprocess.run([shell], input=(PRINT_BODY + command).encode(), capture_output=True, check=True).stdout
                    self.assertEqual(text.encode(), printed)
        self.browser.type_into("#console-text", "1")
        self.assertEqual(f"curl {self.url}/v1/propose -d 1", self.browser.text("#console .curl code"))

    def test_command_follows_the_form_after_a_request(self):
        self.open_page(place="#/console")
        command = '{"op":"put","key":"a","value":1}'
        self.send("propose", command)
        self.assertEqual("", self.browser.text("#console .curl + .hint"))
        self.browser.click("#query")
        self.assertEqual(f"curl {self.url}/v1/query -d '{command}'", self.browser.text("#console .curl code"))
        self.browser.type_into("#console-text", "2")
        self.assertEqual(f"curl {self.url}/v1/query -d 2", self.browser.text("#console .curl code"))
        self.assertIn("The response is that of the previous one.", self.browser.text("#console .curl + .hint"))

    def test_examples_teach_set_and_the_invitation_overwrites_nothing(self):
        self.open_page(place="#/console")
        self.wait_for_words("#motion-offer", "unless")
        self.assertEqual(["set", "set", "delete"], [json.loads(text)["op"] for text in self.browser.run(EXAMPLES, "propose")])
        self.browser.click("#motion-start")
        sent = self.browser.run("return document.getElementById('console-text').value")
        self.assertEqual({"op": "set", "key": "greeting", "value": "hello", "if": {"absent": True}}, json.loads(sent))


class ConsoleOfMachines(PageCase):
    def test_invitation_and_every_example_work_with_each_state_machine(self):
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        for machine in ("hashmap", "etcd", "register", "sqlite"):
            with self.subTest(machine), Cluster(self.raftd, 1, "--machine", machine) as cluster:
                self.open_page(cluster.url(1), place="#/console")
                self.wait_for_words("#motion-offer", "unless")
                self.browser.click("#motion-start")
                self.wait_for_words("#motion-words", "from request to response")
                self.browser.run("document.getElementById('slowly').click()")
                for kind in ("propose", "query"):
                    texts = self.browser.run(EXAMPLES, kind)
                    self.assertEqual({"200 OK"}, {self.send(kind, text)["outcome"][:6] for text in texts})
                    self.assertIn(f"/v1/{kind}", self.browser.text("#console .curl code"))
                if machine == "sqlite":
                    self.assertEqual("1 rownameAda", self.browser.text("#console-rows"))
                    for text, path in (("-- all\nselect 'delete' from people", "query"), ("select 1; delete from people", "propose"),
                                       ("with x as (select 1) insert into people select * from x", "propose")):
                        self.send("propose", text)
                        self.assertIn(f"/v1/{path}", self.browser.text("#console .curl code"))
