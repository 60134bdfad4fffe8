"""What only Python's locks have: blocks, threads and a clock. ../networks has the scenarios of all clients."""

import signal
import threading
from unittest import mock

import raftd
from harness import DEADLINE, wait_for
from support import ClientTest, only_for_threads, start


class LockTest(ClientTest):
    def test_lock_serves_one_block(self):
        with self.db.lock("l") as lock:
            pass
        with self.assertRaises(RuntimeError), lock:
            self.fail("the block runs without the lock")

    def test_suspension_signals_the_loss_at_four_fifths(self):
        with mock.patch("raftd._lease.read_clock", return_value=0) as clock:
            lock = self.db.lock("l", ttl=100)
            self.rig.fault(match="touch", hold=True)
            clock.return_value = 40
            self.wait_requests("touch")
            clock.return_value = 79  # The time counts from the request at 40, not from this late response.
            with self.rig.proxies[0].changed:
                self.rig.clear()
                self.rig.fault(match="touch", hold=True, times=None)
            self.wait_requests("touch", 2)
            clock.return_value = 119
            self.assertFalse(lock.lost.is_set())
            clock.return_value = 120
            self.assertTrue(lock.lost.is_set())
            self.assertRaisesRegex(raftd.LockLost, "not renewed in time", lock.release)

    def test_rejected_renewal_signals_the_loss_and_the_error_of_the_block_wins(self):
        with mock.patch("raftd._lease.read_clock", return_value=0) as clock, self.assertRaises(KeyError), self.db.lock("l", ttl=100) as lock:
            self.direct.put("l", "other")
            clock.return_value = 34
            self.assertTrue(lock.lost.wait(DEADLINE))
            raise KeyError
        self.assertEqual(self.db.get("l"), "other")

    def test_another_thread_can_release(self):
        with self.db.lock("l") as lock:
            start(lock.release)()
            self.assertIsNone(self.db.get("l"))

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

    def test_registration_copies_its_value(self):
        value = {"port": 1}
        with self.db.register("k", value, ttl=600):
            value["port"] = 2
        self.assertIsNone(self.direct.get("k"))
