"""Tests of how a finding reads, and of the commands that the page offers under docker-compose.yml, with canned responses."""

from unittest import mock

from accessible import find_axe, violations
from page_case import PageCase
from stand_in import PICTURES, echo_facts, make_cluster, make_cure, make_peer, make_status, make_step, picture_waiting
from webdriver import PATIENCE, wait_for

VISIBLE_TEXT = "return document.querySelector(arguments[0]).innerText"
VISIBLE_COMMANDS = "return [...document.querySelectorAll('#findings .curl code')].filter((one) => one.checkVisibility()).map((one) => one.innerText)"
EVIDENCE = "its data directory has instance ID 0123456789abcdef0123456789abcdef"
REPLACE = "RAFTD_REPLACE=true docker compose -p shop up -d --no-deps node2"


class AdviceCase(PageCase):
    def open_with(self, findings=(), members=(1, 2, 3), dead=(), compose=None, **view):
        def make_picture(last):
            peers = [make_peer(node_id, last) for node_id in members[1:]]
            statuses = [make_status(node_id, "follower" if node_id > 1 else "leader", 3, last, peers=[] if node_id > 1 else peers)
                        for node_id in members if node_id not in dead]
            picture = make_cluster(statuses, 1, 3, size=max(members))
            picture["nodes"] = [node for node in picture["nodes"] if node["id"] in members]
            for status in statuses:
                status["configuration"]["voters"] = [{"id": node["id"], "url": node["url"]} for node in picture["nodes"]]
                status.update({} if compose is None else {"compose": compose})
            return picture

        self.enterContext(mock.patch.dict(PICTURES, fine=make_picture))
        self.enterContext(mock.patch("stand_in.make_findings", lambda picture: {**picture, "findings": list(findings)}))
        self.open_page(**{"place": "#/", **view})
        self.wait_for_advice()

    def copy(self, within):
        """Clicks the button Copy, and returns what it has copied."""
        self.browser.run("navigator.clipboard.writeText = (text) => { window.copied = text; }; window.copied = null")
        self.browser.click(f"{within} .copy")
        return self.browser.run("return window.copied")

    def assert_fits_and_is_accessible(self):
        self.assert_no_sideways_scroll()
        axe = find_axe()
        self.assertEqual([], violations(self.browser, axe) if axe else [])


def make_problem(steps, code="lost_disk", node=2, problem="node 2 has lost its data, or has another data directory"):
    return {"severity": "problem", "code": code, "node": node, "problem": problem, "evidence": EVIDENCE, **make_cure(*steps)}


