"""Every designed state of the page, against canned pictures, and the parts of it that are pure functions."""

import json
import re
import subprocess
import time
from unittest import mock

from page_case import VIEWS, PageCase
from live import squeeze
from stand_in import PAGE, PICTURES, echo_facts, make_cure, make_step
from webdriver import PATIENCE, wait_for

ONE_MORE = "2 of 3 voters are reachable, so one more failure stops writes."
SURVIVES = "The cluster survives the loss of 1 voter."
ELECTION = "3 of 3 voters are reachable, so an election may be in progress. Until it ends, writes are stopped."
LOST = "The cluster has lost its majority, as seen from here"
DEAF = ("deaf", "The leader cannot reach a majority",
        "Node 1 reached no follower in the last second, so writes are stopped. It will step down if this lasts.")
# The state, the headline, and the line below it without the duration of an outage.
STATES = {
    "fine": ("fine", "All 3 nodes are up", SURVIVES),
    "unreachable": ("unreachable", "Node 3 is unreachable", ONE_MORE),
    "lost-disk": ("unreachable", "Node 3 has no data", ONE_MORE),
    "no-leader": ("no-leader", "The cluster has no leader", ELECTION),
    "majority-lost": ("majority-lost", LOST, "1 of 3 voters is reachable, so writes are stopped. Only stale reads work."),
    "failing": ("failing", "The nodes are up, but all requests fail", "Requests have been failing for 40 s with status 401 (unknown token)."),
    "waiting": ("waiting", "The cluster has not formed yet", "Node 1 waits for 2 other nodes and keeps trying:"),
    "conflict": ("fine", "All 3 nodes are up", SURVIVES),
    "alone": ("findings", "The only node is up, with 1 warning", "Writes stop if a single voter fails."),
    "catching-up": ("fine", "All 6 nodes are up", "The cluster survives the loss of 2 voters."),
    "extremes": DEAF,
    "disk-full": ("disk", "A disk is full or stalled", "3 of 3 voters are reachable, so the cluster survives the loss of 1 more."),
    "seven": ("fine", "All 7 nodes are up", "The cluster survives the loss of 3 voters."),
    "partition": ("majority-lost", LOST, "2 of 5 voters are reachable, so writes are stopped. Only stale reads work."),
    "transfer": ("no-leader", "The cluster has no leader", ELECTION),
    "deaf-leader": DEAF,
    "joint": (
        "unreachable", "Node 3 is unreachable",
        "3 of 3 new voters and 2 of 3 old voters are reachable, so one more failure stops writes.",
    ),
    "removed": (
        "removed", "Node 1 was removed",
        "It is no longer a member of the cluster: it rejects commands, and its own log ends with its removal.",
    ),
    "empty": ("fine", "All 3 nodes are up", SURVIVES),
    "diverged": ("diverged", "The nodes have different data", "Nodes 1, 2 and 3 report different state hashes at index 1,284,000."),
    "halted": ("halted", "All 3 nodes are halted", "The state machine fails at entry 1,284,001. Writes are stopped."),
    "out-of-service": ("diverged", "The nodes have different data", "Node 3 is out of service until a snapshot repairs the data."),
}


# Words of the ring that cover others.
COVERED = """
const boxes = [...document.querySelectorAll('#ring text')].map((one) => [one.textContent, one.getBoundingClientRect()]);
const meet = (a, b) => Math.min(a.right, b.right) - Math.max(a.left, b.left) > 1 && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 4;
return boxes.flatMap(([words, box], at) => boxes.slice(at + 1).filter(([, other]) => meet(box, other)).map(([others]) => [words, others]));
"""


