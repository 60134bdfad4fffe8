"""Tests that the Java client shares locks and values with the other clients. peers/ has a program in each language, with these commands:

    lock NAME        tries once: prints the fence and holds the lock until the input ends, or exits with 4
    copy FROM TO     decodes the values under one prefix into the language's own types, and writes them under another

In place of `copy`, Java has `write PREFIX`, which stores its samples, and `check PREFIX`, which fails unless it reads those.
"""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from rig import Rig  # Also puts tests/cluster on the path.

from harness import PROGRAM_DEADLINE, ROOT
from node_logs import LoggedTest

PEERS = Path(__file__).resolve().parent / "peers"
RAFTCTL = str(Path(os.environ["RAFTD"]).with_name("raftctl"))
LOCKED = 4
TEXT = '"\\/<&>\b\n\0\x7f é \u2028 \uffff 😀'
SAMPLES = {
    "text": TEXT,
    "text like JSON": '{"a":1}',
    "empty": ["", [], {}],
    "integers": [0, -1, 2**53 + 1, -2**63, 2**63 - 1],
    "fractions": [0.1, -1234.5],
    "nested": {TEXT: [True, False, None], "b": {"c": 1}},
    "../a//b?c=%20+é😀": 1,
    "null": None,
}


class JavaPeersTest(LoggedTest):
    java: list[str]
    others: dict[str, list[str]]

    @classmethod
    def setUpClass(cls) -> None:
        folder = tempfile.TemporaryDirectory(prefix="raftd-peers-")
        cls.addClassCleanup(folder.cleanup)
        subprocess.run(["go", "build", "-buildvcs=false", "-o", f"{folder.name}/peer"], cwd=PEERS / "go", check=True)
        classes = subprocess.check_output([f"{ROOT}/tests/clients/java/compile", PEERS / "java"], text=True).strip()
        cls.java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classes, "Peer"]
        cls.others = {"python": [sys.executable, "-B", f"{PEERS}/peer.py"], "javascript": ["node", f"{PEERS}/peer.mjs"],
                      "go": [f"{folder.name}/peer"]}

    def setUp(self) -> None:
        self.rig = Rig(1)
        self.addCleanup(self.rig.close)
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith(("RAFTD_", "RAFTCTL_"))}
        self.environment.update(RAFTD_URLS=self.rig.urls[0], RAFTCTL_ENDPOINTS=self.rig.urls[0], PYTHONPATH=f"{ROOT}/api/python")

    def call(self, *command: str, status: int = 0) -> str:
        result = subprocess.run(command, env=self.environment, input="", capture_output=True, encoding="utf-8", timeout=PROGRAM_DEADLINE, check=False)
        self.assertEqual(result.returncode, status, f"{command}\n{result.stdout}{result.stderr}")
        return result.stdout

    def check_exclusion(self, first: list[str], second: list[str]) -> None:
        with subprocess.Popen(first, env=self.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
            assert holder.stdout is not None
            fence = int(holder.stdout.readline())
            self.call(*second, status=LOCKED)
        self.assertEqual(holder.returncode, 0)
        self.assertGreater(int(self.call(*second)), fence)

    def test_locks_exclude_each_other(self) -> None:
        holders = {name: [*peer, "lock", name] for name, peer in self.others.items()}
        holders["raftctl"] = [RAFTCTL, "lock", "--timeout", "0s", "raftctl", "--", "sh", "-c", "echo $RAFTCTL_LOCK_TOKEN; cat"]
        for name, other in holders.items():
            with self.subTest(name):
                java = [*self.java, "lock", name]
                self.check_exclusion(java, other)
                self.check_exclusion(other, java)

    def test_values_read_the_same(self) -> None:
        self.call(*self.java, "write", "java/")
        listed = json.loads(self.call(RAFTCTL, "query", json.dumps({"op": "list", "prefix": "java/"})))
        self.assertEqual({entry["key"].removeprefix("java/"): entry["value"] for entry in listed["entries"]}, SAMPLES)
        for name, peer in self.others.items():
            with self.subTest(name):
                self.call(*peer, "copy", "java/", f"{name}/")
                self.call(*self.java, "check", f"{name}/")


if __name__ == "__main__":
    unittest.main()
