"""All libraries work on the same keys while nodes fail. With SOAK_SECONDS, each test goes on for so long with random faults."""

import math
import os
import random
import threading
import time
import unittest
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

from driver import Driver, Failure
from harness import PROGRAM_DEADLINE, wait_for
from nginx import NGINX, start_nginx
from proxy import problem
from scenario import LOST_RESPONSE, MIX, Scenario
from workload import ACCOUNTS, Caller, Workload

TOKEN = "token-of-the-application"
EXCUSED = ("Unavailable", "UnknownOutcome", "Conflict", "LockLost")  # A short timeout or an outage explains these.
VICTIMS = [[0], [0], [1], [1, 2]]  # The nodes that a random fault befalls, counted from the leader. The last choice costs the majority.


def list_sockets(driver: Driver) -> set[str]:
    """Raises OSError if one closes meanwhile."""
    return {target for path in Path(f"/proc/{driver.process.pid}/fd").iterdir() if (target := os.readlink(path)).startswith("socket:")}


class Soak(Scenario):
    clients = ["mixed"]
    options = {"count": 3}
    jobs_during_faults: Collection[str] | None = None  # The jobs that must make progress beside a failed node. None means all.

    def soak(self, urls: list[str], faults: Sequence[Callable[[int], None]], prefix: Sequence[str] = (), **options: object) -> None:
        """Each fault begins at the leader, and lasts until each client has made progress."""
        drivers = [self.start_driver(prefix, library) for library in MIX]
        callers = [Caller(driver.connect(urls[i % 3:] + urls[:i % 3], timeout_ms=120_000, **options), MIX[i]) for i, driver in enumerate(drivers)]
        workload = Workload()
        jobs = {(library, name): job for library, caller in zip(MIX, callers) for name, job in workload.list_jobs(caller).items()}
        self.successes = dict.fromkeys(jobs, 0)
        self.goals: dict[tuple[str, str], int] = {}
        self.stopping = threading.Event()
        self.addCleanup(self.stopping.set)
        pool = ThreadPoolExecutor(len(jobs))
        self.threads: list[Future] = [pool.submit(self.repeat, *item) for item in jobs.items()]
        self.wait_progress()
        for fault in faults:
            self.wait_busy()
            fault(self.rig.leader())
            self.wait_progress(self.jobs_during_faults)
            self.rig.heal()
        self.inject_at_random(float(os.environ.get("SOAK_SECONDS", 0)))
        self.stopping.set()
        for thread in self.threads:
            thread.result()
        self.check_model(workload, callers)
        for driver, caller in zip(drivers, callers):
            caller.db.call("close")
            wait_for(lambda: len(list_sockets(driver)) <= 2, "the closed client has no socket")  # An event loop has a pair of its own.

    def repeat(self, name: tuple[str, str], job: Callable[[], object]) -> None:
        while not self.stopping.wait(0.1):
            if self.successes[name] >= self.goals.get(name, math.inf):
                continue
            try:
                job()
                self.successes[name] += 1
            except Failure as failure:
                assert failure.kind in EXCUSED, (name, failure)

    def wait_progress(self, jobs: Collection[str] | None = None) -> None:
        """A job that has reached its goal rests meanwhile, since neither the lock nor an update is fair."""
        self.goals = {name: count + 2 for name, count in self.successes.items() if jobs is None or name[1] in jobs}
        for name, goal in self.goals.items():
            wait_for(lambda: self.successes[name] >= goal or any(thread.done() for thread in self.threads), f"progress of {name}", PROGRAM_DEADLINE)
        for thread in filter(Future.done, self.threads):
            thread.result()
        self.goals = {}

    def wait_busy(self) -> None:
        """Returns once the jobs have resumed, so that a fault meets calls in progress."""
        goal = sum(self.successes.values()) + len(MIX)
        wait_for(lambda: sum(self.successes.values()) >= goal, "the jobs resume", PROGRAM_DEADLINE)

    def inject_at_random(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.wait_progress()
            self.wait_busy()
            fault, leader = random.choice([self.rig.kill, self.rig.freeze]), self.rig.leader()
            for offset in random.choice(VICTIMS):
                fault((leader + offset) % 3)
            time.sleep(random.uniform(0, 4))
            self.rig.heal()

    def check_model(self, workload: Workload, callers: list[Caller]) -> None:
        self.assertEqual(sorted(workload.sums), list(range(1, self.read("app/sum") + 1)))
        self.assertEqual(len(set(workload.updates)), len(workload.updates))
        self.assertIn(self.read("app/updated") - len(workload.updates), range(len(workload.unknown_updates) + 1))
        self.assertEqual(self.read(ACCOUNTS + "a"), len(workload.transfers))
        for caller in callers:
            self.assertEqual(self.read(caller.key), caller.value)
            wait_for(lambda: caller.check_streams() == {len(workload.transfers)}, "the streams catch up", PROGRAM_DEADLINE)

    def depose(self, fault: Callable[[int], None]) -> Callable[[int], None]:
        """Returns a fault that lasts beyond an election."""
        def inject(leader: int) -> None:
            fault(leader)
            self.rig.wait_new_leader(leader)
        return inject


class PlainSoak(Soak):
    def lose_responses(self, _: int) -> None:
        self.rig.forget_requests()
        self.inject(*({**fault, "match": "/v1/propose", "times": 10} for fault in (LOST_RESPONSE, problem(504, "timeout", "unknown"))))
        self.rig.disconnect()
        self.wait_requests("/v1/propose", 60)

    def test_counts_are_exact_while_leaders_fail_and_responses_are_lost(self) -> None:
        self.soak(self.rig.proxied, [*map(self.depose, (self.rig.kill, self.rig.freeze, self.rig.cut_off)), self.lose_responses])


class TlsSoak(Soak):
    options = {"count": 3, "tls": True, "tokens": [f"write:app/ {TOKEN}"]}

    def lose_majority(self, leader: int) -> None:
        for offset in (1, 2):
            self.rig.kill((leader + offset) % 3)
        wait_for(lambda: self.rig.nodes[leader].status()["role"] != "leader", "the leader resigns")
        self.rig.heal()

    def test_counts_are_exact_with_a_token_and_through_a_lost_majority(self) -> None:
        trust = ["env", f"RAFTD_TLS_CA={self.rig.ca}", f"NODE_EXTRA_CA_CERTS={self.rig.ca}"]
        self.soak(self.rig.urls, [self.depose(self.rig.kill), self.depose(self.rig.freeze), self.lose_majority], trust, token=TOKEN)


@unittest.skipUnless(NGINX.exists(), "needs nginx")
class NginxSoak(Soak):
    jobs_during_faults = ("add", "transfer")  # nginx keeps sending some requests to a frozen node.

    def test_counts_are_exact_behind_the_load_balancer_of_the_manual(self) -> None:
        with start_nginx([node.port for node in self.rig.nodes]) as port:
            self.soak([f"http://127.0.0.1:{port}"], [self.depose(self.rig.kill), self.depose(self.rig.freeze)])
