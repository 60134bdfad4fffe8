"""Many streams of one client: their reconnects, the probes of their node, and the last read of `wait_for`."""

import asyncio
import threading
from collections.abc import Callable
from typing import Any
from unittest import mock

import raftd
from harness import free_ports, wait_for
from proxy import Proxy, shut_down
from raftd._monitor import MIN_TLS_STREAMS, Monitor
from raftd._queue import Ticket
from raftd._runtime import ThreadRuntime, run_blocking
from raftd._wait import Wait
from support import ClientTest, dead_url, only_for_threads, start, until_synced

GET = {"op": "get", "key": "k"}
STALLED = {"stall_after": 0, "times": None}


def list_threads() -> set[threading.Thread]:
    return {thread for thread in threading.enumerate() if thread.name.startswith("raftd-")}


class StreamsCase(ClientTest):
    options = {"count": 2}

    def setUp(self) -> None:
        super().setUp()
        self.transport = self.db._core.transport
        self.set_constant("_stream.MAX_SILENCE", 600)
        self.set_constant("_retry.FIRST_TIMEOUT", 20)
        self.set_constant("_monitor.PROBE_AFTER", 600)

    def set_constant(self, name: str, value: float) -> None:
        patch = mock.patch(f"raftd.{name}", value)
        patch.start()
        self.addCleanup(patch.stop)

    def list_nodes(self, match: str) -> list[int]:
        return [request["node"] for request in self.rig.requests(match)]

    def wait_streams(self, count: int) -> None:
        wait_for(lambda: len(self.transport.monitor.streams) == count, f"{count} streams")

    def follow_key(self) -> list[Callable[[], Any]]:
        """Opens a stream of each of the five kinds. Returns functions that wait until they have seen the deletion of `k`."""
        self.direct.put("k", 1, ttl=600)
        watches = [self.db.watch("k"), self.db.watch_prefix("k")]
        for watch in watches:
            until_synced(watch)
        query, mirror = self.db.watch_query(GET), self.db.mirror("k")
        next(query)
        waits = [*(start(until_synced, watch) for watch in watches), start(next, query), start(mirror.changed),
                 start(self.db.wait_for, GET, lambda result: result.get("value") != 1)]
        self.wait_streams(5)
        return waits


class ReconnectTest(StreamsCase):
    def test_streams_take_turns_and_calls_do_not(self) -> None:
        self.set_constant("_transport.RECONNECT_TURN", 600)
        self.set_constant("_transport.MAX_RECONNECTS", 4)
        self.db = self.client()
        self.transport = self.db._core.transport
        self.follow_key()
        self.rig.disconnect()
        queues = self.transport._reconnects._queues
        wait_for(lambda: [ticket.waiting.cancelled for ticket in list(queues.get("streams", ()))] == [True] * 4 + [False], "four turns")
        self.assertEqual((self.db.add("n"), len(self.rig.requests("watch"))), (1, 5))
        self.db.close()
        wait_for(lambda: not queues, "the streams have left the queue")

    def test_turns_take_few_iterations_of_a_busy_event_loop(self) -> None:
        async def count_iterations() -> int:
            transport, iterations = raftd.AsyncClient(dead_url())._core.transport, 0
            turns = asyncio.gather(*(transport.wait_to_reconnect(600, transport.scope) for _ in range(400)))
            while not turns.done():
                iterations += 1
                await asyncio.sleep(0)
            return iterations
        self.set_constant("_transport.RECONNECT_TURN", 0)  # In a busy loop, it has passed by the next iteration.
        self.assertLess(asyncio.run(count_iterations()), 50)

    def test_stalled_streams_block_no_other(self) -> None:
        waits = self.follow_key()
        self.rig.fault(match="watch", hold=True, times=None)
        self.rig.disconnect()
        self.wait_requests("watch", 10)
        self.rig.clear()
        self.direct.delete("k")
        self.assertTrue(all(wait() for wait in waits))
        self.assertEqual(self.list_nodes("watch"), [0] * 5 + [1] * 5)

    def test_read_that_another_node_serves_moves_the_streams(self) -> None:
        for fault in {"stall_after": 0}, {"cut_after": 0}:
            with self.subTest(fault):
                db = self.client(self.rig.proxied)
                db.mirror("")
                streams = db._core.transport.monitor.streams
                [connection] = streams
                self.rig.fault(0, match="POST /v1/query", **fault)
                with mock.patch("raftd._retry.FIRST_TIMEOUT", 0.5):
                    db.get("k")
                self.assertNotIn(connection, streams)

    def test_slow_query_moves_streams_only_at_a_single_url(self) -> None:
        self.rig.fault(match="POST /v1/query", **STALLED)
        for db, is_moved in (self.db, False), (self.client(self.rig.proxied[0]), True):
            db.mirror("")
            streams = db._core.transport.monitor.streams
            [connection] = streams
            self.assertRaises(raftd.Unavailable, db.get, "k", timeout=0.2)
            self.assertEqual(connection not in streams, is_moved)

    def test_slow_watch_moves_no_calls(self) -> None:
        self.transport.cluster.index = 2**40  # The node opens the stream, and waits for this index.
        self.rig.fault(1, match="watch", hold=True)
        with mock.patch("raftd._retry.FIRST_TIMEOUT", 1):
            start(next, self.db.watch_query(GET))
            self.wait_requests("watch", 2)
        self.db.put("k", 1)
        self.assertEqual(self.list_nodes("propose"), [0])

    def test_close_from_elsewhere_frees_streams_and_threads(self) -> None:
        before = list_threads()
        for fault in {}, STALLED:
            self.rig.forget_requests()
            self.rig.clear()
            self.rig.fault(**fault)
            watches = [self.db.watch("k"), self.db.watch_prefix(""), self.db.watch_query(GET)]
            loops = [start(list, watch) for watch in watches]
            self.wait_requests("watch", 3)
            self.wait_streams(0 if fault else 3)
            for watch, loop in zip(watches, loops):
                watch.close()
                loop()
            self.wait_disconnected()
            wait_for(lambda: list_threads() <= before and not getattr(self.transport.runtime, "_tasks", ()), "no thread or task is left")


