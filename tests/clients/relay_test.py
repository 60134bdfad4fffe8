"""The relays of the manual."""

import unittest
from contextlib import ExitStack, closing
from http.client import HTTPConnection

import rig  # noqa: F401 (puts tests/cluster on the path)

from harness import DEADLINE, ClusterTest, wait_for
from relays import BANK, Relay

BALANCE = """    if account.startswith("refused") and state.get(account) == 1:
        raise Refused("the account is blocked")
    if account == "rich":
        return 2**60 + 1
    return str(state.get(account, 0)) + " " * 500_000 * (account == "large")
"""
COMPRESSION = """
from fastapi.middleware.gzip import GZipMiddleware
app.add_middleware(GZipMiddleware)
"""
# Widens the gap between the end of a watch and the `close` of its tab. The balance 999 marks its start.
LINGERING_TAB = r"""
app.get("/balance/:account/linger", ({ params }, tab) => {
  tab.destroy = () => tab.write("data: 999\n\n");
  relay({ op: "balance", account: params.account }, tab);
});
"""


class PythonTest(ClusterTest):
    language = "Python"
    addition = COMPRESSION
    relay: Relay

    @classmethod
    def setUpClass(cls) -> None:
        bank = BANK.replace("    return state.get(account, 0)\n", BALANCE)
        cls.relay = Relay(cls.enterClassContext(ExitStack()), cls.language, bank, cls.addition)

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

    def test_events_are_not_compressed(self) -> None:
        with closing(HTTPConnection("127.0.0.1", self.relay.port, timeout=DEADLINE)) as connection:
            connection.request("GET", "/balance/plain", headers={"Accept-Encoding": "gzip"})
            response = connection.getresponse()
            self.assertEqual(response.read(1), b":")
            self.assertIn("no-transform", response.headers["Cache-Control"])  # Express's middleware obeys this.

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
    addition = LINGERING_TAB

    def test_new_tab_does_not_join_a_watch_that_has_ended(self) -> None:
        relay = self.relay
        relay.deposit("refused2")
        old = relay.open_tab("refused2/linger")
        relay.wait_for_balance([old], 999)
        balance = relay.deposit("refused2")
        new = relay.open_tab("refused2")
        relay.wait_for_balance([new], balance)
        relay.close_tab(old)
        relay.wait_for_balance([new], relay.deposit("refused2"))
        relay.wait_for_balance([relay.open_tab("refused2")], balance)
        self.wait_for_watches(1)


if __name__ == "__main__":
    unittest.main()
