"""A mirror that starts during an outage."""

from driver import Call
from harness import PROGRAM_DEADLINE, wait_for
from scenario import Scenario

TIMEOUT_MS = 60_000


class StaleMirror(Scenario):
    options = {"count": 3}

    def setUp(self) -> None:
        super().setUp()
        self.leader = self.rig.leader()
        self.lagging, self.other = (node for node in range(3) if node != self.leader)
        self.db = self.connect([self.rig.proxied[node] for node in (self.leader, self.lagging, self.other)], timeout_ms=TIMEOUT_MS)
        self.store(1, self.lagging)

    def read_stale(self, node: int) -> object:
        return self.rig.nodes[node].query({"op": "get", "key": "k"}, "?consistency=stale").json()["result"].get("value")

    def store(self, value: int, node: int) -> None:
        """Returns once this node has the value."""
        self.write({"op": "set", "key": "k", "value": value}, node)
        wait_for(lambda: self.read_stale(node) == value, "the node has the value")

    def assert_unconfirmed(self, mirror: Call, value: int) -> None:
        self.assertEqual((mirror.call("connected"), mirror.call("peek")), (False, {"k": value}))

    def wait_confirmed(self, mirror: Call, value: int) -> None:
        wait_for(lambda: mirror.call("connected") and mirror.call("peek") == {"k": value}, "the mirror catches up", PROGRAM_DEADLINE)

    def test_mirror_starts_at_the_last_node_only_on_request_and_never_goes_back(self) -> None:
        self.rig.stop(self.lagging)
        self.store(2, self.other)
        self.rig.kill(self.leader)
        self.fails(self.db.start("mirror", key="", timeout_ms=1500), "Unavailable")
        mirror = self.db.open("mirror", key="", stale=True)
        self.assert_unconfirmed(mirror, 2)

        # The proxy holds the mirror's requests until the node with the older state serves.
        self.rig.fault(self.lagging, hold=True, times=None)
        self.rig.forget_requests()
        self.rig.kill(self.other)
        self.rig.nodes[self.lagging].start()
        wait_for(lambda: self.read_stale(self.lagging) == 1, "the node serves its older state")
        wait_for(lambda: self.rig.proxies[self.lagging].requests, "the mirror tries that node", PROGRAM_DEADLINE)
        self.rig.clear()
        self.assertEqual(self.read_stale(self.lagging), 1)
        self.assert_unconfirmed(mirror, 2)

        self.rig.heal()
        self.store(3, self.other)
        self.wait_confirmed(mirror, 3)

    def test_mirror_passes_a_frozen_leader_and_later_leaves_a_node_that_is_cut_off(self) -> None:
        self.rig.cut_off(self.lagging)
        self.store(2, self.other)
        self.rig.freeze(self.leader)
        self.rig.fault(self.other, status=502, forward=False, times=None)  # Even a slow client starts at the node that is cut off.
        mirror = self.db.open("mirror", key="", stale=True)
        self.assert_unconfirmed(mirror, 1)

        self.rig.clear()
        self.rig.nodes[self.leader].thaw()
        self.wait_confirmed(mirror, 2)
        self.assertEqual(self.read_stale(self.lagging), 1)
