#!/usr/bin/env python3
"""The timers of services in Python and JavaScript take effect exactly once through 100 rounds of kills with new code."""

import sys
import unittest
from pathlib import Path

TESTS = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TESTS / "cluster"), str(TESTS / "clients/machines")]
from support import JAVASCRIPT, PYTHON, MachineTest  # noqa: E402
from timer_kills import TimerKillTests  # noqa: E402


class PythonTimerTest(TimerKillTests, MachineTest):
    language = PYTHON
    default_rounds = 100


class JavaScriptTimerTest(TimerKillTests, MachineTest):
    language = JAVASCRIPT
    default_rounds = 100


if __name__ == "__main__":
    unittest.main()
