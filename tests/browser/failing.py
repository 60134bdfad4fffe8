"""Tests of the verdict while the clients of real nodes fail, and that `raftctl doctor` agrees with it."""

import contextlib
import http.client
import itertools
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading

from cluster import Cluster
from page_case import PageCase
from webdriver import PATIENCE, wait_for

ADMIN, READ = "t0ken-of-the-role-admin", "t0ken-of-the-role-read"
# In memory, the doctor finds no slow disk on a busy host. In a small file system it would find a full one.
MEMORY = "/dev/shm" if os.access("/dev/shm", os.W_OK) and shutil.disk_usage("/dev/shm").free > 4 << 30 else None
PUT = ("PUT", "/v1/kv/key", b"1")
FINE = "^All 3 nodes are up\n"
ALL_FAIL = "^The nodes are up, but all requests fail\n"
# A few may succeed, and after some have, the verdict does not return to "all" at once.
MOST_FAIL = "(all|most) requests fail"
IDLE, SERVING = "0/s 0/s", "[1-9][0-9.,]*/s 0/s"
CAUSES = "return [...document.querySelectorAll('.cause summary > :last-child')].map((one) => one.textContent)"


class FailingClients(PageCase):
    """Each test starts one cluster, and takes it through several states."""

    def start(self, size, *flags, tokens=False):
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        self.token = ADMIN if tokens else ""
        if tokens:
            file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "tokens"
            file.touch(0o600)
            file.write_text(f"admin {ADMIN}\nread {READ}\npeer t0ken-of-the-role-peer\n", encoding="ascii")
            flags += ("--token-file", str(file))
        self.cluster = self.enterContext(Cluster(self.raftd, size, *flags, token=self.token, parent=MEMORY))
        self.own = wait_for(self.cluster.leader, PATIENCE, "a leader")
        self.url = self.cluster.url(self.own)
        self.open_page(place="#/", height=720)
        if tokens:
            self.browser.type_into("#token", READ)
            self.browser.click("#token-form button.primary")
        self.wait_for_verdict("^(The only node is|All 3 nodes are) up")
        self.wait_for_rates(IDLE)

    def tearDown(self):
        super().tearDown()
        self.browser.take_log("browser")

    def request(self, connection, method, path, body, headers=None):
        with contextlib.suppress(OSError, http.client.HTTPException):  # A node may close the connection before the body is sent.
            connection.request(method, path, body, {**self.cluster.headers, **(headers or {})})
            return connection.getresponse().read()
        connection.close()

    def connect(self, node_id):
        return contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.cluster.ports[node_id], timeout=PATIENCE))

    @contextlib.contextmanager
    def sending(self, method, path, body, headers=None, clients=3, pause=0.05, nodes=None):
        """Repeats a request from several connections, to all nodes. A number replaces {} in the path."""
        stop, numbers = threading.Event(), itertools.count()

        def repeat(node_id):
            with self.connect(node_id) as connection:
                while not stop.wait(pause):
                    self.request(connection, method, path.format(next(numbers)), body, headers)

        targets = itertools.islice(itertools.cycle(nodes or self.cluster.ports), clients)
        threads = [threading.Thread(target=repeat, args=(node_id,)) for node_id in targets]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.join()

    def wait_for_verdict(self, pattern):
        wait_for(lambda: re.search(pattern, self.verdict()), PATIENCE, lambda: f"{pattern}, not {self.verdict()!r}")

    def wait_for_rates(self, pattern):
        """Waits for the rates of served and of failed requests."""
        script = "return [...document.querySelectorAll('#glance-rate b')].map((one) => one.textContent).join(' ')"
        rates = lambda: self.browser.run(script)  # noqa: E731
        wait_for(lambda: re.fullmatch(pattern, rates()), PATIENCE, lambda: f"{pattern}, not {rates()!r}")

    def wait_for_causes(self, pattern):
        causes = lambda: "\n".join(self.browser.run(CAUSES))  # noqa: E731
        wait_for(lambda: re.fullmatch(pattern, causes()), PATIENCE, lambda: f"{pattern}, not {causes()!r}")

    def run_doctor(self):
        return self.run_raftctl("doctor")

    def run_raftctl(self, *arguments):
        raftctl = pathlib.Path(self.raftd).resolve().parent / "raftctl"
        done = subprocess.run([raftctl, "--endpoints", self.url, *arguments], env={"RAFTCTL_TOKEN": self.token} if self.token else {},
                              capture_output=True, text=True, check=False, timeout=PATIENCE)
        return done.returncode, done.stdout

    def assert_failing(self, cause, verdict=ALL_FAIL):
        status, reason = cause.split(", ")
        self.wait_for_verdict(rf"(?s){verdict}.* failing for [0-9]+ s with status {status} \({reason}\)")
        self.assertEqual("bad", self.browser.run("return document.getElementById('banner').dataset.tone"))
        code, report = self.run_doctor()
        self.assertNotEqual(0, code)
        self.assertRegex(report, f"{MOST_FAIL}: {cause}, for [0-9]+ s")

    def keep_pictures(self, name):
        for width, height, dark in ((1280, 720, True), (390, 844, False), (1280, 720, False)) if self.pictures else ():
            self.change_view(width, height, dark)
            self.keep_picture(f"clients-{name}-{width}-{'dark' if dark else 'light'}")

    def test_each_kind_of_rejected_request_is_named(self):
        self.start(3, tokens=True)
        for cause, request in (
            ("401, unknown token", (*PUT, {"Authorization": "Bearer wrong"})),
            ("403, permission denied", (*PUT, {"Authorization": f"Bearer {READ}"})),
            ("400, not JSON", ("POST", "/v1/propose", b"{op:put")),
            ("422, rejected by the state machine", ("POST", "/v1/propose", b'{"op":"nope"}')),
            ("413, too large", ("PUT", "/v1/kv/key", b"1" * 1_100_000)),
        ):
            with self.subTest(cause), self.sending(*request, pause=0.1):
                self.assert_failing(cause)
                wait_for(lambda: f"All requests fail: {cause}" in self.browser.text("#findings"), PATIENCE, "the finding")
                self.wait_for_causes("(Give the clients|Correct the client|If the application|Send smaller).*")
                self.assertNotRegex(self.browser.text("#findings"), "audit|password|a user")
                self.assertEqual(["0/s", "–"], [self.browser.text(f"#glance-{chart} b") for chart in ("rate", "latency")])
                self.keep_pictures(cause[:3])
        self.browser.click("#glance-rate button")
        self.assertEqual({"401", "403", "400", "422", "413"}, {row["Response"][:3] for row in self.rows("failures")})
        self.keep_pictures("codes")

    def test_the_data_tab_a_backup_and_the_start_of_a_watch_are_not_clients(self):
        self.start(1)
        self.cluster.ask(1, "/v1/propose", b'{"op":"set","key":"number","value":5}')
        self.cluster.ask(1, "/v1/propose", b'{"op":"set","key":"text","value":"5"}')
        self.cluster.ask(1, "/v1/propose", rb'{"op":"set","key":"with quotes","value":"\"5\""}')
        self.open_page(place="#/data/text")
        values = "return [...document.querySelectorAll('.piece .cell-value')].map((one) => one.textContent)"
        self.wait_until_equal(["5", '"5"', r'"\"5\""'], lambda: self.browser.run(values))
        self.assertEqual(0, self.run_raftctl("snapshot", "save", self.cluster.folder / "backup")[0])
        self.keep_pictures("data")
        self.browser.click("#places a")
        self.wait_for_rates(IDLE)
        status = self.cluster.ask(1, "/v1/status")
        self.assertEqual((3, 0, 0), (status["clients"]["served"], status["clients"]["failed"], status["sample"]["reads"]))
        with self.sending(*PUT):
            self.assertEqual(0, self.run_raftctl("watch", "--count", "1")[0])
        self.assertEqual(0, self.cluster.ask(1, "/v1/status")["clients"]["failed"])

    def test_the_requests_of_a_dead_node_stay_in_the_chart_or_are_marked_as_missing(self):
        def has_requests():
            return not re.search("at most 0/s|No data", self.browser.run("return document.querySelector('#glance-rate svg').ariaLabel"))

        self.start(3)
        other = self.own % 3 + 1
        with self.sending(*PUT, nodes=[other]):
            wait_for(has_requests, PATIENCE, "requests in the chart")
        self.cluster.kill(other)
        self.wait_for_words('#nodes [data-role="unreachable"] .absence', "for ")
        self.cluster.start(other)
        self.wait_for_verdict("^All 3 nodes are up")
        wait_for(lambda: self.browser.text("#time-list").count(f"node {other} started") > 1, PATIENCE, "the record of the new process")
        self.let_draw()
        self.assertEqual((True, ""), (has_requests(), self.browser.text("#glance-gaps")))
        self.open_page(place="?minutes=5#/")
        self.wait_for_words("#glance-gaps", f"The charts omit the requests to node {other} before ")
        self.cluster.kill(other)
        self.open_page(place="#/")
        self.wait_for_words("#glance-gaps", f"The charts omit the requests to node {other}")
        self.keep_pictures("share")

    def test_a_new_leader_does_not_restart_the_silence_of_a_dead_node(self):
        def read_silence():
            count, unit = re.search(r"for at least (\d+) (s|min)", self.browser.text('#nodes [data-key="3"]')).groups()
            return int(count) * (60 if unit == "min" else 1)

        self.start(3)
        self.browser.go("about:blank")
        for node_id in (3, 2, 1):
            self.cluster.kill(node_id)
        self.cluster.start(1)
        self.open_page(self.cluster.url(1), place="?minutes=5#/")
        self.wait_for_words("#glance-latency", "No data for this period")
        wait_for(lambda: read_silence() >= 5, PATIENCE, "some seconds of silence")
        self.cluster.start(2)
        wait_for(lambda: "node 3 is unreachable" in self.browser.text("#time-list"), PATIENCE, lambda: self.browser.text("#time-list"))
        self.wait_for_causes("Start node 3 if stopped. To check, run on its machine: ps -f -C raftd")
        self.wait_for_pictures(10)
        self.assertGreater(read_silence(), 5)
        self.wait_for_words("#glance-gaps", "The charts omit the requests to node 3, and those to nodes 1 and 2 before ")
        self.keep_pictures("silence")

    def test_a_full_quota_without_clients_has_a_duration_and_a_remedy(self):
        self.start(1, "--max-state-bytes", "1MiB")
        with self.connect(1) as connection:
            for number in range(4):
                self.request(connection, "PUT", f"/v1/kv/{number}", b"1" * 300_000)
        self.wait_for_verdict("^The storage is full\nThis began (at least )?[0-9]+ s ago: ")
        self.wait_for_words(".cause summary", "Delete data; or give each node more memory")

    def test_a_share_of_invalid_commands_is_a_hint(self):
        self.start(3)
        self.enterContext(self.sending(*PUT))
        self.wait_for_rates(SERVING)
        self.wait_for_state("fine")
        self.browser.run("const { dataset } = document.getElementById('banner'); window.states = new Set();"
                         "setInterval(() => states.add(dataset.state), 20)")
        with self.sending("POST", "/v1/propose", b'{"op":"nope"}', clients=1, pause=0.2, nodes=[self.own]):
            wait_for(lambda: "some requests fail: 422" in self.run_doctor()[1], PATIENCE, "the doctor reports the errors")
            self.assertEqual(0, self.run_doctor()[0])
            wait_for(lambda: "1 hint" in self.browser.text("body"), PATIENCE, "the page has the hint")
            self.wait_for_rates(r"\S+ (?!0/s)\S+")
            self.wait_for_verdict(FINE)
            self.assertTrue(self.browser.run("return document.getElementById('doctor').hidden"))
        wait_for(lambda: self.browser.run("return document.getElementById('hints').hidden"), PATIENCE, "the end of the hint")
        self.wait_for_pictures(3)
        self.assertEqual(["fine"], self.browser.run("return [...states]"))

    def test_stray_requests_are_no_alarm_but_a_wrong_host_and_timeouts_are(self):
        self.start(3)
        self.wait_for_state("fine")
        self.record_headlines()
        with self.sending(*PUT), self.sending("GET", "/v1/kv/missing", None), self.sending(*PUT, {"If-None-Match": "*"}):
            self.wait_for_rates(SERVING)
            with self.connect(self.own) as connection:
                for request in (("GET", "/wp-login.php", None), ("GET", "/.env", None), ("POST", "/v1/propose", b"<?php")):
                    self.request(connection, *request)
            self.wait_for_rates(r"\S+ 0\.[0-9]/s")
            self.assertEqual(0, self.run_doctor()[0])
            self.wait_for_rates(SERVING)
            self.keep_pictures("fine")
        self.assertEqual(["All 3 nodes are up"], self.browser.run("return window.headlines"))
        with self.sending(*PUT, {"Host": "db.example.com"}):
            self.assert_failing("421, unknown host name")
        followers = [node_id for node_id in self.cluster.ports if node_id != self.own]
        # A large value makes sure that the write takes longer than its timeout on any machine.
        with self.sending("PUT", "/v1/kv/key?timeout=1ms", b"1" * 500_000, pause=0.2, nodes=followers):
            self.assert_failing("504, timed out", f"^The nodes are up, but {MOST_FAIL}")

    def test_inserts_that_break_a_constraint_are_no_writes(self):
        self.start(1, "--machine", str(pathlib.Path(self.raftd).resolve().parent / "machines" / "sqlite.so"))
        insert = json.dumps({"sql": "INSERT INTO t VALUES (1)"}).encode()
        for command in (b'{"sql":"CREATE TABLE t(a UNIQUE)"}', insert):
            self.cluster.ask(1, "/v1/propose", command)
        with self.sending("POST", "/v1/propose", insert):
            self.assert_failing("422, rejected by the state machine")
            self.assertEqual(["0/s", "–"], [self.browser.text(f"#glance-{chart} b") for chart in ("rate", "latency")])

    def test_puts_with_an_unknown_lease_are_no_writes(self):
        self.start(1, "--machine", "etcd")
        with self.sending("POST", "/v3/kv/put", b'{"key":"YQ==","lease":7}'):
            self.assert_failing("404, unknown lease")
            self.assertEqual(["0/s", "–"], [self.browser.text(f"#glance-{chart} b") for chart in ("rate", "latency")])

    def test_overload_is_one_cause_and_so_is_a_lost_majority(self):
        self.start(3, "--max-queued-commands", "2")
        with self.sending(*PUT, clients=48, pause=0):
            self.wait_for_verdict("^The nodes are up, but (most|some) requests fail\n.* 429 .overloaded")
            self.wait_for_causes("Send fewer requests at once.*")
            wait_for(lambda: "has hit the limit queue" in self.browser.text(".cause"), PATIENCE, "the limit within that cause")
            self.assertIn("requests fail: 429, overloaded", self.run_doctor()[1])
            self.keep_pictures("overload")
        first, second = [node_id for node_id in self.cluster.ports if node_id != self.own]
        with self.sending("PUT", "/v1/kv/key?timeout=100ms", b"1", clients=1, nodes=[self.own]):
            self.cluster.kill(first)
            self.wait_for_verdict(f"^Node {first} is unreachable")
            self.wait_for_words("#findings", f"Start node {first} if stopped")
            self.assertNotRegex(self.browser.text("#doctor"), "DELETE|--replace|Replace")
            self.keep_pictures("missing")
            self.cluster.kill(second)
            self.wait_for_verdict("^The cluster has lost its majority, as seen from here\nThis node has had no majority for (at least )?[0-9]+ s")
            self.wait_for_rates(r"0/s (?!0/s)\S+")
            self.wait_until_equal("–", lambda: self.browser.text("#glance-latency b"))
            self.wait_for_causes(rf"Start one of the stopped voters \(node {first}, node {second}\): .*")
            self.assertEqual(2, self.browser.text("#nodes").count("unreachablefor "))
            self.browser.click(".cause summary")
            self.keep_pictures("majority")

    def test_a_quota_that_expiring_keys_free_again_and_again_does_not_flicker(self):
        self.start(3, "--max-state-bytes", "1MiB")
        with self.sending("PUT", "/v1/kv/key-{}?ttl=1s", b"1" * 100_000):
            self.wait_for_verdict(f"^The storage is full, and {MOST_FAIL}")
            self.assertRegex(self.run_doctor()[1], f"{MOST_FAIL}: 507, storage full")
            self.wait_for_causes("Delete data, or raise the quota.*")
            self.browser.click(".cause summary")
            self.browser.run("window.cause = document.querySelector('.cause')")
            self.record_headlines()
            count_served = lambda: sum(self.cluster.ask(node_id, "/v1/status")["clients"]["served"] for node_id in self.cluster.ports)  # noqa: E731
            before = count_served()
            wait_for(lambda: count_served() > before + 44, PATIENCE, "that the quota was freed and filled four times")
            self.assertEqual(["The storage is full, and most requests fail"], self.browser.run("return window.headlines"))
            self.assertTrue(self.browser.run("return cause.isConnected && cause.open"))
            self.keep_pictures("quota")
        self.wait_for_verdict(FINE)
        self.wait_for_state("fine")
        self.assertEqual(0, self.run_doctor()[0])