class Findings(AdviceCase):
    def test_cause_and_cure_need_no_click_and_the_evidence_needs_one(self):
        for width in (1280, 390):
            with self.subTest(width=width):
                steps = [make_step(REPLACE), make_step("docker compose -p shop logs node2", "if that fails", conditional=True)]
                self.open_with([make_problem(steps)], width=width)
                self.assertEqual(["Problem", "Node 2 has lost its data, or has another data directory", REPLACE, "Copy"],
                                 self.browser.run(VISIBLE_TEXT, "#findings").replace("Problem", "Problem\n").split("\n"))
                self.assertEqual(0, self.browser.run("const one = document.querySelector('.cause summary');"
                                                     "return one.scrollWidth - one.clientWidth"), "the cause is not cut off")
                self.assertEqual(REPLACE, self.copy(".cure"))
                self.assert_fits_and_is_accessible()
                self.keep_picture(f"finding-{width}")
                self.browser.click(".cause summary")
                self.wait_for_words("#findings", "If that fails")
                opened = self.browser.run(VISIBLE_TEXT, "#findings")
                self.assertEqual(1, opened.count("RAFTD_REPLACE"))
                self.assertNotIn(EVIDENCE, opened)
                self.assertEqual("docker compose -p shop logs node2", self.copy(".finding .step + .step"))
                self.browser.click(".evidence summary")
                self.wait_for_words("#findings", EVIDENCE)
                self.assert_fits_and_is_accessible()
                self.keep_picture(f"finding-open-{width}")

    def test_only_the_command_is_copied(self):
        start = "docker compose start node2 node3"
        resize = "server/package/resize.sh 5 -p shop"
        for code, step, command in (
            ("member_silent", make_step("docker compose start node2", remark="in the folder of docker-compose.yml"), "docker compose start node2"),
            ("no_leader", make_step(start, "start the stopped voters"), start),
            ("name_lookup", make_step("time getent ahosts node2", remark="on node 1"), "time getent ahosts node2"),
            ("even_voters", make_step(resize, "add a voter", remark="or shrink it"), resize),
            ("lost_disk", make_step(f"docker compose stop node2; {REPLACE}"), f"docker compose stop node2\n{REPLACE}"),
        ):
            with self.subTest(command):
                self.open_with([{**make_problem([step], code), "evident": code == "no_leader"}])
                self.assertEqual(command, self.copy(".cure"))

    def test_the_cure_comes_first_and_a_condition_before_its_command(self):
        recover = "server/package/recover.sh node1 -p shop"
        for code, advice, lines in (
            ("halted", [{"words": "fix the state machine"}, {"words": "then restart it"}], ["Fix the state machine"]),
            ("refused", [{"words": "renew the certificate"}], ["Broken", "Renew the certificate"]),
            ("disk_stalled", [make_step("iostat -x 1", "on Docker's machine")], ["Broken", "On Docker's machine", "iostat -x 1", "Copy"]),
            ("no_leader", [make_step(recover, "only if the volumes are lost", conditional=True)],
             ["Broken", "Only if the volumes are lost", recover, "Copy"]),
        ):
            with self.subTest(code):
                self.open_with([{**make_problem(advice, code, problem="broken"), "evident": code == "halted"}])
                text = self.browser.run(VISIBLE_TEXT, "#findings").removeprefix("Problem")
                self.assertEqual(lines, [line for line in text.split("\n") if line])

    def test_a_conditional_command_stands_below_its_condition_and_with_its_alternative(self):
        recover, replace = "server/package/recover.sh node4", "server/package/replace.sh node4"
        stop, start = "docker compose stop", "docker compose start node1"
        for advice, lines in (
            ([make_step(f"{stop}; {recover}", "if their cluster is empty", conditional=True),
              make_step(replace, "only if it has your data, and is whole", conditional=True)],
             ["If their cluster is empty", stop, recover, "Copy", "Only if it has your data, and is whole", replace, "Copy"]),
            ([make_step(start, "only if it has its volume", conditional=True), make_step(recover, "otherwise run this", conditional=True)],
             ["Only if it has its volume", start, "Copy", "Otherwise run this", recover, "Copy"]),
        ):
            with self.subTest(advice):
                self.open_with([make_problem(advice, "no_leader")])
                self.assertEqual(lines, [line for line in self.browser.run(VISIBLE_TEXT, ".cure").split("\n") if line])
                self.assertEqual([True, True], self.browser.run(
                    "return [...document.querySelectorAll('.cure .curl')].map((code) => [code, code.previousSibling]).map(([code, words]) =>"
                    "getComputedStyle(words).fontWeight >= 600 && words.getBoundingClientRect().bottom <= code.getBoundingClientRect().top)"))
                self.assert_fits_and_is_accessible()
        self.keep_picture("finding-conditional")

    def test_an_outage_shows_all_its_steps_with_numbers(self) -> None:
        steps = [make_step("systemctl start raftd", "start node 2"), {"words": "if its machine is up, look for a firewall"}]
        self.open_with([make_problem(steps, "no_leader", node=None)])
        self.assertIn("look for a firewall", self.browser.run(VISIBLE_TEXT, ".cure"))
        markers = "return [...document.querySelectorAll('.cure .step > :first-child')].map((one) => getComputedStyle(one, '::before').content)"
        self.assertEqual(['counter(step) "."'] * 2, self.browser.run(markers))
        self.assert_fits_and_is_accessible()

    def test_the_first_command_is_one_for_the_worst_finding(self):
        start = make_step("use the same options and data directory as before", "start node 2", runnable=False)
        stopped = {**make_problem([start], "no_leader", node=None), "evident": True}
        stalled = make_problem([make_step("iostat -x 1")], "disk_stalled", node=1)
        slow = {**stalled, "code": "disk_slow", "severity": "warning"}
        lost = make_problem([make_step(REPLACE)])
        for findings, commands in (([slow, stopped], []), ([stopped, stalled], []), ([slow, lost], [REPLACE]),
                                   ([lost, stalled], [REPLACE, "iostat -x 1"])):
            with self.subTest([finding["code"] for finding in findings]):
                self.open_with(findings)
                self.assertEqual(commands, self.browser.run(VISIBLE_COMMANDS))
                self.browser.click("#findings > :last-child summary")
                wait_for(lambda: "iostat -x 1" in self.browser.run(VISIBLE_COMMANDS), PATIENCE, "the lesser finding's command")
        dead = {**make_problem([make_step("systemctl status raftd")], "member_silent", node=3), "evident": True}
        self.open_with([dead, stalled], width=390)  # A phone has no space for the stopped node's check.
        self.assertEqual([], self.browser.run(VISIBLE_COMMANDS))

    def test_a_command_with_a_placeholder_is_not_offered_to_copy(self):
        for command in ("docker start CONTAINER", "kubectl logs POD", "systemctl start UNIT", "server/package/restore.sh FILE -p shop"):
            with self.subTest(command):
                self.open_with([make_problem([make_step(command, runnable=False)])])
                self.assertEqual(command, self.browser.text(".cure code"))
                self.assertIsNone(self.browser.run("return document.querySelector('#findings .copy')"))


