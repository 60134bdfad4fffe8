"""Runs a few rounds of kills in each language. tests/cluster/long/services_test.py runs 100."""

from ledgers import LedgerTest
from service_kills import KillTests
from support import JAVASCRIPT, PYTHON


class PythonKillTest(KillTests, LedgerTest):
    language = PYTHON


class JavaScriptKillTest(KillTests, LedgerTest):
    language = JAVASCRIPT
