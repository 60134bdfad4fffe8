"""Tests of the last failover's summary in the banner, and of the shareable link to its steps."""

import re

from accessible import find_axe, violations
from faults import ClusterPage
from page_case import DURATION
from webdriver import PATIENCE, wait_for

IS_VISIBLE = "return document.querySelector(arguments[0]).checkVisibility()"


def split_time(sentence):
    """Returns the sentence without its time of day, and that time in seconds since midnight."""
    before, hours, minutes, seconds, after = re.fullmatch(r"(.*)(\d\d):(\d\d):(\d\d)(.*)", sentence).groups()
    return before + after, 3600 * int(hours) + 60 * int(minutes) + int(seconds)


class FailoverOfCluster(ClusterPage):
    def summary(self):
        return f"{self.browser.text('#recent-time')} {self.browser.text('#recent-words')}"

    def banner_text(self):
        return self.summary() if self.browser.text("#recent-title") == "Last failover" else ""

    def wait_for_new_leader(self):
        current_leader = lambda: self.cluster.leader(self.followers)  # noqa: E731
        return wait_for(lambda: current_leader() if current_leader() in self.followers else None, PATIENCE, "the new leader")

    def wait_for_step(self, words):
        self.browser.run("document.querySelector('#failover summary').click()")  # It moves while the drawing and the advice arrive.
        self.wait_for_words("#failover-table", words)

    def steps(self):
        return [(row["Node"], row["Step"]) for row in self.rows("failover-table")]

    def test_dead_leader_has_one_wording_on_all_tabs(self):
        self.cluster.kill(self.leader)
        self.wait_for_words("h1", f"Node {self.leader} is unreachable")
        self.wait_for_words("#recent-words", f"Node {self.leader} became unreachable")
        self.wait_for_words("#time-list", "unreachable")
        self.wait_for_words("#findings", f"Start node {self.leader}")
        self.browser.run("for (const one of document.querySelectorAll('details:not(.evidence)')) one.open = true")
        self.wait_for_words("#findings", f"Node {self.leader} is unreachable")
        for part in "#ring", "#nodes":
            self.assertIn("unreachable", self.browser.text(part))
        self.assertNotRegex(self.browser.run("return document.body.innerText"), "silen|no response|no contact|not respond|stops responding")

    def test_failover_is_shown_in_the_banner_and_drawn_when_its_link_is_opened_later(self):
        old_leader = self.leader
        self.assertEqual("", self.banner_text())
        self.cluster.kill(old_leader)
        summary = wait_for(self.banner_text, PATIENCE, "the sentence on the page that was open")
        new_leader = self.wait_for_new_leader()
        self.assertRegex(summary, rf"^[0-9:]{{8}} Node {old_leader} became unreachable, and node {new_leader} was elected {DURATION} later\.$")
        self.browser.click("#recent a")
        wait_for(lambda: self.browser.run(IS_VISIBLE, "#failover-picture svg"), PATIENCE, "the drawing")
        link = self.browser.run("return location.href")
        self.cluster.propose(new_leader, 1)
        self.browser.go("about:blank")
        self.browser.go(link)
        wait_for(lambda: self.browser.run(IS_VISIBLE, "#failover-picture svg"), PATIENCE, "the drawing for another reader")
        (first, first_time), (second, second_time) = split_time(summary), split_time(wait_for(self.banner_text, PATIENCE, "the line"))
        self.assertEqual(first, second)
        self.assertIn((second_time - first_time) % 86400, (0, 1, 86399), "reckoned anew from an age, it may fall into the next second")
        steps = self.steps()
        other = next(node_id for node_id in self.followers if node_id != new_leader)
        for step in ((f"node {new_leader}", f"receives the last message from node {old_leader}"), (f"node {new_leader}", "requests votes"),
                     (f"node {other}", f"votes for node {new_leader}"), (f"node {new_leader}", "leads"),
                     (f"node {new_leader}", "commits its first entry")):
            self.assertIn(step, steps)
        contact = steps.index((f"node {new_leader}", f"receives the last message from node {old_leader}"))
        self.assertEqual("0 ms", self.rows("failover-table")[contact]["After"])
        self.assertLess(steps.index((f"node {new_leader}", "leads")), steps.index((f"node {other}", f"follows node {new_leader}")))
        self.wait_for_words("#failover", "last contact, ")
        self.assertIn(f"Node {old_leader} became unreachable at ", self.browser.text("#failover-more"))
        axe = find_axe()
        for width, dark in ((1440, False), (1440, True), (1024, False), (1024, True), (390, False), (390, True)):
            with self.subTest(width=width, dark=dark):
                self.change_view(width, 900, dark)
                self.assertTrue(self.browser.run(IS_VISIBLE, "#failover-picture svg"))
                self.assert_no_sideways_scroll()
                self.assert_readable()
                self.assertEqual([], violations(self.browser, axe) if axe and dark else [])
                self.keep_picture(f"failover-{width}-{'dark' if dark else 'light'}")
        self.assert_quiet_console()

    def test_data_is_shown_as_stale_when_the_majority_is_lost(self):
        self.cluster.propose(self.leader, 3)
        wait_for(lambda: self.cluster.ask(self.followers[0], "/v1/query?q=%7B%22op%22:%22count%22%7D&consistency=stale")["result"]["count"] == 3,
                 PATIENCE, "that the node has them")
        self.cluster.kill(self.leader)
        self.cluster.kill(self.followers[1])
        self.wait_for_state("majority-lost")
        self.assertEqual([], self.leaders())
        self.open_page()
        self.browser.run("document.getElementById('data').scrollIntoView()")
        cells = "return [...document.querySelectorAll('#data .piece .cell-key')].filter((one) => one.checkVisibility()).map((one) => one.textContent)"
        wait_for(lambda: self.browser.run(cells) == ["key-0", "key-1", "key-2"], PATIENCE, "the keys")
        self.wait_for_words("#data-words", "This node has had no leader for ")
        self.keep_picture("majority-lost-data")
        self.open_page(place="#/data/key-1")
        self.wait_for_words("#data .editor .pairs", "Changed at index")
        self.assert_quiet_console()

    def test_failover_is_still_shown_after_the_majority_is_lost(self):
        self.cluster.kill(self.leader)
        new_leader = self.wait_for_new_leader()
        other = next(node_id for node_id in self.followers if node_id != new_leader)
        self.cluster.kill(new_leader)
        wait_for(lambda: not self.cluster.ask(other, "/v1/status")["leader"], PATIENCE, "that there is no leader")
        self.open_page(self.cluster.url(other), place="#/failover")
        self.wait_for_words("#failover-more", f"Node {self.leader} became unreachable")
        self.wait_for_step(f"votes for node {new_leader}")

    def test_failover_steps_are_fetched_again_when_opened(self):
        self.cluster.kill(self.leader)
        wait_for(self.banner_text, PATIENCE, "the sentence")
        self.cluster.propose(self.wait_for_new_leader(), 1)
        self.browser.click("#recent a")
        self.wait_for_step("responds to its first command")

    def test_timeline_keeps_the_leadership_of_a_restarted_node(self):
        old_leader = self.leader
        self.cluster.kill(old_leader)
        new_leader = self.wait_for_new_leader()
        self.cluster.start(old_leader)
        wait_for(lambda: self.cluster.leader() in self.followers, PATIENCE, "that it is back")
        self.open_page()
        wait_for(lambda: {f"node {old_leader} leads", f"node {new_leader} leads"}
                 <= {" ".join(event.split("ago")[-1].split()[:3]) for event in self.events()},
                 PATIENCE, "both leaders")
        lanes = self.browser.run("return [...document.querySelectorAll('#time .spell.leader')].filter((one) => one.checkVisibility())"
                                 ".map((one) => one.getAttribute('y'))")
        self.assertEqual(2, len(set(lanes)), "a reign on the lane of each")
        self.keep_picture("restarted-leader")
