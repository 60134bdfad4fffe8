"""Tests that the timeline shows events from before the page was opened."""

import time

from faults import ClusterPage
from webdriver import PATIENCE, wait_for


class PastOfCluster(ClusterPage):
    def event_kinds(self, node_id):
        return [event["kind"] for event in self.cluster.ask(node_id, "/v1/events")["events"]]

    def test_earlier_outages_are_shown_once_even_after_all_nodes_restarted(self):
        killed = self.followers[1]
        self.browser.go("about:blank")
        self.cluster.kill(killed)
        wait_for(lambda: "silent" in self.event_kinds(self.leader), PATIENCE, "that the leader notes it")
        self.open_page()
        self.await_event(f"node {killed} stops responding")
        self.assertEqual(1, self.browser.run("return document.querySelectorAll('.spell.silent').length"))
        self.browser.go("about:blank")
        self.cluster.start(killed)
        wait_for(lambda: "answers" in self.event_kinds(self.leader), PATIENCE, "that it is back")
        self.open_page()
        self.await_event(f"node {killed} responds again")
        events = [event for event in self.events() if f"node {killed} stops responding" in event or f"node {killed} responds again" in event]
        self.assertEqual(2, len(events), events)
        self.keep_picture("past-silent")
        self.assert_quiet_console()
        self.assertFalse(self.browser.run("return document.getElementById('outage-line').checkVisibility()"), "a majority always ran")
        self.check_restart_of_all_nodes(f"node {self.leader} leads")

    def check_restart_of_all_nodes(self, earlier_event):
        # A killed node counts as down since it last touched this file, which must be well after the earlier downtime.
        files, now = [self.cluster.folder / f"node{node_id}" / "downtimes" for node_id in self.cluster.ports], time.time()
        wait_for(lambda: min(file.stat().st_mtime for file in files) > now + 1, PATIENCE, "that each node has recorded that it runs")
        for node_id in self.cluster.ports:
            self.cluster.kill(node_id)
        self.wait_for_state("silent")
        for node_id in self.cluster.ports:
            self.cluster.start(node_id)
        self.wait_for_words("#outage-line", "all 3 voters were down")
        self.await_event(earlier_event)
        self.open_page()
        self.wait_for_words("#outage-line", "all 3 voters were down")
        self.await_event("Outage ends")
        self.assertEqual(1, self.browser.run("return document.querySelectorAll('#time .downtime').length"))

    def test_leadership_transfer_is_not_shown_as_a_failure(self):
        for node_id in self.cluster.ports:  # The page loads each node's events separately.
            self.await_event(f"node {node_id} {'leads' if node_id == self.leader else 'follows'}")
        before = len(self.events())
        new_leader = self.followers[1]
        term = self.cluster.ask(new_leader, "/v1/leader/transfer", f'{{"to":{new_leader}}}'.encode())["term"]
        self.await_event(f"node {new_leader} takes over in term {term}: node {self.leader} transferred leadership to it")
        self.await_event(f"node {self.leader} follows node {new_leader} in term {term}")
        events = self.events()
        events = events[:len(events) - before]
        self.assertFalse([event for event in events if "loses its leader" in event or "starts an election" in event], events)
        self.keep_picture("past-handed-over")
        self.assert_quiet_console()
