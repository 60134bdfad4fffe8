"""A service explains why it rejects a client's locks and keys. A Machine keeps its words, since each node computes them."""

import raftd
from harness import Node
from support import JAVASCRIPT, PYTHON, MachineTest

HINT = "a service has no locks or writable keys"


class KeyCommandTests:
    def start_service(self) -> Node:
        return self.make_cluster(1, program="steps").start().nodes[0]

    def test_a_service_explains_a_lock_and_each_write_of_a_key(self) -> None:
        node = self.start_service()
        with raftd.Client(f"http://127.0.0.1:{node.port}") as db:
            self.assertRaisesRegex(raftd.Rejected, "^bad_request: .*only with --machine hashmap", db.lock, "a")
            for call in (lambda: db.put("a", 1), lambda: db.add("a"), lambda: db.touch("a", 1), lambda: db.delete("a")):
                with self.assertRaisesRegex(raftd.Rejected, f'^invalid_command: unknown command "[a-z]+"; {HINT}; the commands are: '):
                    call()
        self.assertNotIn(HINT, self.get_refusal(node.propose({"op": "other"})))
        self.assertNotIn(HINT, self.get_refusal(node.query({"op": "txn"})))

    def test_a_machine_keeps_the_released_words(self) -> None:
        refusal = self.get_refusal(self.start_node().propose({"op": "txn"}))
        self.assertEqual(refusal, 'unknown command "txn"; the commands are: increment, put, script')


class PythonTest(KeyCommandTests, MachineTest):
    language = PYTHON


class JavaScriptTest(KeyCommandTests, MachineTest):
    language = JAVASCRIPT
