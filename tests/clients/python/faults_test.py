"""Leaders that are killed, stopped, frozen and cut off."""

import threading

import raftd
from harness import wait_for
from support import ClientTest, start, until_synced


class FaultsTest(ClientTest):
    options = {"count": 3}

    def test_updates_count_exactly_and_a_lock_has_one_holder(self):
        stopping = threading.Event()
        self.addCleanup(stopping.set)
        updates, sums, holders = [], [], []

        def hold(db):
            with db.lock("lock", ttl=15) as lock:
                self.assertTrue(not holders or holders[-1].lost.is_set() and holders[-1].fence < lock.fence)
                holders.append(lock)
                db.put("n/guarded", db.get("n/guarded", 0) + 1)

        def repeat(job, db):
            while not stopping.wait(0.01):
                job(db)

        def wait_progress():
            for done in (updates, sums, holders):
                goal = len(done) + 5
                wait_for(lambda: len(done) >= goal, "the clients make progress")
        jobs = (hold, lambda db: sums.append(db.add("n/sum", 1)), lambda db: updates.append(db.update("n/updated", lambda n: n + 1, default=0)))
        mirrors = [self.client_at(node).mirror("n/") for node in range(3)]
        workers = [start(repeat, job, self.direct) for job in jobs]
        for fault in (self.rig.kill, self.rig.freeze, self.rig.cut_off):
            leader = self.rig.leader()
            workers += [start(repeat, job, self.client_at(leader)) for job in jobs]
            wait_progress()
            fault(leader)
            self.rig.wait_new_leader(leader)
            wait_progress()
            self.rig.heal()
        stopping.set()
        for result in workers:
            result()
        for values in (updates, sums):
            self.assertEqual(sorted(values), list(range(1, len(values) + 1)))
        for mirror in mirrors:
            mirror.sync()
            self.assertEqual(mirror.copy(), {"n/updated": len(updates), "n/sum": len(sums), "n/guarded": len(holders)})

    def test_locks_survive_a_frozen_leader(self):
        locks = [self.client_at(node).lock(f"lock/{node}") for node in range(3)]
        self.rig.freeze(self.rig.leader())
        self.assertFalse(locks[-1].lost.wait(8.5))
        for lock in locks:
            lock.release()

    def test_clients_of_a_cut_off_leader(self):
        leader = self.rig.leader()
        isolated, other = self.client(self.rig.urls[leader]), self.client(self.rig.urls[leader - 1])
        mirror, watch = self.client_at(leader).mirror("k"), self.client_at(leader).watch("k")
        until_synced(watch)
        first = isolated.lock("lock", ttl=2)
        self.rig.cut_off(leader)
        with other.lock("lock"):
            self.assertTrue(first.lost.is_set())
        modified = other.put("k", 1)
        mirror.sync()
        self.assertEqual(mirror.copy(), {"k": 1})
        self.assertRaises(raftd.Unavailable, isolated.get, "k", timeout=0.3)
        self.assertRaises(raftd.Unavailable, next, isolated.watch("k", timeout=0.3))
        self.assertEqual(until_synced(watch), [raftd.Put("k", 1, modified)])
        self.rig.heal()

    def test_watch_resumes_on_the_next_node(self):
        self.direct.put("old", 1)
        for fault in (self.rig.stop, self.rig.kill):
            leader = self.rig.leader()
            watch = self.client_at(leader).watch_prefix("")
            until_synced(watch)
            fault(leader)
            modified = self.direct.put("new", 1)
            self.assertEqual(until_synced(watch), [raftd.Put("new", 1, modified)])
            self.rig.heal()