class ProbeTest(StreamsCase):
    def setUp(self) -> None:
        super().setUp()
        self.set_constant("_monitor.PROBE_AFTER", 0.1)
        self.set_constant("_transport.PROBE_TIMEOUT", 0.5)

    def test_streams_share_the_probes_and_leave_a_frozen_node(self) -> None:
        waits = self.follow_key()
        self.rig.forget_requests()
        self.rig.fault(0, **STALLED)
        self.rig.silence(0)
        self.direct.delete("k")
        self.assertTrue(all(wait() for wait in waits))
        self.assertEqual(self.list_nodes("watch"), [1] * 5)
        self.assertLess(self.list_nodes("healthz").count(0), 5)

    def test_streams_leave_a_node_that_refuses_connections(self) -> None:
        proxy = Proxy(free_ports(1)[0], self.rig.nodes[0].port)
        self.addCleanup(proxy.close)
        self.client([proxy.url, self.rig.proxied[1]]).mirror("")
        wait_for(lambda: len(proxy.requests) > 1, "a probe")
        shut_down(proxy.listener)
        self.wait_requests("watch")

    def test_streams_stay_at_a_node_that_closes_new_connections(self) -> None:
        self.set_constant("_monitor.PAUSE_AFTER_ERROR", 0.1)
        self.rig.fault(0, match="healthz", forward=False, times=None)
        self.db.mirror("")
        self.wait_requests("healthz", 4)
        self.assertEqual(self.list_nodes("watch"), [0])

    def test_streams_stay_unless_another_node_responds_instead(self) -> None:
        self.db.mirror("")
        for fault in {}, {"node": 0, "stall_after": 0}, STALLED:  # An idle node, one lost probe, and a silent network.
            self.rig.clear()
            self.rig.forget_requests()
            self.rig.fault(match="healthz", **fault)
            self.wait_requests("healthz", 4)
            self.assertEqual(self.rig.requests("watch"), [])

    def test_event_during_the_probes_keeps_the_streams(self) -> None:
        self.rig.fault(0, match="healthz", **STALLED)
        self.db.mirror("")
        self.wait_requests("healthz")
        wait_for(lambda: self.direct.add("n") and len(self.rig.requests("healthz")) >= 3 and self.rig.connections(0) == 1, "the probes end")
        self.assertEqual(self.list_nodes("watch"), [0])

    def test_no_probes_at_a_single_url_or_after_an_error(self) -> None:
        self.rig.fault(0, match="healthz", status=404, forward=False, times=None)
        self.client(self.rig.proxied[:1] * 2).mirror("")
        self.db.mirror("")
        self.client([self.rig.proxied[1], dead_url()]).mirror("")  # Its probes measure the time.
        self.wait_requests("healthz", 6)
        self.assertEqual((self.list_nodes("healthz").count(0), self.list_nodes("watch")), (1, [0, 0, 1]))

    def test_probes_neither_keep_a_connection_nor_take_that_of_calls(self) -> None:
        self.db.mirror("")
        self.db.get("k")
        self.wait_requests("healthz", len(self.rig.requests("healthz")) + 3)
        self.db.get("k")
        first, second = (request["port"] for request in self.rig.requests("/v1/query?"))
        self.assertEqual(first, second)
        self.assertNotIn(first, [request["port"] for request in self.rig.requests("healthz")])
        wait_for(lambda: self.rig.connections() == 2, "only the stream and the calls have a connection")

    def test_tls_gets_probes_only_for_many_streams(self) -> None:
        secure, plain, probe = mock.Mock(tls=True), mock.Mock(tls=False), mock.AsyncMock(return_value="alive")
        monitor = Monitor(ThreadRuntime(), [secure, plain], probe)
        self.addCleanup(lambda: run_blocking(monitor.close()))
        for node in [secure] * (MIN_TLS_STREAMS - 2) + [plain]:
            monitor.add(mock.Mock(node=node))
        wait_for(lambda: probe.call_count >= 3, "probes without TLS")
        self.assertNotIn(mock.call(secure, mock.ANY), probe.call_args_list)
        monitor.add(mock.Mock(node=secure))
        wait_for(lambda: mock.call(secure, mock.ANY) in probe.call_args_list, "a probe with TLS")

    def test_last_close_ends_a_probe(self) -> None:
        self.set_constant("_transport.PROBE_TIMEOUT", 600)
        self.rig.fault(match="healthz", **STALLED)
        with self.db.mirror(""):
            self.wait_requests("healthz")
        self.wait_disconnected()


