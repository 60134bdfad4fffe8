"""Tests of each node's details and menu, and of the failover's time axis, with canned responses."""

from accessible import find_axe, violations
from page_case import PageCase
from stand_in import echo_facts

VISIBLE_TEXT = "return document.getElementById('picture').innerText"
CENTRES = ("return [...document.querySelectorAll(`#${arguments[0]} .moment`)].map((one) => Number(one.getAttribute('cx')))"
           ".sort((a, b) => a - b)")
# Returns whether Ctrl+Enter submits the editor of a key, and the Console. Nothing is sent.
SUBMITS_BY_KEY = """
return ["#data .save", "#console-send"].map((button) => {
    const { form } = document.querySelector(button);
    let isSubmitted = false;
    form.requestSubmit = () => { isSubmitted = true; };
    form.querySelector("textarea").dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", ctrlKey: true, bubbles: true }));
    return isSubmitted;
});
"""


class Nodes(PageCase):
    def test_details_are_behind_a_click_and_actions_state_their_consequences(self):
        self.stand_in.state, self.stand_in.steps = "unreachable", echo_facts
        self.open_page(place="#/")
        self.wait_for_advice()
        for words in ("Voted for", "Match index", "Next index", "not committed"):
            self.assertNotIn(words, self.browser.run(VISIBLE_TEXT))
        self.browser.click('#ring [data-id="2"]')
        self.assertRegex(self.browser.run(VISIBLE_TEXT), r"(?s)Voted for\s+node 1.*Match index\s+\d.*Next index\s+\d")
        for node_id, items in ((1, ["Compact log …"]), (2, ["Make leader …", "Compact log …"]), (3, [])):
            self.assertEqual([*items, "Replace …", "Remove …"], self.open_menu(node_id))
            self.browser.press("\ue00c")
        self.choose_on_node(2, "Replace …")
        self.wait_for_words("dialog[open]", "Do not stop it")
        self.wait_for_words("dialog[open] code", "--for replace --id 2 --url http://node2:8001")
        self.browser.type_into("dialog[open] input", "http://db2:8001")
        self.wait_for_words("dialog[open] code", "--id 2 --url http://db2:8001")
        axe = find_axe()
        self.assertEqual([], violations(self.browser, axe) if axe else [])
        self.browser.press("\ue00c")
        self.choose_on_node(2, "Remove …")
        self.wait_for_words("#sure-warning", "Node 3 is unreachable, so the remaining voters would have no majority")
        self.assertTrue(self.browser.run("return document.getElementById('sure-yes').disabled"))
        self.browser.press("\ue00c")
        self.choose_on_node(3, "Remove …")
        self.wait_for_words("#sure-warning", "If one more fails, writes stop")
        self.browser.click("#sure-yes")
        self.wait_for_words("#action-outcome", "Node 3 is no longer a member")
        self.assertEqual("action-outcome", self.browser.run("return document.activeElement.id"))
        self.assertEqual([("DELETE", "/v1/members/3", None)], self.stand_in.operations)
        self.stand_in.state = "disk-full"
        self.wait_for_words("#findings", "has no room")
        self.browser.click(".cause summary")
        self.wait_for_words(".finding code", "df -h DIR")
        self.assertIsNone(self.browser.run("return document.querySelector('#findings .copy')"), "a placeholder is not offered to copy")

    def test_actions_that_need_a_majority_are_disabled_and_state_the_reason(self) -> None:
        controls = "#operate .primary, #console-send, #motion-start, #data [name=new], #data [name=import]"
        script = "return [...document.querySelectorAll(arguments[0])].map((one) => one.disabled)"
        list_disabled = lambda: self.browser.run(script, controls)  # noqa: E731
        self.stand_in.state = "majority-lost"
        self.open_page()
        self.wait_until_equal([True] * 5, list_disabled)
        for selector, words in (("#add-node:not([href])", "needs a majority"), ("#add-stopped", "lost its majority"),
                                ("#console-stopped", "need a majority"), ("#data-words", "cannot be changed")):
            self.wait_for_words(selector, words)
        self.assertFalse(self.is_visible("#join"))
        self.wait_for_advice()
        self.assertEqual(["Compact log …", "Replace …Needs a majority", "Remove …Needs a majority"], self.open_menu(1))
        self.browser.click(":popover-open button:last-child")
        self.assertFalse(self.is_visible("#sure"))
        self.browser.press("\ue00c")
        self.assertEqual([False, False], self.browser.run(SUBMITS_BY_KEY))
        self.browser.click("#query")
        self.assertFalse(self.browser.run("return document.getElementById('console-send').disabled"), "a stale query works")
        self.browser.click("#propose")
        self.stand_in.state = "no-leader"  # A request outlasts an election.
        self.wait_until_equal([False] * 5, list_disabled)
        self.wait_for_words("#add-node[href]", "Add a node")
        self.assertEqual([True, True], self.browser.run(SUBMITS_BY_KEY))

    def test_failover_is_drawn_in_proportion_and_a_short_election_is_magnified(self):
        steps = [("last_contact", 3, 0), ("asks_for_votes", 0, 1000), ("votes", 1, 1002), ("leads", 0, 1010), ("answers", 0, 60000)]
        recorded = [{"step": step, "term": 4, "node": node, "ago_ms": 90000 - after} for step, node, after in steps]
        self.stand_in.failover = {"term": 4, "before": 3, "leader": 1, "time": "2026-01-02T03:04:05.000Z", "without_leader_ms": 1010,
                                  "nodes": [{"id": 1, "steps": recorded}, {"id": 2, "state": "unrecorded"}, {"id": 3, "state": "silent"}]}
        self.open_page(place="#/failover")
        for words in ("last contact, ", "no leader for 1.01 s", "1,000 ms", "requests votes", "votes for itself"):
            self.wait_for_words("#failover", words)
        for drawing, shares in (("failover-picture", [0, 0.99, 0.99, 1]), ("failover-election", [0, 0.2, 1])):
            centres = self.browser.run(CENTRES, drawing)
            self.assertEqual(shares, [round((x - centres[0]) / (centres[-1] - centres[0]), 2) for x in centres])
        self.keep_picture("failover-magnified")
        self.change_view(390, 800, True)
        self.assert_no_sideways_scroll()
        self.assert_readable()
        self.keep_picture("failover-magnified-390")
