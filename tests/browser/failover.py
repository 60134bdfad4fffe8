"""The last failover: its sentence in the banner, and its steps behind a link that can be shared."""

import re

from accessible import find_axe, violations
from faults import ClusterPage
from webdriver import PATIENCE, wait_for

SEEN = "return document.querySelector(arguments[0]).checkVisibility()"


def split_time(sentence):
    """The words without their time of day, and that in seconds."""
    before, hours, minutes, seconds, after = re.fullmatch(r"(.*)(\d\d):(\d\d):(\d\d)(.*)", sentence).groups()
    return before + after, 3600 * int(hours) + 60 * int(minutes) + int(seconds)


class FailoverOfCluster(ClusterPage):
    def sentence(self):
        return self.browser.text("#failover-words") if self.browser.run(SEEN, "#failover-line") else ""

    def find_heir(self):
        led = lambda: self.cluster.leader(self.followers)  # noqa: E731
        return wait_for(lambda: led() if led() in self.followers else None, PATIENCE, "the new leader")

    def steps(self):
        return [(row["Node"], row["Step"]) for row in self.rows("failover-table")]

    def test_it_is_shown_in_the_banner_and_drawn_when_its_link_is_opened_later(self):
        old = self.leader
        self.assertEqual("", self.sentence())
        self.cluster.kill(old)
        words = wait_for(self.sentence, PATIENCE, "the sentence on the page that was open")
        heir = self.find_heir()
        self.assertRegex(words, rf"^Node {old} fell silent at [0-9:]{{8}}\. Node {heir} led [0-9.]+ s later\.$")
        self.browser.click("#failover-line a")
        wait_for(lambda: self.browser.run(SEEN, "#failover-picture svg"), PATIENCE, "the drawing")
        link = self.browser.run("return location.href")
        self.cluster.propose(heir, 1)
        self.browser.go("about:blank")
        self.browser.go(link)
        wait_for(lambda: self.browser.run(SEEN, "#failover-picture svg"), PATIENCE, "the drawing for another reader")
        (first, at), (second, later) = split_time(words), split_time(self.sentence())
        self.assertEqual(first, second)
        self.assertIn((later - at) % 86400, (0, 1, 86399), "reckoned anew from an age, it may fall into the next second")
        told = self.steps()
        other = next(node_id for node_id in self.followers if node_id != heir)
        for step in ((f"node {heir}", f"receives the last message from node {old}"), (f"node {heir}", "requests votes"),
                     (f"node {other}", f"votes for node {heir}"), (f"node {heir}", "leads"), (f"node {heir}", "commits its first entry")):
            self.assertIn(step, told)
        self.assertEqual("0 ms", self.rows("failover-table")[0]["After"], "nodes record whole milliseconds")
        self.assertEqual("way vote", self.browser.run("return document.querySelector('#failover-picture svg > *').getAttribute('class')"),
                         "a vote is drawn under the numbers")
        self.assertIn(f"node {old}: no response", self.browser.text("#failover-more"))
        axe = find_axe()
        for width, dark in ((1440, False), (1440, True), (1024, False), (1024, True), (390, False), (390, True)):
            with self.subTest(width=width, dark=dark):
                self.change_view(width, 900, dark)
                self.assertTrue(self.browser.run(SEEN, "#failover-picture svg"))
                self.assert_no_sideways_scroll()
                self.assert_readable()
                self.assertEqual([], violations(self.browser, axe) if axe and dark else [])
                self.keep_picture(f"failover-{width}-{'dark' if dark else 'light'}")
        self.assert_quiet_console()

    def test_with_the_majority_lost_the_data_are_shown_and_marked_as_stale(self):
        self.cluster.propose(self.leader, 3)
        wait_for(lambda: self.cluster.ask(self.followers[0], "/v1/query?q=%7B%22op%22:%22count%22%7D&consistency=stale")["result"]["count"] == 3,
                 PATIENCE, "that the node has them")
        self.cluster.kill(self.leader)
        self.cluster.kill(self.followers[1])
        self.wait_for_state("majority-lost")
        self.wait_for_words("#figure-leader", "none")
        self.open_page()
        self.browser.run("document.getElementById('data').scrollIntoView()")
        cells = "return [...document.querySelectorAll('#data .piece .cell-key')].filter((one) => one.checkVisibility()).map((one) => one.textContent)"
        wait_for(lambda: self.browser.run(cells) == ["key-0", "key-1", "key-2"], PATIENCE, "the keys")
        self.wait_for_words("#data-words", "This node has had no leader for ")
        self.keep_picture("majority-lost-data")
        self.open_page(place="#/data/key-1")
        self.wait_for_words("#data .editor .hint", "Changed by entry")
        self.assert_quiet_console()

    def test_it_is_still_shown_when_the_majority_is_lost_afterwards(self):
        self.cluster.kill(self.leader)
        heir = self.find_heir()
        other = next(node_id for node_id in self.followers if node_id != heir)
        self.cluster.kill(heir)
        wait_for(lambda: not self.cluster.ask(other, "/v1/status")["leader"], PATIENCE, "that there is no leader")
        self.open_page(self.cluster.url(other), place="#/failover")
        self.wait_for_words("#failover-line", f"Last failover: Node {self.leader} fell silent")
        self.wait_for_words("#failover-table", f"votes for node {heir}")

    def test_its_steps_are_fetched_again_when_they_are_opened(self):
        self.cluster.kill(self.leader)
        wait_for(self.sentence, PATIENCE, "the sentence")
        self.cluster.propose(self.find_heir(), 1)
        self.browser.click("#failover-line a")
        self.wait_for_words("#failover-table", "responds to its first command")

    def test_a_leader_that_restarted_is_drawn_for_the_time_that_it_led(self):
        old = self.leader
        self.cluster.kill(old)
        heir = self.find_heir()
        self.cluster.start(old)
        wait_for(lambda: self.cluster.leader() in self.followers, PATIENCE, "that it is back")
        self.open_page()
        wait_for(lambda: {f"node {old} leads", f"node {heir} leads"} <= {" ".join(event.split("ago")[-1].split()[:3]) for event in self.events()},
                 PATIENCE, "both leaders")
        lanes = self.browser.run("return [...document.querySelectorAll('#time .spell.leader')].filter((one) => one.checkVisibility())"
                                 ".map((one) => one.getAttribute('y'))")
        self.assertEqual(2, len(set(lanes)), "a reign on the lane of each")
        self.keep_picture("restarted-leader")
