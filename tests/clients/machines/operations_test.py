"""The counts, tracebacks and hints for a service's operations, and the hash of its sources."""

import json
import unittest
from typing import Any

from harness import Node, wait_for
from kill_rounds import kill_program
from support import JAVASCRIPT, PYTHON, MachineTest, Pipe, edit

SECRET = "<b>secret</b>"
TOKENS = {"admin": "admin", "read": "read", "limited": "write:a/", "peer": "peer"}


def read_rows(node: Node) -> dict[str, Any]:
    return {row["op"]: row for row in node.status()["operations"]}


def read_hints(node: Node, code: str) -> list[Any]:
    return [found for found in node.ask("GET", "/v1/doctor").json()["findings"] if found["code"] == code and found["severity"] == "hint"]


class Operations(MachineTest):
    def start_faulty(self) -> Node:
        return self.make_cluster(1, program="faulty").start().nodes[0]

    def test_each_command_of_a_batch_gets_its_own_counts_and_time(self) -> None:
        node = self.start_faulty()
        declared = set(read_rows(node))
        commands = [{"op": op} for op in ["quick"] * 5 + ["refuse", "fail", "unknown", "release", "slow", "quick"]]
        node.ask("POST", "/v1/propose", "\n".join(map(json.dumps, commands)), {"Content-Type": "application/x-ndjson"})
        self.get_result(node.query({"op": "keys"}))
        rows = read_rows(node)
        self.assertEqual(set(rows), declared)
        self.assertEqual({op: row["calls"] for op, row in rows.items() if row["calls"]}, {"quick": 6, "refuse": 1, "fail": 1, "slow": 1, "keys": 1})
        self.assertEqual((rows["refuse"]["refusals"], "errors" in rows["refuse"]), (1, False))
        self.assertIn('missing argument "text"', rows["fail"]["errors"]["last_message"])
        self.assertTrue(rows["fail"]["errors"]["invalid"])
        self.assertGreaterEqual(rows["slow"]["time_us"], 300_000)
        self.assertTrue(rows["quick"]["time_us"] and rows["keys"]["time_us"])
        self.assertNotIn("time_us", rows["release"])
        self.assertIn('on node 1, the command "slow" keeps other requests waiting', [hint["problem"] for hint in read_hints(node, "operation_slow")])
        metrics = node.ask("GET", "/metrics").body.decode()
        for name, op, count in ("calls", "quick", 6), ("refusals", "refuse", 1), ("errors", "fail", 1):
            self.assertIn(f'raftd_operation_{name}_total{{op="{op}",kind="command"}} {count}\n', metrics)
        self.assertRegex(metrics, r'raftd_operation_seconds_total\{op="slow",kind="command"\} (?!0\n)')

    def test_private_command_is_counted_but_not_offered(self) -> None:
        node = self.start_faulty()
        self.get_result(node.propose({"op": "hold"}))
        wait_for(lambda: read_rows(node)["release"]["calls"] == 1, "the timer")
        self.assertEqual(read_rows(node)["release"]["kind"], "private")
        self.assertNotIn("release", json.dumps(node.status()["accepts"]))

    def test_follower_names_the_failing_operation_and_has_its_traceback(self) -> None:
        cluster = self.make_cluster(3, program="faulty").start()
        leader, follower = cluster.leader(), cluster.followers()[0]

        def find_advice() -> list[str]:
            for _ in range(10):
                self.get_refusal(follower.propose({"op": "fail", "text": SECRET}))
            return [found["command"] for found in follower.ask("GET", "/v1/doctor").json()["findings"] if found["code"] == "clients_failing"]

        self.assertRegex(wait_for(find_advice, "the failing clients")[0], f'the command "fail".* log of node {leader.number} ')
        [hint] = read_hints(follower, "operation_fails")
        self.assertEqual((hint["node"], hint["problem"]), (leader.number, f'on node {leader.number}, the command "fail" fails'))
        self.assertRegex(hint["evidence"], r"TypeError in fail, line \d+")
        found = {one["id"]: one["tracebacks"] for one in follower.ask("GET", "/v1/tracebacks").json()["nodes"]}
        self.assertEqual(found[follower.number], [])
        self.assertIn(f"TypeError: {SECRET}", found[leader.number][0]["text"])
        for path in "/v1/cluster", "/v1/doctor", "/metrics":
            self.assertNotIn(b"secret", leader.ask("GET", path).body)

    def test_traceback_with_a_long_message_is_shortened_and_keeps_its_frames(self) -> None:
        node = self.start_faulty()
        self.get_refusal(node.propose({"op": "fail", "text": "a" * 10_000}))
        [traceback] = node.ask("GET", "/v1/tracebacks").json()["nodes"][0]["tracebacks"]
        self.assertIn("TypeError: aaa", traceback["text"])
        self.assertIn(self.get_path("faulty").name, traceback["text"])
        self.assertLess(len(traceback["text"]), 5000)

    def test_error_is_withheld_from_a_limited_token_and_traceback_from_all_but_admin(self) -> None:
        tokens = self.folder / "tokens"
        tokens.write_text("".join(f"{role} {name}-0123456789abcdef\n" for name, role in TOKENS.items()))
        cluster = self.make_cluster(1, program="faulty")
        node = cluster.nodes[0]
        node.use_tokens(str(tokens))
        cluster.start()
        headers = {name: {"Authorization": f"Bearer {name}-0123456789abcdef"} for name in TOKENS}
        self.get_refusal(node.propose({"op": "fail", "text": SECRET}, headers=headers["admin"]))
        for name, sees_error, status in ("admin", True, 200), ("read", True, 403), ("limited", False, 403):
            for path in "/v1/status", "/v1/cluster":
                self.assertEqual("TypeError" in json.dumps(node.ask("GET", path, headers=headers[name]).json()), sees_error)
            self.assertEqual(node.ask("GET", "/v1/tracebacks", headers=headers[name]).status, status)

    def test_forgotten_await_rejects_the_command_each_time(self) -> None:
        node = self.start_faulty()
        for _ in range(2):
            self.assertRegex(self.get_refusal(node.propose({"op": "pay"})), "^pay: credit .*synchronous")
        self.assertEqual(self.get_result(node.query({"op": "keys"})), [])
        self.assertEqual(read_rows(node)["pay"]["errors"]["count"], 2)

    def read_hash(self) -> str:
        pipe = Pipe(self.get_command("faulty"), self.folder / "log", {})
        self.addCleanup(pipe.close)
        return str(pipe.call("hello", version=1)["sources"])

    def test_hash_covers_own_modules_but_not_the_folder(self) -> None:
        first = self.read_hash()
        self.folder = self.copy_programs()
        self.assertEqual(self.read_hash(), first)
        self.change_helper()
        self.assertNotEqual(self.read_hash(), first)

    def change_helper(self) -> None:
        with self.get_path("helper").open("a") as helper:
            helper.write("0\n")

    def test_doctor_reports_different_code_until_all_processes_have_it(self) -> None:
        cluster = self.make_cluster(3, program="faulty").start()
        leader = cluster.leader()
        self.assertEqual(read_hints(leader, "mixed_sources"), [])
        self.change_helper()
        edit(self.get_path("faulty"), "refuse", "reject")
        old = leader.status()["sources"]
        kill_program(leader)
        new = wait_for(lambda: (found := leader.status().get("sources")) != old and found, "the leader has the new code")
        for node in [node for node in cluster.nodes if node is not leader]:
            self.assertTrue(read_hints(leader, "mixed_sources"))
            kill_program(node)
            wait_for(lambda: node.status().get("sources") == new, "the new code")
        self.assertEqual(read_hints(leader, "mixed_sources"), [])
        self.assertEqual({"refuse", "reject"} & set(read_rows(leader)), {"reject"})


class Python(Operations):
    language = PYTHON


class JavaScript(Operations):
    language = JAVASCRIPT

    def test_name_of_an_operation_is_escaped(self) -> None:
        node = self.start_faulty()
        self.get_result(node.propose({"op": 'pay "later"\\\n'}))
        self.assertIn(rb'raftd_operation_calls_total{op="pay \"later\"\\\n",kind="command"} 1', node.ask("GET", "/metrics").body)


del Operations

if __name__ == "__main__":
    unittest.main()
