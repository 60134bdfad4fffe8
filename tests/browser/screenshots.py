#!/usr/bin/env python3
"""Stages the manual's screenshots with real nodes, and checks that each shows what its caption says.

As a part of the suite, it writes nothing into docs. As a program, it retakes docs/images, with the README's ports and default options.
That needs pngquant, and an idle machine, because the pictures show measured latencies:

    tests/browser/screenshots.py build/raftd
"""

import argparse
import concurrent.futures
import contextlib
import http.client
import json
import math
import pathlib
import random
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.error
from collections.abc import Iterator

sys.dont_write_bytecode = True

from cluster import Cluster  # noqa: E402
from page_case import PageCase  # noqa: E402
from webdriver import PATIENCE, Browser, wait_for  # noqa: E402

ROOT = pathlib.Path(__file__).resolve().parents[2]
README_PORTS = [8001, 8002, 8003]
CHART_SECONDS = 60
WIDTH, SCALE = 1280, 1.5
BANK = f"""
import sys
sys.dont_write_bytecode = True
sys.path.insert(0, {str(ROOT / "api/python")!r})
from raftd.machine import Service
bank = Service("bank")

@bank.command
def deposit(state, account: str):
    state[account] = state.get(account, 0) + 1

@bank.command
def withdraw(state, account: str):
    state[account] -= 1

@bank.query
def balance(state, account: str):
    return state[account]

bank.run()
"""
FIND_HEIGHT = "return Math.round(document.querySelector(arguments[0]).getBoundingClientRect().bottom) + 10"
# Returns the text that is visible in the window.
READ_WINDOW = """
const texts = [], walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
while (walker.nextNode()) {
    const { data, parentElement: owner } = walker.currentNode, { top, bottom } = owner.getBoundingClientRect();
    if (owner.checkVisibility() && top >= 0 && bottom <= innerHeight) texts.push(data);
}
return texts.join("");
"""


def send_requests(port: int, method: str, rate: float, stop: threading.Event) -> None:
    """Sends about `rate` requests a second, in slow waves, until `stop` is set."""
    choices = random.Random(f"{port} {method}")
    begun = due = time.monotonic()
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)) as connection:
        while not stop.wait(due - time.monotonic()):
            body = b"x" * 900 if method == "PUT" else None
            connection.request(method, f"/v1/kv/sessions/{choices.randrange(15_000)}", body)
            connection.getresponse().read()
            due += 1 / (rate * (1 + 0.3 * math.sin((due - begun) / (4 if body else 7))))


@contextlib.contextmanager
def under_load(ports: list[int]) -> Iterator[None]:
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(2 * len(ports)) as pool:
        clients = [pool.submit(send_requests, port, method, rate, stop) for port in ports for method, rate in (("PUT", 60), ("GET", 150))]
        try:
            yield
        finally:
            stop.set()
        for client in clients:
            client.result()


