"""The load program reads what a server may say, every cell measures something, and what is made of figures is right."""

import base64
import importlib
import json
import os
import pkgutil
import re
import shutil
import socket
import subprocess
import tempfile
import threading
import unittest
import xml.dom.minidom
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from unittest import mock

import cells
import distant
import expiry
import flame
import gateway
import go
import goals
import grpc
import java
import large
import latency
import machine
import leader
import lists
import machines
import outages
import paths
import plot
import program_timers
import program_watches
import programs
import releases
import replay
import tabs
import tls
import wide
import wide_rows
from cost import ratios
from network import why_not
from program_maps import RaftdMap, Setup
from program_systems import LANGUAGES, System, list_systems
from servers import Raftd, fill, get, load
from wide_rows import Row, alternate, du, history, lock, revert, sync, tokens
from wide_rows import exec as exec_rows

HERE = os.path.dirname(os.path.abspath(__file__))
LIBRAFT = os.path.join(os.path.dirname(os.environ["LOAD"]), "libraft-map")


class Server(threading.Thread):
    """Gives the same answer to each request, in pieces of so many bytes."""

    def __init__(self, answer, piece):
        super().__init__(daemon=True)
        self.answer, self.piece = answer, piece
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.requests = []

    def run(self):
        with self.listener.accept()[0] as connection:
            self.serve(connection)

    def serve(self, connection):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while True:
            head = b""
            while b"\r\n\r\n" not in head:
                got = connection.recv(65536)
                if not got:
                    return
                head += got
            head, _, body = head.partition(b"\r\n\r\n")
            length = next((int(line.split(b":")[1]) for line in head.split(b"\r\n") if line.startswith(b"Content-Length")), 0)
            while len(body) < length:
                body += connection.recv(65536)
            self.requests.append((head.split(b"\r\n")[0].decode(), body.decode()))
            self.say(connection, self.answer)

    def say(self, connection, answer):
        for at in range(0, len(answer), self.piece):
            connection.sendall(answer[at:at + self.piece])


class ZooKeeper(Server):
    """Greets; then it gives the same answer to each message."""

    def serve(self, connection):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        stream = connection.makefile("rb")
        while head := stream.read(4):
            self.requests.append(stream.read(int.from_bytes(head, "big")))
            answer = self.answer if len(self.requests) > 1 else bytes(36)
            self.say(connection, len(answer).to_bytes(4, "big") + answer)


DATA, HEADERS, RST_STREAM, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
END, WHOLE = 1, 4  # Flags: of the stream, of the fields.
FIRST_WINDOW = 65535


def frame(kind, flags, stream, content):
    return len(content).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + content


class Http2(Server):
    """Gives each call the same answer: frames, each with type, flags and content. It leaves clients that send more than it has room
    for, or do not acknowledge what they should."""
    window = 100  # Of a call.

    def serve(self, connection):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        stream = connection.makefile("rb")
        stream.read(len("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"))
        connection.sendall(frame(SETTINGS, 0, 0, b"\0\4" + self.window.to_bytes(4, "big")))
        unanswered, room = 1, {0: FIRST_WINDOW}
        while head := stream.read(9):
            kind, flags, call = head[3], head[4], int.from_bytes(head[5:], "big")
            content = stream.read(int.from_bytes(head[:3], "big"))
            if kind in (SETTINGS, PING):
                unanswered -= flags & 1
            elif kind == HEADERS:
                fields, message, room[call] = content, b"", self.window
                if unanswered and call > 1:
                    return
            elif kind == DATA:
                message += content
                for owner, most in ((0, FIRST_WINDOW), (call, self.window)):
                    room[owner] -= len(content)
                    if room[owner] < 0 and call > 1:  # The first call does not know the settings.
                        return
                    if room[owner] <= 0:
                        connection.sendall(frame(WINDOW_UPDATE, 0, owner, (most - room[owner]).to_bytes(4, "big")))
                        room[owner] = most
                if flags & END:
                    self.requests.append((fields, message))
                    unanswered += 1
                    answer = b"".join(frame(kind, flags, call, content) for kind, flags, content in self.answer)
                    self.say(connection, frame(PING, 0, 0, bytes(8)) + answer)