class DesignedStates(PageCase):
    def cluster_requests(self):
        return self.stand_in.count("/v1/cluster")

    def test_each_state_is_told_in_words_and_readable_in_light_dark_and_on_a_phone(self):
        for name, (state, headline, sentence) in STATES.items():
            self.stand_in.state = name
            self.open_page()
            self.wait_for_state(state)
            for width, dark in ((1280, False), (1180, True), (768, False), (360, False)):
                with self.subTest(name, width=width, dark=dark):
                    self.change_view(width, 900, dark)
                    self.wait_until_equal(state, self.state)
                    self.assertEqual(headline, self.browser.text("#headline"))
                    self.assertEqual(sentence, self.browser.text("#sentence").rpartition(" s: " if state == "majority-lost" else " ago: ")[2])
                    self.assertEqual([], self.browser.run(COVERED))
                    self.assert_no_sideways_scroll()
                    self.assert_readable()
                    self.assert_quiet_console()
                    self.keep_picture(f"{name}-{width}-{'dark' if dark else 'light'}")

    def test_the_dot_shows_only_the_connection(self) -> None:
        read_dot = lambda: self.browser.run("return getComputedStyle(document.querySelector('.dot')).backgroundColor")  # noqa: E731
        self.open_page()
        self.wait_for_state("fine")
        live = read_dot()
        for state, is_live in ("majority-lost", True), ("silent", False):
            self.stand_in.state = state
            self.wait_for_state(state)
            self.assertEqual(is_live, read_dot() == live)
        self.browser.take_log("browser")

    def test_a_leader_that_hands_over_is_no_alarm_until_nobody_follows_it_for_a_second(self):
        self.open_page(still=True)
        self.wait_for_state("fine")
        self.record_headlines()
        self.stand_in.state = "transfer"
        self.wait_for_state("moving")
        self.assertIn("Node 1 led until a moment ago", self.browser.text("#sentence"))
        self.assert_readable()
        self.pass_time(1000)
        self.wait_for_state("no-leader")
        self.assertEqual(["All 3 nodes are up", "The leader is changing", "The cluster has no leader"], self.browser.run("return window.headlines"))

    def findings(self):
        return self.browser.run("return [...document.querySelectorAll('.finding')].map((one) => ({ text: one.textContent,"
                                " commands: [...one.querySelectorAll('code')].map((line) => line.textContent) }))")

    def doctor_requests(self):
        return self.stand_in.count("/v1/doctor")

    def test_commands_for_pods_and_plain_processes_can_be_copied(self):
        commands = ["kubectl describe pod POD", "ps -f -C raftd,etcd"]
        finding = {"severity": "problem", "code": "member_silent", "node": 3, "problem": "node 3 does not respond", "evidence": "none",
                   **make_cure(make_step(commands[0], "on its machine", runnable=False), make_step(commands[1], "or"))}
        with mock.patch("stand_in.make_findings", lambda picture: {**picture, "findings": [finding]}):
            self.open_page()
            self.assertEqual(commands, wait_for(self.findings, PATIENCE, "the finding")[0]["commands"])

    def test_failed_link_is_named_and_no_fault_tolerance_is_claimed(self):
        finding = {"severity": "problem", "code": "partly_unreachable", "node": 3, "evidence": "none",
                   "problem": "node 1 cannot call node 3 at http://node3:8001", **make_cure({"words": "check the network"})}
        with mock.patch("stand_in.make_findings", lambda picture: {**picture, "findings": [finding]}):
            self.open_page()
            self.wait_for_words("#findings", "Node 1 cannot call node 3 at http://node3:8001")
            self.wait_for_words("body", "A link between nodes fails.")

    def test_what_is_wrong_is_told_with_what_to_do_and_is_gone_when_it_is_mended(self):
        self.open_page()
        self.assertEqual([], self.findings())
        self.stand_in.state = "unreachable"
        found = wait_for(self.findings, PATIENCE, "what is wrong")
        self.assertEqual("problemStart node 3 if stopped. To check, run on its machine: systemctl status raftd", self.browser.text(".cause summary"))
        for words in ("connection refused", "On its machinesystemctl status raftd",
                      "If it does not run, or hangssystemctl restart raftd", "42\xa0s ago", "menu ⋯ › Replace"):
            self.assertIn(words, found[0]["text"])
        self.assertEqual(["systemctl status raftd", "systemctl restart raftd", "curl -X DELETE http://localhost:8001/v1/members/3"],
                         found[0]["commands"])
        self.browser.run("navigator.clipboard.writeText = (text) => { window.copied = text; }")
        self.browser.click(".cause summary")
        self.browser.click("#findings .step:nth-of-type(2) .copy")
        wait_for(lambda: self.browser.run("return window.copied") == "systemctl restart raftd", PATIENCE, "the second command")
        self.change_view(390, 900, False)
        self.assertLess(self.browser.run("return document.querySelector('#findings .curl').offsetHeight"), 48, "Copy has no row of its own")
        self.assert_readable()
        self.stand_in.state = "fine"
        wait_for(lambda: not self.findings(), PATIENCE, "that nothing is wrong")
        self.assert_quiet_console()

    def test_all_advice_is_visible_and_is_gone_with_the_state_it_speaks_of(self):
        self.stand_in.state = "partition"
        self.open_page(place="#/")
        wait_for(lambda: len(self.findings()) == 4, PATIENCE, "what is wrong")
        self.browser.run("for (const one of document.querySelectorAll('#findings details')) one.open = true")
        clipped = ("return [...document.querySelectorAll('#banner, #doctor, #findings *:not([hidden], .advice:empty)')]"
                   ".filter((one) => !one.checkVisibility() || one.scrollHeight > one.clientHeight + 1 && one.clientHeight > 0)"
                   ".map((one) => one.outerHTML)")
        for width in (1280, 768, 390):
            self.change_view(width, 900, False)
            self.assertEqual([], self.browser.run(clipped), width)
        self.stand_in.doctor_gate.clear()
        self.stand_in.state = "majority-lost"
        self.wait_for_words("#sentence", "1 of 3 voters")
        self.assertEqual([], self.findings())
        self.stand_in.doctor_gate.set()
        wait_for(lambda: len(self.findings()) == 3, PATIENCE, "what is wrong with both")

    def test_the_worst_is_shown_before_the_doctor_responds(self) -> None:
        self.stand_in.doctor_gate.clear()
        self.stand_in.state = "majority-lost"
        self.open_page(place="#/")
        self.wait_for_words("#findings", "Nodes 2 and 3 are unreachable, so nothing can be written here. Looking for the cause")
        self.stand_in.state = "unreachable"
        self.wait_for_words("#findings", "is unreachable. Looking for the cause")
        self.stand_in.doctor_gate.set()
        self.wait_for_advice()
        self.assertNotIn("Looking for the cause", self.browser.text("#findings"))

    def test_on_a_view_of_1024_px_the_values_of_each_node_are_below_their_heads(self):
        self.stand_in.state = "extremes"
        self.open_page(width=1024, place="#/")
        edges = ("return [...document.querySelectorAll('#nodes tr:not([hidden])')].map((row) =>"
                 " [...row.cells].slice(0, 4).map((one) => one.checkVisibility() && one.getBoundingClientRect().left))")
        head, *rows = self.browser.run(edges)
        self.assertEqual([sorted(set(head))] * 3, rows)
        self.assert_no_sideways_scroll()

    def test_what_the_doctor_found_before_a_change_is_not_shown_after_it(self):
        self.stand_in.state = "unreachable"
        self.stand_in.doctor_gate.clear()
        self.open_page()
        wait_for(self.doctor_requests, PATIENCE, "the question")
        self.stand_in.state = "fine"  # The question under way is answered with what was.
        self.wait_for_state("checking")
        self.assertEqual("idle", self.browser.run("return document.getElementById('banner').dataset.tone"))
        self.browser.run("const tell = () => window.told.push(document.getElementById('banner').dataset.tone); window.told = [];"
                         "new MutationObserver(tell).observe(document.getElementById('findings'), { childList: true, subtree: true })")
        self.stand_in.doctor_gate.set()
        self.wait_for_state("fine")
        self.assertEqual([], self.findings())
        self.assertEqual(["fine"], self.browser.run("return window.told"), "both change at once")

    def test_how_long_ago_was_checked_counts_from_the_answer(self):
        self.stand_in.doctor_gate.clear()
        self.open_page(still=True)
        self.browser.run("const age = document.getElementById('doctor-age'); window.ages = [];"
                         "new MutationObserver(() => window.ages.push(age.textContent)).observe(age, { childList: true })")
        wait_for(self.doctor_requests, PATIENCE, "the question")
        self.pass_time(3000)
        self.stand_in.doctor_gate.set()
        self.assertEqual("checked just now", wait_for(lambda: self.browser.run("return window.ages"), PATIENCE, "the answer")[0])

    def test_nodes_with_long_ids_are_told_apart_and_found(self):
        self.stand_in.state = "discovered"
        self.open_page()
        self.assertEqual("Node …8206 (172.18.0.4) is unreachable", self.browser.text("#headline"))
        wait_for(lambda: [one for one in self.findings() if "Node …8206 (172.18.0.4) does not answer" in one["text"]], PATIENCE, "the finding")
        self.assertIn("curl -X DELETE http://localhost:8001/v1/members/935518206", self.findings()[0]["commands"])
        ring = self.browser.run("return [...document.querySelectorAll('#ring text')].map((one) => one.textContent)")
        for words in ("3789", "0789", "8206"):
            self.assertIn(words, ring)
        spilling = ("return [...document.querySelectorAll('#ring .number')]"
                    ".filter((one) => one.getBBox().width > one.previousElementSibling.getBBox().width - 6)"
                    ".map((one) => one.textContent)")
        self.assertEqual([], self.browser.run(spilling))
        self.assertEqual(["node …3789http://localhost:8001", "node …0789http://localhost:8002", "node …8206http://localhost:8003"],
                         [row["Node"] for row in self.rows()])
        self.browser.click('#nodes [data-key="935518206"] .disclose')
        self.wait_for_words("#nodes .more:not([hidden])", "http://172.18.0.4:8001\nID\n935518206")

    def test_what_users_have_stored_is_no_name_of_a_node(self):
        self.stand_in.state = "discovered"
        self.open_page()
        self.browser.run("document.getElementById('data').scrollIntoView()")
        cells = "return [...(document.querySelector('#data [data-key]')?.children ?? [])].slice(0, 2).map((one) => one.textContent)"
        told = wait_for(lambda: self.browser.run(cells), PATIENCE, "the keys")
        self.assertEqual(["nodes/482193789", '{"id": 482193789}'], told)

    def test_keys_from_before_an_upgrade_are_not_said_to_be_changed_by_it(self):
        """The entry 1283000 of the stand-in is no command."""
        self.open_page(place="#/data")
        cells = ("return [...document.querySelectorAll('#data .piece .cell-version')].filter((one) => one.checkVisibility())"
                 ".map((one) => one.textContent)")
        wait_for(lambda: self.browser.run(cells) == ["before 1,283,000", "1,284,000"], PATIENCE, "the indexes")

    def test_operate_suggests_the_next_id_and_offers_no_incomplete_command(self):
        self.stand_in.state = "learner"
        self.stand_in.steps = lambda facts: echo_facts(facts) if "url" in facts else [{"words": "enter a URL"}]
        self.open_page()
        field = "return document.getElementById('member-id')"
        self.wait_until_equal("7", lambda: self.browser.run(f"{field}.value"))
        copyable = "return [...document.querySelectorAll('#operate .copy')].filter((one) => one.checkVisibility()).length"
        self.assertEqual(0, self.browser.run(copyable))
        self.browser.type_into("#member-url", "http://node7:8001")
        self.wait_for_words("#join-line", "--id 7 --url http://node7:8001 --role voter")
        self.assertEqual(2, self.browser.run(copyable))
        self.assertIn('{"id":7,', self.browser.text("#operate-exchange code"))
        broken = ("return [...document.querySelectorAll('#join-line span')].filter((one) => one.textContent.startsWith('--'))"
                  ".map((one) => one.getClientRects().length)")
        for width in (390, 420, 450):
            self.change_view(width, 800, False)
            self.assertEqual({1}, set(self.browser.run(broken)), "no line ends inside a flag")

    def test_the_steps_are_those_of_the_chosen_action(self):
        self.stand_in.steps = echo_facts
        self.open_page(place="#/operate")
        self.browser.type_into("#member-url", "http://x; y&id=9")
        self.wait_for_words("#join-line", "task --for add --id 4 --url http://x; y&id=9 --role voter")
        self.browser.run("const field = document.getElementById('action'); field.value = 'download';"
                         "field.dispatchEvent(new Event('input', { bubbles: true }))")
        self.wait_until_equal("Run thistask --for restoreCopyA remark", lambda: self.browser.text("#join"))

    def test_a_finding_about_the_members_goes_when_they_change(self):
        self.open_page(still=True)
        self.wait_for_state("fine")
        self.pass_time(3000)
        self.wait_for_pictures(3)
        self.assertEqual(1, self.doctor_requests())
        self.stand_in.state = "grown"
        wait_for(lambda: self.doctor_requests() == 2, PATIENCE, "the doctor is asked, though all is fine as before")

    def test_the_doctor_is_asked_seldom_and_never_while_the_tab_is_hidden(self):
        self.stand_in.state = "unreachable"
        self.open_page(still=True)
        wait_for(self.findings, PATIENCE, "the findings")
        self.pass_time(9000)
        self.wait_for_pictures(3)
        self.assertEqual(1, self.doctor_requests())
        self.browser.run_async(  # It is hidden, and the time is up, between a picture and its drawing.
            "const done = arguments[0], frame = requestAnimationFrame;"
            "window.requestAnimationFrame = (draw) => { window.requestAnimationFrame = frame; return frame(() => {"
            " Object.defineProperty(document, 'hidden', { value: true, configurable: true });"
            " document.dispatchEvent(new Event('visibilitychange')); window.passedMs += 1000; draw(); done(); }); }")
        time.sleep(0.6)  # That nothing happens can only be seen by letting time pass: three pictures.
        self.assertEqual(1, self.doctor_requests())
        self.set_hidden(False)
        wait_for(lambda: self.doctor_requests() == 2, PATIENCE, "ten seconds later it is asked again")

    def test_a_token_limited_to_prefixes_gets_a_verdict_without_advice(self):
        unlimited = {"name": "operator", "role": "admin", "credential": "token"}
        limited = {**unlimited, "role": "write", "prefixes": [{"prefix": "services/", "access": "write"}]}
        self.stand_in.principal = limited
        self.open_page(place="#/")
        self.wait_for_state("fine")
        self.wait_for_words('#banner[data-tone="idle"]', "This login cannot see warnings.")
        self.stand_in.state = "failing"
        self.wait_for_words('#banner[data-tone="bad"]', "401 (unknown token)")
        self.stand_in.state = "unreachable"
        for principal, words in ((unlimited, "Start node 3"), (limited, "Advice needs a login that is not limited.")):
            self.stand_in.principal = principal
            self.browser.run("document.getElementById('token').value = 'other'; document.getElementById('token-form').requestSubmit()")
            self.wait_for_words("#findings", words)
        self.browser.take_log("browser")

    def test_a_browser_that_stalls_does_not_blame_the_node(self):
        self.open_page()
        self.wait_for_state("fine")
        self.record_headlines()
        self.browser.run("const end = performance.now() + 2500; while (performance.now() < end);")
        self.wait_for_pictures(20)
        self.assertEqual(["All 3 nodes are up"], self.browser.run("return window.headlines"))
        self.assertEqual(1, self.stand_in.count("/v1/cluster/watch"))

    def test_who_can_still_reach_a_majority_is_told_in_words(self):
        for state, words in (
            ("fine", "A majority needs 2 voters."),
            ("unreachable", "A majority needs 2 voters."),
            ("partition", "A majority needs 3 voters. If nodes 3, 4 and 5 are only cut off, they may still serve clients."),
            ("joint", "A majority needs 2 new and 2 old voters."),
            ("no-leader", "Arrows show votes. A majority needs 2 voters."),
            ("waiting", ""),
        ):
            with self.subTest(state):
                self.stand_in.state = state
                self.open_page()
                self.wait_until_equal(words, lambda: self.browser.text("#ring-words"))

    def test_each_panel_begins_with_its_title_at_every_width(self):
        self.open_page()
        late = ("return [...document.querySelectorAll('section.panel')].filter((panel) => panel.checkVisibility())"
                ".map((panel) => [panel.querySelector('h2'), panel])"
                ".filter(([title, panel]) => title.getBoundingClientRect().top > panel.getBoundingClientRect().top + 24)"
                ".map(([title]) => title.textContent)")
        for width, height in VIEWS:
            with self.subTest(width):
                self.change_view(width, height, False)
                self.assertEqual([], self.browser.run(late))

    def test_an_index_of_ten_digits_is_in_one_piece_at_every_width(self):
        self.stand_in.state = "restored"
        self.open_page()
        self.browser.click("#nodes .disclose")
        torn = ("return [...document.querySelectorAll('#nodes dd')]"
                ".filter((one) => /[0-9]{10}$/.test(one.textContent.replaceAll(',', ''))"
                " && one.checkVisibility()).filter((one) => { const range = document.createRange(); range.selectNodeContents(one);"
                " const lines = [...range.getClientRects()].map((line) => line.top); return one.scrollWidth > one.clientWidth"
                " || Math.max(...lines) - Math.min(...lines) > 8; }).map((one) => one.className || one.id)")
        for width, height in [(320, 640), (640, 450), (1024, 768), *VIEWS]:
            with self.subTest(width):
                self.change_view(width, height, False)
                self.assertEqual([], self.browser.run(torn))
                self.assert_no_sideways_scroll()

    def test_the_logs_become_no_wider_than_all_of_them(self):
        self.stand_in.state = "restored"
        self.open_page()
        self.browser.run("for (let at = 0; at < 40; at += 1) document.getElementById('log-wider').click()")
        shown = int(re.sub("[^0-9]", "", self.browser.text("#log-scale")))
        self.assertTrue(4000 < shown <= 8000, f"the log has 4,001 entries, and {shown} are shown")

    def test_on_the_largest_screens_drawings_grow_with_the_letters(self):
        self.open_page(width=3840, height=2160)
        height = "return document.querySelector(arguments[0]).getBoundingClientRect().height"
        wait_for(lambda: self.browser.run("return document.querySelectorAll('.lane .cells').length") > 0, PATIENCE, "the lanes")
        self.assertGreater(self.browser.run(height, ".lane text"), 18)
        self.assertGreater(self.browser.run(height, "#time .who"), 18)
        self.click_log_button("older")  # What is drawn stands still.
        wait_for(lambda: self.browser.run("return document.querySelectorAll('.lane .cells').length") > 0, PATIENCE, "the lanes")
        self.browser.run(  # The entry under the pointer is the one that is chosen.
            "const box = document.querySelector('.lane .cells').getBoundingClientRect(), [x, y] = [box.left + 4, box.top + 4];"
            "document.elementFromPoint(x, y).dispatchEvent(new MouseEvent('click', { bubbles: true, clientX: x, clientY: y }))")
        wait_for(lambda: self.browser.run("return document.querySelector('.lane .cursor') !== null"), PATIENCE, "the chosen entry's mark")
        chosen = self.browser.run("const [cursor, cells] = ['.cursor', '.cells'].map((one) => document.querySelector(`.lane ${one}`)"
                                  ".getBoundingClientRect().left); return Math.abs(cursor - cells)")
        self.assertLess(chosen, 4)

    def test_without_motion_nothing_moves(self):
        self.open_page()
        moving = "return document.getAnimations().filter((one) => one.playState === 'running').length"
        self.browser.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-reduced-motion", "value": "reduce"}])
        wait_for(lambda: self.browser.run(moving) == 0, PATIENCE, "stillness")

    def test_many_pictures_that_come_at_once_are_drawn_once(self):
        self.open_page()
        self.set_hidden(True)
        wait_for(lambda: self.stand_in.streams == 0, PATIENCE, "no stream")
        drawings = self.browser.run_async(  # A burst of 50 pictures, each with another index, in one piece.
            "const done = arguments[arguments.length - 1];"
            "fetch('v1/cluster').then((answer) => answer.json()).then((picture) => {"
            " let text = ''; for (let at = 1; at <= 50; at += 1) {"
            "  picture.nodes[0].status.last_index = 2000000 + at; text += `event: cluster\\ndata: ${JSON.stringify(picture)}\\n\\n`; }"
            " const real = window.fetch; let drawings = 0;"
            " window.fetch = (path, how) => String(path).endsWith('watch') ? Promise.resolve(new Response(new ReadableStream({ start(out) {"
            "  out.enqueue(new TextEncoder().encode(text)); } }), { headers: { 'Raft-Node': '1' } })) : real(path, how);"
            " const slider = document.getElementById('lanes-slider');"
            " new MutationObserver(() => { drawings += 1; if (slider.ariaValueMax === '2000050') {"
            "  window.fetch = real; setTimeout(() => done(drawings), 100); } })"
            "  .observe(slider, { attributeFilter: ['aria-valuemax'] });"
            " Object.defineProperty(document, 'hidden', { value: false, configurable: true });"
            " document.dispatchEvent(new Event('visibilitychange')); })")
        self.assertEqual(1, drawings)

    def test_waiting_to_form_names_each_missing_node_and_why(self):
        self.stand_in.state = "waiting"
        self.open_page()
        notes = self.browser.run("return [...document.querySelectorAll('#notes li')].map((item) => item.textContent)")
        self.assertEqual(["node 2 at http://node2:8001: connection refused",
                          "node 3 at http://node3:8001: the name does not resolve"], notes)

    def test_a_node_that_falls_silent_leaves_the_last_picture_and_the_others_and_comes_back(self):
        self.open_page()
        before = self.rows()
        self.stand_in.state = "silent"
        self.wait_for_state("silent")
        self.assertEqual("Node 1 is unreachable", self.browser.text("#headline"))
        self.assertRegex(self.browser.text("#sentence"), r"^This page keeps reconnecting, and shows a status that is [0-9]+ s old\.")
        self.assertEqual([row["key"] for row in before], [row["key"] for row in self.rows()])
        self.assertIn("past", self.browser.run("return document.getElementById('picture').className"))
        self.assertEqual("disconnected", self.browser.text("#pulse"))
        links = self.browser.run("return [...document.querySelectorAll('#others a')].map((link) => link.href)")
        self.assertEqual(["http://localhost:8002/#/all", "http://localhost:8003/#/all"], links)
        self.assertFalse(self.browser.run("return [...document.querySelectorAll('#time text')].some((one) => one.textContent === 'now'"
                                          " && one.checkVisibility({ visibilityProperty: true }))"), "what stands still has no now")
        self.assertFalse(self.browser.run("return document.getElementById('doctor').checkVisibility()"), "no check is in progress")
        for panel in ("history", "last-minutes", "data"):
            self.assertIn("out of date", self.browser.run(
                "return getComputedStyle(document.querySelector(`#${arguments[0]} h2`), '::after').content", panel))
        self.assert_readable()
        self.keep_picture("silent-1280-light")
        tries = lambda: self.stand_in.count("/v1/cluster/watch")  # noqa: E731
        asked = tries()
        wait_for(lambda: tries() > asked + 1, PATIENCE, "the page goes on trying")
        self.stand_in.state = "fine"
        self.wait_for_state("fine")
        self.assertNotIn("past", self.browser.run("return document.getElementById('picture').className"))
        self.browser.take_log("browser")

    def test_data_that_may_be_old_is_marked(self):
        mark = "return getComputedStyle(document.getElementById('data-title'), '::after').content"
        marked = lambda: "out of date" in self.browser.run(mark)  # noqa: E731
        self.open_page()
        for state, old in (("majority-lost", True), ("fine", False), ("silent", True)):
            with self.subTest(state):
                self.stand_in.state = state
                wait_for(lambda: marked() == old, PATIENCE, f"that it is {old}")  # noqa: B023
        self.assert_readable()
        self.browser.take_log("browser")

    def test_the_age_of_stale_data_counts_from_the_loss_of_the_leader_and_not_from_opening_the_page(self):
        self.stand_in.state = "majority-lost"
        self.open_page(place="#/data", still=True)
        self.wait_for_words("#data .rows", "services/api/1")
        self.wait_for_words("#data-words", "This node has had no leader for 9 s.")
        self.pass_time(60000)
        self.wait_for_words("#data-words", "This node has had no leader for 1 min 9 s.")

    def test_a_proposal_without_an_answer_says_that_its_outcome_is_unknown(self):
        self.open_page()
        self.stand_in.state = "silent"
        result = self.send("propose", '{"op":"put","key":"a","value":1}')
        self.assertTrue(result["outcome"].startswith("no response · "))
        self.assertIn("It may have been applied, or still may be", result["problem"])
        self.browser.take_log("browser")

    def test_while_a_request_waits_the_answer_before_is_not_taken_for_its_own(self):
        self.open_page()
        self.assertTrue(self.send("query", '{"op":"count"}')["outcome"].startswith("200 OK"))
        self.stand_in.ask_gate.clear()
        try:
            self.browser.click("#console button.primary")
            wait_for(lambda: self.browser.text("#console .outcome") == "in progress", PATIENCE, "that it waits")
            self.assertEqual("", self.browser.text("#console pre"))
        finally:
            self.stand_in.ask_gate.set()
        wait_for(lambda: self.browser.text("#console .outcome").startswith("200 OK"), PATIENCE, "the answer")

    def test_without_a_leader_a_proposal_is_refused_in_words_and_a_stale_query_is_answered(self):
        self.stand_in.state = "no-leader"
        self.open_page()
        result = self.send("propose", '{"op":"put","key":"a","value":1}')
        self.assertEqual("No leader (no_leader). Node 1 knows no leader in term 5; an election may be under way. "
                         "It was not applied, unless the browser has sent it twice because a connection broke.", result["problem"])
        self.browser.run("document.getElementById('consistency').value = 'stale'")
        self.assertTrue(self.send("query", '{"op":"count"}')["outcome"].startswith("200 OK"))
        self.browser.take_log("browser")

    def test_a_hidden_tab_asks_nothing_and_asks_at_once_when_it_is_seen_again(self):
        self.open_page()
        self.set_hidden(True)
        wait_for(lambda: self.stand_in.streams == 0, PATIENCE, "that the stream is closed")
        asked = self.cluster_requests()
        time.sleep(1.6)  # That nothing happens can only be seen by letting time pass: the longest pause between two tries.
        self.assertEqual(asked, self.cluster_requests())
        self.assertIn("v1/cluster/watch", self.browser.run(
            "const real = fetch, paths = []; window.fetch = (path, how) => { paths.push(path); return real(path, how); };"
            "delete document.hidden; document.dispatchEvent(new Event('visibilitychange')); return paths"))
        wait_for(lambda: self.cluster_requests() > asked, PATIENCE, "the page asks again")

    def test_who_led_before_it_died_is_told_by_those_who_followed(self):
        self.open_page()
        told = self.browser.run_async(
            "const done = arguments[arguments.length - 1]; import(`${location.origin}/timeline.js`).then(({ TimeLine }) => {"
            " const line = new TimeLine(); const event = (age_ms, kind, term, subject) => ({ age_ms, kind, term, subject });"
            " line.take({ id: 1, late_ms: 0, told: { downtimes: [], events: [event(9000, 'follows', 2, 2), event(3000, 'follows', 3, 3)] } });"
            " line.take({ id: 3, late_ms: 0, told: { downtimes: [], events: [event(9001, 'follows', 2, 2), event(3100, 'leader', 3, 3),"
            " event(2000, 'silent', 3, 2)] } });"
            " line.gather([1, 2, 3]); document.querySelector('#time svg:last-child').remove();"
            " done([1, 2, 3].map((id) => line.events.get(id).map(({ kind, term }) => `${kind} ${term}`))); })")
        self.assertEqual([["follows 2", "follows 3"], ["leader 2", "silent 3"], ["follows 2", "leader 3"]], told)

    def test_what_was_seen_before_the_computer_slept_is_not_told_as_new(self):
        self.open_page()
        self.stand_in.state = "unreachable"
        wait_for(lambda: "node 3 becomes unreachable" in self.browser.text("#time-list"), PATIENCE, "what the page saw itself")
        streams = self.stand_in.count("/v1/cluster/watch")
        # An hour passes for the clock on the wall, and none for the page.
        self.browser.run("const now = Date.now.bind(Date); Date.now = () => now() + 3600000")
        wait_for(lambda: "node 3 becomes unreachable" not in self.browser.text("#time-list"), PATIENCE, "that it is forgotten")
        wait_for(lambda: "node 1 leads" in self.browser.text("#time-list"), PATIENCE, "what the nodes tell")
        self.assertEqual(streams + 1, self.stand_in.count("/v1/cluster/watch"))
        self.assert_quiet_console()

    def test_a_tab_has_one_stream_and_none_while_it_is_hidden(self):
        self.open_page()
        wait_for(lambda: self.stand_in.streams == 1, PATIENCE, "one stream, and those of pages before are gone")
        for _ in range(3):
            self.set_hidden(True)
            self.set_hidden(False)
        self.set_hidden(True)
        wait_for(lambda: self.stand_in.streams == 0, PATIENCE, "no stream")
        self.set_hidden(False)
        wait_for(lambda: self.stand_in.streams == 1, PATIENCE, "one stream")

    def test_three_windows_of_one_node_leave_room_for_a_query(self):
        """A browser opens six connections to a node, for all of its windows together."""
        own = self.browser.call("GET", "/window")
        others = []
        try:
            for count in (1, 2, 3):
                with self.subTest(count):
                    if count > 1:
                        others.append(self.browser.call("POST", "/window/new", {"type": "window"})["handle"])
                        self.browser.call("POST", "/window", {"handle": others[-1]})
                    self.open_page()
                    self.browser.run("document.getElementById('data').scrollIntoView()")
                    wait_for(lambda: "services/api/1" in self.browser.text("#data .rows"), PATIENCE, "the keys")
                    self.assertTrue(self.browser.run_async(
                        "const done = arguments[0]; setTimeout(() => done(false), 30000);"
                        "fetch('v1/query', { method: 'POST', body: '{\"op\":\"count\"}' }).then((answer) => done(answer.ok))"))
        finally:
            for handle in others:
                self.browser.call("POST", "/window", {"handle": handle})
                self.browser.call("DELETE", "/window")
            self.browser.call("POST", "/window", {"handle": own})

    def test_a_node_that_wants_a_token_gets_it_with_every_request_and_the_curl_line_names_no_secret(self):
        self.stand_in.state = "token"
        self.open_page()
        self.wait_for_state("token")
        self.assert_readable()
        self.browser.type_into("#token", "wrong")
        self.browser.click("#token-form button")
        wait_for(lambda: "rejects that token" in self.browser.text("#sentence"), PATIENCE, "the wrong token is refused")
        self.browser.type_into("#token", "open-sesame")
        self.browser.click("#token-form button")
        self.wait_for_state("fine")
        self.assertTrue(self.send("query", '{"op":"count"}')["outcome"].startswith("200 OK"))
        line = self.browser.text("#console .curl code")
        self.assertIn('-H "Raft-Token: $TOKEN"', line)
        self.assertNotIn("open-sesame", line)
        self.browser.take_log("browser")

    def lanes(self):
        return self.browser.run(
            "return [...document.querySelectorAll('#nodes [data-key]')].map((row) => ({ state: row.dataset.state,"
            " note: row.querySelector('.column-lag span').textContent, conflicts: row.querySelectorAll('.conflict').length,"
            " terms: [...row.querySelectorAll('.cells')].map((cell) => cell.getAttribute('class').match(/term-([0-9])/)[1]),"
            " loose: row.querySelectorAll('.loose').length, match: row.querySelectorAll('.match').length,"
            " next: row.querySelectorAll('.next').length, commit: row.querySelectorAll('.commit').length }))")

    def test_entries_that_will_be_cut_are_marked_and_their_repair_is_told(self):
        self.stand_in.state = "conflict"
        self.open_page(width=1100, still=True)  # The lanes are wide enough for three terms.
        wait_for(lambda: len(self.lanes()) == 3, PATIENCE, "the lanes")
        first, leader, third = self.lanes()
        self.assertEqual(("fine", 0, 1, 1), (first["state"], first["conflicts"], first["match"], first["next"]))
        self.assertEqual(("fine", 0, 0, 0), (leader["state"], leader["conflicts"], leader["match"], leader["next"]))
        self.assertEqual(["2", "3", "4"], list(dict.fromkeys(leader["terms"])))
        self.assertEqual(("conflict", "✕ 5 in conflict", 1), (third["state"], third["note"], third["conflicts"]))
        self.assertEqual((["2", "3"], 1), (list(dict.fromkeys(third["terms"])), third["loose"]))
        self.stand_in.state = "repaired"
        wait_for(lambda: self.lanes()[2]["note"] == "✓ repaired", PATIENCE, "the repair")
        self.assertEqual(self.lanes()[0]["terms"], self.lanes()[2]["terms"])
        self.assertEqual(0, self.lanes()[2]["conflicts"])

    def test_an_entry_that_will_be_cut_is_not_called_committed(self):
        self.stand_in.state = "conflict"
        self.open_page()
        wait_for(lambda: len(self.lanes()) == 3, PATIENCE, "the lanes")
        self.browser.run("document.getElementById('lanes-slider').focus()")
        self.browser.press("\ue010")  # End: the node that is asked has this entry of term 3, the leader another of term 4.
        wait_for(lambda: "of term 4 on nodes 1, 2" in self.browser.text("#entry-facts"), PATIENCE, "who has it")
        self.assertRegex(self.browser.text("#entry-facts"), "^(command|noop), term 3, not committed; ")

    def test_answers_of_different_ages_are_shown_as_one_moment(self):
        self.stand_in.state = "busy"
        self.open_page()
        self.browser.run("for (const one of document.querySelectorAll('#nodes .disclose')) one.click()")
        seen = self.browser.run_async(  # As a frame shows it, though each drawing takes long.
            "const done = arguments[0];"
            "const cell = (row, name) => Number([...row.querySelectorAll('dt')].find((one) => one.textContent === name)?.nextSibling.textContent);"
            "document.getElementById('ring').getAttribute = () => { const end = performance.now() + 20; while (performance.now() < end); };"
            "new MutationObserver((_, seen) => { seen.disconnect(); done({"
            " rows: [...document.querySelectorAll('#nodes .more')].map((row) => ['Committed', 'Applied', 'Last entry'].map((dt) => cell(row, dt))),"
            " notes: [...document.querySelectorAll('.lane .committed')].map((one) => one.textContent) }); })"
            ".observe(document.getElementById('lanes-slider'), { attributeFilter: ['aria-valuemax'] })")
        commit = seen["rows"][1][0]
        self.assertEqual([[commit, commit, commit + 20], [commit, commit, commit + 20], [commit, commit - 5, commit + 10]], seen["rows"])
        self.assertEqual([f"committed up to {commit:,}"] * 3, seen["notes"])

    def test_a_leader_that_does_not_know_yet_that_it_leads_or_no_longer_does_is_waited_for(self):
        for state in ("elected", "deposed"):
            with self.subTest(state):
                self.stand_in.state = "fine"
                self.open_page(still=True)
                self.stand_in.state = state
                self.wait_for_pictures(3, leader=3)
                self.assertEqual([1], self.leaders())
                self.pass_time(1000)
                wait_for(lambda: self.leaders() != [1], PATIENCE, "that the page waits no longer")

    def test_a_follower_far_behind_widens_the_scale_until_it_is_in_sight(self):
        self.stand_in.state = "catching-up"
        self.open_page()
        wait_for(lambda: len(self.lanes()) == 6, PATIENCE, "the lanes")
        self.assertEqual("behind", self.lanes()[2]["state"])
        self.assertGreater(len(self.lanes()[2]["terms"]), 0)
        self.assertRegex(self.browser.text("#log-scale"), "^(showing|the newest) [0-9,]+ entries$")
        self.assertEqual("gets a snapshot, 42%", self.lanes()[5]["note"])

    def test_scrolling_back_stays_where_it_is_until_the_end_is_followed_again(self):
        self.open_page()
        axis = "return [...document.querySelectorAll('#lanes-axis text')].map((label) => label.textContent.replace(/[^0-9]/g, ''))"
        self.wait_for_pictures(3)
        self.click_log_button("older")
        back = self.browser.run(axis)
        self.wait_for_pictures(4)
        self.assertEqual(back, self.browser.run(axis))
        self.assertEqual("false", self.browser.run("return document.getElementById('log-follow').ariaPressed"))
        self.browser.click("#log-follow")
        self.assertGreater(int(self.browser.run(axis)[0]), int(back[0]))
        self.browser.click("#log-first")
        wait_for(lambda: "It is in the snapshot" in self.browser.text("#entry-facts"), PATIENCE, "that it is compacted")

    def test_an_entry_too_long_to_be_shown_whole_says_what_is_missing(self):
        self.open_page()
        self.browser.run(
            "const real = fetch; window.fetch = (path, how) => { const asked = /log\\?from=([0-9]+)/.exec(path); if (!asked) return real(path, how);"
            " const entry = { index: Number(asked[1]), term: 3, type: 'command', command: 'x'.repeat(29998) };"
            " return Promise.resolve(new Response(JSON.stringify({ entries: [entry] }))); }")
        self.browser.click("#lanes-slider")
        wait_for(lambda: len(self.browser.text("#entry-text")) > 20000, PATIENCE, "the entry")
        self.assertRegex(self.browser.text("#entry-text"), r"x\n… 10,000 more characters: GET /v1/log\?from=[0-9]+&limit=1$")

    def test_what_a_new_leader_does_not_know_is_no_lag(self):
        self.stand_in.state = "unheard"
        self.open_page(still=True)
        self.assertEqual(["up to date", "up to date", "–"], [lane["note"] for lane in self.lanes()])
        self.assertIn("for at least 48 s", self.rows()[2]["Role"])

    def test_what_is_kept_does_not_grow_with_the_updates(self):
        self.open_page()
        grown = self.browser.run_async(  # More updates than are kept of anything, without the time that they take.
            "const done = arguments[arguments.length - 1];"
            "Promise.all(['charts/series.js', 'timeline.js'].map((file) => import(`${location.origin}/${file}`))).then(async"
            " ([charts, lines]) => { const sample = { age_ms: 0, commit_index: 1 };"
            " const real = performance.now.bind(performance); let past = 0; performance.now = () => real() + past;"
            " const series = new charts.Series(); const line = new lines.TimeLine();"
            " for (let second = 0; second < 320; second += 1) { past += 1000;"
            "  series.take([{ id: 1, status: { id: 1, sample, clock: { elapsed_us: 1000 * past } } }]);"
            "  line.see([{ id: 1, reachable: second % 2 === 0, status: {} }]); }"
            " performance.now = real; done([series.received.get(1).length, line.own.get(1).length]); })",
        )
        self.assertEqual([300, 64], grown)

    def test_a_learner_on_its_way_and_its_snapshot_are_told_in_words(self):
        self.stand_in.state = "catching-up"
        self.open_page()
        self.assertEqual("learnerbecomes a voter", next(row["Role"] for row in self.rows() if row["key"] == 6))
        self.assertEqual("gets a snapshot, 42%", next(row["Lag"] for row in self.rows() if row["key"] == 6))
        self.assertEqual(42, self.browser.run("return document.querySelector('#nodes [data-key=\"6\"] progress').value"))

    def test_the_node_that_is_in_trouble_is_marked_in_its_row(self):
        for state, key, words in (("disk-full", 2, "disk full"), ("out-of-service", 3, "out of service")):
            with self.subTest(state):
                self.stand_in.state = state
                self.open_page()
                self.assertEqual({key: "follower" + words},
                                 {row["key"]: row["Role"] for row in self.rows() if row["Role"] not in ("leader", "follower")})

    def test_a_retry_after_silence_goes_with_the_same_key_and_another_command_with_another(self):
        self.open_page()
        command = '{"op":"put","key":"a","value":1}'
        self.stand_in.state = "silent"
        self.send("propose", command)
        retry = self.browser.text("#console .curl code")
        self.stand_in.state = "fine"
        self.browser.click("#console button.primary")
        wait_for(lambda: self.browser.text("#console .outcome").startswith("200 OK"), PATIENCE, "the retry")
        self.send("propose", command.replace("1", "2"))
        first, second, third = [key for key in self.stand_in.keys][-3:]
        self.assertEqual(first, second)
        self.assertNotEqual(second, third)
        self.assertEqual([False, True, False], [int(age or 0) > 0 for age in self.stand_in.ages[-3:]])
        self.assertIn(f"-H 'Idempotency-Key: {first}'", retry)
        self.assertNotIn("Idempotency-Key", self.browser.text("#console .curl code"))
        self.browser.take_log("browser")

    def test_each_action_asks_first_and_sends_what_its_curl_line_says(self):
        member = {"id": 4, "url": "http://node4:8001"}
        self.open_page(place="#/operate")
        for action, fields, sent in (
            ("add", member, ("POST", "/v1/members", {**member, "role": "voter"})),
            ("add", {**member, "role": "learner"}, ("POST", "/v1/members", {**member, "role": "learner"})),
            ("promote", {"id": 6}, ("POST", "/v1/members/6/promote", None)),
            ("remove", {"id": 3}, ("DELETE", "/v1/members/3", None)),
            ("transfer", {"id": 2}, ("POST", "/v1/leader/transfer", {"to": 2})),
            ("snapshot", {}, ("POST", "/v1/snapshot?timeout=60s", None)),
        ):
            with self.subTest(action, **fields):
                self.stand_in.operations.clear()
                self.stand_in.state = "learner" if action == "promote" else "fine"
                self.assertTrue(self.choose(action, **fields).endswith(("?", ".")))
                line = self.browser.text("#sure-curl")
                self.browser.click("#sure-no")
                self.assertEqual([], self.stand_in.operations)
                self.choose(action, **fields)
                self.assert_readable()
                self.browser.click("#sure-yes")
                self.assertTrue(self.take_outcome().startswith("200 OK"))
                subprocess.run(["sh", "-c", line], capture_output=True, check=True)
                self.assertEqual([sent, sent], self.stand_in.operations)
                self.assert_quiet_console()

    def test_the_page_of_a_removed_node_tells_who_leads_and_leads_to_the_others(self):
        self.stand_in.state = "removed"
        self.open_page()
        self.assertEqual([2], self.leaders())
        self.browser.run("window.link = document.querySelector('#others a')")
        self.wait_for_pictures(3)
        self.assertTrue(self.browser.run("return link.isConnected && link.checkVisibility() && link.href === 'http://localhost:8002/#/all'"))

    def test_a_double_click_asks_and_does_not_answer(self):
        self.open_page()
        self.choose("snapshot")
        self.browser.click("#sure-no")
        # On a phone the answer can come up just under the finger; here it does.
        self.browser.run("document.getElementById('sure-yes').style.cssText = 'position: fixed; inset: 0'")
        self.browser.double_click("#operate button.primary")
        self.assertTrue(self.browser.run("return document.getElementById('sure').open"))
        self.browser.click("#sure-yes")
        self.assertTrue(self.take_outcome().startswith("200 OK"))
        self.assertEqual([("POST", "/v1/snapshot?timeout=60s", None)], self.stand_in.operations)

    def test_a_change_that_is_refused_says_why(self):
        self.stand_in.state = "catching-up"
        self.open_page()
        self.choose("promote", id=6)
        self.browser.click("#sure-yes")
        self.assertTrue(self.take_outcome().startswith("409"))
        self.assertEqual("Change in progress (change_in_progress). Node 6 is being added. It was not applied.",
                         self.browser.text("#action-outcome .problem"))
        self.browser.take_log("browser")

    def test_a_change_that_takes_its_time_shows_how_far_it_is(self):
        self.stand_in.state = "catching-up"
        self.open_page()
        self.stand_in.operate_gate.clear()
        try:
            self.choose("promote", id=6)
            self.browser.click("#sure-yes")
            wait_for(lambda: "Node 6 is receiving a snapshot: 42%." in self.browser.text("#action-outcome"), PATIENCE, "the progress")
            self.assertEqual("in progress", self.browser.text("#action-outcome .outcome"))
        finally:
            self.stand_in.operate_gate.set()
        self.take_outcome()
        self.browser.take_log("browser")

    def test_a_removal_does_not_seem_to_wait_for_the_node_that_goes(self):
        self.stand_in.state = "unreachable"
        self.open_page()
        self.stand_in.operate_gate.clear()
        try:
            self.choose("remove", id=3)
            self.browser.click("#sure-yes")
            self.wait_for_words("#action-title", "Remove: node 3")
            self.assertEqual("", self.browser.text("#action-outcome .problem"))
        finally:
            self.stand_in.operate_gate.set()
        self.take_outcome()

    def test_a_download_shows_how_far_it_is(self):
        self.open_page()
        self.stand_in.operate_gate.clear()
        try:
            self.choose("download")
            self.browser.click("#sure-yes")
            wait_for(lambda: "1.0 MiB of 2.0 MiB, 50%." in self.browser.text("#operate .problem"), PATIENCE, "the progress")
            self.assertEqual("in progress", self.browser.text("#operate .outcome"))
        finally:
            self.stand_in.operate_gate.set()
        self.assertTrue(self.take_outcome().startswith("200 OK"))
        self.assertEqual({"file": "raftd-9-3.snapshot", "size_bytes": 2 * 1024 * 1024}, json.loads(self.browser.text("#operate pre")))
        self.assert_quiet_console()

    def test_an_answer_that_comes_in_pieces_is_given_up_only_after_a_pause(self):
        self.open_page()
        counts = self.browser.run_async(  # The time-out is known by its length; it is stopped and set again with each piece.
            "const done = arguments[arguments.length - 1]; const length = 54321; const armed = []; const stopped = [];"
            "import(`${location.origin}/answer.js`).then(async ({ AnswerView }) => {"
            " const section = document.createElement('section'); section.innerHTML = '<button class=primary>x</button>';"
            " const view = new AnswerView(section, length, section); const [set, clear] = [window.setTimeout, window.clearTimeout];"
            " window.setTimeout = (act, after) => { const id = set(act, after); if (after === length) armed.push(id); return id; };"
            " window.clearTimeout = (id) => { if (armed.includes(id)) stopped.push(id); clear(id); };"
            " await view.send({ path: 'v1/cluster' }, false, async (response, guard) => { guard(); guard(); return response.text(); });"
            " window.setTimeout = set; window.clearTimeout = clear; return [armed.length, stopped.length]; }).catch(String).then(done)")
        self.assertEqual([3, 3], counts)

    def test_a_node_without_an_id_or_a_url_is_not_asked_about(self):
        self.open_page()
        self.browser.click("#operate button.primary")
        self.assertFalse(self.browser.run("return document.getElementById('sure').open"))

    def test_growing_numbers_do_not_move_the_layout(self):
        self.open_page()
        self.wait_for_state("fine")
        self.wait_for_pictures(2)  # The first drawing after /v1/whoami adds the nodes' menus.
        places = ("return [...document.querySelectorAll('#nodes th, #nodes td, section')].map((cell) => {"
                  " const box = cell.getBoundingClientRect(); return [box.x, box.y, box.width, box.height]; })")
        before, commit = self.browser.run(places), self.browser.text(".committed")
        wait_for(lambda: self.browser.text(".committed") != commit, PATIENCE, "a newer picture")
        wait_for(lambda: self.browser.text("#glance-rate b") != "–", PATIENCE, "a rate")
        self.assertEqual(before, self.browser.run(places))

    def test_a_text_that_somebody_wrote_is_never_replaced(self):
        self.open_page()
        self.browser.type_into("#console textarea", "mine")
        self.wait_for_pictures(3)
        self.assertEqual("mine", self.browser.run("return document.querySelector('#console textarea').value"))

    def test_each_id_stands_once(self):
        ids = re.findall(r' id="([^"]+)"', (PAGE / "index.html").read_text(encoding="utf-8"))
        self.assertEqual([], [one for one in set(ids) if ids.count(one) > 1])