class Screenshots(PageCase):
    is_retaking = False

    def setUp(self) -> None:
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start_cluster(self, *flags: str) -> Cluster:
        """Starts three nodes. In the suite they have free ports, and an election timeout that tolerates a busy machine."""
        if self.is_retaking:
            return self.enterContext(Cluster(self.raftd, 3, *flags, ports=README_PORTS, election=None))
        return self.enterContext(Cluster(self.raftd, 3, *flags))

    def take(self, name: str, end: str | int, *patterns: str) -> None:
        """Takes the page down to `end`, a panel or a height, once that part shows all patterns and all that the caption quotes."""
        [caption] = re.findall(rf"!\[([^]]*)\]\(images/{name}\.png\)", (ROOT / "docs/page.md").read_text(encoding="utf-8"))
        wanted = [*patterns, *map(re.escape, re.findall(r'"([^"]+)"', caption))]

        def list_missing() -> list[str]:
            self.browser.run("scrollTo(0, 0)")
            self.browser.set_view(WIDTH, end if isinstance(end, int) else self.browser.run(FIND_HEIGHT, end), scale=SCALE)
            self.let_draw()
            text = self.browser.run(READ_WINDOW)
            return [pattern for pattern in wanted if not re.search(pattern, text)]

        self.wait_until_equal([], list_missing)
        if self.is_retaking:
            original = self.folder / f"{name}.png"
            self.browser.save_screenshot(original, whole_page=False)
            subprocess.run(["pngquant", "--force", "--nofs", "--strip", "--output", ROOT / "docs/images" / original.name, original], check=True)
        for device, width in ("phone", 360), ("desktop", WIDTH):
            self.change_view(width, 800, False)
            self.assert_no_sideways_scroll()
            self.keep_picture(f"{name}-{device}")

    def test_healthy_cluster_loses_its_leader(self) -> None:
        cluster = self.start_cluster()
        leader = wait_for(cluster.leader, PATIENCE, "a leader")
        followers = [node for node in cluster.ports if node != leader]
        # The page opens before the load begins, because the browser would take the nodes' CPU and raise their latency.
        self.open_page(cluster.url(followers[0]), height=640, place="#/")
        self.browser.set_view(WIDTH, 640, scale=SCALE)
        with under_load([cluster.ports[node] for node in followers]):
            if self.is_retaking:
                time.sleep(CHART_SECONDS)
            self.wait_for_state("fine")
            self.take("healthy", 640, "Served[1-9]", "survives the loss of 1 voter", "committed up to")
            cluster.kill(leader)
            self.take("dead-node", "#doctor", f"Node {leader} is unreachable", f"Start node {leader}")
            self.browser.run("location.hash = '#/timeline'")
            self.take("history", "#failover", f"Node {leader} became unreachable", "requests votes", "no leader for")

    def test_handler_fails(self) -> None:
        program = self.folder / "bank.py"
        program.write_text(BANK)
        cluster = self.start_cluster("--machine", f"exec:{sys.executable} {program}")
        for path, op, count in ("propose", "deposit", 24), ("propose", "withdraw", 9), ("query", "balance", 41):
            for _ in range(count):
                cluster.ask(1, f"/v1/{path}", json.dumps({"op": op, "account": "ann"}).encode())
        with self.assertRaises(urllib.error.HTTPError):
            cluster.ask(1, "/v1/propose", b'{"op":"withdraw","account":"bob"}')
        self.open_page(cluster.url(1), place="#/")
        self.wait_for_words("#hints", "hint")
        self.take("failing-handler", "#operations", "the operation “withdraw” has failed", "KeyError in withdraw")

    def test_key_is_edited_and_write_is_watched(self) -> None:
        cluster = self.start_cluster()
        config = {"workers": 8, "currency": "EUR", "features": {"search": True, "reviews": False}}
        for key, value in {"config": config, "banner": "Free shipping", "stock/apples": 120, "stock/pears": 45, "theme": "blue"}.items():
            cluster.ask(1, "/v1/propose", json.dumps({"op": "put", "key": f"shop/{key}", "value": value}).encode())
        self.open_page(cluster.url(1), place="#/data/shop/config")
        self.take("data", 680, "stock/", "workers", "Save", "Import", "Export")
        config["features"]["search"] = False
        for command in {"op": "delete", "key": "shop/banner"}, {"op": "put", "key": "shop/config", "value": config}:
            cluster.ask(1, "/v1/propose", json.dumps(command).encode())
        self.open_page(cluster.url(1), place="#/data/shop/?changes")
        self.take("changes", 800, "search", "Revert the folder to before this")
        self.open_page(cluster.url(1), place="#/console")
        self.wait_for_words("#motion-start", "Watch a write")
        self.browser.click("#motion-start")
        self.wait_for_words("#motion-words", "from request to response")
        if self.is_retaking:
            self.wait_for_words("#motion-again", "Play again")
        self.take("console", "main", "curl", "majority: 2 of 3")


def main() -> int:
    parser = argparse.ArgumentParser(description="Retake the screenshots in docs/images.")
    parser.add_argument("raftd", help="the program")
    parser.add_argument("--pictures", type=pathlib.Path, help="an existing directory for the whole pages, at desktop and phone width")
    options = parser.parse_args()
    for port in README_PORTS:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                parser.error(f"port {port} is in use; stop the cluster that runs there")
    Screenshots.raftd, Screenshots.pictures, Screenshots.is_retaking = options.raftd, options.pictures, True
    with Browser() as Screenshots.browser:
        result = unittest.TextTestRunner().run(unittest.defaultTestLoader.loadTestsFromTestCase(Screenshots))
    return 0 if result.wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main())
