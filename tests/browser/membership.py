"""The form "Add a node" and the nodes' menus do what they say, and report what has happened. With real nodes."""

import shlex
import tempfile

from cluster import Cluster
from page_case import PageCase
from webdriver import PATIENCE, free_ports, wait_for

VISIBLE_TEXT = "return document.querySelector(arguments[0]).innerText"
VALUE = "return document.querySelector(arguments[0]).value"
IS_DISABLED = "return document.querySelector(arguments[0]).disabled"
SET_VALUE = """
const field = document.querySelector(arguments[0]);
field.value = arguments[1];
field.dispatchEvent(new Event("input", { bubbles: true }));
"""
ADMIN = "8d2b6f4a1c9e47b3d5f0"


class MembershipCase(PageCase):
    def start_cluster(self, size: int, *flags: str, token: str | None = None, **variables: str) -> None:
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        cluster = Cluster(self.raftd, size, *flags, token=token)
        cluster.processes.environment.update(variables)
        self.cluster = self.enterContext(cluster)
        self.url = cluster.url(1)

    def list_members(self, role: str) -> list[int]:
        return [member["id"] for member in self.cluster.ask(1, "/v1/members")[role]]

    def fill_in(self, **fields: object) -> None:
        for name, value in fields.items():
            self.browser.run(SET_VALUE, f"#member-{name}", str(value))

    def join_as_learner(self) -> int:
        node_id = self.cluster.join("--learner")
        wait_for(lambda: self.cluster.is_ready(node_id) and node_id in self.list_members("learners"), PATIENCE, "the learner")
        return node_id


class AddNode(MembershipCase):
    def test_a_member_is_not_added_again_in_another_role(self):
        self.start_cluster(2)
        learner = self.join_as_learner()
        self.open_page(place="#/operate", width=390)
        follower = 3 - self.cluster.leader()
        for node_id, role, words in ((follower, "learner", "This member is a voter"), (learner, "voter", "Its menu has “Make voter”")):
            self.fill_in(id=node_id, url=self.cluster.url(node_id), role=role)
            self.wait_for_words("#add-member", words)
            self.assertTrue(self.browser.run(IS_DISABLED, "#operate .primary"))
            self.assertNotRegex(self.browser.run(VISIBLE_TEXT, "#operate"), "curl|raftd --")
        self.fill_in(id=9)
        self.wait_for_words("#add-member", f"Node {learner} has already joined")  # The URL is still its own.
        self.assert_no_sideways_scroll()
        self.keep_picture("add-member")

    def test_the_form_stays_with_a_node_that_joins_by_itself(self):
        self.start_cluster(1)
        self.open_page(place="#/operate")
        self.cluster.ports[2] = free_ports(1)[0]
        self.fill_in(url=self.cluster.url(2))
        self.wait_for_words("#join-line", self.cluster.url(2))
        self.keep_picture("add-command")
        command = shlex.split(self.browser.text("#join-line"))
        command[command.index("--data-dir") + 1] = str(self.cluster.folder / "node2")
        self.choose("add", role="learner")
        self.cluster.start_with(2, command[1:])
        self.wait_for_words("#sure-warning", "Node 2 is now a voter")
        self.assertTrue(self.browser.run(IS_DISABLED, "#sure-yes"), "the request would take its vote")
        self.browser.click("#sure-no")
        self.wait_for_words("#add-member", "Node 2 has already joined. This member is a voter")
        self.assertEqual("2", self.browser.run(VALUE, "#member-id"))
        self.browser.click("#add-another")
        self.assertEqual(["3", "voter"], [self.browser.run(VALUE, field) for field in ("#member-id", "#member-role")])
        self.wait_for_words("#join-line", "--id 3 ")

    def test_a_removed_id_is_not_suggested_and_returns_in_the_chosen_role(self):
        self.start_cluster(1)
        self.open_page(place="#/operate")
        removed = self.join_as_learner()
        self.wait_for_words("#add-member", "This member is a learner")
        self.cluster.ask(1, f"/v1/members/{removed}", method="DELETE")
        self.wait_until_equal("3", lambda: self.browser.run(VALUE, "#member-id"))
        self.open_page(place="#/operate")
        self.assertEqual("3", self.browser.run(VALUE, "#member-id"))
        self.choose("add", id=removed, url=self.cluster.url(removed), role="voter")
        self.browser.click("#sure-yes")
        self.assertTrue(self.take_outcome().startswith("200 OK"))
        self.assertEqual([1, removed], self.list_members("voters"))
        self.assertNotIn("removed_members", self.cluster.ask(1, "/v1/status"))

    def test_the_command_has_the_real_token_file_until_the_admin_logs_out(self):
        file = self.enterContext(tempfile.NamedTemporaryFile("w"))
        file.write(f"admin {ADMIN}\npeer 3f1c9a7e5b2d48c6a0e7\n")
        file.flush()
        self.start_cluster(1, "--token-file", file.name, token=ADMIN)
        self.open_page(place="#/operate")
        self.browser.type_into("#token", ADMIN)
        self.browser.click("#token-form button.primary")
        self.wait_for_words("#join-line", f"--token-file {file.name}")
        self.browser.click("#token-change")
        self.browser.click("#token-forget")
        self.wait_for_state("token")
        self.assertNotIn(file.name, self.browser.run("return document.body.textContent"))


