"""The base class of the tests that move SQLite files in and out of a cluster."""

import contextlib
import json
import pathlib
import sqlite3
import subprocess
import tempfile

from backups import restoring
from harness import ClusterTest, free_ports, run_raftd
from raftctl import DONE, RAFTCTL, url


def dump(path):
    with contextlib.closing(sqlite3.connect(path)) as database:
        return database.execute("PRAGMA integrity_check").fetchall() + list(database.iterdump())


class SqliteTest(ClusterTest):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = {}

    def connect(self, name):
        return self.enterContext(contextlib.closing(sqlite3.connect(self.folder / name, isolation_level=None)))

    def create(self, name, script):
        database = self.connect(name)
        database.executescript(script)
        database.close()
        return self.folder / name

    def begin(self, path=None, count=1, machine="sqlite", extra=()):
        cluster = self.cluster(count, extra=["--machine", machine, *extra])
        (restoring(cluster, 1, str(path)) if path else cluster).start()
        self.environment = {"RAFTCTL_ENDPOINTS": ",".join(url(node) for node in cluster.nodes)}
        return cluster

    def ctl(self, *arguments, given=b"", code=DONE):
        """Returns standard output, or standard error if the expected exit code is not 0."""
        ran = subprocess.run([RAFTCTL, *arguments], input=given, capture_output=True, timeout=120, check=False, env=self.environment)
        self.assertEqual(ran.returncode, code, (arguments, ran.stderr))
        return (ran.stdout if code == DONE else ran.stderr).decode()

    def rows(self, sql):
        return json.loads(self.ctl("sql", "--output", "json", sql))["result"]["rows"]

    def reject(self, path, pattern, machine="sqlite"):
        data = self.folder / "data"
        ran = run_raftd("--listen", f"127.0.0.1:{free_ports(1)[0]}", "--machine", machine, "--data-dir", data, "--restore", path)
        self.assertEqual(ran.returncode, 1, ran.stderr)
        self.assertRegex(ran.stderr, pattern)
        self.assertFalse(data.exists())