class PureParts(PageCase):
    def call(self, module, function, *arguments):
        return self.browser.run_async(
            "const [module, name, values, done] = arguments;"
            "import(module).then((parts) => done(parts[name](...values)), (error) => done(String(error)));",
            f"{self.url}/{module}", function, list(arguments),
        )

    def setUp(self):
        super().setUp()
        self.browser.go(f"{self.url}/format.js")  # Any document of this origin can import the modules.

    def test_a_quoted_word_reaches_a_program_unchanged(self):
        for text in ("plain", "", "it's", "''", "$HOME `id` \\ \"", "a\nb\n", "-n", "!x *? [a] ~ # ;&|<>(){}", "ä€😀", "@file"):
            with self.subTest(text):
                quoted = self.call("format.js", "shellQuote", text)
                told = subprocess.run(["sh", "-c", f"printf %s. {quoted}"], capture_output=True, text=True, check=True)
                self.assertEqual(text + ".", told.stdout)

    def test_laying_out_changes_nothing_but_the_space_between_tokens(self):
        long = '"' + "x" * 80 + '"'
        for text in (f'{{"a":[1e2,10000000000000000001,-0.0,{{}},[]],"b":{long}}}', f'[{long},"\\"{{,:}}\\\\",null]', long,
                     f"[[[[[]]]],{long}]", f'{{"k\\u0041":{long},"":{{"x":[{{}}]}}}}'):
            with self.subTest(text):
                laid_out = self.call("raw.js", "layOut", text)
                self.assertEqual(text, squeeze(laid_out))
                if text != long:
                    self.assertIn("\n", laid_out)

    def test_a_short_text_and_one_that_is_not_json_stay_as_they_are(self):
        for text in ('{"a":1}', "", "x" * 100, '"' + "x" * 100, '{"a":"' + "x" * 100 + '"}\n{"b":2}'):
            with self.subTest(text):
                self.assertEqual(text, self.call("raw.js", "layOut", text))

    def test_figures_change_their_unit_at_the_edge(self):
        for function, value, text in (
            ("bytes", 0, "0 B"), ("bytes", 1023, "1,023 B"), ("bytes", 1024, "1.0 KiB"), ("bytes", 102400, "100 KiB"),
            ("bytes", 1024**2 - 1, "1.0 MiB"), ("bytes", 5 * 1024**4, "5.0 TiB"), ("duration", 59.9, "59 s"),
            ("duration", 60, "1 min 0 s"), ("duration", 3599, "59 min 59 s"), ("duration", 3600, "1 h 0 min"),
            ("duration", 86399, "23 h 59 min"), ("duration", 86400, "1 d 0 h"), ("milliseconds", 0.3, "0.30 ms"),
            ("milliseconds", 9.994, "9.99 ms"), ("milliseconds", 9.996, "10.0 ms"), ("milliseconds", 99.96, "100 ms"),
            ("milliseconds", 12345, "12.3 s"), ("rate", 0, "0"), ("rate", 0.4, "0.4"), ("rate", 9.96, "10"), ("rate", None, "–"),
        ):
            with self.subTest(function, value=value):
                self.assertEqual(text, self.call("format.js", function, value))

    def test_only_a_web_address_becomes_a_link(self):
        addresses = {"http://a:1": True, "https://a": True, "javascript:alert(1)": False, "": False, None: False}
        for address, linked in addresses.items():
            with self.subTest(address):
                self.assertEqual(linked, self.call("dom.js", "isWebAddress", address))

    def judge(self, voters, outgoing, reachable):
        status = {"role": "leader", "term": 2, "state_hash": None, "peers": [{"id": i, "last_contact_ms": 9} for i in reachable],
                  "configuration": {"index": 5, "voters": [{"id": i} for i in voters], "learners": [],
                                    "outgoing": [{"id": i} for i in outgoing]}}
        members = sorted({*voters, *outgoing})
        follower = {"role": "follower", "term": 2}
        nodes = [{"id": i, "reachable": i in reachable, "status": (status if i == 1 else follower) if i in reachable else None}
                 for i in members]
        return self.call("verdict.js", "judge", {"leader": 1, "term": 2, "nodes": nodes}, 1)

    def test_a_node_that_lost_its_disk_does_not_wait_for_a_cluster_to_form(self):
        picture = PICTURES["waiting"](0)
        others = picture["nodes"][0]["status"]["waiting_for"]
        for one in others:
            one["why"] = "belongs to a cluster already"
        others.insert(0, {"id": 1, "url": "http://node1:8001", "why": "start this node with --replace, or bring its old data directory back"})
        told = self.call("verdict.js", "judge", picture, 1)
        self.assertEqual(["warn", "This node cannot rejoin the cluster",
                          "Node 1 reports: “start this node with --replace, or bring its old data directory back”."],
                         [told["tone"], told["headline"], told["sentence"]])

    def test_a_leader_that_died_has_not_handed_over(self):
        for picture, led, state in (("transfer", 1, "moving"), ("transfer", 0, "no-leader"), ("unreachable", 3, "no-leader")):
            with self.subTest(picture, led=led):
                told = self.call("verdict.js", "judge", {**PICTURES[picture](1_284_017), "leader": 0}, 1, led)
                self.assertEqual(state, told["state"])

    def test_every_count_of_reachable_voters_gives_the_right_promise(self):
        for voters in range(1, 8):
            for up in range(1, voters + 1):
                with self.subTest(voters=voters, up=up):
                    told = self.judge(range(1, voters + 1), [], range(1, up + 1))
                    spare = up - (voters // 2 + 1)
                    self.assertEqual(spare < 0, told["state"] == "majority-lost")
                    self.assertEqual(spare > 0, "survives the loss of" in told["sentence"].lower())
                    if spare > 0:
                        self.assertIn(f"the loss of {spare} ", told["sentence"])

    def test_who_is_blank_or_was_removed_does_not_vote(self):
        for role, votes in (("leader", True), ("follower", True), ("candidate", True), ("waiting", False), ("removed", False)):
            with self.subTest(role):
                self.assertEqual(votes, self.call("majority.js", "canVote", {"status": {"role": role}}))

    def test_every_standing_in_a_configuration_has_its_words(self):
        voters, outgoing = [{"id": 1}, {"id": 4}], [{"id": 1}, {"id": 2}, {"id": 3}]
        learners = [{"id": 3}, {"id": 5, "promote": True}, {"id": 6}]
        configuration = {"index": 9, "voters": voters, "outgoing": outgoing, "learners": learners}
        for node_id, words in ((1, ""), (2, "outgoing voter"), (3, "voter, becomes learner"), (4, "incoming voter"),
                               (5, "becomes a voter"), (6, "does not vote"), (7, "not a member")):
            with self.subTest(node_id):
                self.assertEqual(words, self.call("verdict.js", "standingWords", configuration, node_id))

    def test_in_joint_consensus_the_scarcer_side_decides(self):
        self.assertEqual("majority-lost", self.judge([1, 4, 5], [1, 2, 3], [1, 4, 5])["state"])
        self.assertIn("survives the loss of 1 voter", self.judge([1, 4, 5], [1, 2, 3], [1, 2, 3, 4, 5])["sentence"])
