"""A mix of Machine and Service is rejected with its cure wherever the name is checked, and changes nothing."""

import json
from pathlib import Path

from backups import download
from harness import Node, wait_for
from replays import commit, run_replay
from support import PYTHON, MachineTest

CURE = r'.*\(docs/machine-interface.md: "Move from a Machine"\)'


class MixTests:
    language = PYTHON
    right: str
    wrong: str

    def use_class(self, node: Node, name: str) -> Node:
        path = self.get_path(f"{name}{node.number}")
        path.write_text(self.get_path("ledger").read_text().replace("Service", name))
        node.arguments[node.arguments.index("--machine") + 1] = f"exec:{PYTHON.interpreter} {path}"
        return node

    def start_filled(self) -> Node:
        self.ledger = self.make_cluster(1)
        node = self.use_class(self.ledger.nodes[0], self.right)
        self.ledger.start()
        commit(node, {"op": "put", "values": {"a": 1}})
        return node

    def check_message(self, text: str) -> None:
        self.assertRegex(text, f"the {self.right} ledger, but th.* runs a {self.wrong}: use {self.right}{CURE}")
        self.assertNotIn("service:", text)

    def check_exit(self, node: Node) -> None:
        self.assertEqual(self.use_class(node, self.wrong).start().wait_exit(), 1)
        self.check_message(node.log().splitlines()[-1])

    def check_waiting(self, node: Node) -> None:
        wait_for(lambda: f"runs a {self.wrong}" in node.log(), "the node logs why it waits")
        self.check_message(node.log())
        self.assertFalse(node.ready())

    def check_cure(self, node: Node) -> None:
        self.ledger.wait_ready([self.use_class(node, self.right).start()])
        self.assertEqual(self.get_result(node.query({"op": "dump"})), {"a": 1})

    def check_replay(self, node: Node) -> None:
        result = run_replay(node, "--machine", node.arguments[node.arguments.index("--machine") + 1])
        self.assertEqual((result.returncode, result.stdout), (1, ""))
        self.check_message(result.stderr)

    def check_directory(self, node: Node) -> None:
        node.kill()
        self.check_exit(node)
        marker = Path(node.directory, "machine")
        marker.unlink()
        self.check_exit(node)
        self.check_replay(node)
        self.assertFalse(marker.exists())
        self.check_cure(node)

    def test_directory_with_a_log(self) -> None:
        self.check_directory(self.start_filled())

    def test_directory_with_a_snapshot(self) -> None:
        node = self.start_filled()
        self.assertEqual(node.ask("POST", "/v1/snapshot").status, 200)
        self.check_directory(node)

    def test_forming(self) -> None:
        cluster = self.make_cluster(2)
        self.use_class(cluster.nodes[0], self.right).start()
        node = self.use_class(cluster.nodes[1], self.wrong).start()
        self.check_waiting(node)
        self.assertEqual(node.stop(), 0)
        self.use_class(node, self.right).start()
        cluster.wait_ready()

    def test_joining(self) -> None:
        leader = self.start_filled()
        node = self.use_class(self.ledger.add_node(2, "--join", f"http://127.0.0.1:{leader.port}"), self.wrong).start()
        self.check_waiting(node)
        response = leader.ask("POST", "/v1/members", json.dumps({"id": 2, "url": f"http://127.0.0.1:{node.port}"}))
        self.assertEqual(response.status, 409, response)
        self.check_message(response.json()["detail"])
        self.assertEqual(node.stop(), 0)
        self.check_cure(node)


class MachineMixTest(MixTests, MachineTest):
    right, wrong = "Machine", "Service"

    def test_replay(self) -> None:
        self.check_replay(self.use_class(self.start_filled(), self.wrong))


class ServiceMixTest(MixTests, MachineTest):
    right, wrong = "Service", "Machine"

    def test_restore(self) -> None:
        node = self.make_cluster(1, "--restore", str(download(self.start_filled(), self.folder / "backup"))).nodes[0]
        self.check_exit(node)
        self.assertFalse(Path(node.directory).exists())

    def test_built_in_state_machine(self) -> None:
        node = self.start_filled()
        node.kill()
        node.arguments[node.arguments.index("--machine") + 1] = "hashmap"
        self.assertEqual(node.start().wait_exit(), 1)
        self.assertIn("the Service ledger, but this node runs the state machine hashmap: correct --machine", node.log())
        Path(node.directory, "raftd-service").unlink()
        self.assertEqual(node.start().wait_exit(), 1)
        self.assertIn("belongs to a Service: give its program to --machine", node.log())
        self.check_cure(node)
