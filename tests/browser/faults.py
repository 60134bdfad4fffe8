"""What the page shows while nodes of a real cluster die, pause, come back and join."""

import http.client
import json
import re
import shlex
import threading
import time

from accessible import find_axe, violations
from cluster import ELECTION_SECONDS, Cluster
from page_case import PageCase
from webdriver import PATIENCE, free_ports, wait_for

# So many pictures after its last answer, five a second, a node that is gone is shown so. Busy machines draw fewer.
PICTURES_UNTIL_GONE = 12
PUT = '{"op":"put","key":"a","value":1}'

# Returns how far a chart's line rises above the base line, or -1 if it has no point.
LINE_HEIGHT = """
const line = document.querySelector(arguments[0]);
const readYs = (path) => path.getAttribute("d").split(/[ML]/).slice(1).map((point) => parseFloat(point.split(" ")[1]));
return line ? Math.max(-1, ...readYs(line).map((y) => readYs(line.parentNode.querySelector(".base"))[0] - y)) : -1;
"""


class ClusterPage(PageCase):
    """Three nodes for each test; `raftd` is the program."""

    size = 3
    flags = ()
    place = "#/all"

    def setUp(self):
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        self.cluster = Cluster(self.raftd, self.size, *self.flags).__enter__()
        self.addCleanup(self.cluster.__exit__)
        self.leader = wait_for(self.cluster.leader, PATIENCE, "a leader")
        self.followers = [node_id for node_id in self.cluster.ports if node_id != self.leader]
        self.url = self.cluster.url(self.followers[0])
        self.open_page(self.url, place=self.place)

    def role(self, node_id):
        return next((row["role"] for row in self.rows() if row["key"] == node_id), None)

    def events(self):
        return self.browser.run("return [...document.querySelectorAll('#time-list li')].map((item) => item.textContent)")

    def await_event(self, words):
        return wait_for(lambda: next((event for event in self.events() if words in event), None), PATIENCE, lambda: f"{words} in {self.events()}")


