"""Locks and registrations: their acquisition, renewal, loss and release."""

import itertools
import json
import subprocess
from pathlib import Path

from balancer import Balancer
from driver import Call
from harness import PROGRAM_DEADLINE, RAFTD, wait_for
from proxy import problem
from scenario import CLIENT, PATIENT_MS, Scenario

RAFTCTL = Path(RAFTD).with_name("raftctl")
CHANGED = "another client has changed it"
UNSETTLED = "Rejected" if CLIENT in ("go", "java") else "UnknownOutcome"  # Those two promise one class for each failure of `lock`.

# Parts of the requests.
CREATION, RENEWAL, RELEASE = '"absent"', '"touch"', '"delete"'
ROUND = "wait=2500ms"  # A round of a waiter whose time to live is at least 10 s.


class LeaseScenario(Scenario):
    def lock(self, key: str = "l", ttl_ms: int = PATIENT_MS, client: Call | None = None) -> Call:
        return (client or self.db).open("lock", key=key, ttl_ms=ttl_ms)

    def lock_elsewhere(self, key: str = "l") -> Call:
        """Waits for the lock in another client, which meets no faults of the proxies."""
        return self.lock(key, client=self.connect_at(0))

    def read_entry(self, key: str = "l", node: int = 0) -> dict:
        query = {"op": "get", "key": key, "meta": True}
        return wait_for(lambda: self.rig.nodes[node].query(query).json()["result"], "the read succeeds")

    def start_waiter(self, client: Call, ttl_ms: int = PATIENT_MS) -> Call:
        return client.start("lock", key="l", ttl_ms=ttl_ms)

    def wait_contenders(self, count: int) -> None:
        wait_for(lambda: len({request["body"] for request in self.rig.requests(CREATION)}) >= count, "all have tried")

    def assert_lost(self, lock: Call, reason: str) -> None:
        """Closes a lock, and asserts that it reports a loss with this reason."""
        self.assertRegex(self.fails(lock.start("close"), "LockLost").message, reason)


