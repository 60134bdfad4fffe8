"""The places of the page: what stands in each, their addresses, and the bar that leads to them."""

from accessible import find_axe, violations
from page_case import PageCase
from webdriver import PATIENCE, wait_for

TAB, ENTER = "\ue004", "\ue007"
PLACES = {
    "#/": ["Cluster", "Logs", "Nodes", "Replication"],
    "#/data": ["Data", "Propose", "Query"],
    "#/history": ["Timeline", "Load"],
    "#/operate": ["Operate"],
}
TITLES = ("return [...document.querySelectorAll('.panel')].filter((one) => one.checkVisibility())"
          ".map((one) => (one.querySelector('h2 button') ?? one.querySelector('h2')).textContent)")
# Whether all of an element is in the window.
IN_SIGHT = ("const box = document.getElementById(arguments[0]).getBoundingClientRect();"
            "return box.height > 0 && box.top >= 0 && box.bottom <= innerHeight")


class Places(PageCase):
    def address(self):
        return self.browser.run("return location.hash")

    def test_the_bar_leads_to_each_place_by_keyboard_and_back_goes_back(self):
        self.open_page(place="")
        self.assertEqual(PLACES["#/"], self.browser.run(TITLES))
        self.browser.press(TAB)  # The link that skips the bar.
        for place in PLACES:
            self.browser.press(TAB)
            self.browser.press(ENTER)
            # The address changes at once, and the page follows in a later task.
            self.wait_until_equal([place, PLACES[place]], lambda: [self.address(), self.browser.run(TITLES)])
            self.assertEqual(place, self.browser.run("return document.querySelector('#places [aria-current]').hash"))
        self.browser.run("history.back()")
        wait_for(lambda: self.browser.run(TITLES) == PLACES["#/history"], PATIENCE, "the place before")
        self.assert_quiet_console()

    def test_the_first_screen_shows_state_leader_last_event_and_advice(self):
        self.stand_in.state = "unreachable"
        self.open_page(place="")
        wait_for(lambda: self.browser.text("#findings summary"), PATIENCE, "what to do")
        for part, words in (("headline", "Node 3 is missing"), ("figure-leader", "node 1"), ("last-event", "Last event: node "),
                            ("findings", "systemctl restart raftd")):
            with self.subTest(part):
                self.assertTrue(self.browser.run(IN_SIGHT, part))
                self.assertIn(words, self.browser.text(f"#{part}"))

    def test_on_a_phone_the_last_event_is_shown_though_the_timeline_is_folded(self):
        self.open_page(place="", width=390, height=844)
        self.wait_for_words("#last-event", "Last event: node 1 leads in term 3")
        self.assertTrue(self.browser.run(IN_SIGHT, "last-event"))

    def test_without_a_leader_the_last_event_is_its_loss(self):
        self.stand_in.state = "no-leader"
        self.open_page(place="")
        self.wait_for_words("#last-event", "loses its leader")

    def test_each_place_can_be_read_and_the_bar_stays(self):
        axe = find_axe()
        for place, titles in PLACES.items():
            self.open_page(place=place)
            for width, dark in ((1440, False), (1024, True), (390, False), (390, True)):
                with self.subTest(place, width=width, dark=dark):
                    self.change_view(width, 800, dark)
                    self.assertEqual(titles, self.browser.run(TITLES))
                    self.assert_no_sideways_scroll()
                    self.assert_readable()
                    self.assertEqual([], violations(self.browser, axe) if axe and width == 1024 else [])
                    self.keep_picture(f"place-{place.strip('#/') or 'overview'}-{width}-{'dark' if dark else 'light'}")
                    self.browser.run("scrollTo(0, document.documentElement.scrollHeight)")
                    self.assertTrue(self.browser.run(IN_SIGHT, "places"))
                    self.browser.run("scrollTo(0, 0)")
        self.assert_quiet_console()

    def test_on_a_phone_a_place_is_not_folded(self):
        self.open_page(place="#/data", width=390)
        self.assertTrue(self.browser.run("return document.querySelector('#data input').checkVisibility()"))

    def test_a_key_has_an_address(self):
        self.open_page(place="#/data/services/api/1")
        wait_for(lambda: self.browser.text("#data .editor h3") == "services/api/1", PATIENCE, "the key of the address")
        self.browser.run("document.querySelector('#data .trail a').click()")
        self.wait_for_words("#data .piece a", "nodes/482193789")
        self.browser.run("document.querySelector('#data .piece a').click()")
        wait_for(lambda: self.address() == "#/data/nodes/482193789", PATIENCE, "the address of the key")
