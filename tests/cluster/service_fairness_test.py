"""A service whose handlers take time: leases that are renewed in time hold, and commands run in the order in which they were sent."""

import json
import pathlib
import sys
import time
import unittest
import uuid
from typing import Any

from harness import ROOT, ClusterTest, Node, wait_for
from in_flight import NDJSON, Request, wait_received

PROGRAM = f"exec:{sys.executable} -SB {ROOT}/tests/support/machines/leases_service.py"
FORWARDS_AT_ONCE = 32
LEASE_SECONDS = 1.5  # Half of a handler's limit, since one handler must outlast the lease.
WORK = {"op": "work", "seconds": 0.03}  # The standby takes over during each, and a batch of handlers ends after each.
WAYS = ("single", "key", "session", "ndjson")


def send(node: Node, *commands: Any, parameters: str = "", headers: dict[str, str] | None = None) -> Request:
    body = "\n".join(map(json.dumps, commands))
    return Request(node, "POST", "/v1/propose?timeout=30s" + parameters, body, NDJSON if len(commands) > 1 else headers)


def make_lease(name: str, seconds: float) -> Any:
    return {"op": "lease", "name": name, "seconds": seconds}


class FairnessTest(ClusterTest):
    def start(self, *options: str) -> None:
        cluster = self.cluster(election="2s", extra=["--machine", PROGRAM, *options], environment={"PYTHONPATH": f"{ROOT}/api/python"}).start()
        self.leader, self.followers = cluster.leader(), cluster.followers()
        self.nodes = [*self.followers, self.leader]
        self.gate = pathlib.Path(cluster.directory, "gate")
        self.receive(send(self.leader, make_lease("first", 0.001)))
        self.wait_expired("first")  # A new leader delays expiries, and cannot date arrivals.

    def wait_expired(self, name: str) -> None:
        wait_for(lambda: self.leader.ask("GET", "/v1/kv/" + name).status == 404, f"the lease {name} expires")

    def receive(self, *requests: Request) -> list[Any]:
        """Returns the outcomes of all their commands, which must have succeeded."""
        outcomes = [json.loads(line) for request in requests for line in request.receive().body.splitlines()]
        self.assertEqual([outcome for outcome in outcomes if "result" not in outcome], [])
        return outcomes

    def receive_indexes(self, *requests: Request) -> list[int]:
        return [outcome["index"] for outcome in self.receive(*requests)]

    def hold(self, node: Node, path: str = "propose") -> None:
        """Keeps the node in a handler until `release`."""
        self.held = Request(node, "POST", f"/v1/{path}?timeout=30s", json.dumps({"op": "hold", "gate": str(self.gate)}))
        try:
            wait_for(self.gate.exists, "the handler runs")
        except AssertionError:
            self.fail(f"the handler has not run, and the response is {self.held.receive().body!r}")

    def release(self) -> None:
        self.gate.unlink()
        self.held.receive()  # On a starved host, the handler may have timed out.

    def send_in_turn(self, node: Node, command: Any, count: int) -> list[Request]:
        """Sends each command after the previous one has arrived, so that a follower forwards them separately."""
        requests = []
        for _ in range(count):
            requests.append(send(node, command))
            wait_received(node)
        return requests

    def try_renewals(self, busy: Node, path: str, node: Node, pending: int) -> bool:
        """Sends `pending` commands to `node`, and then a renewal in each way, while a handler at `busy` outlasts the leases. Returns
        false if the host was too slow to deliver the renewals in time."""
        prefix = uuid.uuid4().hex
        leases = {f"{prefix}/{way}": way for way in WAYS}
        session = node.ask("POST", "/v1/sessions").json()["session"]
        earliest_end = time.monotonic() + LEASE_SECONDS
        self.receive(send(self.leader, *(make_lease(name, LEASE_SECONDS) for name in [*leases, prefix])))
        latest_end = time.monotonic() + LEASE_SECONDS
        self.hold(busy, path)
        others = self.send_in_turn(node, {"op": "work", "seconds": 0}, pending)
        renewals = {name: send(node, *[make_lease(name, 600)] * (2 if way == "ndjson" else 1),
                               parameters=f"&session={session}&seq=1" if way == "session" else "",
                               headers={"Idempotency-Key": name} if way == "key" else None) for name, way in leases.items()}
        wait_received(node, self.leader)
        is_in_time = time.monotonic() < earliest_end
        if busy is self.leader:  # It reports no cluster time during a handler.
            wait_for(lambda: time.monotonic() > latest_end, "the leases are due")
        else:
            self.wait_expired(prefix)
        self.release()
        self.receive(*others)
        lost = [name for name, renewal in renewals.items() if not self.receive(renewal)[0]["result"]]
        self.assertEqual(lost if is_in_time else [], [])
        self.wait_expired(prefix)  # That lease had no renewal.
        return is_in_time

    def test_renewal_that_arrives_in_time_holds(self) -> None:
        self.start()
        follower = self.followers[0]
        for name, *case in (("command at the leader", self.leader, "propose", self.leader, 0),
                            ("query at the leader", self.leader, "query", self.leader, 0),
                            ("query at the follower", follower, "query", follower, 0),
                            ("follower that can forward no more", self.leader, "propose", follower, FORWARDS_AT_ONCE + 1)):
            with self.subTest(name):
                wait_for(lambda: self.try_renewals(*case), "the host delivers the renewals in time")

    def test_stop_waits_for_the_running_handler(self) -> None:
        """Otherwise the handler would run again on the next leader, which would not get the renewals behind it in time."""
        self.start()
        term = self.leader.status()["term"]
        self.hold(self.leader)
        self.leader.process.terminate()
        wait_for(lambda: "SIGTERM" in self.leader.log(), "the leader has got the signal")
        wait_received(*self.followers)
        self.gate.unlink()
        outcome = self.held.receive().json()
        self.assertTrue(outcome.get("term") == term or "timed out after" in outcome.get("detail", ""), outcome)
        self.assertEqual(self.leader.wait_exit(), 0)

    def send_at_once(self, node: Node, command: Any, count: int) -> list[Request]:
        """Lets a follower read the commands in one turn, so that it forwards them together."""
        node.freeze()
        requests = [send(node, command) for _ in range(count)]
        node.thaw()
        return requests

    def test_burst_at_a_follower_is_not_overtaken(self) -> None:
        self.start()
        for send_burst, count in ((self.send_at_once, 20), (self.send_in_turn, FORWARDS_AT_ONCE + 8)):
            with self.subTest(send_burst.__name__):
                self.hold(self.leader)
                burst = send_burst(self.followers[0], WORK, count)
                wait_received(*self.nodes)
                later = self.send_in_turn(self.leader, WORK, 3)
                self.release()
                self.assertLess(max(self.receive_indexes(*burst)), min(self.receive_indexes(*later)))

    def test_long_batch_yields_to_other_clients(self) -> None:
        self.start()
        for name, node in (("leader", self.leader), ("follower", self.followers[0])):
            with self.subTest(name):
                self.hold(self.leader)
                batch = send(node, *[WORK] * 20)
                wait_received(*self.nodes)
                others = [send(other, WORK) for other in self.nodes]
                wait_received(*self.nodes)
                self.release()
                lines = self.receive_indexes(batch)
                self.assertEqual(lines, sorted(lines))
                self.assertLess(max(self.receive_indexes(*others)), lines[10])

    def test_overloaded_cluster_keeps_leases_and_order(self) -> None:
        self.start("--snapshot-entries", "50")
        lease_seconds, round_seconds = 0.8, 0.15
        durations = iter([1, *[0.005, 0.03, 0.005, 0.005, 0.06] * 3, 0.3, *[0.005, 0.03] * 7] * 3)
        rounds = []
        for _ in range(15):  # The handlers take about twice as long as these rounds.
            begun = time.monotonic()
            renewals = [send(node, make_lease(f"node{node.number}", lease_seconds)) for node in self.nodes]
            commands = [send(node, {"op": "work", "seconds": next(durations)}) for node in self.nodes for _ in range(2)]
            wait_received(*self.nodes)
            rounds.append((begun, time.monotonic(), renewals, commands))
            time.sleep(round_seconds)
        held, indexes, earliest_end = [], [], 0.0
        for begun, arrived, renewals, commands in rounds:
            outcomes = self.receive(*renewals)
            held += [outcome["result"] for outcome in outcomes if arrived < earliest_end]
            indexes.append([outcome["index"] for outcome in outcomes] + self.receive_indexes(*commands))
            earliest_end = begun + lease_seconds
        self.assertEqual(set(held), {True})
        self.assertEqual([(earlier, later) for earlier, later in zip(indexes, indexes[2:]) if max(earlier) > min(later)], [])
        self.assertEqual(self.leader.ask("GET", "/v1/kv/done").json(), 90)


if __name__ == "__main__":
    unittest.main()
