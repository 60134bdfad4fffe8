"""Locks."""

import json
import os
import signal
import subprocess
import threading
from unittest import mock

import raftd
from harness import DEADLINE, RAFTD, wait_for
from support import ClientTest, only_for_threads, problem, start


class LockTest(ClientTest):
    def test_block_does_not_run_after_the_wait(self):
        with self.direct.lock("l") as first:
            self.assertEqual(first.fence, self.db.entry("l").modified)
            for db, wait in ((self.db, 0), (self.db, 0.3), (self.direct, 0)):
                self.fails(raftd.Conflict, "locked", db.lock, "l", wait=wait)
        with self.db.lock("l", wait=0) as second:
            self.assertGreater(second.fence, first.fence)
        with self.assertRaises(RuntimeError), second:
            self.fail("the block runs without the lock")

    def test_release_just_before_the_watch_is_not_missed(self):
        self.rig.fault(match="watch", hold=True, times=None)
        with self.direct.lock("l", ttl=600):
            waiter = start(self.db.lock, "l")
            self.wait_requests("watch")
        self.rig.clear()
        waiter().release()

    def test_waiter_gets_an_expired_lock_without_polling(self):
        self.direct.put("l", "crashed", ttl=1)
        start(self.db.lock, "l")().release()
        self.assertLessEqual(len(self.rig.requests("absent")), 2)

    def test_key_without_expiry_is_an_error(self):
        self.db.put("l", "data")
        self.fails(raftd.Rejected, "not_a_lock", self.db.lock, "l")
        self.assertEqual(self.db.get("l"), "data")

    def test_renewals_outlive_the_timeout_of_the_call(self):
        with self.db.lock("l", ttl=9, wait=0, timeout=5):
            self.wait_requests("touch", 3)
        for request in self.rig.requests("touch"):
            self.assertNotIn("idempotency-key", request["headers"])
            self.assertIn("timeout=1500ms", request["path"])

    def test_only_the_first_renewal_of_a_long_lock_has_short_attempts(self) -> None:
        self.rig.fault(match="touch", hold=True, times=None)
        with mock.patch("raftd._lease.read_clock", return_value=0) as clock:
            acquired = start(self.db.lock, "l", ttl=60)
            self.wait_requests("touch")
            clock.return_value = 21  # The first renewal is too slow, so the call makes a second.
            self.rig.clear()
            with acquired():
                paths = [request["path"] for request in self.rig.requests("touch")]
                self.assertIn("timeout=2000ms", paths[0])
                self.assertIn("timeout=10000ms", paths[-1])
                clock.return_value = 42
                self.wait_requests("touch", len(paths) + 1)
                self.assertIn("timeout=10000ms", self.rig.requests("touch")[-1]["path"])

    def test_retry_after_does_not_cost_the_lock(self):
        with mock.patch("raftd._lease.read_clock", return_value=0) as clock, self.db.lock("l", ttl=9):
            self.rig.fault(**problem(429, "overloaded", match="touch", headers={"Retry-After": "60"}))
            clock.return_value = 3
            self.wait_requests("touch", 3)

    def test_retry_of_an_expired_acquire_does_not_hold_the_lock(self):
        self.rig.fault(match="absent", cut_after=0)
        self.rig.fault(match="absent", hold=True, times=None)
        late = start(self.db.lock, "l", ttl=1, wait=0)
        self.wait_requests("absent", 2)
        with self.direct.lock("l"):
            self.rig.clear()
            self.fails(raftd.Conflict, "locked", late)

    def test_silent_connection_signals_the_loss(self):
        with self.assertRaises(raftd.LockLost), self.db.lock("l", ttl=2) as lock:
            self.rig.fault(match="touch", stall_after=0, times=None)
            self.assertTrue(lock.lost.wait(DEADLINE))
        self.assertIsNone(self.db.get("l"))

    def test_suspension_signals_the_loss_at_four_fifths(self):
        with mock.patch("raftd._lease.read_clock", return_value=0) as clock:
            lock = self.db.lock("l", ttl=100)
            self.rig.fault(match="touch", hold=True)
            clock.return_value = 40
            self.wait_requests("touch", 2)
            clock.return_value = 79  # The time counts from the request at 40, not from this late response.
            with self.rig.proxies[0].changed:
                self.rig.clear()
                self.rig.fault(match="touch", hold=True, times=None)
            self.wait_requests("touch", 3)
            clock.return_value = 119
            self.assertFalse(lock.lost.is_set())
            clock.return_value = 120
            self.assertTrue(lock.lost.is_set())
            self.assertRaisesRegex(raftd.LockLost, "not renewed in time", lock.release)

    def test_loss_names_the_error_of_the_renewal(self):
        with mock.patch("raftd._lease.read_clock", return_value=0) as clock:
            lock = self.db.lock("l", ttl=100)
            self.rig.fault(**problem(401, "unauthorized", match="touch"))
            clock.return_value = 34
            self.assertTrue(lock.lost.wait(DEADLINE))
            clock.return_value = 90  # The first reason stays.
            self.assertRaisesRegex(raftd.LockLost, "its renewal has failed: unauthorized", lock.release)

    def test_rejected_renewal_signals_the_loss_and_the_error_of_the_block_wins(self):
        with mock.patch("raftd._lease.read_clock", return_value=0) as clock, self.assertRaises(KeyError), self.db.lock("l", ttl=100) as lock:
            self.direct.put("l", "other")
            clock.return_value = 34
            self.assertTrue(lock.lost.wait(DEADLINE))
            raise KeyError
        self.assertEqual(self.db.get("l"), "other")

    def test_release_detects_a_loss_but_its_own_retry_is_none(self):
        with self.assertRaisesRegex(raftd.LockLost, "another client has changed it"), self.db.lock("l", ttl=600):
            self.direct.delete("l")
        with self.db.lock("l", ttl=600):
            self.rig.fault(match="delete", cut_after=0)

    def test_another_thread_can_release(self):
        with self.db.lock("l") as lock:
            start(lock.release)()
            self.assertIsNone(self.db.get("l"))

    def test_acquire_that_arrives_after_its_release_has_no_effect(self):
        self.rig.fault(match="absent", hold=True, forward=False, times=None)
        waiter = start(self.db.lock, "l", ttl=600)
        self.wait_requests("absent")
        self.db.close()
        self.fails(raftd.Rejected, "closed", waiter)
        self.assertEqual((self.rig.replay("absent").get("code"), self.direct.get("l")), ("key_reused", None))

    @only_for_threads
    def test_interrupted_acquire_releases(self):
        def interrupt():
            wait_for(lambda: self.direct.get("l"), "the key exists")
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, signal.default_int_handler))
        self.rig.fault(match="absent", stall_after=0, times=None)
        start(interrupt)
        self.assertRaises(KeyboardInterrupt, self.db.lock, "l", ttl=600)
        self.assertIsNone(self.direct.get("l"))

    def test_excludes_raftctl(self):
        command = [os.path.join(os.path.dirname(RAFTD), "raftctl"), "--endpoints", self.rig.urls[0], "lock", "l"]
        with self.db.lock("l") as lock:
            busy = subprocess.run([*command, "--timeout", "1s", "--", "true"], capture_output=True, text=True, check=False)
            self.assertIn(self.db.get("l")["id"], busy.stderr)
        with subprocess.Popen([*command, "--", "sh", "-c", "echo $RAFTCTL_LOCK_TOKEN; cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
            self.assertGreater(json.loads(holder.stdout.readline()), lock.fence)
            self.fails(raftd.Conflict, "locked", self.db.lock, "l", wait=0)
