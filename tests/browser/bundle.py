"""The page of real nodes on machines that have a bundle."""

import pathlib
import shutil
import tempfile

from cluster import Cluster  # Also puts tests/cluster on the path.
from page_case import PageCase
from webdriver import PATIENCE, wait_for

from bundle_machine import BundleMachine
from small_disks import can_mount

VISIBLE_TEXT = "return document.querySelector(arguments[0]).innerText"
BACKUP_HINT = "return document.querySelector('#backup').closest('[title]').title"
MANUAL = r"--replace|RAFTD_REPLACE|--join|--cluster|--restore|raftd recover|Move its data"


class WithBundle(PageCase):
    def setUp(self):
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        if not can_mount():
            self.skipTest("file systems of its own take root, and the right to mount")
        cluster = Cluster(self.raftd, 3)
        machine = BundleMachine(cluster.folder)
        machine.install_bundle()
        cluster.within = machine.within
        self.cluster = self.enterContext(cluster)
        self.url = cluster.url(1)
        self.open_page(self.url, place="#/")
        self.wait_for_state("fine")

    def check_view(self, name):
        self.assertNotRegex(self.browser.run(VISIBLE_TEXT, "body"), MANUAL)
        self.assert_no_sideways_scroll()
        self.keep_picture(f"bundle-{name}")

    def restart_empty(self, node_id):
        self.cluster.kill(node_id)
        shutil.rmtree(self.cluster.folder / f"node{node_id}")
        self.cluster.start(node_id, "--join", self.cluster.url(node_id % 3 + 1))

    def test_a_node_and_scheduled_backups_are_added_with_bundles(self):
        wait_for(lambda: "raftd-bundle" in self.browser.run(BACKUP_HINT), PATIENCE, "the tooltip")
        self.open_page(self.url, place="#/operate")
        self.wait_for_words("#join-line", "raftd-bundle HOST --install")
        text = self.browser.run(VISIBLE_TEXT, "#operate")
        self.assertNotRegex(text, "curl|URL|Continue")
        self.check_view("add")

    def test_a_node_is_replaced_by_joining_while_the_others_have_a_majority(self):
        self.choose_on_node(2, "Replace …")
        self.wait_for_words("dialog[open] code", "raftd-node join")
        self.wait_for_words("dialog[open]", "raftd-bundle 2=HOST --install")
        self.check_view("replace")
        self.cluster.kill(2)
        self.cluster.kill(3)
        self.wait_for_words("dialog[open]", "Follow the advice in the overview")
        self.check_view("replace-barred")

    def test_a_removed_node_is_retired(self):
        self.choose_on_node(3, "Remove …")
        self.browser.click("#sure-yes")
        self.wait_for_words("#action-cleanup", "raftd-bundle 3=")
        self.check_view("removed")

    def test_disks_are_emptied_until_all_are_empty(self):
        self.restart_empty(3)
        self.wait_for_words(".cure", "raftd-node join")
        self.check_view("one-empty")
        self.restart_empty(2)
        self.wait_for_words(".cure", "raftd-node recover")
        self.check_view("majority-empty")
        self.restart_empty(1)
        self.wait_for_words("#sentence", "unless it is new to a running cluster")
        self.wait_for_words(".cure", "raftd-node restore FILE")
        self.check_view("all-empty")

    def test_an_emptied_node_advises_to_join(self):
        self.restart_empty(1)
        self.wait_for_state("waiting")
        self.wait_for_words(".cure", "raftd-node join")
        self.check_view("emptied")


class MissedBundle(PageCase):
    def test_the_machine_is_named_with_the_line_to_type(self):
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")
        if not can_mount():
            self.skipTest("file systems of its own take root, and the right to mount")
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        token = "8d2b6f4a1c9e47b3d5f0"
        (folder / "tokens").write_text(f"admin {token}\npeer 3f1c9a7e5b2d48c6a0e7\n")
        current, outdated = BundleMachine(folder / "current"), BundleMachine(folder / "outdated")
        for machine, serial in ((current, 1799000001), (outdated, 1799000000)):
            machine.install_bundle(serial)
            machine.backdate_bundle(seconds=3600)
        cluster = Cluster(self.raftd, 3, "--token-file", str(folder / "tokens"), token=token)
        cluster.within = current.within
        self.enterContext(cluster)
        cluster.kill(3)
        cluster.within = outdated.within
        (folder / "old-tokens").write_text((folder / "tokens").read_text() + "write 5a7c3e9b1d4f46a8c2e6\n")
        cluster.processes.extra = ("--token-file", str(folder / "old-tokens"))
        cluster.start(3)

        self.open_page(cluster.url(1), place="#/")
        self.wait_for_state("token")
        self.browser.type_into("#token", token)
        self.browser.click("#token-form button.primary")
        self.wait_for_words("#findings", "Node 3 has another token file than node 1")
        self.wait_for_words(".cure", "raftd-bundle --install")
        self.wait_for_state("findings")
        self.keep_picture("bundle-missed")
