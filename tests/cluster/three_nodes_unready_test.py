"""`make cluster` with nodes that do not become ready. Each test lasts until the script stops waiting for them."""

import json
import pathlib
import re
import signal
import unittest

from harness import DEADLINE, Client, wait_for
from raftctl import ctl
from three_nodes import ScriptTest, read_report, three_free_ports

FRAGILE = """
import os
from raftd.machine import Machine
machine = Machine("fragile")

@machine.command
def crash(state):
    os._exit(1)

machine.run()
"""


class UnreadyNodesTest(ScriptTest):
    def test_nodes_that_run_but_do_not_serve_are_reported_with_the_reason(self) -> None:
        port = three_free_ports()
        pathlib.Path(self.folder, "fragile.py").write_text(FRAGILE)
        process = self.start(str(port), "exec:python3 -B fragile.py", raftd=self.write_patient_raftd())
        self.assertIn("3 of 3 nodes are running", process.stdout.readline())
        client = Client(port)
        self.addCleanup(client.close)
        client.ask("POST", "/v1/propose?timeout=2s", json.dumps({"op": "crash"}))
        wait_for(lambda: client.ask("GET", "/v1/status").json().get("halted"), "node 1 halts")
        process.send_signal(signal.SIGINT)
        process.communicate(timeout=DEADLINE)

        process = self.start(str(port), "exec:python3 -B fragile.py")
        text = read_report(process)
        self.assertRegex(text, r"No node is ready.*\n(Node \d is not ready: [^{\n]+\n){3}.* doctor http")
        self.assertNotRegex(text, "are running|Kill")
        wait_for(lambda: "but none is ready" in ctl("status", endpoints=f"http://127.0.0.1:{port}")[0], "raftctl reports it, too")
        process.send_signal(signal.SIGINT)
        process.communicate(timeout=DEADLINE)
        self.assertEqual(process.returncode, 0)

    def test_the_examples_use_only_ready_nodes(self) -> None:
        port = three_free_ports()
        stand_in = self.write_stand_in(f'[ "$1" = health ] || exec sleep 600\n[ "$3" = http://127.0.0.1:{port + 2} ]\n')
        process = self.start(str(port), raftd=stand_in)
        text = read_report(process)
        self.assertEqual(re.findall(r"(?:Open|curl) .*:(\d+)/", text), [str(port + 2)] * 4)
        process.send_signal(signal.SIGINT)
        process.communicate(timeout=DEADLINE)


if __name__ == "__main__":
    unittest.main()
