"""Debian's python3-etcd3gw against three raftd nodes."""

import os
import subprocess
import unittest

import comparison  # noqa: F401  (finds the harness)
from harness import ClusterTest


class Etcd3gwTest(ClusterTest):
    def test_every_call(self):
        cluster = self.cluster(3, extra=["--machine", "etcd"]).start()
        for node in cluster.nodes:
            calls = os.path.join(os.path.dirname(os.path.abspath(__file__)), "etcd3gw_calls.py")
            done = subprocess.run(["/usr/bin/python3", "-B", calls, str(node.port)], capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual((done.returncode, done.stdout), (0, "every call was answered\n"), done.stderr)


if __name__ == "__main__":
    unittest.main()
