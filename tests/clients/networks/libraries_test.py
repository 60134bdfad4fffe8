"""Mirrors and locks of the client libraries. These scenarios mostly wait, so all libraries run each at once, on one cluster."""

import subprocess
import unittest
from collections.abc import Callable
from pathlib import Path

from driver import LIBRARIES, Driver
from harness import PROGRAM_DEADLINE, RAFTD, wait_for
from node_logs import LoggedTest
from rig import Rig

RAFTCTL = Path(RAFTD).with_name("raftctl")
TIMEOUT_MS = 60_000


class LibrariesTest(LoggedTest):
    def start_rig(self, count: int) -> None:
        self.rig = Rig(count)
        self.addCleanup(self.rig.close)

    def start_drivers(self, urls: list[str]) -> None:
        self.drivers = {library: Driver(library, ",".join(urls), TIMEOUT_MS) for library in LIBRARIES}
        for driver in self.drivers.values():
            self.addCleanup(driver.close)
        for driver in self.drivers.values():
            driver.wait_started()

    def call_all(self, start: Callable[[Driver], int]) -> dict[str, str]:
        """Makes a call in each library, and returns the outcomes."""
        calls = {library: start(driver) for library, driver in self.drivers.items()}
        return {library: self.drivers[library].wait(call) for library, call in calls.items()}


class StaleMirrorTest(LibrariesTest):
    def setUp(self) -> None:
        self.start_rig(3)
        self.leader = self.rig.leader()
        self.lagging, self.other = (node for node in range(3) if node != self.leader)
        self.start_drivers([self.rig.proxied[node] for node in (self.leader, self.lagging, self.other)])
        self.write(1, self.lagging)

    def read(self, node: int) -> object:
        return self.rig.nodes[node].query({"op": "get", "key": "k"}, "?consistency=stale").json()["result"].get("value")

    def write(self, value: int, node: int) -> None:
        """Returns once this node has the value."""
        wait_for(lambda: self.rig.nodes[node].propose({"op": "set", "key": "k", "value": value}).status == 200, "the write succeeds")
        wait_for(lambda: self.read(node) == value, "the node has the value")

    def start_stale_mirrors(self) -> None:
        self.assertEqual(self.call_all(lambda driver: driver.mirror("stale")), dict.fromkeys(LIBRARIES, "ok"))

    def assert_unconfirmed(self, value: int) -> None:
        self.assertEqual(self.call_all(lambda driver: driver.peek("k")), dict.fromkeys(LIBRARIES, f"ok false {value}"))

    def wait_confirmed(self, value: int) -> None:
        for library, driver in self.drivers.items():
            wait_for(lambda: driver.wait(driver.peek("k")) == f"ok true {value}", f"the mirror of {library} catches up", PROGRAM_DEADLINE)

    def test_mirror_starts_at_the_last_node_only_on_request_and_never_goes_back(self) -> None:
        self.rig.stop(self.lagging)
        self.write(2, self.other)
        self.rig.kill(self.leader)
        for outcome in self.call_all(lambda driver: driver.mirror("default", timeout_ms=1500)).values():
            self.assertRegex(outcome, "^rejected ")
        self.start_stale_mirrors()
        self.assert_unconfirmed(2)

        # The proxy holds the mirrors' requests until the node with the older state serves.
        self.rig.fault(self.lagging, hold=True, times=None)
        self.rig.forget_requests()
        self.rig.kill(self.other)
        self.rig.nodes[self.lagging].start()
        wait_for(lambda: self.read(self.lagging) == 1, "the node serves its older state")
        wait_for(lambda: len(self.rig.proxies[self.lagging].requests) >= len(LIBRARIES), "the mirrors try that node", PROGRAM_DEADLINE)
        self.rig.clear()
        self.assertEqual(self.read(self.lagging), 1)
        self.assert_unconfirmed(2)

        self.rig.heal()
        self.write(3, self.other)
        self.wait_confirmed(3)

    def test_mirror_passes_a_frozen_leader_and_later_leaves_a_node_that_is_cut_off(self) -> None:
        self.rig.cut_off(self.lagging)
        self.write(2, self.other)
        self.rig.freeze(self.leader)
        self.rig.fault(self.other, status=502, forward=False, times=None)  # Even a slow client starts at the node that is cut off.
        self.start_stale_mirrors()
        self.assert_unconfirmed(1)

        self.rig.clear()
        self.rig.nodes[self.leader].thaw()
        self.wait_confirmed(2)
        self.assertEqual(self.read(self.lagging), 1)


class BrokenLockTest(LibrariesTest):
    TTL_MS = 9000

    def read(self, key: str) -> dict:
        return self.rig.nodes[0].query({"op": "get", "key": key, "meta": True}).json()["result"]

    def start_break(self, name: str) -> subprocess.Popen:
        breaker = subprocess.Popen([RAFTCTL, "--endpoints", self.rig.urls[0], "lock", "--break", name], stdout=subprocess.DEVNULL)
        self.addCleanup(breaker.wait)
        self.addCleanup(breaker.kill)
        return breaker

    def test_holder_loses_the_lock_and_the_next_waits_for_its_expiry(self) -> None:
        self.start_rig(1)
        self.start_drivers(self.rig.proxied)
        holders = {name: driver.hold(name, self.TTL_MS) for name, driver in self.drivers.items()}
        for name, driver in self.drivers.items():
            wait_for(lambda: self.read(name)["found"], f"{name} holds its lock")
            driver.hold(name, self.TTL_MS)
            wait_for(lambda: self.rig.requests(f"key={name}&"), f"{name} waits for its lock")
        before = {name: self.read(name) for name in LIBRARIES}
        breakers = [self.start_break(name) for name in LIBRARIES]

        taken_ms: dict[str, int] = {}  # The cluster's time when each lock was first seen with its next holder.

        def are_taken() -> bool:
            for name in before.keys() - taken_ms.keys():
                if (lock := self.read(name))["found"] and lock["value"] not in (before[name]["value"], {"broken": True}):
                    taken_ms[name] = lock["now_ms"]
            return len(taken_ms) == len(before)

        wait_for(are_taken, "each lock has its next holder", PROGRAM_DEADLINE)
        self.assertEqual([breaker.wait(PROGRAM_DEADLINE) for breaker in breakers], [0] * len(breakers))
        for name, driver in self.drivers.items():
            with self.subTest(name):
                self.assertRegex(driver.wait(holders[name]), "^failed .*another client has changed it")
                self.assertGreaterEqual(taken_ms[name], before[name]["expires_ms"])
                creations = [request for request in self.rig.requests('"absent"') if f'"{name}"' in request["body"]]
                self.assertIn(len(creations), range(3, 10))  # The waiter does not spin.


if __name__ == "__main__":
    unittest.main()
