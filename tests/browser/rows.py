"""Tests of the cluster on the first screen: the position and content of each node's row, with canned responses."""

from unittest import mock

from accessible import find_axe, violations
from page_case import PageCase
from stand_in import PICTURES, echo_facts, make_clients, make_cluster, make_peer, make_status

LONG = [f"etcd-production-europe-west4-{at}.internal" for at in range(9)]

# Returns the parts of the cluster that are not wholly on the first screen, or that something covers.
HIDDEN_PARTS = """
const parts = document.querySelectorAll(`#nodes [data-key] :is(.disclose, .tag, .column-lag span, [aria-haspopup])${arguments[0]}`);
const isSeen = (part) => {
    const { left, top, right, bottom, width, height } = part.getBoundingClientRect();
    const hit = document.elementFromPoint(left + width / 2, top + height / 2);
    return width > 0 && left >= 0 && top >= 0 && right <= innerWidth && bottom <= innerHeight && (part.id === "ring" || part.contains(hit));
};
return [...parts].filter((part) => !isSeen(part)).map((part) => part.outerHTML.slice(0, 80));
"""
BOXES = "return [...document.querySelectorAll(arguments[0])].map((one) => one.getBoundingClientRect().toJSON())"
# Returns the texts and buttons below the nodes that the legend overlaps.
UNDER_LEGEND = """
const find = (selector) => [...document.querySelectorAll(selector)].filter((one) => one.checkVisibility());
const legend = find("#log-legend summary, #log-legend span").map((one) => one.getBoundingClientRect());
return find("#log-tools > *, #ring-words, #lanes-axis text").filter((one) => {
    const a = one.getBoundingClientRect();
    return legend.some((b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom);
}).map((one) => one.textContent);
"""


def make_picture(size, dead=(), names=(), **more):
    """Returns a function for PICTURES: `size` voters, of which node 1 leads if it has a majority."""
    def picture(last):
        leader = int(2 * len(dead) < size)
        peers = [make_peer(i, last, lag=5210, contact=754_000, state="probe") if i in dead else make_peer(i, last) for i in range(2, size + 1)]
        first = make_status(1, "leader" if leader else "pre_candidate", 3, last, leader=leader, size=size, peers=peers * leader, **more)
        others = [make_status(i, "follower", 3, last, leader=leader, size=size, **more) for i in range(2, size + 1) if i not in dead]
        cluster = make_cluster([first, *others], leader, 3, size)
        for node, name in zip(cluster["nodes"], names):
            node["client_url"] = f"https://{name}:2379"
        return {**cluster, "names": dict(enumerate(names[:size], 1))}
    return picture


