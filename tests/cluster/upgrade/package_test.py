"""The Debian package of the previous release can be upgraded without a question."""

import os
import subprocess
import unittest
from pathlib import Path

from harness import ROOT

CONFFILE = "server/package/raftd.default"


class PackageTest(unittest.TestCase):
    def test_the_conffile_is_unchanged(self) -> None:
        """Operators edit /etc/default/raftd. If the package changes it too, dpkg asks, and `apt-get install -y` fails."""
        released = subprocess.check_output(["git", "show", f"{os.environ['PREVIOUS_COMMIT']}:{CONFFILE}"], cwd=ROOT, text=True)
        self.assertEqual(Path(ROOT, CONFFILE).read_text(), released)


if __name__ == "__main__":
    unittest.main()