class FaultyCluster(ClusterPage):
    def lane(self, node_id):
        """What the log view shows of a node."""
        return self.browser.run(
            "const row = document.querySelector(`#nodes tr[data-key='${arguments[0]}']`);"
            "return row && { state: row.dataset.state, lag: row.querySelector('.column-lag span').textContent,"
            " commit: row.querySelector('.committed')?.textContent,"
            " runs: row.querySelectorAll('.cells').length, conflicts: row.querySelectorAll('.conflict').length }", node_id,
        )

    def wait_until_gone(self, node_id, end):
        """end: what happens to it."""
        self.browser.run(  # Pictures that wait for the same frame are one, and those before the end do not count.
            "const row = document.querySelector(`#nodes tr[data-key='${arguments[0]}']`), frame = requestAnimationFrame; window.drawn = [];"
            "window.requestAnimationFrame = (draw) => frame(() => { draw(); if (row.dataset.role !== 'unreachable') drawn.push(Date.now()); })",
            node_id)
        end(node_id)
        ended = 1000 * time.time()
        self.wait_until_equal("unreachable", lambda: self.role(node_id))
        self.assertLess(sum(at > ended for at in self.browser.run("return window.drawn")), PICTURES_UNTIL_GONE)

    def test_a_leader_that_is_killed_is_seen_and_so_is_the_next_without_a_reload(self):
        self.wait_until_equal([self.leader], self.leaders)
        self.browser.run("window.same = true")
        self.wait_until_gone(self.leader, self.cluster.kill)
        [leader] = wait_for(self.leaders, PATIENCE, "the new leader")
        self.assertTrue(self.browser.run("return window.same"))
        self.await_event(f"node {leader} leads in term ")
        loss = f"node {self.leader} becomes unreachable"
        wait_for(lambda: re.search(f"node {leader} leads in term.*{loss}", str(self.events())), PATIENCE, lambda: f"newest first: {self.events()}")
        self.wait_for_state("unreachable")
        self.assert_quiet_console()

    def test_the_charts_of_a_page_that_is_opened_later_show_what_was_before(self):
        own = next(node_id for node_id in self.cluster.ports if node_id != self.cluster.leader())
        self.open_page(self.cluster.url(own), place="")
        self.wait_for_words("#invitation a[href='#/console']", "Watch a write")
        self.browser.go("about:blank")
        looks = lambda node_id: self.cluster.ask(node_id, "/v1/events")["samples"]["commit_index"]  # noqa: E731
        wait_for(lambda: all(looks(node_id)[-1:] > [0] for node_id in self.cluster.ports), PATIENCE, "a look before")
        self.cluster.propose(self.cluster.leader(), 200, 10)
        self.cluster.ask(own, "/v1/query", b'{"op":"count"}')
        told = self.cluster.ask(self.cluster.leader(), "/v1/status")["commit_index"]
        wait_for(lambda: min(looks(own)[-2:]) >= told, PATIENCE, "two looks at all of it")
        self.open_page(self.cluster.url(own), place="")
        # The axis of latencies is logarithmic, so a value can lie on its base line.
        for line, least in (("rate .line-0", 1), ("latency .line-0", 0), ("latency .line-1", 0), ("state .line-0", 1)):
            wait_for(lambda: self.browser.run(LINE_HEIGHT, f"#glance-{line}") >= least, PATIENCE, f"the line {line}")  # noqa: B023
        self.wait_for_words("#glance-state .quota", "quota")
        self.wait_until_equal(False, lambda: self.browser.run("return document.getElementById('invitation').checkVisibility()"))
        self.browser.click("#places [href='#/timeline']")
        self.wait_until_equal("50", lambda: self.browser.text("#chart-keys b"))
        for chart in ("keys", "log"):
            self.assertGreaterEqual(self.browser.run(LINE_HEIGHT, f"#chart-{chart} .line-0"), 1, chart)

    def test_a_follower_that_pauses_lags_and_is_repaired_when_it_goes_on(self):
        paused = self.followers[1]
        self.cluster.propose(self.leader, 5)
        last = self.cluster.ask(self.leader, "/v1/status")["last_index"]
        self.wait_until_equal(f"committed up to {last}", lambda: self.lane(paused)["commit"])
        self.wait_until_gone(paused, self.cluster.pause)
        self.assertEqual("silent", self.lane(paused)["state"])
        self.cluster.propose(self.leader, 12)
        wait_for(lambda: self.lane(paused)["lag"] == "12 entries behind", PATIENCE, "that it lags")
        self.keep_picture("paused")
        self.cluster.go_on(paused)
        wait_for(lambda: self.lane(paused)["state"] == "fine", PATIENCE, "that it is repaired")
        self.await_event(f"node {paused} is reachable again")
        self.assert_quiet_console()

    def test_a_node_that_was_frozen_does_not_say_that_its_disk_stalled(self):
        frozen = self.followers[1]
        for _ in range(3):
            last = lambda: self.cluster.ask(frozen, "/v1/status")["last_index"]  # noqa: E731
            before = last()
            load = threading.Thread(target=self.cluster.propose, args=(self.leader, 10000, 1000))
            load.start()
            wait_for(lambda: last() > before, PATIENCE, "that it writes")  # noqa: B023
            self.cluster.pause(frozen)
            time.sleep(ELECTION_SECONDS + 0.5)  # Longer than a write may take.
            load.join()
            self.wait_until_equal("unreachable", lambda: self.role(frozen))
            self.cluster.go_on(frozen)
            self.wait_until_equal("follower", lambda: self.role(frozen))
            committed = self.cluster.ask(self.leader, "/v1/status")["commit_index"]
            wait_for(lambda: last() >= committed, PATIENCE, "that it has caught up")  # noqa: B023
        self.await_event(f"node {frozen} is reachable again")
        self.assertNotIn("disk_stalled", [event["kind"] for event in self.cluster.ask(frozen, "/v1/events")["events"]])
        self.assertEqual([], [event for event in self.events() if f"node {frozen} has a stalled disk" in event])
        self.assertNotIn("disk", self.browser.text("#headline"))

    def test_a_leader_whose_entries_nobody_else_has_comes_back_and_all_logs_look_alike(self):
        old = self.leader
        self.cluster.propose(old, 3)
        stuck = http.client.HTTPConnection("127.0.0.1", self.cluster.ports[old])
        self.addCleanup(stuck.close)
        stuck.connect()  # In advance: the commands must arrive before it steps down.
        for node_id in self.followers:
            self.cluster.pause(node_id)
        stuck.request("POST", "/v1/propose?timeout=2s", b'{"op":"put","key":"lost","value":1}\n' * 4, {"Content-Type": "application/x-ndjson"})
        status = lambda: self.cluster.ask(old, "/v1/status")  # noqa: E731
        wait_for(lambda: status()["last_index"] >= status()["commit_index"] + 4, PATIENCE, "entries that only the old leader has")
        wait_for(lambda: status()["role"] != "leader", PATIENCE, "that it steps down")
        self.cluster.pause(old)
        for node_id in self.followers:
            self.cluster.go_on(node_id)
        wait_for(lambda: self.cluster.leader(self.followers) in self.followers, PATIENCE, "the next leader")
        self.cluster.propose(self.followers[0], 2)
        self.open_page()
        self.cluster.go_on(old)
        wait_for(lambda: self.lane(old)["state"] == "fine", PATIENCE, "that it is repaired")
        terms = lambda: {json.dumps(self.cluster.ask(node_id, "/v1/status")["log_terms"]) for node_id in self.cluster.ports}  # noqa: E731
        wait_for(lambda: len(terms()) == 1, PATIENCE, lambda: f"the same terms in all logs, not {terms()}")
        self.assert_quiet_console()

    def test_the_pages_own_node_dies_the_others_are_offered_and_it_comes_back_by_itself(self):
        own = self.followers[0]
        self.cluster.kill(own)
        self.wait_for_state("silent")
        self.assertEqual(f"Node {own} is unreachable", self.browser.text("#headline"))
        links = self.browser.run("return [...document.querySelectorAll('#others a')].map((link) => link.href)")
        self.assertEqual(sorted(self.cluster.url(node_id) + "/#/all" for node_id in self.cluster.ports if node_id != own), sorted(links))
        self.cluster.start(own)
        self.wait_for_state("fine")
        self.browser.take_log("browser")

    def test_the_page_of_a_dead_node_goes_over_to_a_living_members_when_nobody_selects_anything(self):
        own, dead, living = self.followers[0], self.leader, self.followers[1]
        self.open_page(place="#/data/users/7")
        self.browser.run("getSelection().selectAllChildren(document.getElementById('data-title'))")
        self.cluster.kill(own)
        self.cluster.kill(dead)
        self.be_silent_for_long()
        self.assertIn("This page stays open", self.browser.text("#sentence"))
        self.assertEqual(f"{self.url}/#/data/users/7", self.href())
        self.browser.run("getSelection().removeAllRanges()")
        wait_for(lambda: self.href() == f"{self.cluster.url(living)}/#/data/users/7", PATIENCE, "the page of the only one that lives")
        self.wait_for_state("majority-lost")
        self.browser.take_log("browser")

    def test_the_page_of_a_dead_node_stays_while_something_is_written_and_not_sent(self):
        self.browser.type_into("#console textarea", PUT)
        self.browser.run("document.activeElement.blur()")
        self.cluster.kill(self.followers[0])
        self.be_silent_for_long()
        self.assertIn("This page stays open", self.browser.text("#sentence"))
        self.browser.click("#console .primary")  # Nor is it left while nobody knows what became of it.
        wait_for(lambda: self.browser.text("#console .outcome").startswith("no response"), PATIENCE, "that there is no answer")
        said = self.browser.text("#sentence")
        wait_for(lambda: self.browser.text("#sentence") != said, PATIENCE, "that the page has looked again")
        self.assertIn("This page stays open", self.browser.text("#sentence"))
        self.assertEqual([f"{self.url}/#/all", PUT], [self.href(), self.browser.run("return document.querySelector('#console textarea').value")])
        self.browser.take_log("browser")

    def test_the_page_of_a_dead_node_stays_if_nobody_answers(self):
        self.assertTrue(self.send("propose", PUT)["outcome"].startswith("200 OK"))  # What was taken keeps nobody here.
        for node_id in self.cluster.ports:
            self.cluster.kill(node_id)
        self.browser.run("document.activeElement.blur()")
        self.be_silent_for_long()
        wait_for(lambda: "No other node responds" in self.browser.text("#sentence"), PATIENCE, "that it has asked")
        self.assertEqual(f"{self.url}/#/all", self.href())
        self.browser.take_log("browser")

    def test_a_fourth_node_is_started_with_the_command_of_the_page_and_promoted(self):
        node_id = 4
        self.cluster.ports[node_id] = free_ports(1)[0]
        self.browser.type_into("#member-url", self.cluster.url(node_id))
        self.browser.run("const role = document.getElementById('member-role'); role.value = 'learner';"
                         "role.dispatchEvent(new Event('input', { bubbles: true }))")
        self.wait_for_words("#join-line", "--learner")
        folder = str(self.cluster.folder / "node4")
        command = [folder if word == "raftd-data-4" else word for word in shlex.split(self.browser.text("#join-line"))]
        self.cluster.start_with(node_id, command[1:])
        wait_for(lambda: self.role(node_id) == "learner", PATIENCE, "the new node on the page")
        self.choose("promote", id=node_id)
        self.browser.click("#sure-yes")
        self.assertTrue(self.take_outcome(70).startswith("200 OK"), self.browser.text(self.outcome_box))
        wait_for(lambda: self.role(node_id) == "follower", PATIENCE, "the new voter")
        self.wait_for_words("#headline", "All 4 nodes are up")
        wait_for(lambda: self.lane(node_id)["state"] == "fine", PATIENCE, "its log")

    def test_an_entry_is_chosen_by_keyboard_and_its_content_is_read_back_to_the_last_digit(self):
        self.send("propose", '{"op":"put","key":"a","value":10000000000000000001}')
        answer = json.loads(self.browser.text("#console pre"))
        last, term = answer["index"], answer["term"]
        wait_for(lambda: self.browser.run("return Number(document.getElementById('lanes-slider').ariaValueMax)") >= last, PATIENCE, "it")
        self.browser.run("document.getElementById('lanes-slider').focus()")
        self.browser.press("\ue010")
        chosen = lambda: int(self.browser.text("#entry-title").removeprefix("Entry ") or 0)  # noqa: E731
        end = wait_for(chosen, PATIENCE, "an entry")
        for index in range(end - 1, last - 1, -1):  # On a busy machine another leader may have put a no-op behind it.
            self.browser.press("\ue012")
            wait_for(lambda: chosen() == index, PATIENCE, "the one before")  # noqa: B023
        self.assertEqual(last, chosen())
        wait_for(lambda: "10000000000000000001" in self.browser.text("#entry-text"), PATIENCE, "its content")
        facts = rf"command, term {term}( \(.+\))?, committed; on nodes 1, 2, 3"  # Only some commands have a stamp.
        wait_for(lambda: re.fullmatch(facts, self.browser.text("#entry-facts")), PATIENCE, "who holds it")
        self.browser.press("\ue012")
        wait_for(lambda: self.browser.text("#entry-title") == f"Entry {last - 1}", PATIENCE, "the one before")
        self.browser.press("\ue011")
        wait_for(lambda: self.browser.text("#entry-title") == "Entry 1", PATIENCE, "the first")
        wait_for(lambda: "configuration" in self.browser.text("#entry-facts"), PATIENCE, "what it is")
        self.assert_quiet_console()

    def test_the_page_is_accessible_by_the_rules_of_axe(self):
        axe = find_axe()
        if axe is None:
            self.skipTest("axe-core is not there and npm cannot bring it")
        self.cluster.propose(self.leader, 5)
        for width, dark in ((1280, False), (1280, True), (390, False)):
            with self.subTest(width=width, dark=dark):
                self.change_view(width, 900, dark)
                wait_for(lambda: len(self.events()) > 3, PATIENCE, "events")
                self.assertEqual([], violations(self.browser, axe))
