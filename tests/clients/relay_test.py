"""The relays of the manual, as printed."""

import unittest
from contextlib import ExitStack

import rig  # noqa: F401 (puts tests/cluster on the path)

from harness import ClusterTest, wait_for
from relays import BANK, Relay

BALANCE = """    if account == "refused" and state.get(account) == 1:
        raise Refused("the account is blocked")
    if account == "rich":
        return 2**60 + 1
    return str(state.get(account, 0)) + " " * 500_000 * (account == "large")
"""


class PythonTest(ClusterTest):
    language = "Python"
    relay: Relay

    @classmethod
    def setUpClass(cls) -> None:
        cls.relay = Relay(cls.enterClassContext(ExitStack()), cls.language, BANK.replace("    return state.get(account, 0)\n", BALANCE))

    def tearDown(self) -> None:
        for key in list(self.relay.selector.get_map().values()):
            self.relay.close_tab(key.data)
        self.wait_for_watches(0)
        self.assertIsNone(self.relay.process.poll())

    def wait_for_watches(self, count: int) -> None:
        wait_for(lambda: self.relay.count_watches() == count, f"the nodes have {count} watches")

    def test_tabs_share_a_watch_until_the_last_one_closes(self) -> None:
        relay = self.relay
        tabs, other = [relay.open_tab("ann") for _ in range(50)], relay.open_tab("bob")
        relay.wait_for_balance(tabs, relay.deposit("ann"))
        late = relay.open_tab("ann")
        relay.wait_for_balance([late, other], 0)
        self.assertEqual([balance for balance, _ in late.arrivals + other.arrivals], [1, 0])
        self.wait_for_watches(2)
        for tab in (*tabs, other):
            relay.close_tab(tab)
        self.wait_for_watches(1)
        relay.wait_for_balance([late], relay.deposit("ann"))

    def test_reloads_leave_no_watch_behind(self) -> None:
        for _ in range(20):
            self.relay.close_tab(self.relay.open_tab("reloaded"))
            tab = self.relay.open_tab("reloaded")
            self.relay.wait_for_balance([tab], 0)
            self.relay.close_tab(tab)

    def test_slow_tab_skips_results_and_delays_no_other(self) -> None:
        relay, writes = self.relay, 40
        fast, slow, stuck = tabs = [relay.open_tab("large") for _ in range(3)]
        relay.wait_for_balance(tabs, 0)
        relay.pause(slow)
        relay.pause(stuck)
        for _ in range(writes):
            relay.wait_for_balance([fast], relay.deposit("large"))
        stuck.socket.close()
        relay.resume(slow)
        relay.wait_for_balance([slow], writes)
        self.assertLess(len(slow.arrivals), writes * 3 // 4)  # The kernel holds some.

    def test_rejected_query_ends_only_its_tabs(self) -> None:
        relay = self.relay
        tab, other = relay.open_tab("refused"), relay.open_tab("other")
        relay.wait_for_balance([tab, other], 0)
        relay.deposit("refused")
        relay.read_until(lambda: tab.has_ended)
        relay.wait_for_balance([other], relay.deposit("other"))
        balance = relay.deposit("refused")
        relay.wait_for_balance([relay.open_tab("refused")], balance)

    def test_large_integer_keeps_its_digits(self) -> None:
        tab = self.relay.open_tab("rich")
        self.relay.wait_for_balance([tab], 0)
        self.assertEqual(tab.arrivals[0][0], 2**60 + 1)

    def test_bad_names_are_rejected(self) -> None:
        for name in ("a" * 41, "ann%0A", "payment%2F1", "a%22,%22op%22:%22other", "__proto__"):
            self.assertEqual([self.relay.ask("GET", f"/balance/{name}").status, self.relay.ask("POST", f"/deposit/{name}").status], [404, 404])

    def test_tabs_outlast_their_node(self) -> None:
        tab = self.relay.open_tab("kept")
        self.relay.wait_for_balance([tab], 0)
        self.relay.kill_watched_node()
        self.relay.wait_for_balance([tab], self.relay.deposit("kept"))


class JavaScriptTest(PythonTest):
    language = "JavaScript"


if __name__ == "__main__":
    unittest.main()
