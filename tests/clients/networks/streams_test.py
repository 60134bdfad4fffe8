"""Watches, watched queries and mirrors, which resume after any failure without losing or repeating a change."""

import itertools
import json
from typing import Any
from urllib.request import Request, urlopen

from driver import Call
from harness import PROGRAM_DEADLINE, wait_for
from proxy import problem
from rig import Rig
from scenario import CLIENT, PATIENT_MS, Scenario

RESET = ["reset"]
TOKEN = "token-that-gets-revoked"
LIMITED_TOKEN = "token-for-another-prefix"


def format_event(name: str, **data: object) -> str:
    return f"event: {name}\ndata: {json.dumps(data)}\n\n"


def take_changes(watch: Call) -> list[Any]:
    """Removes and returns the events of a watch of keys, up to the next `synced` that follows any."""
    changes: list[Any] = []
    while (event := take_event(watch))[0] != "synced" or not changes:
        if event[0] != "synced":
            changes.append(event)
    return changes


def take_event(watch: Call) -> Any:
    wait_for(lambda: watch.events or watch.ended.is_set(), "the watch has an event", PROGRAM_DEADLINE)
    assert watch.events, f"the watch has ended: {watch.outcome}"
    return watch.events.pop(0)


def take_value(watch: Call) -> Any:
    """Removes the next result of a watched `get`, and returns its value."""
    return take_event(watch)["result"].get("value")


def start_each_stream(client: Call) -> list[Call]:
    return [client.start("watch_prefix", key=""), client.start("watch_query", value={"op": "get", "key": "k"}), client.start("mirror", key="k")]


class Streams:
    """A watch of all keys, and a watched query and a mirror of `k`. Each has loaded its first state."""

    def __init__(self, client: Call) -> None:
        self.watch, self.query, self.mirror = start_each_stream(client)
        self.mirror.result()
        take_changes(self.watch)
        take_event(self.query)

    def list_connected(self) -> list[bool]:
        return [stream.call("connected") for stream in (self.watch, self.query, self.mirror)]


class StreamScenario(Scenario):
    def put(self, key: str, value: object, node: int = 0) -> list[Any]:
        """Writes a key without the client, and returns the event for that."""
        return ["put", key, value, self.write({"op": "set", "key": key, "value": value}, node)["index"]]

    def respond(self, body: str, **fault: object) -> None:
        """Replaces the next stream with this text."""
        self.rig.fault(status=200, forward=False, body=body, **fault)

    def assert_change_arrives(self, streams: Streams, event: list[Any]) -> None:
        """Asserts that each stream gets this change of `k`, and nothing before it."""
        self.assertEqual(take_changes(streams.watch), [event])
        self.assertEqual(take_value(streams.query), event[2])
        wait_for(lambda: streams.mirror.call("peek") == {"k": event[2]}, "the mirror has the change", PROGRAM_DEADLINE)


class Events(StreamScenario):
    def test_empty_prefix_is_loaded_and_then_changes(self) -> None:
        watch = self.db.start("watch_prefix", key="p/")
        self.assertEqual(take_changes(watch), [RESET])
        self.put("other", 1)
        for value in None, "x" * 200_000:
            event = self.put("p/a", value)
            self.assertEqual(take_changes(watch), [event])
        index = self.rig.nodes[0].ask("POST", "/v1/propose", '{"op":"set","key":"p/a","value":[1,\r\n\n2]}').json()["index"]
        self.assertEqual(take_changes(watch), [["put", "p/a", [1, 2], index]])
        self.write({"op": "delete", "key": "p/a"})
        self.assertEqual(take_changes(watch), [["delete", "p/a"]])

    def test_only_a_watch_of_a_prefix_has_other_keys_even_the_empty_one(self) -> None:
        events = [self.put(key, 1) for key in ("", "k", "k2")]
        self.assertEqual(take_changes(self.db.start("watch", key="k")), [RESET, events[1]])
        watch = self.db.start("watch_prefix", key="")
        self.assertCountEqual(take_changes(watch), [RESET, *events])
        self.write({"op": "delete", "key": ""})
        self.assertEqual(take_changes(watch), [["delete", ""]])

    def test_watched_query_yields_each_change_of_its_result(self) -> None:
        key = "a b&c+%Å😀"
        watch = self.db.start("watch_query", value={"op": "get", "key": key})
        self.assertIsNone(take_value(watch))
        for value in 1, True, 1, "Å\u2028":
            self.put("other", value)
            index = self.put(key, value)[3]
            self.assertEqual(take_event(watch), {"index": index, "result": {"found": True, "value": value}})

    def test_first_event_obeys_the_timeout(self) -> None:
        self.respond(":\n\n" * 100_000, rate=1000, times=None)  # A node without a leader sends only comments.
        for url in self.rig.dead_url(), self.rig.proxied[0]:
            for call in start_each_stream(self.connect([url], timeout_ms=500)):
                self.fails(call, "Unavailable")

    def test_mirror_that_never_loads_pauses_between_connections_and_obeys_the_timeout(self) -> None:
        self.respond(format_event("reset"), times=None)
        self.fails(self.connect(timeout_ms=500).start("mirror", key=""), "Unavailable")
        self.assertLessEqual(len(self.rig.requests()), 500 / 20 + 1)  # The shortest pause is 20 ms. A slow machine only lowers the count.

    def test_invalid_query_ends_its_watch(self) -> None:
        self.fails(self.db.start("watch_query", value={"op": "none"}), "Rejected", "invalid_command")


