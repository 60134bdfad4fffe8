"""Tests that the timeline shows events from before the page was opened."""

import re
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
        stop = f"node {killed} (becomes|is) unreachable"  # The latter soon after an election.
        wait_for(lambda: re.search(stop, str(self.events())), PATIENCE, stop)
        self.assertEqual(1, self.browser.run("return document.querySelectorAll('.spell.silent').length"))
        self.browser.go("about:blank")
        self.cluster.start(killed)
        wait_for(lambda: "answers" in self.event_kinds(self.leader), PATIENCE, "that it is back")
        self.open_page()
        self.await_event(f"node {killed} is reachable again")
        events = [event for event in self.events() if re.search(stop, event) or f"node {killed} is reachable again" in event]
        self.assertEqual(2, len(events), events)
        self.keep_picture("past-silent")
        self.assert_quiet_console()
        self.assertNotRegex(self.browser.text("#time-list"), "Outage|Downtime", "a majority always ran")
        self.check_restart_of_all_nodes(f"node {self.leader} leads")

    def check_restart_of_all_nodes(self, earlier_event):
        # A killed node counts as down since it last wrote this file, which must be well after the earlier downtime.
        files, now = [self.cluster.folder / f"node{node_id}" / "downtimes" for node_id in self.cluster.ports], time.time()
        wait_for(lambda: min(file.stat().st_mtime for file in files) > now + 1, PATIENCE, "that each node has recorded that it runs")
        for node_id in self.cluster.ports:
            self.cluster.kill(node_id)
        self.wait_for_state("silent")
        for node_id in self.cluster.ports:
            self.cluster.start(node_id)
        self.await_event("Downtime: all 3 voters were down")
        self.await_event(earlier_event)
        self.open_page()
        self.await_event("Downtime: all 3 voters were down")
        self.assertNotIn("Outage", self.browser.text("body"))
        self.assertEqual(1, self.browser.run("return document.querySelectorAll('#time .downtime').length"))
        removed = self.followers[1]
        self.cluster.ask(wait_for(self.cluster.leader, PATIENCE, "a leader"), f"/v1/members/{removed}", method="DELETE")
        self.await_event(f"node {removed} was removed")
        self.assertEqual(1, sum("was removed" in event for event in self.events()), self.events())
        self.assertIn("all 3 voters were down", self.browser.text("#time-list"))
        self.assertIn(f"node {removed}", self.browser.text("#time"))
        self.assertEqual([[1, 2, 3]], [one["voters"] for one in self.cluster.ask(self.leader, "/v1/events")["downtimes"]])

    def test_leadership_transfer_is_not_shown_as_a_failure(self):
        self.await_event(f"followed by nodes {self.followers[0]} and {self.followers[1]}")  # Each node's events load separately.
        before = len(self.events())
        new_leader = self.followers[1]
        term = self.cluster.ask(new_leader, "/v1/leader/transfer", f'{{"to":{new_leader}}}'.encode())["term"]
        self.await_event(f"node {new_leader} takes over in term {term}: node {self.leader} transferred leadership to it")
        self.await_event(f"node {new_leader} leads in term {term}, followed by nodes")
        events = self.events()
        events = events[:len(events) - before]
        self.assertFalse([event for event in events if "loses contact" in event or "starts an election" in event], events)
        self.keep_picture("past-handed-over")
        self.assert_quiet_console()
