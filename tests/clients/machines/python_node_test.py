"""Python's Service under a real node."""

import signal

from harness import DEADLINE
from support import PYTHON, MachineTest, Pipe


class PythonTest(MachineTest):
    language = PYTHON

    def setUp(self) -> None:
        super().setUp()
        self.node = self.make_cluster(1, program="unruly_service").start().nodes[0]

    def test_text_and_refusals_reach_the_client(self) -> None:
        booking = {"op": "book", "seat": "a", "guest": "Zoë"}
        self.assertIn("Zoë".encode(), self.node.propose(booking).body)
        self.assertEqual(self.node.propose(booking).json()["refusal"], {"code": "taken", "data": "Zoë"})
        self.assertNotIn("refusal", self.node.propose({"op": "book"}).json())

    def test_unusual_keys_keep_their_order(self) -> None:
        seats = {seat: seat * 2 for seat in ("", "\0", '"', "a", "a\0", "b" * 4096, "é", "\uffff", "😀")}
        for seat in reversed(seats):
            self.get_result(self.node.propose({"op": "book", "seat": seat, "guest": seats[seat]}))
        self.assertEqual(list(self.get_result(self.node.query({"op": "dump"}))[1].items()), list(seats.items()))
        self.assertEqual(self.get_result(self.node.propose({"op": "drain"})), list(seats.values()))

    def test_the_process_survives_its_handlers(self) -> None:
        before = self.get_result(self.node.query({"op": "dump"}))
        self.assertRegex(self.get_refusal(self.node.propose({"op": "recurse"})), "^RecursionError in recurse")
        self.assertEqual(self.get_result(self.node.propose({"op": "fork"})), 3)
        self.assertRegex(self.get_refusal(self.node.propose({"op": "sleep"})), r"^sleep: timed out after 3 s in sleep, line \d+")
        self.assertEqual(self.get_result(self.node.query({"op": "dump"})), before)

    def test_a_handler_can_terminate_its_children(self) -> None:
        self.assertEqual(self.get_result(self.node.propose({"op": "terminate"})), [-signal.SIGTERM] * 2)


class PythonPipeTest(MachineTest):
    language = PYTHON

    def setUp(self) -> None:
        super().setUp()
        self.pipe = Pipe(self.get_command("unruly_service"), self.folder / "log", {})
        self.addCleanup(self.pipe.process.__exit__, None, None, None)
        self.addCleanup(self.pipe.process.kill)

    def test_an_interrupt_is_no_outcome(self) -> None:
        self.assertIn("scan", self.pipe.call("prepare", index=1, commands=[{"op": "book", "seat": "a", "guest": "b"}]))
        self.pipe.process.send_signal(signal.SIGINT)
        self.assertEqual(self.pipe.process.wait(DEADLINE), -signal.SIGINT)