class Resumption(StreamScenario):
    def test_stream_that_is_cut_at_any_byte_has_each_event_once(self) -> None:
        prefixes = [f"cut{number}-" for number in range(32)]  # Each cut costs a pause, so several watches share the positions.
        expected = [[RESET, *(self.put(prefix + key, "Å\u2028\u0085😀") for key in "ab")] for prefix in prefixes]
        for first in itertools.count(0, len(prefixes)):
            self.rig.forget_requests()
            for size, prefix in enumerate(prefixes, first):
                self.rig.fault(match=prefix, cut_after=size)
            client = self.connect()
            watches = [client.start("watch_prefix", key=prefix) for prefix in prefixes]
            self.assertEqual([take_changes(watch) for watch in watches], expected, f"cuts from {first}")
            client.call("close")
            if len(self.rig.requests(prefixes[0])) == 1:  # Even the earliest cut came after the events.
                break
        self.assertGreater(first, 400, "a whole stream is long")

    def test_nothing_is_repeated_after_a_broken_connection_or_a_clean_end(self) -> None:
        self.put("old", 1)
        streams = Streams(self.db)
        for value, body in enumerate((None, "", format_event("end", code="shutting_down", status=503))):
            if body is not None:
                self.respond(body, times=3)
            self.rig.disconnect()
            self.assert_change_arrives(streams, self.put("k", value))

    def test_watch_resumes_with_the_id_of_the_last_whole_block(self) -> None:
        self.respond("event: novel\ndata: ?\n\nid: whole\n\nid: partial\n")
        self.respond(format_event("end", code="shutting_down", status=503) + format_event("delete", key="k"))
        self.respond("id: damaged\n" + format_event("put", key="k"))
        self.respond("id: 0\n\n")
        self.assertEqual(take_changes(self.db.start("watch", key="k")), [RESET])
        self.assertEqual([request["headers"].get("last-event-id") for request in self.rig.requests()[:5]], [None, "whole", "whole", "whole", "0"])

    def test_watched_query_resumes_at_its_index_without_repeating_its_result(self) -> None:
        watch = self.db.start("watch_query", value={"op": "get", "key": "k"})
        index = take_event(watch)["index"]
        self.put("other", 1)
        self.rig.forget_requests()
        self.rig.fault(hold=True, times=None)
        self.rig.disconnect()
        wait_for(lambda: not watch.call("connected"), "the watch notices")
        self.rig.clear()
        wait_for(lambda: watch.call("connected"), "the watch reconnects")
        self.put("k", 1)
        self.assertEqual(take_value(watch), 1)
        self.assertRegex(self.rig.requests()[0]["path"], rf"min_index={index}\b")

    def test_mirror_keeps_its_state_until_the_next_is_complete(self) -> None:
        self.put("a", 1)
        mirror = self.db.open("mirror", key="")
        for beginning in "", "id: 0\n" + format_event("reset"):
            self.rig.forget_requests()
            self.respond(beginning + format_event("put", key="a", value="half", modified=1))
            self.rig.fault(hold=True, times=None)
            self.rig.disconnect()
            self.wait_requests("", 2)
            self.assertEqual((mirror.call("peek"), mirror.call("connected")), ({"a": 1}, False))
            self.put("a", 1)
            self.rig.clear()
            wait_for(lambda: mirror.call("connected"), "the mirror reconnects")
            self.assertEqual(mirror.call("peek"), {"a": 1})

    def test_later_connections_outlast_the_timeout_and_other_errors(self) -> None:
        client = self.connect(timeout_ms=3000)
        streams = Streams(client)
        self.assertEqual(streams.list_connected(), [True] * 3)
        self.rig.fault(status=404, forward=False, times=3)
        self.rig.fault(**problem(507, "storage_full", times=3))
        self.rig.fault(**problem(429, "overloaded", times=None))
        self.rig.forget_requests()
        self.rig.disconnect()
        self.wait_requests("", 7)
        self.fails(client.start("get", key="k"), "Unavailable")  # It takes as long as the timeout.
        self.assertEqual(streams.list_connected(), [False] * 3)
        self.rig.clear()
        self.assert_change_arrives(streams, self.put("k", 1))
        self.assertEqual(streams.list_connected(), [True] * 3)

    def test_denial_ends_a_stream_as_a_status_or_as_an_event(self) -> None:
        for status, code in (401, "unauthorized"), (403, "forbidden"), (422, "invalid_command"):
            for fault in problem(status, code), {"status": 200, "forward": False, "body": format_event("end", code=code, status=status)}:
                streams = Streams(self.db)
                self.rig.fault(**fault, times=None)
                self.rig.disconnect()
                wait_for(lambda: streams.mirror.start("peek").failure(), "the mirror ends")
                for call in streams.watch, streams.query, streams.mirror.start("peek"):
                    self.assertEqual(self.fails(call, "Rejected", code).status, status)
                self.assertEqual(streams.list_connected(), [False] * 3)
                self.rig.clear()

    def test_streams_start_afresh_in_another_cluster(self) -> None:
        for _ in range(20):  # The new cluster will not reach this index.
            self.put("k2", 1)
        streams = Streams(self.db)
        self.rig.replace_cluster()
        self.assertEqual(take_changes(streams.watch), [RESET])
        self.assertIsNone(take_value(streams.query), "an equal result of another cluster is new")
        self.assert_change_arrives(streams, self.put("k", 1))


