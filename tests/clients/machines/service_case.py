"""A test case with a Python service under a fake node, whose one handler runs the test's function."""

import io
import unittest
from collections.abc import Callable
from typing import Any
from unittest.mock import patch

from fake_node import FakeNode
from raftd.machine import Service, State, _watchdog

RUN = {"op": "run"}


def throw(error: BaseException) -> None:
    raise error


class ServiceTest(unittest.TestCase):
    def setUp(self) -> None:
        self.service = Service("test")

        @self.service.command
        @self.service.query
        def run(state: State, argument: Any = None) -> Any:
            return self.body(state)
        self.node = FakeNode(self.service)
        self.addCleanup(patch.stopall)
        patch("sys.stderr", io.StringIO()).start()
        patch.object(_watchdog, "TIMEOUT", 60).start()

    def propose(self, body: Callable[[State], Any]) -> Any:
        self.body = body
        return self.node.prepare([RUN])[0]

    def check_error(self, body: Callable[[State], Any], pattern: str) -> None:
        outcome = self.propose(body)
        self.assertEqual(list(outcome), ["refused"])
        self.assertRegex(outcome["refused"], pattern)
        self.assertLessEqual(len(outcome["refused"].encode()), 255)

    def check_limit(self, body: Callable[[State], Any], pattern: str) -> None:
        self.check_error(body, pattern)
        self.assertRaisesRegex(Exception, pattern, self.service.sandbox().propose, RUN)
