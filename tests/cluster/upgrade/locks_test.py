"""The locks of this release's clients exclude those of the previous release, also while leaders fail."""

import os
import subprocess
import sys
import unittest
from pathlib import Path

from harness import DEADLINE, ROOT, Cluster, ClusterTest, wait_for
from raftctl import RAFTCTL, url
from versions import PREVIOUS, extract_libraries

# Records the start and the end of its work in the file `holders`, with its name and its fencing token.
WORK = 'echo "$0 $RAFTCTL_LOCK_TOKEN" >>holders; sleep 0.02; echo "$0 $RAFTCTL_LOCK_TOKEN" >>holders'
# The workers pause, because those of the previous release get the lock only while no other waits at the leader.
SHELL_WORKER = 'until [ -e enough ]; do "$1" lock job -- sh -c "$2" "$0" || exit; sleep 0.2; done'
PYTHON_WORKER = """
import os, subprocess, sys, time, raftd
with raftd.Client() as db:
    while not os.path.exists("enough"):
        with db.lock("job") as lock:
            subprocess.run(["sh", "-c", sys.argv[2], sys.argv[1]], env={**os.environ, "RAFTCTL_LOCK_TOKEN": str(lock.fence)}, check=True)
        time.sleep(0.2)
"""


class LocksTest(ClusterTest):
    def start_workers(self, cluster: Cluster, previous: bool) -> None:
        """Starts raftctl and the Python client of a release. Each takes the lock again and again."""
        age = "old" if previous else "new"
        root = extract_libraries(Path(cluster.directory)) if previous else Path(ROOT)
        raftctl = Path(PREVIOUS).with_name("raftctl") if previous else RAFTCTL
        urls = ",".join(url(node) for node in cluster.nodes)
        environment = {**os.environ, "RAFTD_URLS": urls, "RAFTCTL_ENDPOINTS": urls, "PYTHONPATH": str(root / "api/python")}
        for command in (["sh", "-c", SHELL_WORKER, f"{age}-raftctl", raftctl, WORK],
                        [sys.executable, "-B", "-c", PYTHON_WORKER, f"{age}-python", WORK]):
            self.workers.append(self.enterContext(subprocess.Popen(command, cwd=cluster.directory, env=environment)))
            self.addCleanup(self.workers[-1].kill)

    def start_cluster(self, **options: object) -> Cluster:
        cluster = self.cluster(**options).start()
        self.workers: list[subprocess.Popen] = []
        self.holders = Path(cluster.directory, "holders")
        self.holders.touch()
        return cluster

    def wait_handovers(self) -> None:
        def count_holders() -> int:
            return len({line.split()[0] for line in self.holders.read_text().splitlines()[before:]})
        before = len(self.holders.read_text().splitlines())
        wait_for(lambda: count_holders() == len(self.workers), "each worker has held the lock", 2 * DEADLINE)

    def stop_and_check(self) -> None:
        self.holders.with_name("enough").touch()
        self.assertEqual([worker.wait(2 * DEADLINE) for worker in self.workers], [0] * len(self.workers))
        lines = [line.split() for line in self.holders.read_text().splitlines()]
        self.assertEqual(lines[::2], lines[1::2], "no two holders overlap")
        tokens = [int(token) for _, token in lines[::2]]
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_exclusion_through_a_killed_and_a_frozen_leader(self) -> None:
        cluster = self.start_cluster()
        self.start_workers(cluster, previous=True)
        self.start_workers(cluster, previous=False)
        self.wait_handovers()
        leader = cluster.leader()
        leader.kill()
        self.wait_handovers()
        leader.start()
        cluster.wait_ready()
        leader = cluster.leader()
        leader.freeze()
        self.wait_handovers()
        leader.thaw()
        self.wait_handovers()
        self.stop_and_check()

    def test_exclusion_on_a_previous_node_which_does_not_wait(self) -> None:
        cluster = self.start_cluster(count=1, program=PREVIOUS)
        self.start_workers(cluster, previous=False)
        self.wait_handovers()
        self.stop_and_check()


if __name__ == "__main__":
    unittest.main()
