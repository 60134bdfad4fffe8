"""Tests of the page's views: the panels and the URL of each, and the navigation bar."""

from unittest import mock

from accessible import find_axe, violations
from page_case import PageCase
from stand_in import make_cure, make_step, picture_fine
from webdriver import PATIENCE, wait_for

TAB, ENTER = "\ue004", "\ue007"
VIEWS = {
    "#/": ["Cluster"],
    "#/data": ["Data"],
    "#/console": ["Console", "The steps of a write"],
    "#/timeline": ["Timeline", "Events", "Load"],
    "#/operate": ["Cluster", "Operate"],
}
PANEL_TITLES = ("return [...document.querySelectorAll('section.panel')].filter((one) => one.checkVisibility())"
                ".map((one) => one.querySelector('h2').textContent)")
# Returns whether the element is entirely inside the viewport.
IS_IN_VIEWPORT = ("const box = document.getElementById(arguments[0]).getBoundingClientRect();"
                  "return box.height > 0 && box.top >= 0 && box.bottom <= innerHeight")


def make_finding(severity, node_id):
    return {"severity": severity, "code": "disk_slow", "node": node_id, "problem": f"the disk of node {node_id} is slow",
            "evidence": f"http://node{node_id}:8001 <b>wrote</b> 109888 bytes, 42 %",
            **make_cure(make_step("mv DIR DIR.old; raftd --id 4 --replace", "on its machine", runnable=False))}


class Places(PageCase):
    def url_hash(self):
        return self.browser.run("return location.hash")

    def test_the_old_address_of_the_timeline_still_opens_it(self) -> None:
        self.open_page(place="#/history")
        self.assertEqual(VIEWS["#/timeline"], self.browser.run(PANEL_TITLES))
        self.assertEqual("Timeline", self.browser.text("#places [aria-current]"))

    def test_navigation_bar_opens_each_view_by_keyboard_and_back_works(self):
        self.open_page(place="")
        self.assertEqual(VIEWS["#/"], self.browser.run(PANEL_TITLES))
        self.browser.press(TAB)  # Focuses the skip link.
        for place in VIEWS:
            self.browser.press(TAB)
            self.browser.press(ENTER)
            # The URL changes immediately, but the page renders in a later task.
            self.wait_until_equal([place, VIEWS[place]], lambda: [self.url_hash(), self.browser.run(PANEL_TITLES)])
            self.assertEqual(place, self.browser.run("return document.querySelector('#places [aria-current]').hash"))
        self.browser.run("history.back()")
        wait_for(lambda: self.browser.run(PANEL_TITLES) == VIEWS["#/timeline"], PATIENCE, "the place before")
        self.assert_quiet_console()

    def test_the_first_screen_shows_state_leader_and_nodes(self):
        self.stand_in.state = "unreachable"
        self.open_page(place="")
        wait_for(lambda: self.browser.text("#findings h3"), PATIENCE, "what to do")
        self.assertIn("systemctl restart raftd", self.browser.text("#findings"))
        self.assertIn("Node ", self.browser.text("#recent"))
        for element_id, text in (("headline", "Node 3 is unreachable"), ("nodes", "leader"), ("nodes", "unreachable")):
            with self.subTest(element_id):
                self.assertTrue(self.browser.run(IS_IN_VIEWPORT, element_id))
                self.assertIn(text, self.browser.text(f"#{element_id}"))
        picture = picture_fine(100)
        picture["nodes"][0]["status"]["state"] = {"bytes": 21_702_979, "max_bytes": 20 << 20, "full": True}
        verdict = self.browser.run_async("import(`${location.origin}/verdict.js`).then(({ judge }) => arguments[1](judge(arguments[0], 1)))", picture)
        self.assertEqual(("bad", "The storage is full"), (verdict["tone"], verdict["headline"]))
        self.assertIn("20.7 MiB of the 20.0 MiB quota", verdict["sentence"])

    @mock.patch("stand_in.make_findings", lambda picture: {**picture, "findings": [make_finding("hint", 1)]})
    def test_a_healthy_verdict_has_two_lines_and_opens_its_hints_on_demand(self):
        self.open_page(place="")
        self.wait_for_words("#hints", "1 hint")
        for width in (1280, 900):
            self.change_view(width, 900, False)
            self.assertLess(self.browser.run("return document.getElementById('banner').offsetHeight"), 68, width)
        self.browser.click("#hints")
        self.wait_for_words("#findings", "The disk of node 1 is slow")
        self.browser.click(".cause summary")
        self.browser.click(".evidence summary")
        self.wait_for_words("#findings", "node1:8001 <b>wrote</b> 109,888 bytes, 42%")
        self.assertEqual("mv DIR DIR.old\nraftd --id 4 --replace", self.browser.text(".finding code"))

    def test_other_tabs_name_the_warnings_and_link_to_them(self):
        findings = [make_finding("warning", node_id) for node_id in (1, 2, 3)]
        with mock.patch("stand_in.make_findings", lambda picture: {**picture, "findings": findings}):
            self.open_page(place="#/data", width=390, height=500)
            self.wait_for_words("#banner", "All 3 nodes are up, with 1 warning")
            self.wait_for_words("#finding-links", "The disk of node 1 is slow (also nodes 2 and 3)")
            self.browser.click("#finding-links li:last-child a")
            self.wait_until_equal("disk_slow/1", lambda: self.browser.run("return document.activeElement.dataset.name"))
            self.browser.run("location.hash = '#/advice/disk_slow/3'")
            self.wait_until_equal("disk_slow/3", lambda: self.browser.run("return document.activeElement.dataset.name"))
        self.assertEqual("#/", self.browser.run("return document.querySelector('#places [aria-current]').hash"))
        self.assertFalse(self.browser.run("return document.getElementById('finding-links').checkVisibility()"))

    def test_last_event_reports_the_loss_of_the_leader(self):
        self.stand_in.state = "no-leader"
        self.open_page(place="")
        self.wait_for_words("#recent", "loses contact with the leader")

    def test_each_view_is_readable_and_the_navigation_bar_is_sticky(self):
        axe = find_axe()
        for place, titles in VIEWS.items():
            self.open_page(place=place)
            for width, dark in ((1440, False), (1024, True), (390, False)):
                with self.subTest(place, width=width, dark=dark):
                    self.change_view(width, 800, dark)
                    self.assertEqual(titles, self.browser.run(PANEL_TITLES))
                    self.assert_no_sideways_scroll()
                    self.assert_readable()
                    self.assertEqual([], violations(self.browser, axe) if axe and width == 1024 else [])
                    self.keep_picture(f"place-{place.strip('#/') or 'overview'}-{width}-{'dark' if dark else 'light'}")
                    self.browser.run("scrollTo(0, document.documentElement.scrollHeight)")
                    self.assertTrue(self.browser.run(IS_IN_VIEWPORT, "places"))
                    self.browser.run("scrollTo(0, 0)")
        self.assert_quiet_console()

    def test_key_has_its_own_url(self):
        self.open_page(place="#/data/services/api/1")
        wait_for(lambda: self.browser.text("#data .editor h3") == "services/api/1", PATIENCE, "the key of the address")
        self.browser.run("document.querySelector('#data .trail a').click()")
        self.wait_for_words("#data .piece a", "nodes/482193789")
        self.browser.run("document.querySelector('#data .piece a').click()")
        wait_for(lambda: self.url_hash() == "#/data/nodes/482193789", PATIENCE, "the address of the key")
