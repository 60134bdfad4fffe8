"""The read, change and conditional write of `update`, beside other writers."""

import itertools
from concurrent.futures import ThreadPoolExecutor

from driver import Call
from harness import wait_for
from proxy import problem
from scenario import LOST_RESPONSE, MIX, PATIENT_MS, Scenario

CONFLICT = {"match": "txn", "status": 200, "forward": False, "body": {"index": 1, "term": 1, "result": {"succeeded": False}}}


class Update(Scenario):
    def interfere(self, update: Call, command: dict) -> None:
        """Writes while the function runs, and waits until it runs again."""
        runs = len(update.events)
        self.write({"key": "n", **command})
        update.call("resume")
        wait_for(lambda: len(update.events) > runs, "the function runs again")

    def test_function_runs_again_with_each_new_value(self) -> None:
        update = self.start_update(self.db, "n")
        for command in ({"op": "set", "value": 10}, {"op": "delete"}, {"op": "set", "value": 20}):
            self.interfere(update, command)
        update.call("resume")
        self.assertEqual((update.result(), update.events, self.read("n")), (21, [0, 10, 0, 20], 21))

    def test_function_does_not_run_again_after_a_lost_response(self) -> None:
        self.inject({**LOST_RESPONSE, "match": "txn"})
        self.assertEqual(self.db.call("update", key="n"), 1)
        self.inject({**LOST_RESPONSE, "match": "txn"}, problem(507, "storage_full", match="txn"))
        self.fails(self.db.start("update", key="n"), "UnknownOutcome")
        self.assertEqual(self.read("n"), 2)

    def test_contention_until_the_timeout_is_a_conflict_and_no_unknown_outcome(self) -> None:
        self.inject({**CONFLICT, "times": None, "delay": 0.3})  # The timeout probably ends during a write.
        self.fails(self.connect(timeout_ms=2000).start("update", key="n"), "Conflict", "condition_failed")

    def test_pauses_stay_short_or_busier_writers_would_starve_an_update(self) -> None:
        db = self.connect(timeout_ms=4000)

        def outlasts_conflicts() -> bool:
            self.rig.clear()
            self.inject({**CONFLICT, "times": 16})  # With the pauses of other retries, no update would have time for so many.
            return db.start("update", key="n").failure() is None
        wait_for(outlasts_conflicts, "an update succeeds")  # A busy machine may use up the time of some.

    def test_updates_of_one_client_take_turns_after_a_conflict(self) -> None:
        db = self.connect(timeout_ms=PATIENT_MS)
        updates = [self.start_update(db, "n") for _ in range(4)]
        self.write({"op": "set", "key": "n", "value": 10})
        for update in updates:
            update.call("resume")
        self.wait_requests("txn", len(updates))
        while updates:
            update = wait_for(lambda: next((update for update in updates if len(update.events) > 1), None), "an update has its turn")
            for _ in range(30):  # Gives the others time to interfere.
                self.read("n")
            updates.remove(update)
            self.assertEqual([other.events for other in updates], [[0]] * len(updates))
            update.call("resume")
            self.assertEqual(update.result(), 14 - len(updates))

    def test_update_goes_out_of_turn_behind_a_function_that_is_stuck(self) -> None:
        db = self.connect(timeout_ms=6000)
        self.interfere(stuck := self.start_update(db, "n"), {"op": "set", "value": 10})
        self.addCleanup(stuck.call, "resume")
        self.inject(CONFLICT)
        self.assertEqual(db.call("update", key="n"), 11)


class Competition(Scenario):
    clients = ["mixed"]
    options = {"count": 3}

    def test_each_client_makes_progress_and_the_sum_is_exact(self) -> None:
        sums: dict[str, list[int]] = {library: [] for library in MIX}
        clients = {library: self.connect(self.rig.proxied[i % 3:] + self.rig.proxied[:i % 3], library, timeout_ms=PATIENT_MS)
                   for i, library in enumerate(MIX)}
        self.inject({"match": "txn", "delay": 0.04, "times": None})  # So a fast machine fits no more updates into a pause.
        competing = True

        def compete(library: str) -> None:
            while competing:
                sums[library].append(clients[library].call("update", key="n"))

        with ThreadPoolExecutor(2 * len(MIX)) as pool:
            callers = pool.map(compete, 2 * MIX)
            try:  # No client stops before the slowest has its share.
                wait_for(lambda: min(map(len, sums.values())) >= 10, "each client makes progress", 120)
            finally:
                competing = False
            list(callers)
        self.assertEqual(sorted(itertools.chain(*sums.values())), list(range(1, self.read("n") + 1)))
        for library, own in sums.items():
            gaps = [after - before for before, after in itertools.pairwise(sorted([0, *own, self.read("n")]))]
            self.assertLess(max(gaps), 400, f"the others' updates have starved {library}")
