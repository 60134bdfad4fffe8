"""A small node serves well-behaved clients that together request more than its account holds."""

import contextlib
import os
import resource
import socket
import sys
import unittest

sys.path.append(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

from growth.checks import MACHINES, MIB  # noqa: E402
from growth.subject import Subject, encode, encode_keys, start  # noqa: E402
from growth.wire import Client, Http1  # noqa: E402
from harness import LIBRARIES, ClusterTest, wait_for  # noqa: E402
from permissions.calls import list_calls  # noqa: E402

VALUE, READERS = b"v" * 500000, 60  # The account has 20 MiB.
KEY = {"key": b"k"}
ALL = {"key": b"k", "range_end": b"l"}
CALLS = list_calls(MACHINES["etcd"])


def start_call(client, method, message, is_grpc=True):
    call = next(call for call in CALLS if call.key == method and (call.kind == "grpc") == is_grpc)
    return start(client, call, encode(call, message))


def start_get(client, path):
    return Http1(client).start("GET", path, {}, b"")


def fill_with_expiring_keys(subject, count):
    for first in range(0, count, 20000):
        subject.propose_lines(b"".join(b'{"op":"set","key":"%07d","value":1,"ttl_ms":3600000}\n' % i for i in range(first, first + 20000)))


def read_resident_bytes(node):
    with open(f"/proc/{node.process.pid}/status") as file:
        return 1024 * int(file.read().split("RssAnon:")[1].split()[0])


class AccountTest(ClusterTest):
    def start(self, machine, clock_percent=100):
        self.subject = Subject(self, machine, 128 * MIB, [], clock_percent)
        self.subject.request("PUT", "/v1/kv/k", VALUE)
        return self.subject

    def check_readers(self, name, start_reader, then=None, reads=False):
        """Unless the client `reads`, it begins to read only when the node has done all that it can."""
        size = len(VALUE)
        with self.subTest(name), Client(self.subject.node.port, reads) as client:
            self.subject.node.freeze()  # The node then finds all requests at once.
            calls = [start_reader(client) for _ in range(READERS)]
            self.subject.node.thaw()
            if then:
                client.wait(lambda: all(call.headers or call.ended for call in calls))
                then()
            self.subject.settle(client)
            client.reads = True
            for connection in (connection for connection in client.connections if connection.is_open):
                connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, MIB)
                connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_WINDOW_CLAMP, MIB)
                connection.flush()
            client.wait(lambda: all(call.ended or len(call.body) >= size for call in calls))
            self.assertEqual([str(call) for call in calls if call.has_failed() or len(call.body) < size][:1], [])

    def test_small_machine_needs_no_memory_limit(self):
        environment = {"LD_PRELOAD": f"{LIBRARIES}/small_memory.so", "SMALL_MEMORY_BYTES": str(128 * MIB)}
        cluster = self.cluster(1, environment=environment)
        cluster.start()
        metrics = cluster.nodes[0].ask("GET", "/metrics").body.decode()
        self.assertIn(f"\nraftd_client_memory_max_bytes {self.start('hashmap').measure().account_max}\n", metrics)

    def test_large_responses_of_hashmap_wait(self):
        subject = self.start("hashmap", clock_percent=20)
        for path in ("/v1/kv/k", "/v1/kv/k?prefix", "/v1/kv/k?watch", "/v1/kv/k?wait=9s", "/v1/watch?from=1"):
            self.check_readers(path, lambda client, path=path: start_get(client, path))
        self.check_readers("a change", lambda client: start_get(client, "/v1/kv/new?watch"), lambda: subject.request("PUT", "/v1/kv/new", VALUE))

    def test_large_responses_of_etcd_wait(self):
        subject = self.start("etcd", clock_percent=20)
        requests = {"KV/Range": KEY, "KV/RangeStream": KEY, "KV/Txn": {"success": [{"request_range": KEY}]},
                    "Watch/Watch": {"create_request": {**KEY, "start_revision": 1}}}
        for request in [(*item, is_grpc) for item in requests.items() for is_grpc in (True, False)]:
            self.check_readers(str(request), lambda client, request=request: start_call(client, *request), reads=request[2])
        for i in range(9):
            subject.request("PUT", f"/v1/kv/k{i}", VALUE)
        revision = int(subject.propose({"deleteprefix": {"all": True}})["header"]["revision"])
        watch = {"create_request": {**ALL, "start_revision": revision, "prev_kv": True}}
        with Client(subject.node.port, reads=False) as client:
            start_call(client, "Watch/Watch", watch)
            wait_for(lambda: subject.measure().account > len(VALUE), "the buffer for a large revision is charged")

    def test_call_that_keeps_too_much_ends_before_its_connection(self):
        subject = self.start("etcd")
        paths = [f"/v1/kv/k{i}" for i in range(50)]
        for path in paths:
            subject.request("PUT", path, VALUE)
        with Client(subject.node.port, reads=False) as client:
            watch = start_call(client, "Watch/Watch", {"create_request": {"key": b"other"}})
            client.wait(lambda: watch.body)
            unread = start_call(client, "KV/Range", ALL)
            client.wait(lambda: unread.body)
            for path in paths:
                subject.request("PUT", path, b"small")
            client.wait(lambda: unread.ended)
            subject.settle(client)
            self.assertFalse(watch.ended)
            self.assertLess(subject.measure().account, MIB)

    def test_later_list_displaces_only_a_client_that_has_stopped_reading(self):
        subject = self.start("hashmap")
        for i in range(31):
            subject.request("PUT", f"/v1/kv/k{i}", VALUE)
        path = "/v1/kv/k?prefix&limit=12&timeout=100ms"
        with Client(subject.node.port, reads=False) as client:
            first = start_get(client, "/v1/kv/k?prefix")
            client.wait(lambda: first.headers)
            later = start_get(subject.client, path)
            while not later.ended:
                if not subject.client.pump(0.01):
                    with contextlib.suppress(BlockingIOError):
                        first.connection.receive()
            self.assertEqual(later.headers[":status"], "429")
            wait_for(lambda: len(subject.request("GET", path, allowed="429")) > len(VALUE), "the stalled client is displaced")

    def test_long_sorts_wait(self):
        subject = self.start("etcd", clock_percent=20)
        subject.propose_lines(encode_keys("etcd", 0, 33000, b"v"))
        with Client(subject.node.port) as client:
            subject.node.freeze()
            calls = [start_call(client, "KV/Range", {**ALL, "sort_target": 4, "keys_only": True}) for _ in range(40)]
            subject.node.thaw()
            client.wait(lambda: all(call.ended for call in calls))
            self.assertEqual({call.headers.get("grpc-status") for call in calls}, {"0"})

    def test_list_does_not_pay_for_keys_outside_its_range(self):
        subject = self.start("etcd")
        for i in range(8):
            subject.request("PUT", f"/v1/kv/k{i}", VALUE)
            subject.request("PUT", f"/v1/kv/other{i}", VALUE)
        with Client(subject.node.port, reads=False) as client:
            unread = start_call(client, "KV/Range", ALL)
            client.wait(lambda: unread.body)
            subject.request("DELETE", "/v1/kv/other?prefix")
            self.assertLess(subject.measure().account, MIB)

    def test_connections_leave_the_memory_that_the_quota_does_not_count(self):
        subject = self.start("hashmap")
        fill_with_expiring_keys(subject, 500000)
        with Client(subject.node.port) as client:
            for _ in range(1000):
                call = start_get(client, "/v1/kv/other?watch")
                client.wait(lambda call=call: call.headers or call.ended)
            resident = read_resident_bytes(subject.node)
            memory = subject.measure()
            self.assertLess(resident + memory.account_max - memory.account, 128 * MIB)

    def test_burst_of_connections_does_not_rely_on_an_outdated_allowance(self):
        """With the slow clock, the allowance of the empty node lasts for 10 s."""
        subject = Subject(self, "hashmap", 128 * MIB, ["--max-state-bytes", "64MiB"], clock_percent=1)
        fill_with_expiring_keys(subject, 660000)
        with Client(subject.node.port) as client:
            calls = []
            for _ in range(20):
                calls += [start_get(client, "/v1/kv/other?watch") for _ in range(50)]
                subject.settle(client)
            self.assertLess(read_resident_bytes(subject.node), 128 * MIB)
            self.assertGreater(sum(call.headers.get(":status") == "200" for call in calls if call.headers), 250)

    def test_silent_connections_delay_no_others_while_memory_is_free(self):
        subject = self.start("hashmap")
        for i in range(60):
            subject.request("PUT", f"/v1/kv/k{i}", VALUE)
        with Client(subject.node.port) as client:
            calls = [start_get(client, "/v1/kv/other?watch") for _ in range(300)]
            client.wait(lambda: all(call.headers or call.ended for call in calls))
            for _ in range(800):
                self.enterContext(socket.create_connection(("127.0.0.1", subject.node.port)))
            metrics = subject.node.ask("GET", "/metrics").body.decode()
            self.assertRegex(metrics, r'\nraftd_limit_hits_total\{limit="connections",.*\} 0\n')

    def test_connections_get_the_memory_that_the_state_leaves(self):
        subject = self.start("hashmap")
        with Client(subject.node.port) as client:
            calls = []
            for i in range(1000):
                calls.append(start_get(client, "/v1/kv/other?watch" if i % 2 else "/healthz"))
                client.wait(lambda: calls[-1].headers or calls[-1].ended)
            self.assertLess(subject.measure().account, len(VALUE))
            for i in range(76):
                subject.request("PUT", f"/v1/kv/k{i}", VALUE)
            subject.settle(client)
            self.assertTrue(all(call.connection.is_open and not call.has_failed() for call in calls))


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    unittest.main()
