"""Tests of the table of a service's operations, and of a write of a service in slow motion."""

import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import urllib.error

import access
from cluster import Cluster
from page_case import PageCase
from webdriver import PATIENCE, wait_for

LIBRARY = pathlib.Path(__file__).resolve().parents[2] / "api/python"
TOKENS = {role: f"{token}-long-enough-for-no-warning" for role, token in access.TOKENS.items()}
LONG_NAME = "recalculate_the_interest_of_all_savings_accounts_that_were_opened_before_the_merger"
PROGRAM = f"""
import sys, time
sys.dont_write_bytecode = True
sys.path.insert(0, {str(LIBRARY)!r})
from raftd.machine import Refused, Service
bank = Service("bank")

@bank.command
def deposit(state, amount: int):
    if amount < 0:
        raise Refused("the amount is negative")
    state["balance"] = state.get("balance", 0) + amount

@bank.command
def withdraw(state, note: str):
    raise ValueError(note)

@bank.command
def {LONG_NAME}(state):
    time.sleep(0.3)

@bank.private_command
def release(state):
    pass

@bank.query
def balance(state, account: str):
    return state.get("balance", 0)

bank.run()
"""
MARKUP = "<img src=x>"
ROWS = """return Object.fromEntries([...document.querySelectorAll('#operation-rows tr')].map((row) => [row.querySelector('.mono').textContent, {
    counts: [...row.cells].slice(1, 4).map((cell) => cell.textContent),
    buttons: [...row.querySelectorAll('button')].filter((one) => one.checkVisibility()).map((one) => one.textContent)}]))"""
# Returns for each operation the number of lines that its name, buttons and counts take.
LINES = """return Object.fromEntries([...document.querySelectorAll('#operation-rows tr')].map((row) => {
    const range = new Range(), boxes = [...row.querySelectorAll('.mono, .tag, .numeric, button')].flatMap((part) => {
        range.selectNodeContents(part);
        return [...range.getClientRects()];
    }).sort((a, b) => a.top - b.top);
    return [row.querySelector('.mono').textContent, boxes.filter((box, at) => at === 0 || box.top > boxes[at - 1].bottom - 2).length];
}))"""


