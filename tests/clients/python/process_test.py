"""Closing, threads, signals and fork."""

import multiprocessing
import signal
import socket
import subprocess
import sys
import threading
from unittest import mock

import raftd
from harness import DEADLINE
from support import USES_ASYNCIO, ClientTest, only_for_threads, problem, start, until_synced


class ProcessTest(ClientTest):
    @mock.patch("raftd._stream.MAX_SILENCE", 600)
    def test_close_ends_everything(self):
        earlier = set(threading.enumerate())
        lock, mirror = self.db.lock("l", ttl=600), self.db.mirror("p/")
        threads = [thread for thread in set(threading.enumerate()) - earlier if thread.name.startswith("raftd")]
        self.assertEqual(len(threads), 0 if USES_ASYNCIO else 2)
        blocked, idle = self.db.watch("w"), self.db.watch("w")
        until_synced(blocked)
        next(idle)
        self.direct.lock("taken", ttl=600)
        self.rig.fault(match="silent", stall_after=0, times=None)
        self.rig.fault(**problem(429, "overloaded", match="paused", headers={"Retry-After": "500"}))
        loop, change, waiter = start(list, blocked), start(mirror.changed), start(self.db.lock, "taken")
        write, read = start(self.db.put, "silent", 1, timeout=600), start(self.db.get, "paused", timeout=600)
        for match in ("silent", "paused", "wait=2500ms"):
            self.wait_requests(match)
        self.rig.silence()
        start(self.db.close)()
        self.db.close()
        self.assertEqual([thread for thread in threads if thread.is_alive()], [])
        self.wait_disconnected()
        self.assertEqual((loop(), list(idle), change(), lock.lost.is_set(), self.direct.get("l")), ([], [], False, True, None))
        self.fails(raftd.UnknownOutcome, None, write)
        self.fails(raftd.LockLost, None, lock.release)
        for call in (read, waiter, mirror.sync, lambda: self.db.put("k", 1), lambda: self.db.watch("k")):
            self.fails(raftd.Rejected, "closed", call)

    def test_close_ends_a_handshake(self):
        with socket.create_server(("127.0.0.1", 0)) as server:
            db = self.client(f"https://127.0.0.1:{server.getsockname()[1]}")
            write = start(db.put, "k", 1)
            with server.accept()[0] as peer:
                peer.recv(1)
                db.close()
                self.fails(raftd.Rejected, "closed", write)

    @only_for_threads
    def test_signal_handler_can_close(self):
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, lambda *_: self.db.close()))
        for event in self.db.watch("k"):
            if event.type == "synced":
                signal.setitimer(signal.ITIMER_REAL, 0.1)
        self.wait_disconnected()

    def test_loop_over_events_can_call_the_client(self):
        def count():
            for event in self.db.watch("n"):
                if event.type == "synced" and self.db.add("n", 1) == 3:
                    self.db.close()
        start(count)()
        self.assertEqual(self.direct.get("n"), 3)

    @only_for_threads
    def test_program_exits_without_close(self):
        program = "import raftd, sys; db = raftd.Client(sys.argv[1]); db.mirror(''); db.lock('l'); w = db.watch('k'); next(w)"
        result = subprocess.run([sys.executable, "-c", program, self.rig.urls[0]], capture_output=True, timeout=DEADLINE, check=False)
        self.assertEqual((result.returncode, result.stderr), (0, b""))

    def write_and_read(self, key):
        for number in range(30):
            self.db.put(key, [key, number])
            self.assertEqual(self.db.get(key), [key, number])

    def test_threads_share_a_client(self):
        for result in [start(self.write_and_read, key) for key in "abcdefgh"]:
            result()

    @only_for_threads
    def test_fork(self):
        mirror, watch, lock = self.db.mirror("p/"), self.db.watch("p/k"), self.db.lock("l", ttl=600)
        until_synced(watch)
        self.db.get("k")  # Leaves an idle connection.
        inherited = {request["port"] for request in self.rig.requests()}
        barrier = threading.Barrier(2)

        def hold_mutexes():
            transport = self.db._core.transport
            with transport._mutex, transport._calls._mutex, mirror._replica._mutex, watch._stream._reading:
                barrier.wait()
                barrier.wait()

        def run_child():
            self.write_and_read("child")
            self.assertTrue(lock.lost.wait())
            self.assertRaises(raftd.LockLost, lock.release)
            for call in (mirror.copy, mirror.sync, mirror.changed, watch.__next__):
                self.assertRaisesRegex(raftd.Rejected, "fork", call)
            self.assertEqual(len(self.db.mirror("child")), 1)
            for resource in (watch, mirror, self.db):
                resource.close()
        start(hold_mutexes)
        barrier.wait()
        child = multiprocessing.get_context("fork").Process(target=run_child, daemon=True)
        child.start()
        barrier.wait()
        self.write_and_read("parent")
        child.join(DEADLINE)
        self.assertEqual(child.exitcode, 0)
        modified = self.db.put("p/k", "parent")
        self.assertEqual((until_synced(watch), mirror.changed(DEADLINE)), ([raftd.Put("p/k", "parent", modified)], True))
        lock.release()
        for request in self.rig.requests():
            self.assertEqual(request["port"] in inherited, "child" not in request["path"] + request["body"], request)

    @only_for_threads
    def test_fork_after_a_restore(self):
        def run_in_child(function, *arguments, **options):
            child = multiprocessing.get_context("fork").Process(target=function, args=arguments, kwargs=options, daemon=True)
            child.start()
            child.join(DEADLINE)
            self.assertEqual(child.exitcode, 0)
        index = max(self.db.put("k", number) for number in range(20))
        run_in_child(self.db.get, "k", consistency="stale")
        self.assertIn(f"min_index={index}&", self.rig.requests()[-1]["path"])
        self.rig.replace_cluster()
        run_in_child(self.db.get, "k", consistency="stale")
        run_in_child(self.db.update, "k", lambda number: number + 1, default=0)
        run_in_child(lambda: self.db.lock("l").release())
        run_in_child(lambda: self.assertEqual(self.db.mirror(""), {"k": 1}))
