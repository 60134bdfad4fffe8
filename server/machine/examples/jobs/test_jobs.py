"""Tests the queue without a node: python3 -m unittest"""

import unittest

from jobs import MAX_ATTEMPTS, MAX_MOVES, MAX_TASK_BYTES, PAGE_SIZE, jobs
from raftd.machine import Refused

TAKE = {"op": "take", "seconds": 30}


class JobsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.box = jobs.sandbox()
        self.job = self.box.propose({"op": "add", "task": "dishes"})

    def test_jobs_are_listed_and_taken_in_order(self) -> None:
        added = [self.job] + [self.box.propose({"op": "add", "task": number}) for number in range(PAGE_SIZE)]
        first_page = self.box.query({"op": "show"})
        second_page = self.box.query({"op": "show", "after": first_page[-1]["job"]})
        self.assertEqual([each["job"] for each in first_page + second_page], added)
        self.assertEqual([self.box.propose(TAKE)["job"] for _ in added], added)
        self.assertIsNone(self.box.propose(TAKE))

    def test_an_expired_lease_passes_the_job_on(self) -> None:
        first = self.box.propose(TAKE)
        self.box.advance(30)
        second = self.box.propose(TAKE)
        with self.assertRaisesRegex(Refused, "expired"):
            self.box.propose({"op": "finish", "job": self.job, "lease": first["lease"]})
        self.box.propose({"op": "finish", "job": self.job, "lease": second["lease"]})
        self.assertEqual(self.box.query({"op": "show"}), [])

    def test_a_job_is_waiting_while_it_has_no_lease(self) -> None:
        self.box.propose(TAKE)
        self.assertFalse(self.box.query({"op": "waiting"}))
        self.box.advance(30)
        self.assertTrue(self.box.query({"op": "waiting"}))

    def test_a_renewed_lease_keeps_the_job(self) -> None:
        taken = self.box.propose(TAKE)
        self.box.advance(20)
        self.box.propose({"op": "renew", "job": self.job, "lease": taken["lease"]})
        self.box.advance(20)
        self.assertIsNone(self.box.propose(TAKE))

    def test_a_rejected_take_is_no_attempt(self) -> None:
        with self.assertRaisesRegex(Refused, "seconds"):
            self.box.propose({"op": "take", "seconds": -1})
        self.assertEqual(self.box.propose(TAKE)["attempts"], 1)

    def test_a_job_fails_after_its_last_attempt(self) -> None:
        for _ in range(MAX_ATTEMPTS):
            self.assertIsNotNone(self.box.propose(TAKE))
            self.box.advance(30)
        self.assertIsNone(self.box.propose(TAKE))
        self.assertEqual(self.box.query({"op": "show", "failed": True})[0]["task"], "dishes")
        self.box.propose({"op": "discard", "job": self.job})
        self.assertEqual(self.box.query({"op": "show", "failed": True}), [])

    def test_a_large_task_is_rejected(self) -> None:
        with self.assertRaisesRegex(Refused, "at most"):
            self.box.propose({"op": "add", "task": "x" * MAX_TASK_BYTES})

    def test_one_take_moves_a_limited_number_of_failed_jobs(self) -> None:
        for number in range(MAX_MOVES):
            self.box.propose({"op": "add", "task": number})
        for _ in range(MAX_ATTEMPTS):
            for _ in range(MAX_MOVES + 1):
                self.box.propose(TAKE)
            self.box.advance(30)
        for remaining in (1, 0):
            self.assertIsNone(self.box.propose(TAKE))
            self.assertEqual(len(self.box.query({"op": "show"})), remaining)
