"""Watched queries."""

import threading
from collections.abc import Iterator
from typing import Any
from unittest import mock

import raftd
from harness import wait_for
from support import ClientTest, dead_url, only_for_threads, start

GET = {"op": "get", "key": "k"}


def read_value(watch: Iterator[raftd.Response]) -> Any:
    return start(next, watch)().result.get("value")


def is_found(result: dict[str, Any]) -> bool:
    return result["found"]


class QueryWatchTest(ClientTest):
    def test_slow_loop_gets_the_newest_result_even_if_it_has_changed_back(self) -> None:
        self.direct.put("k", 1)
        watch = self.db.watch_query(GET)
        read_value(watch)
        unread = watch._stream._unread
        for value in (2, 0, 1):
            index = self.direct.put("k", value)
            wait_for(lambda: unread and unread[0].index >= index, "the client has read ahead")
        self.assertEqual(read_value(watch), 1)
        self.direct.put("k", 3)
        wait_for(lambda: unread, "the client has read ahead")
        watch.close()
        self.assertEqual(list(watch), [])

    def test_last_result_precedes_the_error(self) -> None:
        result = 'event: result\nid: 1-a-b\ndata: {"index":1,"term":1,"result":{"value":7}}\n\n'
        self.rig.fault(status=200, forward=False, body=result + 'event: end\ndata: {"status":422,"code":"invalid_command"}\n\n')
        watch = self.db.watch_query(GET)
        self.assertEqual(read_value(watch), 7)
        self.fails(raftd.Rejected, "invalid_command", next, watch)
        self.assertEqual(list(watch), [])

    def test_dropped_watch_leaves_no_reader(self) -> None:
        next(self.db.watch_query(GET))
        self.wait_disconnected()
        wait_for(lambda: not self.db._core.transport.cleanups, "the reader has ended")
        wait_for(lambda: all(thread.name != "raftd-watch" for thread in threading.enumerate()), "its thread has ended")

    @only_for_threads
    def test_works_if_no_thread_can_start(self) -> None:
        with mock.patch("raftd._runtime.ThreadRuntime.start", side_effect=RuntimeError):
            self.assertIsNone(read_value(self.db.watch_query(GET)))

    def test_invalid_query_raises(self) -> None:
        self.assertIsNone(self.fails(raftd.Rejected, "invalid_command", next, self.db.watch_query({"op": "none"})).refusal)
        self.fails(raftd.Rejected, mock.ANY, next, self.direct.watch_query({"op": "get", "key": "k" * 25_000}))


class WaitForTest(ClientTest):
    def test_each_call_starts_from_a_fresh_read(self) -> None:
        for _ in range(2):
            self.direct.delete("k")
            index = self.direct.put("k", 1)
            self.assertEqual(self.db.wait_for(GET, is_found), raftd.Response(index, mock.ANY, {"found": True, "value": 1}))
        self.assertEqual(self.rig.requests("watch"), [])

    @only_for_threads
    def test_rejects_an_async_condition(self) -> None:
        async def reject(_: object) -> bool:
            return False
        self.assertRaises(TypeError, self.db.wait_for, GET, reject)

    def test_waits_for_a_truthy_result(self) -> None:
        self.rig.fault(status=200, forward=False, body={"index": 1, "term": 1, "result": 0})
        self.assertEqual(start(self.db.wait_for, GET)().result, {"found": False})

    def test_finds_a_change_between_the_read_and_the_watch(self) -> None:
        self.rig.fault(match="watch", hold=True, times=None)
        response = start(self.db.wait_for, GET, is_found)
        self.wait_requests("watch")
        self.direct.put("k", 1)
        self.rig.clear()
        self.assertEqual(response().result["value"], 1)
        self.wait_disconnected()

    def test_finds_a_change_whose_event_was_lost(self) -> None:
        response = start(self.db.wait_for, GET, is_found)
        wait_for(lambda: self.db._core.transport.monitor.streams, "the watch has its first result")
        self.rig.silence()
        self.direct.put("k", 1)
        self.rig.disconnect()
        self.assertEqual(response().result["value"], 1)

    def test_errors_leave_no_connection(self) -> None:
        self.fails(raftd.Unavailable, "unreachable", self.client(dead_url(), timeout=0.2).wait_for, GET)
        self.fails(raftd.Rejected, "invalid_command", self.db.wait_for, {"op": "none"})
        self.fails(raftd.Unavailable, "timeout", self.db.wait_for, GET, is_found, 2)
        self.fails(KeyError, None, self.db.wait_for, GET, mock.Mock(side_effect=[False, KeyError]))
        self.wait_disconnected()

    def test_close_ends_the_wait(self) -> None:
        response = start(self.db.wait_for, GET, is_found)
        self.wait_requests("watch")
        self.db.close()
        self.fails(raftd.Rejected, "closed", response)


class QueryFailoverTest(ClientTest):
    options = {"count": 3}

    def test_never_goes_back_on_a_node_that_lags(self) -> None:
        leader = self.rig.leader()
        behind, writer = (leader + 1) % 3, self.client_at(leader)
        self.rig.cut_off(behind)
        writer.put("k", 1)
        watch = self.client([self.rig.proxied[leader], self.rig.proxied[behind]]).watch_query(GET, consistency="stale")
        self.assertEqual(read_value(watch), 1)
        self.rig.disconnect()
        writer.put("k", 2)
        self.assertEqual(read_value(watch), 2)
        self.assertIn(behind, [request["node"] for request in self.rig.requests("watch")])
