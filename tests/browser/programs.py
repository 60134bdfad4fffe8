"""Tests of the page and the doctor with a program as the state machine: its operations, and its failures."""

import json
import pathlib
import re
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

from cluster import Cluster
from page_case import PageCase
from webdriver import PATIENCE, wait_for

# Crashes on a command without an amount, after printing the command where a response belongs.
PROGRAM = """
import json, sys
total = 0
operations = {"commands": [{"op": "<b>add</b>", "amount": 12345678901234567890}, {"op": "<b>add</b>", "amount": -1}], "queries": [None]}
while size := sys.stdin.buffer.readline():
    request = json.loads(sys.stdin.buffer.read(int(size) + 1))
    if request["do"] == "apply":
        if "amount" not in request["command"]:
            print(request["command"], flush=True)
        total += request["command"]["amount"]
    total = request.get("snapshot", total)
    responses = {"hello": {"name": "sum", "version": 1, "operations": operations}, "snapshot": {"snapshot": total}, "restore": {"restored": True}}
    text = json.dumps(responses.get(request["do"], {"result": total}))
    print(len(text), text, sep="\\n", flush=True)
"""
SECRET = "<b>card 12345678901234</b>"
LABELS = "return [...document.querySelectorAll('#console-examples button')].map((one) => one.textContent)"


class Programs(PageCase):
    def start_cluster(self, size: int, *flags: str, token: str | None = None) -> Cluster:
        return self.enterContext(Cluster(self.raftd, size, "--machine", f"exec:{sys.executable} {self.program}", *flags, token=token))

    def setUp(self) -> None:
        super().setUp()
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        self.program = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "sum.py"
        self.program.write_text(PROGRAM)

    def halt_nodes(self, cluster: Cluster) -> int:
        """Proposes a command that halts all nodes. Returns its index."""
        with self.assertRaises(urllib.error.HTTPError):
            cluster.ask(cluster.leader(), "/v1/propose?timeout=2s", json.dumps(SECRET).encode())
        wait_for(lambda: all(cluster.ask(node, "/v1/status").get("halted") for node in cluster.ports), PATIENCE, "all nodes halt")
        return int(cluster.ask(1, "/v1/status")["halted_at"])

    def test_console_offers_the_operations_of_the_running_program(self) -> None:
        cluster = self.start_cluster(1)
        self.open_page(cluster.url(1), place="#/console")
        self.wait_until_equal(["<b>add</b>"] * 2, lambda: self.browser.run(LABELS))
        self.browser.click("#console-send")
        self.wait_for_words("#console pre", "12345678901234567890")
        self.keep_picture("operations")
        self.browser.click("#query")
        self.assertEqual(["null"], self.browser.run(LABELS))

        cluster.kill(1)
        self.program.write_text(PROGRAM.replace("[None]", '[{"op": "total"}]'))
        cluster.start(1)
        self.wait_until_equal(["total"], lambda: self.browser.run(LABELS))

    def test_halted_nodes_show_entry_error_and_way_out(self) -> None:
        cluster = self.start_cluster(3)
        self.open_page(cluster.url(1), place="#/")
        index = self.halt_nodes(cluster)
        self.wait_for_words("#headline", "All 3 nodes are halted")
        self.wait_for_words("#sentence", f"fails at entry {index}.")
        self.wait_for_words("#machine-error", SECRET)
        self.wait_for_words(".cause summary", "Fix the state machine, and restart the nodes")
        self.assertEqual("bad", self.browser.run("return document.getElementById('banner').dataset.tone"))
        self.browser.click(".cause summary")
        self.browser.click(".evidence summary")
        self.wait_for_words(".finding", SECRET)
        self.keep_picture("halted")
        entry = subprocess.run(self.browser.text(".finding code").split(), capture_output=True, check=True, text=True).stdout
        self.assertIn(SECRET, entry)

    def test_an_outage_lasts_until_a_node_is_ready(self) -> None:
        versioned = PROGRAM.replace('"version": 1', '"version": 1, "machine_version": "first"')
        self.program.write_text(versioned)
        cluster = self.start_cluster(3)
        cluster.ask(cluster.leader(), "/v1/propose", b'{"amount":5}')
        self.open_page(cluster.url(1))

        def crash_and_start(program: str) -> None:
            for node in cluster.ports:
                cluster.kill(node)
            self.program.write_text(program)
            for node in cluster.ports:
                cluster.start(node)

        cluster.processes.election = "1s"  # Suspended nodes elect a leader only after six timeouts.
        crash_and_start(versioned.replace('"first"', '"second"'))
        self.wait_for_words('#banner[data-tone="bad"]', "No node is ready")
        self.wait_for_words("#sentence", "the version of the state machine has changed")
        self.wait_for_words("#recent", "No node has been ready since then")
        self.wait_for_words("#time-list", "Downtime: all 3 voters were down")
        durations: set[str] = set()

        def has_lasted() -> bool:  # The first duration already includes the time without a leader.
            durations.update(re.findall(r"\d+ s", self.browser.text("#sentence"))[:1])
            return len(durations) > 4

        wait_for(has_lasted, PATIENCE, "a duration beyond that of a start")
        self.assertNotRegex(self.browser.text("body"), "urvives the loss|Outage ends")
        self.keep_picture("none-ready")
        crash_and_start(versioned)
        self.wait_for_words("#sentence", "survives the loss of 1 voter")
        self.wait_for_words("#time-list", "no node was ready for at least")
        self.wait_for_words("#time-list", "Outage ends")

    def test_error_needs_permission_to_read_everything(self) -> None:
        admin, limited = "admin-0123456789abcdef", "limited-0123456789abcdef"
        tokens = self.program.with_name("tokens")
        tokens.touch(0o600)
        tokens.write_text(f"peer peer-0123456789abcdef\nadmin {admin}\nread:own/ {limited}\n")
        cluster = self.start_cluster(3, "--token-file", str(tokens), token=admin)
        self.halt_nodes(cluster)
        for path in ("/v1/status", "/v1/cluster", "/v1/cluster/watch", "/v1/doctor"):
            self.assertIn(SECRET, fetch_text(cluster.url(1) + path, admin), path)
            self.assertNotIn(SECRET, fetch_text(cluster.url(1) + path, limited), path)
        self.assertTrue(json.loads(fetch_text(cluster.url(1) + "/v1/status", limited))["halted"])
        for path in ("/readyz", "/v1/events", "/metrics", "/v1/query?q=null"):
            self.assertNotIn(SECRET, fetch_text(cluster.url(1) + path, limited), path)


def fetch_text(url: str, token: str) -> str:
    """Returns the body of a response with any status, or the first event of a stream."""
    try:
        response = urllib.request.urlopen(urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"}), timeout=PATIENCE)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        body: bytes = next(line for line in response if line.startswith(b"data:")) if url.endswith("/watch") else response.read()
    return body.decode()
