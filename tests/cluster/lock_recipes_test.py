"""Runs the printed code for locks from docs/recipes.md, while nodes and workers fail."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import unittest
from typing import Any

import manual
from harness import DEADLINE, RAFTD, ROOT, ClusterTest, Node, freeze_process, wait_for

RAFTCTL = os.path.join(os.path.dirname(RAFTD), "raftctl")
RECIPE = manual.page("docs/recipes.md", "A distributed lock (mutex)")
[FAIR_LOCK] = re.findall(r"^```python\n(.*?)^```$", RECIPE, re.MULTILINE | re.DOTALL)
NAME = "locks/report"
# Prints its fencing token, and holds the lock until it reads a line. After "again", it competes again at once.
WORKER = FAIR_LOCK + f"""
import json, raftd, sys
with raftd.Client() as db:
    try:
        line = "again"
        while line == "again":
            with fair_lock(db, "{NAME}", wait=json.loads(sys.argv[1])) as lock:
                print(lock.fence, flush=True)
                line = input()
    except raftd.RaftdError as error:
        print(type(error).__name__)
"""

Worker = subprocess.Popen[str]


class RenewalTest(ClusterTest):
    def check_renewal(self, nodes: list[Node], frozen: Node) -> None:
        """Runs the renewal with these nodes in place of ports 8001 to 8003."""
        fence = frozen.ask("PUT", f"/v1/kv/{NAME}?ttl=1h", "worker-1").json()["index"]
        loop = manual.replace_ports(manual.find_block(RECIPE, "touch"), nodes).replace('"modified":4', f'"modified":{fence}')
        frozen.freeze()
        output = wait_for(lambda: subprocess.run(["sh", "-c", loop], capture_output=True, text=True, timeout=DEADLINE, check=False).stdout,
                          "a node responds to the renewal")
        self.assertRegex(output, "^" + manual.pattern(manual.list_shown_lines(loop)[0]))

    def test_renewal_passes_a_frozen_first_node(self) -> None:
        cluster = self.cluster().start()
        nodes = [cluster.leader(), *cluster.followers()]
        self.check_renewal(nodes, frozen=nodes[0])

    def test_renewal_passes_a_node_that_forwards_to_a_frozen_leader(self) -> None:
        cluster = self.cluster().start()
        first, last = cluster.followers()
        leader = cluster.leader()
        self.check_renewal([first, leader, last], frozen=leader)


class FairLockTest(ClusterTest):
    def start_nodes(self, count: int) -> None:
        """The workers call the leader first, and the test calls the last node."""
        cluster = self.cluster(count).start()
        self.nodes = [cluster.leader(), *cluster.followers()]
        self.last_fence = 0

    def query(self, **query: object) -> Any:
        return self.nodes[-1].query(query).json()["result"]

    def count_queue(self) -> int:
        return int(self.query(op="count", prefix=f"{NAME}/queue/")["count"])

    def find_newest_number(self) -> int:
        return int(self.query(op="list", prefix=f"{NAME}/queue/")["entries"][-1]["value"])

    def wait_for_queue(self, length: int) -> None:
        wait_for(lambda: self.count_queue() == length, f"the queue has {length} workers")

    def start_worker(self, wait: float | None = None) -> Worker:
        urls = ",".join(f"http://127.0.0.1:{node.port}" for node in self.nodes)
        worker = subprocess.Popen([sys.executable, "-B", "-c", WORKER, json.dumps(wait)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                  env={**os.environ, "PYTHONPATH": f"{ROOT}/api/python", "RAFTD_URLS": urls}, text=True)
        self.addCleanup(worker.communicate)
        self.addCleanup(worker.kill)
        return worker

    def enqueue_worker(self) -> Worker:
        length = self.count_queue()
        worker = self.start_worker()
        self.wait_for_queue(length + 1)
        return worker

    def send_line(self, worker: Worker, line: str = "done") -> None:
        print(line, file=worker.stdin, flush=True)

    def assert_next_holder(self, worker: Worker) -> None:
        """Waits for the next holder, which must be this worker with a higher fencing token."""
        def find_holder() -> Any:
            entry = self.query(op="get", key=NAME, meta=True)
            return entry["found"] and entry["modified"] != self.last_fence and entry

        entry = wait_for(find_holder, "the lock has a new holder")
        self.assertEqual(entry["value"]["pid"], worker.pid)
        assert worker.stdout
        self.assertEqual(int(worker.stdout.readline()), entry["modified"])
        self.assertGreater(entry["modified"], self.last_fence)
        self.last_fence = entry["modified"]

    def test_busy_workers_take_turns(self) -> None:
        self.start_nodes(1)
        workers = [self.enqueue_worker() for _ in range(4)]
        for worker in 3 * workers:
            self.assert_next_holder(worker)
            newest = self.find_newest_number()
            self.send_line(worker, "again")
            wait_for(lambda: self.find_newest_number() > newest, "the worker is in the queue again")

    def test_a_worker_that_gives_up_leaves_the_queue(self) -> None:
        self.start_nodes(1)
        holder = self.enqueue_worker()
        self.assert_next_holder(holder)
        self.assertEqual(self.start_worker(wait=0.1).communicate(timeout=DEADLINE)[0], "Unavailable\n")
        self.assertEqual(self.count_queue(), 1)
        self.send_line(holder)
        self.wait_for_queue(0)

        self.nodes[0].ask("PUT", f"/v1/kv/{NAME}?ttl=1h", "a holder without a number")
        self.assertEqual(self.start_worker(wait=2).communicate(timeout=DEADLINE)[0], "Conflict\n")
        self.assertEqual(self.count_queue(), 0)

    def test_dead_and_paused_workers_are_passed_over(self) -> None:
        self.start_nodes(1)
        holder, dead, paused, successor, last = (self.enqueue_worker() for _ in range(5))
        self.assert_next_holder(holder)
        dead.kill()
        freeze_process(paused.pid)
        freeze_process(holder.pid)
        self.assert_next_holder(successor)

        holder.send_signal(signal.SIGCONT)
        self.assertEqual(holder.communicate("done\n", timeout=DEADLINE)[0], "LockLost\n")
        self.wait_for_queue(2)
        paused.send_signal(signal.SIGCONT)
        self.wait_for_queue(3)
        self.assertEqual(successor.communicate("done\n", timeout=DEADLINE)[0], "", "it has held the lock until its release")
        self.assert_next_holder(paused)
        self.send_line(paused)
        self.assert_next_holder(last)

    def test_the_order_survives_a_frozen_leader(self) -> None:
        self.start_nodes(3)
        first, second, third = (self.enqueue_worker() for _ in range(3))
        self.assert_next_holder(first)
        self.nodes[0].freeze()
        for holder, successor in (first, second), (second, third):
            self.send_line(holder)
            self.assert_next_holder(successor)

    def test_the_order_survives_a_restore(self) -> None:
        self.start_nodes(1)
        [node] = self.nodes
        backup = f"{node.directory}.snapshot"
        subprocess.run([RAFTCTL, "--endpoints", f"http://127.0.0.1:{node.port}", "snapshot", "save", backup], capture_output=True, check=True)
        gone, holder, waiter = (self.enqueue_worker() for _ in range(3))
        self.assert_next_holder(gone)
        self.send_line(gone)
        self.assert_next_holder(holder)

        node.kill()
        shutil.rmtree(node.directory)
        node.arguments += ["--restore", backup]
        node.start().wait_ready()
        self.wait_for_queue(2)
        newest = self.find_newest_number()
        newcomer = self.enqueue_worker()
        self.assertGreater(self.find_newest_number(), newest, "the newcomer is at the end of the queue")
        self.assertEqual(holder.communicate("done\n", timeout=DEADLINE)[0], "LockLost\n")
        self.assert_next_holder(waiter)
        self.send_line(waiter)
        self.assert_next_holder(newcomer)


if __name__ == "__main__":
    unittest.main()