def ask(answer, *options, piece=1 << 20, operations=3, kind=Server):
    """What the load program tells, and what it asked."""
    server = kind(answer, piece)
    server.start()
    output = subprocess.run([os.environ["LOAD"], "--operations", str(operations), "--seconds", "10", *options, f"127.0.0.1:{server.port}"],
                            capture_output=True, text=True, check=False).stdout
    server.listener.close()
    return json.loads(output), server.requests


class Load(unittest.TestCase):
    def test_a_success_counts_in_whatever_pieces_it_comes(self):
        for piece in (1, 7, 1 << 20):
            for answer in (b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}",
                           b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\nA;x\r\n}123456789\r\n0\r\nA: b\r\n\r\n",
                           b"HTTP/1.1 204 No Content\r\nContent-Length: 0\r\n\r\n"):
                result, _ = ask(answer, piece=piece)
                self.assertEqual((result["operations"], result["failed"], result["all"]["count"]), (3, 0, 3), answer)

    def test_another_status_is_a_failure(self):
        result, _ = ask(b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 2\r\n\r\n{}")
        self.assertEqual((result["operations"], result["failed"]), (0, 3))

    def test_what_is_not_http_is_a_failure(self):
        result, _ = ask(b"SSH-2.0-OpenSSH\r\n\r\n", operations=1)
        self.assertEqual((result["operations"], result["failed"]), (0, 1))

    def test_refused_lines_of_a_batch_are_no_successes(self):
        body = b'{"index":1,"term":1,"result":{}}\n{"status":507,"outcome":"rejected"}\n'
        answer = b"HTTP/1.1 422 Unprocessable Content\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
        for piece in (1, 1 << 20):
            result, requests = ask(answer, "--batch", "2", "--sequential", piece=piece, operations=4)
            self.assertEqual((result["operations"], result["refused"]), (2, 2))
            lines = [json.loads(line) for _, sent in requests for line in sent.splitlines()]
            self.assertEqual([line["key"] for line in lines], [f"k{i:011}" for i in range(4)])

    def test_requests_to_etcd_are_base64_in_json(self):
        good = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
        for value in range(4):
            _, requests = ask(good, "--etcd", "--sequential", "--first", "7", "--value", str(value), operations=1)
            sent = json.loads(requests[0][1])
            self.assertEqual((requests[0][0], sent["key"]), ("POST /v3/kv/put HTTP/1.1", "azAwMDAwMDAwMDA3"))

            self.assertEqual(len(base64.b64decode(sent["value"], validate=True)), value)
        _, requests = ask(good, "--etcd", "--batch", "3", operations=3)
        self.assertEqual((requests[0][0], len(json.loads(requests[0][1])["success"])), ("POST /v3/kv/txn HTTP/1.1", 3))
        _, requests = ask(good, "--etcd", "--reads", "100", "--consistency", "stale", operations=1)
        self.assertTrue(json.loads(requests[0][1])["serializable"])

    def test_zookeeper_is_greeted_and_its_errors_are_failures(self):
        fine, missing = bytes(16 + 68), bytes(12) + (-101).to_bytes(4, "big", signed=True)
        undone = bytes(16) + b"\xff\xff\xff\xff\0" + (-101).to_bytes(4, "big", signed=True)
        for piece in (1, 1 << 20):
            result, requests = ask(fine, "--zookeeper", "--sequential", piece=piece, kind=ZooKeeper)
            self.assertEqual((result["operations"], result["failed"], result["all"]["count"]), (3, 0, 3))
            self.assertEqual([request[12:25] for request in requests[1:]], [b"/k%011d" % key for key in range(3)])
        for answer, batch in ((missing, "1"), (undone, "2")):
            result, _ = ask(answer, "--zookeeper", "--batch", batch, operations=2, kind=ZooKeeper)
            self.assertEqual((result["operations"], result["failed"]), (0, 2 // int(batch)))


    def test_calls_of_grpc_respect_windows_and_succeed_with_a_message_and_status_0(self):
        begin, message = (HEADERS, WHOLE, b"\x88"), (DATA, 0, bytes(5))
        ends = [(HEADERS, WHOLE | END, b"\0\x0bgrpc-status" + status) for status in (b"\x010", b"\x0214")]
        for piece, options, writes, size in ((1, ["--value", "200"], 1, 222), (7, ["--reads", "100"], 1, 19),
                                             (1 << 20, ["--batch", "1000"], 1000, 120005), (1 << 20, ["--value", "200000"], 1, 200023)):
            result, calls = ask([begin, message, ends[0]], "--grpc", "--sequential", *options, piece=piece, operations=3 * writes, kind=Http2)
            self.assertEqual((result["requests"], result["operations"], result["failed"]), (3, 3 * writes, 0), options)
            for number, (_, sent) in enumerate(calls):
                self.assertEqual((len(sent), sent.count(b"k%011d" % (number * writes))), (size, 1), options)
        for refusal in ([begin, ends[0]], [begin, message, ends[1]], [ends[1]], [begin, message, (RST_STREAM, 0, bytes(4))]):
            result, _ = ask(refusal, "--grpc", kind=Http2)
            self.assertEqual((result["operations"], result["failed"]), (0, 3), refusal)


class Figures(unittest.TestCase):
    def test_an_outage_lasts_to_the_next_success_and_recovery_to_the_old_rate(self):
        timeline = [10] * 1000 + [0] * 300 + [5] * 200 + [10] * 500
        outage, recovery = outages.judge(timeline, 990)
        self.assertEqual(outage, 0.31)
        self.assertAlmostEqual(recovery, 0.18, delta=0.01)

    def test_an_outage_without_end_is_told(self):
        self.assertEqual(outages.judge([10] * 1000 + [0] * 500, 1000), (None, None))
        self.assertIsNone(outages.judge([10] * 1000 + [0] * 5 + [1] * 500, 1000)[1])

    def test_results_say_what_machine_it_was(self):
        told = machine.describe(HERE)
        self.assertEqual(int(told["lscpu"]["CPU(s)"]), os.cpu_count())
        self.assertGreater(told["memory_mib"], 0)
        self.assertGreater(told["disk"]["sync_ms"], 0)
        self.assertIn(told["kernel"], os.uname().release)

    def test_plots_are_xml(self):
        xml.dom.minidom.parseString(plot.bars("a <b>", [("x & y", {"raftd": 10.0, "etcd": None}), ("z", {"raftd": 1000.0})]))
        xml.dom.minidom.parseString(plot.lines("log", [("per second", {"writes": [(1000, 5.0), (10000, 4.0)]})]))

    def test_stacks_are_folded_with_their_samples(self):
        script = "raftd 1 [0] 1.0: 250000 cpu-clock:\n\tff run+0x1 (/raftd)\n\tee main+0x2 (/raftd)\n\nraftd 1 1.1: 1 cpu-clock:\n\tee main+0x2 (/raftd)\n\n"
        stacks = flame.fold(script.splitlines())
        self.assertEqual(stacks, {("raftd", "main", "run"): 1, ("raftd", "main"): 1})
        xml.dom.minidom.parseString(flame.draw(stacks, "title"))


class Cells(unittest.TestCase):
    def test_every_cell_measures_something(self):
        server = Raftd().start()
        try:
            for part in cells.PARTS.values():
                for cell in part():
                    found = cell.measure(server, 0.05)
                    self.assertGreater(found["p50_ms"], 0, cell.name)
                    self.assertGreater(found["cpu_us"], 0, cell.name)
            fill(server, 2000)
            self.assertGreater(server.syncs(), 0)
        finally:
            server.stop()

    def test_raftd_answers_what_etcd_is_asked(self):
        server = gateway.Gateway().start()
        try:
            for cell in gateway.CELLS:
                found = cell.measure(server, 0.05)
                self.assertGreater(found["p50_ms"], 0, cell.name)
                self.assertEqual(found["failed"], 0, cell.name)
        finally:
            server.stop()

    def test_paths_are_compared_with_commands_and_queries(self):
        self.assertEqual({method: len(pairs) for method, pairs in paths.compare("hashmap", 1, 0.05).items()}, {"PUT": 1, "GET": 1})

    def test_requests_carry_issued_tokens(self):
        group = next(group for group in releases.GROUPS if group.tokens)
        figures = releases.measure_group((os.environ["RAFTD"],), group._replace(cells=group.cells[-1:], tokens=64), 0.3)
        self.assertGreater(figures[group.cells[-1].name]["per_second"], 0)

    def test_releases_are_compared(self):
        self.assertEqual(releases.format_ratio([2, 6, 40], [1, 2, 10]), "3.00 (2.00 to 4.00)")
        table = releases.compare([(os.environ["RAFTD"],)] * 3, 1, "^reads(?!.*tokens)|^typed|five nodes, 4|Put with TLS, 64", 1, 0.5)
        for row in "reads, 64 connections", "typed PUT, 64 connections", "writes with five nodes, 4 connections", "Put with TLS, 64 connections":
            self.assertRegex(table, row + r": operations/s \| [\d.]+ \(.*?\) \| [\d,.]+ \| [\d.]+ \(.*?\) \|\n")

    def test_whole_lists_are_timed(self):
        release = lists.Release(Path(os.environ["RAFTD"]).parent, lists.ROOT / "api")
        with ExitStack() as stack:
            url = lists.start_node(release, 2000, stack)
            for client in "python", "raftctl":
                self.assertEqual([len(seconds) for seconds in lists.measure(client, [release] * 2, [url] * 2, 2000, 1)], [1, 1])

    def test_the_features_for_keys_are_timed(self):
        rows = [*du.measure_few(1), *du.measure_layout("in 100 folders", 5000, 1), *sync.measure_files(100, 1), *exec_rows.measure_keys(10, 1),
                *history.measure_changes(1500, 1), *revert.measure_keys(10, 10, 1), *tokens.measure_tokens(2, 1)]
        self.assertEqual([row.name for row in rows if not row.ratio > 0], [])
        self.assertEqual(len({row.name for row in rows}), 33)

    def test_a_locks_handover_is_timed(self):
        server = Raftd()
        self.addCleanup(server.stop)
        connects = {connect.__name__: partial(connect, server.ports()) for connect in (lock.connect_python, lock.connect_http)}
        server.start()
        self.assertEqual([seconds > 0 for [seconds] in lock.time_handovers(connects, 3, 30, 1)], [True, True])

    def test_passing_over_a_waiter_is_counted(self):
        def count(*requests):
            return lock.count_passes([lock.Turn(time, time, requested, process, 0) for time, (process, requested) in enumerate(requests, 1)])
        self.assertEqual(count((0, 0), (1, 0), (2, 0), (0, 1.5), (1, 2.5), (2, 3.5)), 0)
        self.assertEqual(count((0, 0), (0, 1.5), (0, 2.5), (1, 0)), 2)

    def test_sides_alternate_after_a_warm_up(self):
        clock = iter(range(8))
        self.assertEqual(alternate(3, clock.__next__, clock.__next__), [[3, 4, 7], [2, 5, 6]])

    def test_wide_rows_are_printed_worst_first(self):
        table = wide.format_table([Row("good", "floor", 2, [0.002], [0.001]), Row("bad", "peer", 2, [3], [1], "KB")])
        self.assertEqual(table.splitlines()[2:], ["| bad | peer | 3.00 KB | 1.00 KB | 3.00 (3.00 to 3.00) | 2, missed |",
                                                  "| good | floor | 2.000 ms | 1.000 ms | 2.00 (2.00 to 2.00) | 2 |"])

    def test_each_module_of_wide_rows_loads(self):
        for module in pkgutil.iter_modules(wide_rows.__path__):
            self.assertTrue(callable(importlib.import_module(f"wide_rows.{module.name}").measure), module.name)

    def test_the_leaders_event_loop_is_measured(self):
        table = leader.format_table(leader.measure(1, 0.5))
        self.assertRegex(table, r"write with TLS, 64 connections( \| [\d,.]+){5} \(")

    def test_state_machines_are_measured(self):
        self.assertGreater(machines.measure_command_us(machines.PROGRAM, 3), 0)
        for name in ("hashmap", "etcd"):
            self.assertGreater(machines.measure_deletion_s(name, 800), 0)

    def test_keys_are_set_with_and_without_a_ttl(self):
        with large.running(lambda: Raftd(1)) as server:
            node = server.cluster.nodes[0]
            expiry.set_all(node, 2, expiry.LATER_MS)
            expiry.set_all(node, 3)
            self.assertEqual(node.query({"op": "count"}).json()["result"]["count"], 3)

    def test_replay_is_measured_beside_a_start(self):
        costs = replay.measure(entries=100, rounds=1)
        self.assertEqual([cost.peak_mib > 0 for cost in costs.values()], [True] * 3)

    def test_raftd_answers_calls_of_grpc(self):
        server = grpc.Grpc().start()
        try:
            for cell in grpc.CELLS:
                found = cell.measure(server, 0.05)
                self.assertGreater(found["p50_ms"], 0, cell.name)
                self.assertEqual(found["failed"], 0, cell.name)
        finally:
            server.stop()


class Tls(unittest.TestCase):
    def test_counts_calls_and_connections_and_fails_a_range_without_a_value(self):
        server = tls.SecureRaftd(1)
        self.addCleanup(server.stop)
        server.start().fill(100)
        for cell in tls.make_cells(100):
            result = load(server, [0], *cell.options, "--operations", 200, seconds=60)
            self.assertEqual((result["operations"], result["failed"]), (200, 0), cell.name)
            self.assertEqual(result["reconnects"] >= 200 - 16, "--reconnect" in cell.options, cell.name)
        result = load(server, [0], *tls.SHARED, "--reads", 100, "--sequential", "--operations", 130, seconds=60)
        self.assertEqual((result["operations"], result["failed"]), (100, 30))


class Latency(unittest.TestCase):
    def test_every_api_is_measured_with_and_without_tls(self):
        stores = [latency.RAFTD, *latency.OWN_API]
        with ThreadPoolExecutor(len(stores)) as pool:  # They mostly wait.
            results = list(pool.map(lambda store: latency.measure([store], rounds=1, seconds=0)[0], stores))
        for store, samples in zip(stores, results):
            self.assertEqual([milliseconds > 0 for [milliseconds] in samples.values()], [True] * 12, store.title)
        self.assertRegex(latency.format_alone(stores, results), r"\| with TLS: an event, at a follower( \| [\d.]+ \([\d.]+\)){3} \|")

    def test_the_goal_applies_to_the_median(self):
        table = latency.format_beside_etcd({"fast": [1, 4, 30], "slow": [1, 4.5, 5]}, dict.fromkeys(("fast", "slow"), [2, 5, 10]), "3.5.16")
        self.assertEqual(table.splitlines()[2:], ["| fast | 4.00 (30.00) | 5.00 (10.00) | 0.80 (3.00) | met |",
                                                  "| slow | 4.50 (5.00) | 5.00 (10.00) | 0.90 (0.50) | **missed** |"])


class Distant(unittest.TestCase):
    def test_a_lag_ends_with_the_first_sample_that_has_the_write(self):
        samples = [(1, 0.0), (1, 2.0), (3, 4.0), (3, 5.0), (4, 6.0)]
        self.assertEqual(distant.compute_lags([(2, 1.0), (3, 3.0), (4, 7.0)], samples), [3.0, 1.0, 0.0])

    def test_every_row_is_measured_through_the_relay(self):
        if reason := why_not() or (not os.path.exists("/dev/net/tun") and "there are no TUN devices"):
            self.skipTest(reason)
        with tempfile.TemporaryDirectory() as folder:
            settings = {"BENCH": "distant", "BENCH_ONLY": "lag|snapshot|slowest|calls|large-tuned", "BENCH_SYSTEMS": "raftd",
                        "BENCH_ROUNDS": "1", "BENCH_SECONDS": "0.1", "BENCH_STATE_MEGABYTES": "2", "BENCH_OUTPUT": folder}
            output = subprocess.check_output([os.path.join(HERE, "run"), os.environ["RAFTD"], os.environ["LOAD"]],
                                             env={**os.environ, **settings}, text=True)
        figures = {name: float(value) for name, value in re.findall(r"^\| (.+) \| ([\d.]+) \|$", output, re.MULTILINE)}
        self.assertEqual(len(figures), 14, output)
        self.assertGreaterEqual(figures["write, at a follower, round trips"], 2)


class Cost(unittest.TestCase):
    def test_each_count_may_exceed_its_recorded_ratio_by_two_percent(self):
        row = ("propose", "leader")
        previous, tuned = ({row: dict.fromkeys(ratios.COUNTS, value)} for value in (200, 100))
        with tempfile.NamedTemporaryFile() as file:
            ratios.write(Path(file.name), "2ab90589", "x86_64 GCC 12", ratios.divide(tuned, previous))
            toolchain, recorded = ratios.read(Path(file.name))
        self.assertEqual(toolchain, "x86_64 GCC 12")
        for count in ("instructions", "allocations", "syscalls"):
            for value, failures in ((50, 0), (101.9, 0), (102.1, 1)):
                self.assertEqual(len(ratios.check({row: {**tuned[row], count: value}}, previous, recorded)), failures, (count, value))
        self.assertTrue(ratios.check(tuned, previous, {}))
        self.assertTrue(ratios.check({}, {}, recorded))


class LargeValues(unittest.TestCase):
    """Uses a single node, which is ready without an election timeout."""

    def test_writes_and_a_restart_are_measured(self):
        with large.running(lambda: large.RaftdGrpc(1)) as server:
            for call, size, conflicts in (("Txn", 4096, 0), ("Put", 65536, 0), ("Txn", 65536, large.CLIENTS)):
                # The last run starts without the revisions of the existing keys, so each client's first comparison fails.
                found = large.measure_writes(server, call, size, 3 * large.CLIENTS * size, "--keys", large.CLIENTS)
                self.assertEqual(found["rejected"], conflicts, call)
                self.assertEqual(found["megabytes"], (3 * large.CLIENTS - conflicts) * size / 1e6, call)
            port = server.ports()[0]
            self.assertEqual(large.read_revision(port), 1 + 8 * large.CLIENTS)
            stored = json.loads(get(port, "/v3/kv/range", json.dumps({"key": large.encode_key(0)})))["kvs"][0]
            self.assertEqual(len(set(base64.b64decode(stored["value"]))), 256)

            process = mock.Mock(**{"wait.side_effect": [subprocess.TimeoutExpired("load", 0)] * 2 + [0]})
            large.compact_during(process, port, large.CLIENTS)
            self.assertIn(b"compacted", get(port, "/v3/kv/range", json.dumps({"key": large.encode_key(0), "revision": 2})))

            keys = large.fill_state(server, 1 << 20)
            self.assertEqual((large.has_key(port, keys - 1), large.has_key(port, keys)), (True, False))
            before = server.pids()
            self.assertGreater(large.measure_restart(server, keys)["ready_s"], 0)
            self.assertNotEqual(server.pids(), before)

    def test_text_is_written_by_http(self):
        with large.running(lambda: Raftd(1)) as server:
            found = large.measure_writes(server, "HTTP", 65536, 1 << 22)
        self.assertEqual((found["rejected"], found["megabytes"]), (0, (1 << 22) / 1e6))

    def test_tables_have_ratios_and_goals(self):
        def median(_part, measurement, system, _figure):
            return 100 if system == "etcd" else 600 if measurement.startswith("HTTP") else 300

        results = mock.Mock(median=median, etcd="3.5.16")
        lines = [line for part in ("put", "txn", "state") for line in goals.format_tables(results, part).splitlines()]
        for line in ("| | raftd | etcd 3.5.16 | ratio | goal |", "| `Put` of 4 KB, calls/s | 300 | 100 | 3.00 | at least 2.5 |",
                     "| `Txn` of 64 KB, calls/s | 300 | 100 | 3.00 | |", "| writes/s of 64 KB | 600 | 300 | 2.00 | at least 1 |",
                     "| restart of all nodes with 1,000 MB of state, s | 300.0 | 100.0 | 3.00 | at most 0.33 |"):
            self.assertIn(line, lines)


class Programs(unittest.TestCase):
    def test_every_system_applies_commands(self):
        samples = list(programs.measure_rates(list_systems(), list(programs.WORKLOADS[:4]), 1, 0.05))
        self.assertEqual(len(samples), 26)
        for title, name, rate in samples:
            self.assertGreater(rate, 0, (title, name))

    def test_every_handler_applies_commands(self):
        for language in LANGUAGES:
            for setup in (Setup("read", stored_keys=10, is_keyed=True), Setup("work", delay_ms=1)):
                with large.running(partial(RaftdMap, System(language, "Service"), setup, count=1)) as server:
                    result = server.measure(programs.WARM_UP, 0.05)
                self.assertGreater(result["per_second"], 0, setup)
                self.assertEqual(result["failed"], 0, setup)

    def test_restarts_are_measured(self):
        figures = {(title, name): figure for title, name, figure in programs.measure_restarts(list_systems(), 100, 1)}
        self.assertEqual(len(figures), 10)
        self.assertGreater(figures["restart, peak MiB", "JavaScript `Service`"], figures["restart, peak MiB", "`hashmap`"] + 10)

    def test_tables_have_medians_and_ratios(self):
        samples = [("row", "`hashmap`", 2000), ("row", "Python `Service`", 1500), ("row", "Python `Machine`", 1000), ("other", "`hashmap`", 1.5)]
        lines = programs.format_tables("commands/s", samples, programs.RATIOS).splitlines()
        for line in ("| row | 2,000 | 1,500 | 1,000 |", "| other | 1.50 | - | - |", "| row | 0.75 | 1.50 |"):
            self.assertIn(line, lines)

    def test_queries_and_timers_are_measured(self):
        rows = programs.QUERY_ROWS | programs.TIMER_ROWS | {"delay of a watch": partial(program_watches.measure_watches, count=3),
                                                            "waiting timers": partial(program_timers.measure_waiting, count=100),
                                                            "due timers": partial(program_timers.measure_due, count=100),
                                                            "due timers that recur": partial(program_timers.measure_due, count=100, recurs=True),
                                                            "catch-up of timers": partial(program_timers.measure_catch_up, periods=100)}
        with ThreadPoolExecutor(4) as pool:  # They mostly wait.
            futures = {(title, language): pool.submit(measure, System(language, "Service"), 0.2)
                       for title, measure in rows.items() for language in LANGUAGES}
        for case, future in futures.items():
            self.assertGreaterEqual(min(future.result().values()), 0, case)

    def test_tabs_behind_each_relay_are_measured(self):
        for language in LANGUAGES:
            figures = tabs.measure(language, queries=3, seconds=0.1)
            self.assertGreater(figures["99th percentile"], 0, language)
            self.assertEqual((figures["left on the nodes"], figures["added to the relay"]), (0, 0), language)

    @unittest.skipUnless(shutil.which("go"), "Go is not installed")
    def test_the_go_client_is_measured(self):
        figures = go.measure(rounds=1, seconds=0.05, events=3000)
        self.assertEqual({call: min(pair) > 0 for call, [pair] in figures["rates"].items()}, {"Put": True, "Get": True})
        self.assertEqual(len(figures["heap"]), 10)

    @unittest.skipUnless(shutil.which("go") and shutil.which("javac"), "Go or Java is not installed")
    def test_the_java_client_is_measured(self):
        figures = java.measure(rounds=2, seconds=0.05, warm_up=0.05, events=3000)
        self.assertEqual([min(pair) > 0 for pair in figures.rates], [True, True])
        self.assertEqual([size > 0 for size in figures.heap], [True] * 10)

    def test_each_keyed_write_has_its_own_key(self):
        with large.running(lambda: Raftd(1)) as server:
            result = load(server, [0], "--keyed", "--connections", 2, "--operations", 20, seconds=60)
            keys = {entry["idempotency_key"] for entry in server.cluster.nodes[0].committed() if entry["type"] == "command"}
        self.assertEqual((result["operations"], len(keys)), (20, 20))


class Peers(unittest.TestCase):
    @unittest.skipUnless(os.path.exists(LIBRAFT), "libraft is not installed")
    def test_raftd_and_libraft_do_the_same_writes(self):
        with tempfile.TemporaryDirectory() as folder:
            chosen = {"BENCH": "peers", "BENCH_PEERS": "libraft", "BENCH_SECONDS": "0.1", "BENCH_ROUNDS": "1", "BENCH_OUTPUT": folder}
            told = subprocess.run([os.path.join(HERE, "run"), os.environ["RAFTD"], os.environ["LOAD"]], env={**os.environ, **chosen},
                                  capture_output=True, text=True, check=True).stdout
            with open(os.path.join(folder, "results.json"), encoding="utf-8") as file:
                cells_measured = json.load(file)["parts"]["peers"]
        self.assertIn("| raftd | bare libraft | raftd / bare libraft |", told)
        self.assertEqual(len(cells_measured), 4)
        for name, systems in cells_measured.items():
            self.assertEqual([system["failed"] for system in systems.values()], [[0], [0]], name)


if __name__ == "__main__":
    unittest.main()