class Rows(PageCase):
    def open_picture(self, picture, place="#/", **view):
        self.enterContext(mock.patch.dict(PICTURES, custom=picture))
        self.stand_in.state = "custom"
        self.open_page(place=place, **view)
        self.wait_for_pictures(2)  # The first drawing after /v1/whoami adds the menus.
        if picture(9)["names"]:
            self.wait_until_equal(False, lambda: self.rows()[0]["Node"].startswith("node "))

    def boxes(self, selector):
        return self.browser.run(BOXES, selector)

    def assert_on_first_screen(self, size, width, height, dark=False):
        self.change_view(width, height, dark)
        self.assertEqual(size, len(self.rows()))
        self.assertEqual([], self.browser.run(HIDDEN_PARTS, ", .lane, #ring, .node-url, #nodes td.column-disk" if width > 1000 else ""))
        self.assertLessEqual(self.boxes("#nodes")[0]["bottom"], height)
        self.assert_no_sideways_scroll("main")

    def test_three_nodes_and_five_are_on_the_first_screen_in_every_state(self):
        for size, views in ((3, [(1280, 720), (390, 844)]), (5, [(1440, 900)])):
            for dead in ((), (3,), range(2, size + 1)):
                self.open_picture(make_picture(size, dead, LONG if dead else ()))
                self.wait_for_advice()
                for width, height in views:
                    with self.subTest(size=size, dead=dead, width=width):
                        self.assert_on_first_screen(size, width, height)
                        verdict, cluster = self.boxes("#banner, #picture")
                        self.assertLess(cluster["top"] - verdict["bottom"], 20, "the cluster is directly below the verdict")
                        self.assertLess(max(row["height"] for row in self.boxes("#nodes [data-key]")), 72)
                        below = "#doctor" if dead else "#glance-rate"
                        self.assertTrue(0 < self.boxes(below)[0]["bottom"] <= height, below)
                        self.keep_picture(f"rows-{size}-{len(dead)}-dead-{width}")

    def test_the_nodes_stay_on_the_first_screen_while_clients_fail_too(self):
        clients = make_clients(1, 9, 754_000, (422, "invalid_command", "rejected by the state machine"))
        for dead in ((), (3,), (2, 3)):
            self.open_picture(make_picture(3, dead, clients=clients))
            self.wait_for_words("h1", "lost its majority" if len(dead) == 2 else "most requests fail")
            self.wait_for_advice()
            for width, height in ((1280, 720), (390, 844)):
                with self.subTest(dead=dead, width=width):
                    self.assert_on_first_screen(3, width, height)
                    self.keep_picture(f"rows-failing-{len(dead)}-dead-{width}")

    def test_the_columns_line_up_beside_the_ring_with_any_number_of_nodes_and_long_names(self):
        for size in (1, 2, 7, 9):
            with self.subTest(size):
                self.open_picture(make_picture(size, [7], LONG))
                self.assert_on_first_screen(size, 1440, 900, dark=True)
                self.assertLessEqual(self.boxes("#ring")[0]["right"], self.boxes("#nodes")[0]["left"])
                names = self.browser.run("return [...document.querySelectorAll('#nodes .disclose')].map((one) => one.innerText)")
                self.assertEqual(size, len(set(names)))
                for width in (1440, 1024, 390):
                    self.change_view(width, 900, True)
                    self.browser.run("document.getElementById('log-legend').open = arguments[0]", width == 390)
                    self.assert_no_sideways_scroll("main")
                    for selector in ("#nodes td.column-role", "#nodes td.column-lag", ".lane, #lanes-axis"):
                        self.assertEqual(1, len({(box["left"], box["width"]) for box in self.boxes(selector)}), (selector, width))

    def test_the_name_of_a_container_keeps_its_number(self):
        self.open_picture(make_picture(3, names=[f"raftd-scale-raftd-{i}" for i in (1, 2, 3)]))
        self.change_view(1300, 900, False)
        hidden = self.browser.run("return [...document.querySelectorAll('#nodes .disclose span')].map((one) => one.scrollWidth - one.clientWidth)")
        self.assertEqual([0, 0, 0], hidden)

    def test_names_are_whole_on_a_small_phone(self) -> None:
        script = "return [...document.querySelectorAll('#nodes .disclose span')].map((one) => one.scrollWidth - one.clientWidth)"
        for names in (), LONG:
            self.open_picture(make_picture(3, [3], names))
            for width in 320, 360, 390:
                with self.subTest(names=bool(names), width=width):
                    self.assert_on_first_screen(3, width, 740)
                    self.assertEqual([0, 0, 0], self.browser.run(script))
                    self.keep_picture(f"names-{len(names)}-{width}")

    def test_a_node_that_dies_turns_red_in_its_row_and_no_row_moves_within_the_cluster(self):
        def find_cells():
            top = self.boxes("#picture")[0]["top"]
            return [(box["left"], box["top"] - top, box["width"], box["height"]) for box in self.boxes("#nodes [data-key], .lane, #ring")]

        self.open_picture(make_picture(3))
        before = find_cells()
        PICTURES["custom"] = make_picture(3, [3])
        self.wait_for_words('#nodes [data-key="3"]', "unreachable\nfor 12 min 34 s")
        self.assertEqual(before, find_cells())
        grounds = self.browser.run("return [...document.querySelectorAll('#nodes [data-key]')].map((row) => getComputedStyle(row).backgroundColor)")
        self.assertEqual(["rgba(0, 0, 0, 0)", "rgba(0, 0, 0, 0)", "rgb(253, 238, 236)"], grounds)

    def test_a_click_on_a_lane_shows_the_entry_also_below_open_details(self):
        self.open_page(place="#/")
        self.click_log_button("older")
        self.browser.click('#nodes [data-key="1"] .disclose')
        self.browser.click("#nodes .more dl")
        self.assertFalse(self.browser.run("return document.getElementById('entry').checkVisibility()"))
        self.browser.click('#nodes [data-key="3"] .lane')
        self.wait_for_words("#entry-facts", "on nodes 1, 2, 3")
        index = int(self.browser.text("#entry-title").removeprefix("Entry ").replace(",", ""))
        self.browser.press("\ue012")
        self.wait_for_words("#entry-title", f"Entry {index - 1:,}")

    def test_the_logs_have_labels_and_no_buttons_until_they_are_used_and_are_folded_on_a_phone(self) -> None:
        self.open_picture(make_picture(3, log_terms=[{"from": 1, "term": 3}]))
        self.assertRegex(self.browser.text(".lane"), "^term 3committed up to [0-9,]+$")
        self.assertRegex(self.browser.text("#lanes-axis"), "^(entry [0-9,]+)+$")
        self.assertEqual([True, False, False], [self.is_visible(part) for part in (".lane", ".lane .applied", "#log-older")])
        self.change_view(390, 844, False)
        self.assertFalse(self.is_visible(".lane"))
        self.browser.click("#log-legend summary")
        self.wait_until_equal([True, True], lambda: [self.is_visible(part) for part in (".lane", "#log-older")])
        self.open_page(place="#/")
        self.browser.click(".lane")
        self.wait_until_equal(True, lambda: self.is_visible("#log-older"))

    def test_members_with_the_options_of_etcd_have_names_and_client_urls_and_need_no_id(self):
        self.stand_in.steps = echo_facts
        self.open_picture(make_picture(3, [3], ["alpha", "beta", "<b>gamma"], open_urls=[], machine="etcd"), "#/operate")
        self.assertEqual(["alphahttps://alpha:2379", "betahttps://beta:2379", "<b>gammahttps://<b>gamma:2379"],
                         [row["Node"] for row in self.rows()])
        self.assertIn("<b>gamma", self.browser.text("#ring"))
        self.assertEqual("Actions for node beta", self.browser.run("return document.querySelector('[data-key=\"2\"] [aria-haspopup]').ariaLabel"))
        self.assertEqual("Remove node <b>gamma from the cluster?", self.choose("remove", id=3))
        self.browser.click("#sure-no")
        self.choose_on_node(3, "Replace …")
        self.wait_for_words("dialog[open] h2", "Replace node <b>gamma")
        self.assertNotIn("ID", self.browser.text("dialog[open]"))
        self.browser.press("\ue00c")
        self.browser.type_into("#member-name", "it's")
        self.browser.type_into("#member-url", "https://delta:2380")
        self.wait_for_words("#join-line", "task --for add --url https://delta:2380 --role voter --name it's")
        self.assertNotRegex(self.browser.run("return document.getElementById('operate').innerText"), "ID|Continue|curl")
        axe = find_axe()
        self.assertEqual([], violations(self.browser, axe) if axe else [])

    def test_legend_overlaps_nothing(self):
        self.open_page(place="#/")
        for is_open in False, True:
            self.browser.run("document.getElementById('log-legend').open = arguments[0]", is_open)
            for width in 320, 360, 390, 700, 900, 1280:
                with self.subTest(width=width, is_open=is_open):
                    self.change_view(width, 900, False)
                    self.assertEqual([], self.browser.run(UNDER_LEGEND))