class UnderCompose(AdviceCase):
    def test_the_steps_of_the_node_are_shown_with_their_words_and_can_be_copied(self):
        self.stand_in.steps = echo_facts
        self.open_with(dead=[2], compose={}, place="#/operate", width=390)
        self.wait_for_words("#join", "A remark")
        self.assertEqual("task --for add", self.copy("#join"))
        self.assert_fits_and_is_accessible()
        self.choose_on_node(2, "Replace …")
        self.wait_for_words("dialog[open]", "Run this")
        self.assertEqual("task --for replace --id 2", self.copy("dialog[open]"))
        self.assert_fits_and_is_accessible()
        self.browser.press("\ue00c")
        self.choose("remove", id=2)
        self.assertIn("use Replace", self.browser.text("#sure-words"))
        self.browser.click("#sure-yes")
        self.wait_for_words("#action-cleanup", "Run this")
        self.assertEqual("task --for retire --id 2", self.copy("#action-cleanup"))

    def test_a_node_that_has_lost_its_volume_shows_only_the_command_of_the_doctor(self):
        def make_picture(last):
            picture = picture_waiting(last)
            reason = {"id": 1, "url": "http://node1:8001", "why": "start this node with --replace"}
            picture["nodes"][0]["status"].update(compose={}, waiting_for=[reason])
            return picture

        self.open_with([make_problem([make_step(REPLACE)])], compose={})
        with mock.patch.dict(PICTURES, lost=make_picture):
            self.stand_in.state = "lost"
            self.wait_for_state("kept-out")
            self.wait_for_words("#doctor", "Run the commands in the folder of docker-compose.yml.")
            self.assertEqual(REPLACE, self.copy(".cure"))
            self.assertNotIn("--replace", self.browser.run(VISIBLE_TEXT, "main"))

    def test_a_warning_shows_its_command_and_the_folder_is_named_only_with_one(self):
        resize = "server/package/resize.sh 5"
        self.open_with([{**make_problem([make_step(resize, remark="add a voter")], "even_voters"), "severity": "warning"}], compose={})
        self.assertRegex(self.browser.run(VISIBLE_TEXT, "#doctor"), f"(?s){resize}.*Run the commands")
        self.assertEqual(resize, self.copy(".cure"))
        self.open_with([{**make_problem([{"words": "wait"}, make_step(resize, "then")], "even_voters"), "severity": "warning"}], compose={})
        self.assertNotRegex(self.browser.run(VISIBLE_TEXT, "#doctor"), f"{resize}|Run the commands")
        self.browser.click(".cause summary")
        wait_for(lambda: "Run the commands" in self.browser.run(VISIBLE_TEXT, "#doctor"), PATIENCE, "the folder")

    def test_a_page_whose_node_is_dead_offers_to_start_the_nodes(self):
        start = "docker compose -p shop up -d --no-recreate node1 node2 node3"
        self.stand_in.steps = lambda facts: [make_step(start, "to start all stopped nodes")] if facts["for"] == "reconnect" else []
        self.open_with(compose={"project": "shop"}, width=390)
        self.stand_in.state = "silent"
        self.wait_for_words("#notes", "To start all stopped nodes")
        self.assertEqual(start, self.copy("#banner"))
        self.assert_fits_and_is_accessible()
        self.stand_in.state = "fine"
        self.wait_for_state("fine")
        self.assertNotIn("docker", self.browser.run(VISIBLE_TEXT, "#banner"))