class Tokens(StreamScenario):
    options = {"count": 1, "tokens": [f"read {TOKEN}", f"read:app/ {LIMITED_TOKEN}"]}

    def test_stream_without_permission_fails_at_once(self) -> None:
        for token, code in ("wrong", "unauthorized"), (LIMITED_TOKEN, "forbidden"):
            for call in start_each_stream(self.connect(token=token, timeout_ms=PATIENT_MS)):
                self.fails(call, "Rejected", code)

    def test_revoked_token_ends_all_streams(self) -> None:
        streams = Streams(self.connect(token=TOKEN))
        self.rig.set_tokens(self.options["tokens"][1:])
        wait_for(lambda: streams.mirror.start("peek").failure(), "the mirror ends")
        for call in streams.watch, streams.query, streams.mirror.start("peek"):
            self.fails(call, "Rejected", "unauthorized")


class Failover(StreamScenario):
    options = {"count": 3}

    def test_streams_leave_a_leader_that_is_stopped_killed_or_cut_off(self) -> None:
        self.put("old", 1)
        for fault in self.rig.stop, self.rig.kill, self.rig.cut_off:
            leader = self.rig.leader()
            client = self.connect_at(leader)
            streams = Streams(client)
            fault(leader)
            self.assert_change_arrives(streams, self.put("k", fault.__name__, self.rig.wait_new_leader(leader)))
            client.call("close")
            self.rig.heal()

    def test_streams_leave_a_frozen_node_or_a_silent_connection_but_not_an_idle_one(self) -> None:
        calm = Rig(1)  # No election ends its streams.
        self.addCleanup(calm.close)
        idle = self.connect(calm.proxied).start("watch", key="idle")
        take_changes(idle)
        calm.forget_requests()

        leader = self.rig.leader()
        follower, frozen = (node for node in range(3) if node != leader)
        # With one URL, a client sends no probes, so it waits for 20 s of silence.
        stuck = Streams(self.connect_at(frozen)), Streams(self.connect([self.rig.proxied[follower]]))
        self.rig.freeze(frozen)
        self.rig.silence(follower)
        event = self.put("k", 1, leader)
        for streams in stuck:
            self.assert_change_arrives(streams, event)
        self.assertEqual((idle.call("connected"), calm.requests()), (True, []))


class BytesOfEtcd(Scenario):
    options = {"count": 1, "extra": ["--machine", "etcd"]}

    def setUp(self) -> None:
        """Deletes no keys, since that takes a command of the hashmap."""

    def test_key_or_value_that_is_not_text_does_not_stall_a_stream(self) -> None:
        for prefix, name, value in ("key", "%FF", b"text"), ("value", "k", b"\xff"):
            urlopen(Request(f"{self.rig.urls[0]}/v1/kv/{prefix}/{name}", value, self.rig.nodes[0].headers, method="PUT")).close()
            watch, mirror = (self.db.start(verb, key=prefix) for verb in ("watch_prefix", "mirror"))
            if CLIENT == "javascript":  # Its events can have any members.
                self.assertEqual(([event[0] for event in take_changes(watch)], mirror.failure()), (["reset", "put"], None))
            else:
                self.fails(watch, "Rejected", "wrong_type")
                self.fails(mirror, "Rejected", "wrong_type")
