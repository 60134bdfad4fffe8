"""Tests that the timeline shows the outages that real nodes have recorded, and nothing that they have not."""

import re
import shutil

from cluster import Cluster
from faults import ClusterPage
from webdriver import PATIENCE, wait_for

# Returns the kinds of the spells in the lane of a node, oldest first. The nodes are 1, 2, and so on.
LANE = """
const lanes = [];
for (const shape of document.querySelectorAll("#time :is(.who, .spell)")) {
    if (shape.matches(".who")) lanes.push([]);
    else lanes.at(-1).push(shape.classList[1]);
}
return lanes[arguments[0] - 1] ?? [];
"""
LENGTH = r"(at least )?\d[\w ]+"


class OutagesOfCluster(ClusterPage):
    place = "#/timeline"

    def list_spells(self, node_id: int) -> list[str]:
        return self.browser.run(LANE, node_id)

    def await_match(self, pattern: str) -> None:
        wait_for(lambda: any(re.search(pattern, event) for event in self.events()), PATIENCE, lambda: f"{pattern} in {self.events()}")

    def await_loss(self, node_id: int) -> None:
        """Waits until the node has recorded the loss, and then written its file again."""
        file = self.cluster.folder / f"node{node_id}" / "downtimes"
        wait_for(lambda: self.cluster.ask(node_id, "/v1/events")["without_majority"], PATIENCE, "the loss")
        before = file.read_bytes()
        wait_for(lambda: file.read_bytes() != before, PATIENCE, "a write")

    def assert_never_drawn_alive(self, node_id: int) -> None:
        spells = wait_for(lambda: self.list_spells(node_id), PATIENCE, "the lane")
        self.assertIn("unknown", spells)
        self.assertFalse({"follower", "ran"} & set(spells), spells)
        self.assertIn(spells[-1], ("unknown", "silent"))

    def test_two_nodes_die_the_survivor_restarts_and_one_returns(self) -> None:
        survivor, dead, returning = *self.followers, self.leader
        self.browser.go("about:blank")
        for node_id in dead, returning:
            self.cluster.kill(node_id)
        self.await_loss(survivor)
        self.cluster.kill(survivor)
        self.cluster.start(survivor)
        wait_for(lambda: self.cluster.is_listening(survivor), PATIENCE, "the survivor")
        self.open_page(place=self.place)
        absent = sorted([dead, returning])
        self.await_event(f"Outage: node {survivor} has had no majority since then; nothing is known about nodes {absent[0]} and {absent[1]}")
        self.await_event(f"node {survivor} loses its majority")
        self.assertNotIn("all 3 voters", self.browser.text("body"))
        self.wait_for_words("#sentence", "writes are stopped")
        # Without the record from before the restart, the length would be a lower bound.
        self.assertRegex(self.browser.text("#sentence"), r"^This node has had no majority for \d")
        self.wait_until_equal(["minority", "down", "minority"], lambda: self.list_spells(survivor)[-3:])
        for node_id in absent:
            self.assert_never_drawn_alive(node_id)
        self.keep_picture("outage-ongoing")

        self.cluster.start(returning)
        self.await_match(f"Outage ends: writes were stopped for {LENGTH}: node {survivor} had no majority and node {returning} was down")
        self.await_event(f"node {survivor} regains a majority")
        self.assert_never_drawn_alive(dead)
        self.keep_picture("outage-ended")
        self.change_view(390, 844, True)
        self.assert_no_sideways_scroll()
        self.assert_quiet_console()

    def test_two_frozen_nodes_are_not_drawn_as_healthy(self) -> None:
        self.open_page(self.cluster.url(self.leader), place=self.place)
        self.await_event("followed by nodes")
        for node_id in self.followers:
            self.cluster.pause(node_id)
        self.await_event(f"Outage: node {self.leader} has had no majority since then")
        self.wait_for_words("#sentence", "writes are stopped")
        for node_id in self.followers:
            self.wait_until_equal("silent", lambda: self.list_spells(node_id)[-1])  # noqa: B023
        for node_id in self.followers:
            self.cluster.go_on(node_id)
        frozen = f"nodes {self.followers[0]} and {self.followers[1]} were frozen"
        self.await_match(f"Outage ends: writes were stopped for {LENGTH}: node {self.leader} had no majority and {frozen}")
        self.assertIn("frozen", self.list_spells(self.followers[0]))
        self.keep_picture("outage-frozen")
        self.assert_quiet_console()

    def test_a_failover_is_no_outage(self) -> None:
        self.await_event("followed by nodes")
        self.cluster.kill(self.leader)
        self.await_event(f"node {self.leader} becomes unreachable")
        wait_for(lambda: self.cluster.leader(self.followers) in self.followers, PATIENCE, "the next leader")
        self.open_page(place=self.place)
        self.wait_for_state("unreachable")
        wait_for(lambda: "leader" in self.list_spells(self.leader), PATIENCE, "the reign that its followers recorded")
        self.wait_until_equal("silent", lambda: self.list_spells(self.leader)[-1])
        self.assertNotRegex(self.browser.text("#time-list"), "Outage|Downtime|majority")

    def test_a_node_that_waits_without_its_data_is_not_drawn_as_unreachable(self) -> None:
        empty = self.followers[1]
        self.browser.go("about:blank")
        self.cluster.kill(empty)
        shutil.rmtree(self.cluster.folder / f"node{empty}")
        self.cluster.start(empty)
        wait_for(lambda: self.cluster.is_listening(empty), PATIENCE, "the empty node")
        # A new leader reports it as silent after its start.
        self.cluster.ask(self.leader, "/v1/leader/transfer", b'{"to":%d}' % self.followers[0])
        list_events = lambda: self.cluster.ask(self.followers[0], "/v1/events")["events"]  # noqa: E731
        wait_for(lambda: any(event["kind"] == "silent" for event in list_events()), PATIENCE, "the leader's report")
        self.open_page(place=self.place)
        self.await_event(f"node {self.followers[0]} takes over")
        self.await_event(f"node {empty} started")
        self.wait_until_equal("lost", lambda: self.list_spells(empty)[-1])

    def test_a_single_node_records_its_downtime(self) -> None:
        with Cluster(self.raftd, 1) as cluster:
            cluster.kill(1)
            cluster.start(1)
            wait_for(lambda: cluster.is_ready(1), PATIENCE, "the node")
            self.open_page(cluster.url(1), place=self.place)
            self.await_event("Downtime: node 1 was down for")
            self.assertNotRegex(self.browser.text("#time-list"), "Outage|majority")
            self.browser.go("about:blank")
