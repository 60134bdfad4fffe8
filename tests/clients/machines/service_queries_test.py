"""A service's queries on real nodes: they run beside commands, in a second process where that is possible."""

import json
import os
import re
import shutil
import signal
import subprocess
import uuid
from pathlib import Path
from typing import Any

from followers import Streamer
from harness import ROOT, Cluster, Node, findings, free_ports, wait_for
from in_flight import Request
from processes import list_children
from raftctl import assert_healthy
from support import ENVIRONMENT, JAVASCRIPT, PYTHON, MachineTest, edit

RELEASE = "b9df0384"  # 1.2.0, whose libraries need `may_reverse` in each request.
PID = {"op": "pid"}


class QueryTests:
    without_second: str  # The argument that turns the second process off.

    def make_rooms(self, count: int = 1) -> Cluster:
        return self.make_cluster(count, program="rooms")

    def put(self, node: Node, values: dict[str, Any]) -> None:
        self.get_result(node.propose({"op": "put", "values": values}))

    def read_pids(self, node: Node) -> tuple[int, int]:
        """Returns the processes of commands and of queries."""
        return self.get_result(node.propose(PID)), self.get_result(node.query(PID))

    def try_write_beside_query(self, node: Node) -> bool:
        """Returns false if the query has timed out: the write has waited for it, or the host is slow."""
        prefix = uuid.uuid4().hex
        gate, before = self.folder / prefix, {f"{prefix}/changed": 1}
        self.put(node, before)
        query = Request(node, "POST", "/v1/query?timeout=30s", json.dumps({"op": "held", "gate": str(gate), "prefix": prefix}))
        wait_for(gate.exists, "the query runs")
        self.put(node, {f"{prefix}/changed": 2, f"{prefix}/new": 2})
        self.assertEqual(node.ask("GET", f"/v1/kv/{prefix}/changed").json(), 2)
        gate.unlink()
        response = query.receive()
        if response.status == 200:
            self.assertEqual(response.json()["result"], before)
        return response.status == 200

    def test_every_node_runs_all_queries_in_one_process_from_its_start(self) -> None:
        """Queries may thus keep what they lock at their first use."""
        cluster = self.make_rooms(3).start()
        processes = [list_children(node.process) for node in cluster.nodes]
        self.assertEqual([len(pids) for pids in processes], [2, 2, 2])
        before = [self.get_result(node.query(PID)) for node in cluster.nodes]
        successor = cluster.followers()[0]
        wait_for(lambda: successor.ask("POST", "/v1/leader/transfer", json.dumps({"to": successor.number})).status == 200, "a new leader")
        self.assertEqual([self.get_result(node.query(PID)) for node in cluster.nodes], before)
        self.assertNotIn(self.get_result(successor.propose(PID)), before)
        self.assertEqual([list_children(node.process) for node in cluster.nodes], processes)

    def test_write_succeeds_beside_a_query_with_a_frozen_view(self) -> None:
        cluster = self.make_rooms(3).start()
        for name, node in ("leader", cluster.leader()), ("follower", cluster.followers()[0]):
            wait_for(lambda node=node: self.try_write_beside_query(node), f"the {name} applies a write during a query")

    def test_crashing_query_spares_the_process_of_commands(self) -> None:
        [node] = self.make_rooms().start().nodes
        commands, queries = self.read_pids(node)
        for _ in range(2):
            self.assertIn("7", self.get_refusal(node.query({"op": "crash"}, "?timeout=20s")))
        self.assertEqual(self.get_result(node.propose(PID)), commands)
        self.assertNotIn(self.get_result(node.query(PID, "?timeout=20s")), (commands, queries))

    def test_process_of_commands_restarts_alone(self) -> None:
        [node] = self.make_rooms().start().nodes
        commands, queries = self.read_pids(node)
        os.kill(commands, signal.SIGKILL)
        self.assertNotIn(self.get_result(node.propose(PID, "?timeout=20s")), (commands, queries))
        self.assertEqual(self.get_result(node.query(PID)), queries)

    def test_oom_killer_prefers_the_process_of_queries(self) -> None:
        [node] = self.make_rooms().start().nodes
        own, commands, queries = (int(Path(f"/proc/{pid}/oom_score_adj").read_text()) for pid in (node.process.pid, *self.read_pids(node)))
        self.assertEqual((commands, queries), (own, 1000))

    def check_single_process(self, node: Node) -> None:
        self.put(node, {"a": 1})
        self.assertEqual(self.get_result(node.query({"op": "room", "name": "a", "tally": os.devnull})), [1])
        commands, queries = self.read_pids(node)
        self.assertEqual(queries, commands)
        wait_for(lambda: list_children(node.process) == [commands], "there is no other process")

    def test_second_process_can_be_turned_off(self) -> None:
        edit(self.get_path("rooms"), '"rooms"', f'"rooms", {self.without_second}')
        [node] = self.make_rooms().start().nodes
        self.check_single_process(node)
        self.assertNotIn("shared_process", node.status())

    def run_with_option(self, option: str) -> subprocess.CompletedProcess[str]:
        edit(self.get_path("rooms"), '"rooms"', f'"rooms", {option}')
        return subprocess.run(self.get_command("rooms"), input="", env=os.environ | ENVIRONMENT, capture_output=True, text=True, check=False)

    def test_option_must_be_a_boolean(self) -> None:
        self.assertRegex(self.run_with_option(re.sub("[Ff]alse", '"no"', self.without_second)).stderr, "TypeError: .* must be a bool")

    def test_new_files_serve_no_query_before_a_restart(self) -> None:
        [node] = self.make_rooms().start().nodes
        edit(self.get_path("rooms"), "held", "kept")
        self.assertIn("unknown query", self.get_refusal(node.query({"op": "kept"})))
        os.kill(self.get_result(node.query(PID)), signal.SIGKILL)
        wait_for(lambda: "sources have changed" in node.status().get("shared_process", ""), "the node ends the second process")
        self.check_single_process(node)
        self.assertIn("shared_process", findings(node))
        self.assertEqual({row["op"] for row in node.status()["operations"]} & {"held", "kept"}, {"held"})

    def test_program_that_binds_a_port_serves(self) -> None:
        cluster = self.make_rooms(3)
        for node, port in zip(cluster.nodes, free_ports(3)):
            node.environment["ROOMS_PORT"] = str(port)
        leader = cluster.start().leader()
        wait_for(lambda: "shared_process" in findings(leader), "the doctor has the hint")
        self.assertIn("a second process of the program", assert_healthy(leader))
        self.check_single_process(leader)

    def test_library_of_the_previous_release_serves(self) -> None:
        archive = subprocess.run(["git", "-C", ROOT, "archive", RELEASE, "api/python", "api/javascript"], capture_output=True, check=False)
        if archive.returncode != 0:
            self.skipTest(f"{RELEASE} is not in this clone's history")
        subprocess.run(["tar", "-x", "-C", self.folder], input=archive.stdout, check=True)
        shutil.rmtree(self.folder / "node_modules/raftd-client")
        (self.folder / "api/javascript").rename(self.folder / "node_modules/raftd-client")
        cluster = self.make_rooms()
        [node] = cluster.nodes
        node.environment["PYTHONPATH"] = str(self.folder / "api/python")
        cluster.start()
        self.put(node, {"a/1": 1, "a/2": 2})
        for send in node.query, node.propose:
            self.assertEqual(self.get_result(send({"op": "newest", "prefix": "a/", "start": "", "limit": 1})), [["a/2", 2]])
        watch, _ = self.watch_room(node, "b")
        self.put(node, {"b": 2})
        wait_for(lambda: watch.result == [2], "the watch has the change")

    def watch_room(self, node: Node, name: str) -> tuple[Streamer, Path]:
        """Returns the watch, and a file with a byte for each run of its query."""
        tally = self.folder / f"{name}.tally"
        watch = Streamer([node], {"op": "room", "name": name, "tally": str(tally)})
        watch.start()
        self.addCleanup(watch.stopping.set)
        wait_for(lambda: watch.results, "the watch has a result")
        return watch, tally

    def test_watch_reruns_only_for_its_keys(self) -> None:
        [node] = self.make_rooms().start().nodes
        (busy, _), (quiet, tally) = self.watch_room(node, "busy"), self.watch_room(node, "quiet")
        self.put(node, {"quiet": "was absent"})
        wait_for(lambda: quiet.result == ["was absent"], "the watch has its key")
        runs = tally.stat().st_size
        for number in range(10):
            self.put(node, {"busy/message": number, "quieter": number})
            wait_for(lambda number=number: busy.result == [None, number], "the other watch has the change")
        self.put(node, {"quiet/message": "new"})
        wait_for(lambda: quiet.result == ["was absent", "new"], "the watch has the new key with its prefix")
        self.assertIn(tally.stat().st_size - runs, (1, 2))  # Any watch runs again within 30 s of any change.

    def test_descending_range(self) -> None:
        [node] = self.make_rooms().start().nodes
        pairs = [[f"msg/{number:04}", "x" * 5000 if number % 500 == 0 else number] for number in reversed(range(3000))]
        self.put(node, {"msg": "below", "msg0": "above", **dict(pairs)})
        for start, limit, expected in ("", 50, pairs[:50]), ("msg/0002", 50, pairs[-3:]), ("msg/1999x", 2, pairs[1000:1002]), ("", 9999, pairs):
            for send in node.query, node.propose:
                self.assertEqual(self.get_result(send({"op": "newest", "prefix": "msg/", "start": start, "limit": limit})), expected)


class PythonQueryTest(QueryTests, MachineTest):
    language = PYTHON
    without_second = "query_process=False"


class JavaScriptQueryTest(QueryTests, MachineTest):
    language = JAVASCRIPT
    without_second = "{ queryProcess: false }"

    def test_unknown_option_is_rejected(self) -> None:
        result = self.run_with_option("{ query_process: false }")
        self.assertEqual(result.returncode, 1, result.stderr)
        self.assertIn('TypeError: unknown option "query_process"', result.stderr)
