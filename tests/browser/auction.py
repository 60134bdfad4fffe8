"""Tests of the example server/machine/examples/auction: its page, on three real nodes that run its service."""

import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import urllib.request
from typing import Any

from cluster import ELECTION_SECONDS, Cluster
from page_case import PageCase
from webdriver import PATIENCE, free_ports, wait_for

ROOT = pathlib.Path(__file__).resolve().parents[2]
TITLE = "<img src=x> & a lamp"
RIVAL = "<b>Bob</b>"
BIDS = "return [...document.querySelectorAll('article li')].map((row) => [...row.children].map((cell) => cell.textContent))"


class Auction(PageCase):
    def setUp(self) -> None:
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        app = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "auction"
        shutil.copytree(ROOT / "server/machine/examples/auction", app, ignore=shutil.ignore_patterns("node_modules"))
        (app / "node_modules").mkdir()
        (app / "node_modules/raftd-client").symlink_to(ROOT / "api/javascript")
        [port] = free_ports(1)
        origin = f"http://127.0.0.1:{port}"
        self.cluster = self.enterContext(Cluster(self.raftd, 3, "--machine", f"exec:node {app}/auction.mjs", "--allow-origin", origin))
        self.leader = wait_for(self.cluster.leader, PATIENCE, "a leader")
        self.followers = [node for node in self.cluster.ports if node != self.leader]

        urls = ",".join(self.cluster.url(node) for node in (self.leader, *self.followers))  # The page talks to the first one.
        server = self.enterContext(subprocess.Popen(["node", app / "serve.mjs", "127.0.0.1", str(port), urls], stdout=subprocess.PIPE))
        self.addCleanup(server.terminate)
        assert server.stdout
        self.assertIn(b"page is at", server.stdout.readline())
        self.browser.take_log("performance")
        self.change_view(1000, 800, False)
        self.browser.go(origin)
        wait_for(lambda: self.browser.run("return document.getElementById('connection').hidden"), PATIENCE, "the first result")

    def post(self, path: str, **request: object) -> Any:
        return self.cluster.ask(self.followers[0], f"/v1/{path}", json.dumps(request).encode())

    def submit(self, form: str, **fields: object) -> None:
        wait_for(lambda: self.browser.run("return !document.querySelector(arguments[0]).disabled", f"{form} button"), PATIENCE, form)
        for name, value in fields.items():
            self.browser.type_into(f"{form} [name={name}]", str(value))
        self.browser.click(f"{form} button")

    def wait_for_bids(self, *bids: tuple[str, int]) -> None:
        self.wait_until_equal([[bidder, str(amount)] for bidder, amount in bids], lambda: self.browser.run(BIDS))

    def read_seconds_left(self) -> int:
        match = re.fullmatch(r"Closes in (\d+) s", self.browser.text("article .status"))
        return int(match[1]) if match else 0

    def list_watched_nodes(self) -> list[str]:
        events = [json.loads(entry["message"])["message"] for entry in self.browser.take_log("performance")]
        urls = [event["params"]["response"]["url"] for event in events if event["method"] == "Network.responseReceived"]
        return [url.split("/v1/")[0] for url in urls if "/v1/query/watch" in url]

    def test_an_auction_closes_once_although_the_leader_dies(self) -> None:
        self.browser.type_into("#bidder", "Ann")
        self.submit("#open", title=TITLE, seconds=10)
        self.submit("article form", amount=5)
        self.wait_for_bids(("Ann", 5))

        self.browser.type_into("article [name=amount]", "6")
        [auction] = self.post("query", op="show")["result"]
        self.post("propose", op="bid", id=auction["id"], bidder=RIVAL, amount=7)
        self.wait_for_bids((RIVAL, 7), ("Ann", 5))
        self.submit("article form")  # The amount that was typed before the rival's bid is still there.
        self.wait_for_words("article output", "bid more than 7")
        self.submit("article form", amount=8)
        self.wait_for_bids(("Ann", 8), (RIVAL, 7), ("Ann", 5))
        last_bid = self.post("propose", op="bid", id=auction["id"], bidder=RIVAL, amount=9)
        self.wait_for_bids((RIVAL, 9), ("Ann", 8), (RIVAL, 7), ("Ann", 5))
        self.assertEqual([self.cluster.url(self.leader)], self.list_watched_nodes())

        wait_for(lambda: self.read_seconds_left() <= ELECTION_SECONDS, PATIENCE, "the last seconds")
        self.cluster.kill(self.leader)
        self.wait_for_words("article .status", f"Sold to {RIVAL} for 9")
        self.wait_for_bids((RIVAL, 9), ("Ann", 8), (RIVAL, 7), ("Ann", 5))
        self.assertEqual(TITLE, self.browser.text("article h2"))
        self.assertFalse(self.browser.run("return document.querySelector('article form').checkVisibility()"))

        self.submit("#open", title="W" * 80, seconds=600)
        self.wait_for_words("article h2", "W" * 80)
        closes = [event for event in self.read_commands_until("W" * 80) if event["command"]["op"] == "close"]
        self.assertEqual(1, len(closes))
        self.assertGreater(closes[0]["term"], last_bid["term"], "the next leader has closed the auction")
        self.assertEqual([0, 9], [self.post("query", op="owed", bidder=bidder)["result"] for bidder in ("Ann", RIVAL)])
        self.check_looks()

    def read_commands_until(self, title: str) -> list[Any]:
        """Returns the events of the committed commands, up to the one that opens the auction with that title."""
        events = []
        with urllib.request.urlopen(self.cluster.url(self.followers[0]) + "/v1/watch?from=1", timeout=PATIENCE) as stream:
            for line in stream:
                if line.startswith(b"data:") and "command" in (event := json.loads(line[5:])):
                    events.append(event)
                    if event["command"].get("title") == title:
                        break
        return events

    def check_looks(self) -> None:
        for width, is_dark in ((1000, False), (360, False), (360, True)):
            self.change_view(width, 800, is_dark)
            self.assert_no_sideways_scroll()
            self.assert_readable()
            self.keep_picture(f"auction-{width}-{'dark' if is_dark else 'light'}")
