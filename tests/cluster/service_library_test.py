"""A service with the library for Python on three nodes, in short. tests/clients/machines has the thorough tests."""

import os
import pathlib
import signal
import sys
import tempfile
import unittest

from followers import Streamer
from harness import ROOT, SLOW_CLOCK, ClusterTest, wait_for
from processes import list_children
from replays import commit

PROGRAM = """
from raftd.machine import Service
service = Service("alarms")

@service.command
def arm(state, name: str, seconds: float):
    state.schedule(f"timer/{name}", {"op": "ring", "name": name}, after=seconds)

@service.private_command
def ring(state, name: str):
    state["rings"] = [*state.get("rings", []), f"ding {name}"]

@service.query
def rings(state):
    return state.get("rings", [])

@service.query
def count(state):
    return len(state)

service.run()
"""


class ServiceTest(ClusterTest):
    def setUp(self) -> None:
        super().setUp()
        self.program = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="raftd-test-")), "alarms.py")
        self.program.write_text(PROGRAM)
        options = ["--machine", f"exec:{sys.executable} -SB {self.program}"]
        # A node also refreshes a watch after 10 s, which would hide a missed change. The slow clock puts that beyond the deadline.
        environment = {"PYTHONPATH": f"{ROOT}/api/python", **SLOW_CLOCK, "TEST_DRIFT_PERCENT": "25"}
        self.nodes = self.cluster(3, election="500ms", extra=options, environment=environment).start().nodes

    def watch(self, operation: str) -> Streamer:
        """The stream has no timeout, since a new one would run the query again."""
        watch = Streamer(self.nodes, {"op": operation}, timeout=None)
        watch.start()
        self.addCleanup(watch.stopping.set)
        return watch

    def wait_for_result(self, watch: Streamer, result: object) -> None:
        wait_for(lambda: watch.result == result or watch.failure, f"the watch has {result}")
        self.assertIsNone(watch.failure)

    def replace_program(self, text: str) -> None:
        old_sources = wait_for(lambda: self.nodes[0].status()["sources"], "the node reports the code")
        self.program.write_text(text)
        for node in self.nodes:
            for child in list_children(node.process):
                os.kill(child, signal.SIGKILL)
        for node in self.nodes:
            wait_for(lambda node=node: node.status()["sources"] != old_sources, f"node {node.number} reports the new code")

    def test_watches_and_timers_continue_with_a_new_process(self) -> None:
        count, rings = self.watch("count"), self.watch("rings")
        self.wait_for_result(count, 0)
        for number, node in enumerate(self.nodes, 1):
            commit(node, {"op": "arm", "name": f"tomorrow {number}", "seconds": 86400})
            self.wait_for_result(count, number)
        commit(self.nodes[1], {"op": "arm", "name": "first", "seconds": 0.1})
        self.wait_for_result(rings, ["ding first"])

        self.replace_program(PROGRAM.replace("ding", "dong"))
        commit(self.nodes[2], {"op": "arm", "name": "second", "seconds": 0.1})
        self.wait_for_result(rings, ["ding first", "dong second"])
        self.wait_for_result(count, 4)  # The timers for tomorrow, and "rings".


if __name__ == "__main__":
    unittest.main()