class Operations(PageCase):
    def setUp(self) -> None:
        super().setUp()
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.program = folder / "bank.py"
        self.program.write_text(PROGRAM)
        tokens = folder / "tokens"
        tokens.touch(0o600)
        tokens.write_text("".join(f"{role} {token}\n" for role, token in TOKENS.items()))
        flags = "--machine", f"exec:{sys.executable} {self.program}", "--token-file", str(tokens)
        self.cluster = self.enterContext(Cluster(self.raftd, 3, *flags, token=TOKENS["admin"]))
        self.leader = self.cluster.leader()
        self.follower = self.leader % 3 + 1

    def call(self, path: str, op: str, node: int = 0, **members: object) -> None:
        with contextlib.suppress(urllib.error.HTTPError):
            self.cluster.ask(node or self.leader, f"/v1/{path}", json.dumps({"op": op, **members}).encode())

    def log_in(self, role: str, place: str = "#/") -> None:
        self.open_page(self.cluster.url(self.follower), place=place)
        self.wait_for_state("token")
        self.browser.type_into("#token", TOKENS[role])
        self.browser.click("#token-form button.primary")
        self.wait_for_words("#token-change", f"({role})")

    def wait_for_column(self, column: str, **wanted: list[str]) -> None:
        self.wait_until_equal(wanted, lambda: {op: row[column] for op, row in self.browser.run(ROWS).items() if op in wanted})

    def test_table_adds_up_the_nodes_live_and_leads_to_traceback_and_console(self) -> None:
        self.log_in("admin")
        self.wait_for_column("counts", deposit=["0", "0", "0"])
        for amount in 5, 7, -1:
            self.call("propose", "deposit", amount=amount)
        for node in 1, 2, 3:
            self.call("query", "balance", node, account="a")
        self.call("propose", "withdraw", note=MARKUP)
        self.call("propose", LONG_NAME)
        self.wait_for_column("counts", deposit=["3", "1", "0"], withdraw=["1", "0", "1"], balance=["3", "0", "0"])
        self.wait_for_column("buttons", deposit=["Console"], withdraw=["Traceback", "Console"], release=[])
        self.wait_for_words("#operations", f"ValueError in withdraw, line 16 on node {self.leader}")
        self.wait_for_words("#operations", "a call took")
        self.wait_for_words("#hints", "hints")
        for width in 360, 900, 1280:
            self.change_view(width, 900, False)
            self.assert_no_sideways_scroll()
            self.keep_picture(f"service-operations-{width}")
        self.browser.click("[aria-label='Traceback of withdraw']")
        self.wait_for_words("dialog[open] pre", f"ValueError: {MARKUP}")
        self.keep_picture("service-traceback")
        self.browser.click("dialog[open] button")
        self.browser.click("[aria-label='Console with balance']")
        self.wait_for_words("#console-send", "Query")
        text = self.browser.run("return document.getElementById('console-text').value")
        self.assertEqual({"op": "balance", "account": "example"}, json.loads(text))

    def test_failing_operation_comes_first_and_neither_banner_nor_doctor_denies_it(self) -> None:
        self.call("propose", "deposit", amount=-1)
        self.log_in("admin")
        self.wait_for_column("counts", deposit=["1", "1", "0"])
        self.wait_for_words("#headline", "All 3 nodes are up")  # A refusal is no failure.
        self.assertEqual("deposit", self.browser.text("#operation-rows .mono"))
        self.call("propose", "withdraw", note="")
        self.wait_for_words("#headline", "The nodes are up, but the operation “withdraw” has failed")
        self.assertEqual("withdraw", self.browser.text("#operation-rows .mono"))
        url, raftctl = self.cluster.url(self.follower), pathlib.Path(self.raftd).with_name("raftctl")
        environment = {**os.environ, "RAFTCTL_TOKEN": TOKENS["admin"]}
        for command in [raftctl, "--endpoints", url, "doctor"], [self.raftd, "doctor", url, "--token-file", self.program.with_name("tokens")]:
            done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=PATIENCE)
            self.assertEqual(0, done.returncode, done)
            self.assertEqual(f"the nodes are up, but an operation fails; node {self.leader} leads", done.stdout.splitlines()[-1])
        response = self.cluster.ask(self.follower, "/v1/doctor")
        self.assertTrue(response["healthy"])
        self.assertIn("operation_fails", [finding["code"] for finding in response["findings"]])
        self.cluster.kill(self.follower % 3 + 1)
        self.wait_for_words("#notes", "The operation “withdraw” has failed.")
        self.wait_for_words("#findings", 'the command "withdraw" fails')

    def test_wrong_argument_is_no_failing_handler_and_hides_none(self) -> None:
        self.log_in("admin", "#/console")
        self.wait_for_words("#console-send", "Propose")
        for arguments in '"amount":"5"', '"amuont":5':
            self.assertEqual("422", self.send("propose", f'{{"op":"deposit",{arguments}}}')["outcome"][:3])
        self.wait_for_column("counts", deposit=["2", "0", "2"])
        self.assertNotIn("deposit", self.browser.text("#banner"))
        self.assertNotIn("operation_fails", [finding["code"] for finding in self.cluster.ask(self.leader, "/v1/doctor")["findings"]])
        self.call("propose", "withdraw", note="")
        self.call("propose", "withdraw", note=1)
        self.wait_for_column("counts", withdraw=["2", "0", "2"])
        self.wait_for_words("#banner", "operation “withdraw” has failed")

    def test_operation_takes_two_lines_on_a_phone(self) -> None:
        self.call("propose", "deposit", amount=-1)
        self.call("propose", "withdraw", note="")
        self.log_in("admin")
        self.wait_for_column("buttons", withdraw=["Traceback", "Console"])
        self.change_view(360, 740, False)
        lines = self.browser.run(LINES)
        del lines[LONG_NAME]
        self.assertEqual({"withdraw": 2, "deposit": 2, "release": 2, "balance": 2}, lines)
        for is_dark in False, True:
            self.change_view(360, 740, is_dark)
            self.assert_readable()

    def test_reader_gets_no_traceback_and_sees_different_code(self) -> None:
        self.call("propose", "withdraw", note=MARKUP)
        self.log_in("read")
        self.wait_for_words("#operations", "ValueError")
        self.wait_for_column("buttons", withdraw=[], balance=["Console"])
        self.wait_for_words("#sources", "The nodes run the same code (checksum ")
        self.program.write_text(PROGRAM + "# Edited.\n")
        other = self.follower % 3 + 1
        self.cluster.kill(other)
        self.cluster.start(other)
        self.wait_for_words("#sources", "The nodes run different code")
        self.change_view(360, 900, True)
        self.assert_no_sideways_scroll()
        self.keep_picture("service-sources")

    def test_watched_write_runs_no_handler(self) -> None:
        self.log_in("write", "#/console")
        self.wait_for_words("#motion-offer", "changes no key")
        self.browser.click("#motion-start")
        self.wait_for_words("#motion-words", "from request to response")
        wait_for(lambda: self.browser.text("#motion-step") != "", PATIENCE, "the first step")
        self.keep_picture("service-motion")
        self.assertEqual({0}, {row["calls"] for row in self.cluster.ask(self.leader, "/v1/status")["operations"]})
