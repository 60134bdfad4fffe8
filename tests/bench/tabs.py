"""Measures how soon a write reaches simulated browser tabs behind each relay of the manual, also after a node is killed."""

import os
import resource
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

from bench import cpu_seconds, spread, wait_for
from relays import LANGUAGES, Relay, Tab
from steady_writes import CONNECTIONS, find_percentile

Tabs = dict[str, list[Tab]]  # By account.
TABS_PER_QUERY, WRITES_PER_SECOND = 10, 100
# The unit and the goal of each figure.
FIGURES = {"median from a write to its tabs": ("ms", None), "99th percentile": ("ms", 100), "CPU time of the relay for each write": ("ms", None),
           "from the kill to the next write": ("ms", 1000), "from the kill until all tabs are current": ("ms", 3000),
           "left on the nodes": ("streams", 0), "added to the relay": ("threads", 0)}


def time_updates(relay: Relay, tabs: Tabs, count: int) -> list[float]:
    """Returns the delay of each write for each of its tabs, in ms from when the write was due."""
    accounts, begin = list(tabs), time.monotonic()

    def write(number: int) -> tuple[str, int, float]:
        account, due = accounts[number % len(accounts)], begin + number / WRITES_PER_SECOND
        time.sleep(max(0.0, due - time.monotonic()))
        return account, relay.deposit(account), due

    delays = []
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        for future in [pool.submit(write, number) for number in range(count)]:
            relay.read_until(future.done)
            account, balance, due = future.result()
            relay.wait_for_balance(tabs[account], balance)
            delays += [1000 * (tab.find_arrival(balance) - due) for tab in tabs[account]]
    return delays


def time_failover(relay: Relay, tabs: Tabs) -> list[float]:
    """Returns the ms until the relay has completed a write, and until each tab shows a write from after the kill."""
    killed = relay.kill_watched_node()
    relay.deposit("first")
    written = time.monotonic()
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        for account, balance in zip(tabs, pool.map(relay.deposit, tabs)):
            relay.wait_for_balance(tabs[account], balance)
    return [1000 * (written - killed), 1000 * (time.monotonic() - killed)]


def measure(language: str, queries: int, seconds: float) -> dict[str, float]:
    with ExitStack() as stack:
        relay = Relay(stack, language)
        relay.deposit("first")
        threads = relay.count_threads()
        tabs: Tabs = {}
        for account in map(str, range(queries)):
            tabs[account] = [relay.open_tab(account) for _ in range(TABS_PER_QUERY)]
            relay.wait_for_balance(tabs[account], 0)
        wait_for(lambda: relay.count_watches() == queries, "each query has one watch")
        time_updates(relay, tabs, queries)  # Warms up.

        writes, cpu_before = round(seconds * WRITES_PER_SECOND), cpu_seconds(relay.process.pid)
        delays = time_updates(relay, tabs, writes)
        cpu_ms = 1000 * (cpu_seconds(relay.process.pid) - cpu_before) / writes
        values = [find_percentile(delays, 50), find_percentile(delays, 99), cpu_ms, *time_failover(relay, tabs)]

        for group in tabs.values():
            for tab in group:
                relay.close_tab(tab)
        with suppress(AssertionError):  # The figures show what is left.
            wait_for(lambda: relay.count_watches() == 0 and relay.count_threads() <= threads, "the relay is idle")
        return dict(zip(FIGURES, [*values, relay.count_watches(), relay.count_threads() - threads]))


def main() -> int:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    queries = max(1, int(os.environ.get("BENCH_FOLLOWERS") or 2000) // TABS_PER_QUERY)
    seconds, round_count = float(os.environ.get("BENCH_SECONDS") or 5), int(os.environ.get("BENCH_ROUNDS") or 3)
    rounds = [{language: measure(language, queries, seconds) for language in LANGUAGES} for _ in range(round_count)]
    status = 0
    for language in LANGUAGES:
        print(f"{language}: {queries * TABS_PER_QUERY:,} tabs on {queries:,} queries")
        for name, (unit, goal) in FIGURES.items():
            values = [figures[language][name] for figures in rounds]
            is_missed = goal is not None and statistics.median(values) > goal
            verdict = "" if goal is None else f"; the goal of {goal} is {'MISSED' if is_missed else 'met'}"
            print(f"  {name}: {spread(values, unit, 1)}{verdict}")
            status |= is_missed
    return status


if __name__ == "__main__":
    sys.exit(main())
