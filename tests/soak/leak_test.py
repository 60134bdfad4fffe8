"""The soak fails on nodes that leak, and names each resource that leak.c wastes."""

import os
import subprocess
import sys
import unittest

from harness import ROOT

LEAKED = ["heap", "resident memory", "mapped memory", "mappings", "descriptors", "threads", "leak"]


class LeakTest(unittest.TestCase):
    def test_each_planted_leak_is_found(self):
        soak = subprocess.run([sys.executable, "-B", os.path.join(ROOT, "tests", "soak", "soak.py"), "--minutes", "2", "--leaks",
                               "--output", os.path.join(ROOT, "build", "soak-leaks")], stdout=subprocess.PIPE, text=True, check=False)
        self.assertEqual(soak.returncode, 1, soak.stdout)
        for machine in ("hashmap", "etcd"):
            for name in LEAKED:
                self.assertIn(f"FAILED: {machine}, node 1: {name} rises", soak.stdout)
            self.assertIn(f"FAILED: {machine}, node 3: restart rises", soak.stdout)


if __name__ == "__main__":
    unittest.main()
