"""Tests of the slow-motion replay of one write, on real nodes."""

from accessible import find_axe, violations
from faults import ClusterPage
from page_case import DURATION
from webdriver import PATIENCE, wait_for

IS_PLAYING = "return document.querySelectorAll('#motion .now').length > 0"
# Counts the lanes on which the entry is committed. Cells cannot be counted: a leader with a slow disk has two, because it
# commits the entry before it has stored it.
COMMITTED_LANE_COUNT = "return new Set([...document.querySelectorAll('#motion .cells:not(.loose)')].map((one) => one.getAttribute('y'))).size"


class SlowMotionOfCluster(ClusterPage):
    def propose_in_slow_motion(self):
        self.wait_for_words("#motion-start", "Watch a write")
        self.browser.click("#motion-start")
        self.wait_for_words("#console pre", '"done":true')
        wait_for(lambda: self.browser.text("#motion-step") != "", PATIENCE, "the first step")

    def steps(self, node_id):
        """Returns the node's steps as {description: time on the node's clock}."""
        return {row["Step"]: row["By its clock"] for row in self.rows("motion-table") if row["Node"] == f"node {node_id}"}

    def test_a_write_is_shown_from_the_client_to_all_nodes_and_can_be_played_again(self):
        page_node = next(node_id for node_id in self.followers if self.cluster.url(node_id) == self.url)
        self.open_page(still=True)
        self.propose_in_slow_motion()
        self.pass_time(2000)
        self.let_draw()
        self.assertTrue(self.browser.run(IS_PLAYING))
        self.keep_picture("motion-runs")
        self.pass_time(15000)
        wait_for(lambda: not self.browser.run(IS_PLAYING), PATIENCE, "the end")
        self.assertEqual(3, self.browser.run(COMMITTED_LANE_COUNT), "the entry is committed on each lane")
        for node_id in self.cluster.ports:
            for step in ("has it on disk", "marks it committed", "applies it"):
                self.assertRegex(self.steps(node_id)[step], rf"^{DURATION}$")
        self.assertLessEqual({"receives the request from the client", f"forwards it to node {self.leader}", "responds to the client"},
                             self.steps(page_node).keys())
        self.assertLessEqual({f"gets an acknowledgement from node {node_id}" for node_id in self.followers}, self.steps(self.leader).keys())
        self.assertRegex(self.browser.text("#motion-words"), rf"^Entry \d+: {DURATION} from request to response")
        self.assertEqual("majority: 2 of 3", self.browser.text("#motion text.majority"))
        self.assertNotRegex(self.browser.text("#motion-step"), DURATION, "the nodes' clocks are not comparable")
        self.assertEqual("Apply", self.browser.text("#motion [aria-current] b"))
        self.browser.click("#motion-next")
        self.wait_for_words("#motion [aria-current] b", "Propose")
        self.assertEqual("Play", self.browser.text("#motion-again"))
        self.browser.click("#motion-again")
        self.assertEqual("Pause", self.browser.text("#motion-again"))
        wait_for(lambda: self.browser.run(IS_PLAYING), PATIENCE, "it runs again")
        self.assert_quiet_console()

    def test_an_absent_node_is_reported_and_reduced_motion_shows_all_steps_at_once(self):
        killed = self.followers[1]
        self.cluster.kill(killed)
        self.wait_for_state("unreachable")
        self.browser.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-reduced-motion", "value": "reduce"}])
        self.propose_in_slow_motion()
        self.assertFalse(self.browser.run(IS_PLAYING))
        self.assertFalse(self.browser.run("return document.getElementById('motion-again').checkVisibility()"))
        self.assertEqual(2, self.browser.run(COMMITTED_LANE_COUNT))
        self.assertEqual({}, self.steps(killed))
        self.assertIn(f"node {killed}: unreachable", self.browser.text("#motion-words"))
        axe = find_axe()
        self.browser.run("document.querySelector('#motion details').open = true")
        for width, dark in ((1440, False), (1024, True), (390, False)):
            self.change_view(width, 900, dark)
            self.assert_no_sideways_scroll()
            self.assert_readable()
            self.assertEqual([], violations(self.browser, axe) if axe else [])
            self.keep_picture(f"motion-{width}")
        self.assert_quiet_console()

    def test_receive_is_ordered_after_send_despite_clock_skew(self):
        steps = lambda *recorded: [{"step": step, "node": node, "at_us": at_us} for step, node, at_us in recorded]  # noqa: E731
        nodes = [{"id": 1, "steps": steps(("received", 2, 0), ("stored", 0, 900), ("committed", 0, 70000))},
                 {"id": 2, "steps": steps(("asked", 0, 0), ("appended", 0, 5), ("sent", 1, 9), ("confirmed", 1, 1100), ("committed", 0, 1101))},
                 {"id": 3, "state": "silent"}]
        moments = self.browser.run_async(
            "const [nodes, done] = arguments; import(`${location.origin}/moments.js`).then(({ place }) => done(place(nodes)))", nodes)
        self.assertEqual([(2, "asked"), (2, "appended"), (2, "sent"), (1, "received"), (1, "stored"), (2, "confirmed"), (2, "committed"),
                          (1, "committed")], [(moment["id"], moment["step"]) for moment in moments])
        self.assertEqual([0, 1], [moments[0]["x"], moments[-1]["x"]])
