"""`raftd health` repeats a failed request only for the local node, and only while that node is starting."""

import os
import subprocess
import tempfile
import time
import unittest

import canned_node
from harness import RAFTD


class HealthTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="raftd-test-")
        self.addCleanup(folder.cleanup)
        self.data_dir = folder.name

    def assert_first_response_counts(self, gives_url):
        with canned_node.serve((503, b"down"), (200, b"up")) as address:
            done = subprocess.run([RAFTD, "health", *([f"http://{address}"] if gives_url else [])], capture_output=True, text=True, check=False,
                                  env={**os.environ, "RAFTD_DATA_DIR": self.data_dir, "RAFTD_LISTEN": address})
        self.assertEqual(done.returncode, 1)
        self.assertIn("503 down", done.stderr)

    def test_local_node_that_is_not_starting_fails_at_once(self):
        self.assert_first_response_counts(gives_url=False)

    def test_given_url_fails_at_once_while_the_local_node_starts(self):
        valid_until = time.time() + 20  # A starting node records its progress as a time in the near future.
        os.utime(self.data_dir, (valid_until, valid_until))
        self.assert_first_response_counts(gives_url=True)


if __name__ == "__main__":
    unittest.main()