class Acquisition(LeaseScenario):
    def test_fence_is_the_version_of_a_key_that_names_its_holder(self) -> None:
        fence = 0
        for _ in range(2):
            lock = self.db.open("lock", key="l")
            entry = self.read_entry()
            self.assertEqual((entry["modified"], set(entry["value"]), lock.call("held")), (lock.result(), {"host", "pid", "id"}, True))
            self.assertEqual(entry["value"]["pid"], self.db.driver.process.pid)
            self.assertGreater(lock.result(), fence)
            fence = lock.result()
            lock.call("close")
            self.assertEqual((self.read("l"), lock.call("held")), (None, False))
        self.assertRegex(self.rig.requests(CREATION)[0]["body"], r'"ttl_ms": ?10000\b')

    def test_wait_ends_without_the_lock_even_in_the_client_that_holds_it(self) -> None:
        holder = self.lock()
        for client in self.db, self.connect():
            for wait_ms in 0, 200:
                self.fails(client.start("lock", key="l", wait_ms=wait_ms), "Conflict", "locked")
        holder.call("close")
        self.db.open("lock", key="l", wait_ms=0).call("close")

    def test_outage_is_not_reported_as_another_holder(self) -> None:
        self.rig.fault(**problem(503, "no_leader", times=None))
        self.fails(self.connect(timeout_ms=300).start("lock", key="l", wait_ms=0), "Unavailable")

    def test_key_without_expiry_is_no_lock(self) -> None:
        self.write({"op": "set", "key": "l", "value": "data"})
        for options in {}, {"wait_ms": 0}:
            self.fails(self.db.start("lock", key="l", **options), "Rejected", "not_a_lock")
        self.assertEqual(self.read("l"), "data")

    def test_wait_that_ends_in_an_outage_names_it(self) -> None:
        holder = self.lock_elsewhere()
        self.rig.fault(match=CREATION)
        self.rig.fault(match=CREATION, cut_after=0, forward=False)
        self.rig.fault(**problem(503, "no_leader", match="/v1/propose", times=None))
        failure = self.db.start("lock", key="l", wait_ms=4000).failure()
        assert failure is not None
        self.assertEqual(failure.kind, "UnknownOutcome" if UNSETTLED == "UnknownOutcome" else "Unavailable")
        self.assertIn("no_leader", failure.message)
        holder.call("close")

    def test_release_before_any_request_of_a_waiter_is_not_missed(self) -> None:
        for passed in range(3):
            holder = self.lock_elsewhere()
            self.rig.forget_requests()
            self.rig.fault(times=passed)
            self.rig.fault(hold=True, times=None)
            waiter = self.db.start("lock", key="l", ttl_ms=PATIENT_MS)
            self.wait_requests("", passed + 1)
            holder.call("close")
            self.rig.clear()
            self.assertGreater(waiter.result(), holder.result())
            waiter.call("close")

    def test_wait_outlasts_the_timeout_and_gets_an_expired_lock_without_polling(self) -> None:
        client = self.connect(timeout_ms=3000)
        self.write({"op": "set", "key": "l", "value": "crashed", "ttl_ms": 4000})
        self.lock(client=client).call("close")
        waits = [request["parameters"]["wait"] for request in self.rig.requests(CREATION)]
        self.assertEqual((waits[0], waits[-1], self.rig.requests(RENEWAL)), ("250ms", "2500ms", []))
        self.assertLess(len(waits), 10)

    def test_wait_outlasts_an_outage_and_a_lost_response_to_its_first_round(self) -> None:
        holder = self.lock_elsewhere()
        self.rig.fault(match=CREATION, cut_after=0)
        waiter = self.start_waiter(self.connect(timeout_ms=3000))
        self.wait_requests(ROUND)
        self.rig.fault(**problem(503, "no_leader", times=None))
        self.rig.disconnect()
        wait_for(lambda: (rounds := self.rig.requests(ROUND))[-1]["time"] > rounds[0]["time"] + 5, "the outage exceeds each timeout")
        self.rig.clear()
        holder.call("close")
        self.assertEqual(waiter.result(), self.read_entry()["modified"])
        self.assertEqual(len({request["headers"]["idempotency-key"] for request in self.rig.requests(CREATION)}), 1, "none was settled")
        waiter.call("close")

    def test_waiter_pauses_ever_longer_if_the_node_does_not_wait(self) -> None:
        self.rig.fault(match=CREATION, times=5, forward=False, status=200, body={"index": 1, "term": 1, "result": {"succeeded": False}})
        self.lock().call("close")
        pauses = [later["time"] - earlier["time"] for earlier, later in itertools.pairwise(self.rig.requests(ROUND))]
        self.assertEqual([pause > least for pause, least in zip(pauses, (0.04, 0.09, 0.19, 0.39))], [True] * 4, pauses)

    def test_handover_takes_two_entries_with_few_and_with_many_waiters(self) -> None:
        for clients, each in (1, 2), (2, 40):
            holder = self.lock_elsewhere()
            self.rig.forget_requests()
            waiters = [self.start_waiter(client) for client in [self.connect() for _ in range(clients)] * each]
            self.wait_contenders(len(waiters))
            fences = [holder.result()]
            while waiters:
                holder.call("close")
                [holder] = wait_for(lambda: [waiter for waiter in waiters if waiter.ended.is_set()], "the next waiter has the lock")
                waiters.remove(holder)
                fences.append(holder.result())
            holder.call("close")
            self.assertEqual({later - earlier for earlier, later in itertools.pairwise(fences)}, {2})

    def test_crowd_of_waiters_leaves_connections_for_other_calls(self) -> None:
        holder = self.lock_elsewhere()
        self.rig.fault(match=ROUND, hold=True, forward=False, times=None)
        waiters = [self.start_waiter(self.db) for _ in range(150)]
        self.wait_contenders(len(waiters))
        self.wait_requests(ROUND, 4)
        self.fails(self.db.start("lock", key="l", wait_ms=200), "Conflict", "locked")
        self.lock("other").call("close")
        self.assertEqual(self.db.call("add", key="n"), 1)
        self.assertEqual(len({request["body"] for request in self.rig.requests(ROUND)}), 4)
        self.db.call("close")
        for waiter in waiters:
            self.assertIn("closed", str(waiter.failure()))
        holder.call("close")

    def test_round_that_arrives_after_the_end_of_its_wait_has_no_effect(self) -> None:
        holder = self.lock_elsewhere()
        self.rig.fault(match=ROUND, hold=True, forward=False, times=None)
        waiter = self.start_waiter(self.db)
        self.wait_requests(ROUND)
        self.db.call("close")
        self.fails(waiter, "Rejected", "closed")
        holder.call("close")
        self.assertEqual((self.rig.replay(ROUND).get("code"), self.read("l")), ("key_reused", None))

    def test_retry_that_succeeds_after_the_key_has_expired_acquires_nothing(self) -> None:
        self.rig.fault(match=CREATION, cut_after=0)
        self.rig.fault(match=CREATION, hold=True, times=None)
        late = self.db.start("lock", key="l", ttl_ms=1000, wait_ms=0)
        self.wait_requests(CREATION, 2)
        holder = self.lock_elsewhere()
        self.rig.clear()
        self.fails(late, "Conflict", "locked")
        holder.call("close")

    def test_renewal_counts_from_its_request_and_not_from_its_slow_response(self) -> None:
        success = json.dumps({"index": 1, "term": 1, "result": {"succeeded": True}})
        self.rig.fault(match=CREATION, delay=1)  # The key may be a third of its time to live old, so the client renews it.
        self.rig.fault(match=RENEWAL, status=200, body=" " * 3000 + success, rate=2000)  # It takes half of the time to live.
        self.rig.fault(match=RENEWAL, hold=True, times=None)
        late = self.db.start("lock", key="l", ttl_ms=3000, wait_ms=0)
        wait_for(lambda: self.rig.requests(RENEWAL), "the first renewal is sent")
        self.write({"op": "set", "key": "l", "value": "other", "ttl_ms": PATIENT_MS})
        self.rig.clear()
        self.fails(late, "Conflict", "locked")

    def test_creation_with_an_unknown_outcome_is_undone(self) -> None:
        self.rig.fault(match=CREATION, cut_after=0)
        self.rig.fault(**problem(507, "storage_full", match=CREATION))
        self.fails(self.db.start("lock", key="l", ttl_ms=PATIENT_MS), UNSETTLED)
        self.assertIsNone(self.read("l"))

    def test_creation_that_arrives_after_its_release_has_no_effect(self) -> None:
        self.rig.fault(match=CREATION, hold=True, forward=False, times=None)
        waiter = self.db.start("lock", key="l", ttl_ms=PATIENT_MS)
        self.wait_requests(CREATION)
        self.db.call("close")
        self.assertIn("closed", self.fails(waiter, UNSETTLED).message)
        self.assertEqual((self.rig.replay(CREATION).get("code"), self.read("l")), ("key_reused", None))

    def test_locks_of_raftctl_and_of_the_client_exclude_each_other(self) -> None:
        command = [RAFTCTL, "--endpoints", self.rig.urls[0], "lock", "l"]
        lock = self.lock()
        busy = subprocess.run([*command, "--timeout", "0s", "--", "true"], capture_output=True, text=True, check=False, timeout=PROGRAM_DEADLINE)
        self.assertEqual((busy.returncode, self.read("l")["id"] in busy.stderr), (4, True), busy.stderr)
        lock.call("close")
        with subprocess.Popen([*command, "--", "sh", "-c", "echo $RAFTCTL_LOCK_TOKEN; cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              start_new_session=True) as holder:
            self.assertGreater(int(holder.stdout.readline()), lock.result())
            self.fails(self.db.start("lock", key="l", wait_ms=0), "Conflict", "locked")


class Order(LeaseScenario):
    options = {"count": 3}

    def test_waiters_at_all_nodes_keep_their_order_of_arrival_across_rounds(self) -> None:
        def wait_new_round(node: int) -> None:
            def count_rounds() -> int:
                return sum(request["node"] == node for request in self.rig.requests(ROUND))
            before = count_rounds()
            wait_for(lambda: count_rounds() > before, "a round begins")
            self.read("l", node)  # The round reaches the leader before this read returns.

        holder = self.lock_elsewhere()
        waiters = []
        for node, url in enumerate(self.rig.proxied):
            waiters.append(self.start_waiter(self.connect([url])))
            wait_for(lambda: any(request["node"] == node for request in self.rig.requests(ROUND)), "the waiter has a place")
        for node, waiter in enumerate(waiters):
            wait_new_round(node)  # Without its old place, the waiter would now be the last.
            holder.call("close")
            [holder] = wait_for(lambda: [later for later in waiters[node:] if later.ended.is_set()], "the next waiter has the lock")
            self.assertIs(holder, waiter)
        holder.call("close")


class HeldLock(LeaseScenario):
    def test_renewals_outlast_the_timeout_and_ignore_retry_after(self) -> None:
        lock = self.lock(ttl_ms=13_500, client=self.connect(timeout_ms=4000))
        expiry = self.read_entry()["expires_ms"]
        self.rig.fault(**problem(429, "overloaded", match=RENEWAL, headers={"Retry-After": "600"}))
        wait_for(lambda: self.read_entry()["expires_ms"] > expiry, "the lock is renewed")
        lock.call("close")
        renewals = self.rig.requests(RENEWAL)
        self.assertEqual([request for request in renewals if "idempotency-key" in request["headers"]], [], "a retry must renew again")
        self.assertIn("timeout=2250ms", renewals[-1]["path"], "an attempt takes a sixth of the time to live")

    def test_failed_renewals_signal_the_loss_with_its_reason(self) -> None:
        # The locks wait for their renewals together. Each is named after its fault.
        reasons = {"removed": CHANGED, "overwritten": CHANGED, "rewritten": CHANGED, "revoked": "unauthorized",
                   "outage": "not renewed in time.*no_leader", "silence": "not renewed in time"}
        locks = {key: self.db.start("lock", key=key, ttl_ms=9000) for key in reasons}
        signals = {key: lock.start("lost") for key, lock in locks.items() if lock.result()}
        self.rig.fault(**problem(401, "unauthorized", match="revoked", times=None))
        self.rig.fault(**problem(503, "no_leader", match="outage", times=None))
        self.rig.fault(match="silence", hold=True, forward=False, times=None)
        self.write({"op": "delete", "key": "removed"})
        self.write({"op": "set", "key": "overwritten", "value": "other"})
        self.write({"op": "set", "key": "rewritten", "value": self.read("rewritten"), "ttl_ms": 9000})

        successor = self.lock_elsewhere("silence")
        self.assertTrue(signals["silence"].ended.is_set(), "the signal precedes the next holder")  # `held` would trigger it.
        for signal in signals.values():
            signal.result()
        self.assertEqual(self.rig.requests(RELEASE), [], "a holder may still be at work after the loss")
        self.rig.clear()
        for key, reason in reasons.items():
            with self.subTest(key):
                self.assertFalse(locks[key].call("held"))
                self.assert_lost(locks[key], reason)
        self.assertEqual((self.read("overwritten"), self.read_entry("silence")["modified"]), ("other", successor.result()))
        successor.call("close")

    def test_lock_that_an_operator_breaks_is_lost_and_the_next_holder_waits_for_its_expiry(self) -> None:
        holder = self.lock(ttl_ms=6000)
        waiter = self.db.start("lock", key="l", ttl_ms=PATIENT_MS)
        self.wait_requests(ROUND)
        expiry = self.read_entry()["expires_ms"]
        breaker = self.enterContext(subprocess.Popen([RAFTCTL, "--endpoints", self.rig.urls[0], "lock", "--break", "l"], stdout=subprocess.DEVNULL))
        self.addCleanup(breaker.kill)
        holder.call("lost")
        self.assert_lost(holder, CHANGED)
        waiter.result()
        self.assertGreaterEqual(self.read_entry()["now_ms"], expiry)
        self.assertEqual(breaker.wait(PROGRAM_DEADLINE), 0)
        self.assertLess(len(self.rig.requests(ROUND)), 10, "the waiter does not spin")
        waiter.call("close")

    def test_release_detects_a_loss_and_leaves_the_next_holder_alone(self) -> None:
        first = self.lock()
        self.write({"op": "delete", "key": "l"})
        second = self.lock()
        self.assert_lost(first, CHANGED)
        self.assertEqual(self.read_entry().get("modified"), second.result())
        second.call("close")

    def test_retry_of_a_release_is_no_loss(self) -> None:
        lock = self.lock()
        self.rig.fault(match=RELEASE, cut_after=0)
        lock.call("close")
        self.assertIsNone(self.read("l"))

    def test_release_that_fails_is_no_loss_and_leaves_the_key_to_expire(self) -> None:
        lock = self.lock()
        self.rig.fault(**problem(507, "storage_full", match=RELEASE))
        lock.call("close")
        self.assertEqual((lock.call("held"), self.read_entry().get("modified")), (False, lock.result()))

    def test_another_cluster_loses_all_locks(self) -> None:
        first, second = self.lock("a"), self.lock("b")
        signal = second.start("lost")
        self.rig.replace_cluster()
        self.assert_lost(first, "another cluster")
        signal.result()
        self.assert_lost(second, "another cluster")


class FrozenLeader(LeaseScenario):
    options = {"count": 3, "tls": True}

    def test_locks_are_kept_also_behind_a_balancer_that_hangs_a_handshake(self) -> None:
        leader = self.rig.leader()
        healthy = (leader + 1) % 3
        balancer = Balancer(self.rig.nodes[leader].port)
        self.addCleanup(balancer.close)
        driver = self.start_driver(["env", f"RAFTD_TLS_CA={self.rig.ca}", f"NODE_EXTRA_CA_CERTS={self.rig.ca}"])
        urls = {f"node{node}": self.rig.urls[node:] + self.rig.urls[:node] for node in range(3)}
        urls["balancer"] = [f"https://127.0.0.1:{balancer.port}"]
        locks = {key: self.lock(key, 15_000, driver.connect(urls[key])) for key in urls}

        self.rig.freeze(leader)
        balancer.targets.append(self.rig.nodes[healthy].port)  # It gives the frozen node one more connection.
        balancer.disconnect()
        self.rig.wait_new_leader(leader)
        for key, expiry in {key: self.read_entry(key, healthy)["expires_ms"] for key in locks}.items():
            wait_for(lambda: self.read_entry(key, healthy)["expires_ms"] > expiry, f"the lock {key} is renewed")
        for lock in locks.values():
            lock.call("close")


class CutOffLeader(LeaseScenario):
    options = {"count": 3}

    def test_its_client_loses_the_lock_before_the_next_holder_starts(self) -> None:
        leader = self.rig.leader()
        first = self.lock(ttl_ms=3000, client=self.connect([self.rig.urls[leader]]))
        signal = first.start("lost")
        self.rig.cut_off(leader)
        second = self.lock(client=self.connect([self.rig.urls[leader - 1]]))
        self.assertTrue(signal.ended.is_set(), "the signal precedes the next holder")
        self.assertEqual((signal.failure(), first.call("held")), (None, False))
        self.assertGreater(second.result(), first.result())
        self.rig.heal()
        self.fails(first.start("close"), "LockLost")
        second.call("close")


class Registration(LeaseScenario):
    def register(self, value: object, ttl_ms: int) -> Call:
        return self.db.open("register", key="k", value=value, ttl_ms=ttl_ms)

    def test_key_replaces_a_predecessor_and_is_renewed_without_a_change(self) -> None:
        self.write({"op": "set", "key": "k", "value": "predecessor"})
        registration = self.register({"port": 1}, 6000)
        before = self.read_entry("k")
        wait_for(lambda: self.read_entry("k")["expires_ms"] > before["expires_ms"], "the key is renewed")
        self.assertEqual((self.read("k"), self.read_entry("k")["modified"]), ({"port": 1}, before["modified"]))
        registration.call("close")
        self.assertIsNone(self.read("k"))

    def test_close_of_the_client_deletes_the_key(self) -> None:
        self.register(1, PATIENT_MS)
        self.db.call("close")
        self.assertIsNone(self.read("k"))

    def test_key_returns_after_rejections_and_in_another_cluster(self) -> None:
        self.register(1, 1500)
        self.rig.fault(**problem(507, "storage_full", times=None))
        wait_for(lambda: self.read("k") is None, "the key expires")
        self.rig.clear()
        wait_for(lambda: self.read("k"), "the key returns")
        self.rig.replace_cluster()
        wait_for(lambda: self.read("k"), "the key is in the new cluster")

    def test_key_of_a_successor_is_left_alone(self) -> None:
        registration = self.register("old", 1500)
        self.write({"op": "set", "key": "k", "value": "new"})
        self.rig.forget_requests()
        self.wait_requests(CREATION, 2)
        registration.start("close").failure()  # Only Go reports a deletion that is too slow for this time to live.
        self.assertEqual((self.read("k"), "expires_ms" in self.read_entry("k")), ("new", False))

    def test_failed_registration_leaves_no_key(self) -> None:
        self.rig.fault(cut_after=0)
        self.rig.fault(**problem(507, "storage_full"))
        self.fails(self.db.start("register", key="k", value=1, ttl_ms=PATIENT_MS), "UnknownOutcome")
        self.assertIsNone(self.read("k"))
