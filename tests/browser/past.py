"""The timeline of events from before the page was opened."""

from faults import ClusterPage
from webdriver import PATIENCE, wait_for


class PastOfCluster(ClusterPage):
    def events_of(self, node_id):
        return [event["kind"] for event in self.cluster.ask(node_id, "/v1/events")["events"]]

    def test_an_earlier_outage_of_a_node_is_shown_once_with_its_return(self):
        gone = self.followers[1]
        self.browser.go("about:blank")
        self.cluster.kill(gone)
        wait_for(lambda: "silent" in self.events_of(self.leader), PATIENCE, "that the leader notes it")
        self.open_page()
        self.await_event(f"node {gone} stops responding")
        self.assertEqual(1, self.browser.run("return document.querySelectorAll('.spell.silent').length"))
        self.browser.go("about:blank")
        self.cluster.start(gone)
        wait_for(lambda: "answers" in self.events_of(self.leader), PATIENCE, "that it is back")
        self.open_page()
        self.await_event(f"node {gone} responds again")
        told = [event for event in self.events() if f"node {gone} stops responding" in event or f"node {gone} responds again" in event]
        self.assertEqual(2, len(told), told)
        self.keep_picture("past-silent")
        self.assert_quiet_console()

    def test_leadership_that_is_handed_over_does_not_look_like_a_failure(self):
        for node_id in self.cluster.ports:  # Each node's past comes by itself.
            self.await_event(f"node {node_id} {'leads' if node_id == self.leader else 'follows'}")
        before = len(self.events())
        heir = self.followers[1]
        term = self.cluster.ask(heir, "/v1/leader/transfer", f'{{"to":{heir}}}'.encode())["term"]
        self.await_event(f"node {heir} takes over in term {term}: node {self.leader} transferred leadership to it")
        self.await_event(f"node {self.leader} follows node {heir} in term {term}")
        told = self.events()
        told = told[:len(told) - before]
        self.assertFalse([event for event in told if "loses its leader" in event or "starts an election" in event], told)
        self.keep_picture("past-handed-over")
        self.assert_quiet_console()
