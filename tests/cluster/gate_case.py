"""The base class of the tests whose state machine blocks while a file, the gate, exists."""

import concurrent.futures
import pathlib
import tempfile

from harness import ClusterTest, wait_for


class GateTest(ClusterTest):
    def start(self, machine, count=3, tokens=None):
        return self.make_cluster(machine, count, tokens).start()

    def make_cluster(self, machine, count, tokens):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.gate = pathlib.Path(directory.name, "gate")
        self.pool = concurrent.futures.ThreadPoolExecutor()
        self.addCleanup(self.pool.shutdown)
        cluster = self.cluster(count, extra=["--machine", machine], environment={"TEST_GATE": str(self.gate)}, tokens=tokens)
        self.addCleanup(self.gate.unlink, missing_ok=True)
        return cluster

    def block(self, node, path, body):
        """Starts a request that blocks at the gate. Returns its future once the node is busy."""
        pathlib.Path(node.environment["TEST_GATE"]).touch()
        future = self.pool.submit(node.ask, "POST", path + "?timeout=60s", body, timeout=90)
        wait_for(lambda: "is busy" in str(node.query(1, "?consistency=stale&timeout=100ms").json()), "the node is busy")
        return future