class LastReadTest(StreamsCase):
    def test_finds_a_result_behind_a_frozen_node(self) -> None:
        response = start(self.db.wait_for, GET, lambda result: result["found"], 4)
        self.wait_streams(1)
        self.rig.fault(0, **STALLED)
        self.rig.silence(0)
        self.direct.put("k", 1)
        self.assertEqual((response().result["value"], self.list_nodes("/v1/query?")), (1, [0, 0, 1]))

    def test_wait_goes_on_after_a_missed_result(self) -> None:
        values = []
        response = start(self.db.wait_for, GET, lambda result: values.append(result.get("value")) or 2 in values, 4)
        self.wait_streams(1)
        self.rig.silence()
        self.direct.put("k", 1)
        wait_for(lambda: 1 in values, "the last read")
        self.direct.put("k", 2)
        self.assertEqual(response().result["value"], 2)

    def hold_last_reads(self, keys: str, **fault: Any) -> list[Callable[[], Any]]:
        """Starts a wait for each key, and writes it behind a dead stream. Returns when all have begun their last read."""
        due, read_last = threading.Event(), Wait._read_last

        async def read_when_due(wait: Wait, lead: float) -> None:
            while not (due.is_set() or wait._scope.cancelled):
                await self.transport.runtime.wait(0.02)
            await read_last(wait, 600)

        with mock.patch.object(Wait, "_read_last", read_when_due):
            waits = [start(self.db.wait_for, {**GET, "key": key}, lambda result: result.pop("found"), 600) for key in keys]
            self.wait_streams(len(keys))
            self.rig.silence()
            self.rig.forget_requests()
            self.rig.fault(match="POST /v1/query", hold=True, **fault)
            for key in keys:
                self.direct.put(key, key)
            with mock.patch.object(Ticket, "wait", autospec=True, side_effect=Ticket.wait) as queued:
                due.set()
                wait_for(lambda: len({call.args[2] for call in queued.call_args_list}) == len(keys), "each wait has a ticket")
        wait_for(lambda: len(self.rig.requests("/v1/query?")) >= len(set(keys)), "the reads")
        return waits

    def test_equal_waits_share_the_read(self) -> None:
        waits = self.hold_last_reads("kkkj", times=None)
        self.rig.clear()
        self.assertEqual([wait().result["value"] for wait in waits], list("kkkj"))
        self.assertEqual(self.list_nodes("/v1/query?"), [0, 0])
        self.assertEqual(self.transport.last_reads, {})

    def test_next_wait_repeats_a_shared_read_that_failed(self) -> None:
        self.hold_last_reads("kkk", status=400)
        self.rig.clear()
        self.wait_streams(1)
        self.assertEqual(self.list_nodes("/v1/query?"), [0, 0])

    def test_unchanged_result_keeps_the_stream(self) -> None:
        self.fails(raftd.Unavailable, "timeout", self.db.wait_for, GET, lambda _: False, 2)
        self.assertEqual((self.list_nodes("/v1/query?")[:2], self.list_nodes("watch")), ([0, 0], [0]))

    @only_for_threads
    def test_works_if_no_thread_can_start(self) -> None:
        with mock.patch("raftd._runtime.ThreadRuntime.start", side_effect=RuntimeError):
            self.assertEqual(self.db.wait_for(GET, mock.Mock(side_effect=[False, True]), 600).result, {"found": False})
