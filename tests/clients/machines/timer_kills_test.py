"""Runs a few rounds of kills with timers in each language. tests/cluster/long/timers_test.py runs 100."""

from support import JAVASCRIPT, PYTHON, MachineTest
from timer_kills import TimerKillTests


class PythonTimerKillTest(TimerKillTests, MachineTest):
    language = PYTHON
    default_rounds = 2


class JavaScriptTimerKillTest(TimerKillTests, MachineTest):
    language = JAVASCRIPT
    default_rounds = 2
