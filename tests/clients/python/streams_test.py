"""Watches and mirrors."""

from unittest import mock

import raftd
from harness import DEADLINE, wait_for
from raftd import Put, Reset
from raftd._monitor import Monitor
from support import ClientTest, dead_url, problem, start, until_synced


class WatchTest(ClientTest):
    def test_stream_that_arrives_byte_by_byte(self):
        modified = self.direct.put("k", "Å\u2028😀")
        with mock.patch("raftd._connection.READ_SIZE", 1):
            self.assertEqual(until_synced(self.db.watch("k")), [Reset(), Put("k", "Å\u2028😀", modified)])

    def test_leaving_the_loop_closes_the_connection(self):
        for _ in self.db.watch("k"):
            break
        self.wait_disconnected()


@mock.patch("raftd._retry.MAX_PAUSE", 0.05)
class FullNodeTest(ClientTest):
    def check_overload(self, watch, read_change):
        """Lets the node reject a watch twice, with a change in each period."""
        self.assertFalse(watch.connected)
        self.direct.put("k", 0)
        read_change(watch, 0)
        for value in 1, 2:
            self.assertTrue(watch.connected)
            with self.assertLogs("raftd", "WARNING") as logs:
                self.rig.fault(**problem(429, "overloaded", match="GET /v1/", times=None))
                self.rig.disconnect()
                self.direct.put("k", value)
                changed = start(read_change, watch, value)
                wait_for(lambda: logs.records, "a warning")
                self.wait_requests("watch", len(self.rig.requests("watch")) + 2)
                self.assertFalse(watch.connected)
                self.rig.clear()
                changed()
            self.assertEqual(len(logs.records), 1)
            self.assertRegex(logs.output[0], f"for 0.2 s.*{self.rig.proxied[0]} responds with 429 overloaded: injected")
        watch.close()
        self.assertFalse(watch.connected)

    def test_watch_of_a_key_warns_once_and_resumes(self):
        def read_change(watch, value):
            self.assertEqual(until_synced(watch)[-1].value, value)
        self.check_overload(self.client([*self.rig.proxied, dead_url()], timeout=0.2).watch("k", timeout=DEADLINE), read_change)

    def test_watch_of_a_query_warns_once_and_resumes(self):
        def read_change(watch, value):
            self.assertEqual(next(watch).result["value"], value)
        self.check_overload(self.client(timeout=0.2).watch_query({"op": "get", "key": "k"}, timeout=DEADLINE), read_change)

    def test_overload_within_the_timeout_logs_nothing(self):
        self.rig.fault(**problem(429, "overloaded", times=3))
        with self.assertNoLogs("raftd"):
            self.assertEqual(until_synced(self.client(timeout=10 * DEADLINE).watch("k")), [Reset()])


class MirrorTest(ClientTest):
    def test_is_a_read_only_map(self):
        self.direct.put("p/a", None)
        with self.db.mirror("p/") as mirror:
            self.assertEqual((mirror, len(mirror), "p/a" in mirror, mirror.get("p/b", 2), mirror.connected), ({"p/a": None}, 1, True, 2, True))
            with self.assertRaises(TypeError):
                mirror["p/a"] = 1
        self.assertEqual((mirror, mirror.connected), ({"p/a": None}, False))

    def test_resumes_after_the_last_whole_change_of_a_chunk(self):
        def put(key, ending=""):
            return f'event: put\nid: {key}\ndata: {{"key":"{key}","value":1,"modified":1}}{ending}\n\n'
        for body in ("event: reset\ndata: {}\n\n" + put("a") + put("b") + put("malformed", ",{}") + put("late"),
                     put("c") + put("d") + put("cut")[:-1],
                     'event: delete\ndata: {"key":"a"}\n\n' + put("e") + 'event: synced\ndata: {"index":1}\n\n' + put("unsynced")):
            self.rig.fault(status=200, forward=False, body=body)
        self.rig.fault(hold=True, times=None)
        with self.db.mirror("") as mirror:
            self.wait_requests("watch", 4)
            self.assertEqual(mirror, dict.fromkeys("bcde", 1))
        self.assertEqual([request["headers"].get("last-event-id") for request in self.rig.requests("watch")[:4]], [None, "b", "d", "unsynced"])

    def test_resumed_load_counts_as_a_working_stream_before_its_synced(self):
        for body in "event: reset\nid: 1\ndata: {}\n\n", 'event: delete\nid: 2\ndata: {"key":"a"}\n\n':
            self.rig.fault(status=200, forward=False, body=body)
        self.rig.fault(hold=True, times=None)
        with mock.patch.object(Monitor, "add", autospec=True) as add:
            loaded = start(self.db.mirror, "", timeout=DEADLINE)
            self.wait_requests("watch", 3)
            self.assertEqual(add.call_count, 2, "the node of each connection is probed")
        self.db.close()
        self.assertRaises(raftd.Rejected, loaded)

    def test_sync_includes_all_earlier_writes(self):
        mirror = self.db.mirror("p/")

        def write_and_sync(key):
            for number in range(10):
                self.direct.put(key, number)
                mirror.sync()
                self.assertEqual(mirror.get(key), number if key.startswith("p/") else None)
        self.rig.silence()
        for result in [start(write_and_sync, key) for key in ("p/a", "p/b", "other")]:
            result()

    def test_sync_does_not_abort_the_connection_of_another_sync(self):
        mirror = self.db.mirror("")
        self.rig.fault(hold=True, times=None)
        for _ in range(20):
            self.fails(raftd.Unavailable, mock.ANY, mirror.sync, timeout=0.02)
        self.assertLess(len(self.rig.requests()), 6)

    @mock.patch("raftd._stream.MAX_SILENCE", 600)
    def test_leaves_a_node_that_a_call_has_found_unreachable(self):
        with self.db.mirror("") as mirror:
            self.rig.silence()
            self.rig.fault(cut_after=0)
            self.db.put("k", 1)
            self.assertTrue(mirror.changed(DEADLINE))
        wait_for(lambda: not self.db._core.transport.monitor.streams, "the connection is forgotten")

    def test_changed_misses_no_change_and_invents_none(self):
        self.direct.put("k", 0)
        mirror = self.db.mirror("")
        mirror.sync()
        self.assertFalse(mirror.changed(0))
        self.direct.put("k", 1)
        mirror.sync()
        self.assertEqual([mirror.changed(0), mirror.changed(0), start(mirror.changed)()], [True, False, True])
        start(self.direct.delete, "k")
        self.assertTrue(mirror.changed(DEADLINE))
        self.assertEqual(mirror, {})

    def test_each_iterator_gets_each_change(self):
        mirror = self.db.mirror("")
        iterators = [mirror.changes(), mirror.changes()]
        for number in range(2):
            self.direct.put("k", number)
            self.assertEqual(start(list, (next(iterator)["k"] for iterator in iterators))(), [number, number])
        loop = start(list, mirror.changes())
        mirror.close()
        self.assertEqual(loop(), [])