class NodeMenus(MembershipCase):
    def test_a_confirmation_follows_the_cluster(self):
        self.start_cluster(3)
        self.cluster.ask(1, "/v1/leader/transfer", b'{"to":1}')
        self.open_page(place="#/")
        self.choose("remove", id=2)
        self.assertFalse(self.browser.run(IS_DISABLED, "#sure-yes"))
        self.cluster.kill(3)
        self.wait_for_words("#sure-warning", "Node 3 is unreachable, so the remaining voters would have no majority")
        self.assertTrue(self.browser.run(IS_DISABLED, "#sure-yes"))
        self.cluster.start(3)
        self.wait_until_equal(False, lambda: self.browser.run(IS_DISABLED, "#sure-yes"))
        self.cluster.ask(1, "/v1/members/2", method="DELETE")
        self.wait_for_words("#sure-warning", "Node 2 is no longer a member")
        self.assertTrue(self.browser.run(IS_DISABLED, "#sure-yes"))

    def test_an_outcome_is_shown_only_while_it_is_true(self):
        self.start_cluster(2)
        self.cluster.ask(1, "/v1/leader/transfer", b'{"to":1}')
        self.open_page(place="#/")
        self.choose("transfer", id=2)
        self.browser.click("#sure-yes")
        self.wait_for_words("#action-outcome", "Node 2 leads now.")
        self.wait_until_equal([2], self.leaders)
        self.cluster.ask(1, "/v1/leader/transfer", b'{"to":1}')
        self.wait_until_equal(False, lambda: self.is_visible("#action-outcome"))

    def test_a_removed_node_does_not_call_itself_unreachable(self):
        self.start_cluster(1)
        learner = self.join_as_learner()
        self.open_page(self.cluster.url(learner), place="#/")
        self.cluster.ask(1, f"/v1/members/{learner}", method="DELETE")
        self.wait_for_state("removed")
        self.cluster.kill(1)
        self.wait_for_words("#other-links", f"node 1, {self.cluster.url(1)} (unreachable)")

    def test_a_second_compaction_claims_no_new_snapshot(self):
        self.start_cluster(1)
        self.cluster.propose(1, 3)
        self.open_page(place="#/")
        for words in ("Node 1 has a new snapshot.", "Node 1 needed no new snapshot."):
            self.choose_on_node(1, "Compact log …")
            self.browser.click("#sure-yes")
            self.wait_for_words("#action-outcome", words)
            self.wait_for_pictures(2)


class UnderCompose(MembershipCase):
    def test_the_steps_are_those_of_compose(self):
        self.start_cluster(3, MANAGED_BY="compose", COMPOSE_PROJECT_NAME="shop")
        self.open_page(place="#/operate", width=390)
        self.wait_for_words("#join-line", "server/package/resize.sh 5 -p shop")
        self.assertNotRegex(self.browser.run(VISIBLE_TEXT, "#operate"), "raftd --|curl|URL|Continue")
        self.keep_picture("compose-add")
        self.open_page(place="#/", width=390)
        self.choose_on_node(2, "Replace …")
        self.wait_for_words("dialog[open] code", "server/package/replace.sh node2 -p shop")
        self.assert_no_sideways_scroll()
        self.keep_picture("compose-replace")
        self.browser.press("\ue00c")
        self.cluster.kill(1)
        self.wait_for_words("#start-line", "docker compose -p shop up -d --no-recreate node1 node2 node3")
        self.keep_picture("compose-silent")
        self.cluster.start(1)
        self.wait_for_state("fine")
        self.choose("remove", id=3)
        self.browser.click("#sure-yes")
        self.wait_for_words("#action-cleanup", "docker compose -p shop stop node3")
        self.keep_picture("compose-removed")
