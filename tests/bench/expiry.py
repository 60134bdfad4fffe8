"""Measures the cost of expiry: write throughput beside a million keys with and without a TTL, and the longest wait of one client while
a hundred thousand keys expire."""

import json
import os
import time

from bench import Client, spread, wait_for
from changes import SteadyWriter
from servers import Raftd, load, wait_until_idle

KEYS, DUE = int(os.environ.get("BENCH_KEYS", "1000000")), int(os.environ.get("BENCH_DUE", "100000"))
ROUNDS, SECONDS, CONNECTIONS = int(os.environ.get("BENCH_ROUNDS", "3")), float(os.environ.get("BENCH_SECONDS", "5")), 64
BATCH = 5000  # Sets in one command.
LATER_MS, SOON_MS = 86400000, 3000


def set_all(node, count, ttl_ms=None):
    """Sets thousands of keys in each command, so they expire almost together."""
    client = Client(node.port, timeout=60)
    more = {} if ttl_ms is None else {"ttl_ms": ttl_ms}
    for first in range(0, count, BATCH):
        sets = [{"op": "set", "key": f"x{number}", "value": 1, **more} for number in range(first, min(first + BATCH, count))]
        response = client.ask("POST", "/v1/propose?timeout=60s", json.dumps({"op": "txn", "then": sets}))
        assert response.status == 200, response
    client.close()


def measure_writes(server, found):
    """Measures writes to other keys: their rate, and the CPU time of all nodes for each."""
    server.wait_equal()
    wait_until_idle(server)
    result = load(server, [server.leader()], "--connections", CONNECTIONS, "--keys", 1000, "--value", 100, seconds=SECONDS)
    found.append((result["per_second"], result["server_cpu_us_per_operation"]))


def measure_throughput(server):
    """Alternates the two cases, so that changes in the speed of the host affect both alike."""
    found = {None: [], LATER_MS: []}
    for _ in range(ROUNDS):
        for ttl_ms, figures in found.items():
            set_all(server.cluster.nodes[server.leader()], KEYS, ttl_ms)
            measure_writes(server, figures)
    for name, figures in zip(("stay", "expire later"), found.values()):
        print(f"writes beside {KEYS} keys that {name}: {spread([rate for rate, _ in figures], 'a second', 0)}; CPU of all nodes: "
              f"{spread([cpu for _, cpu in figures], 'µs each', 1)}", flush=True)


def measure_mass_expiry(server):
    leader = server.cluster.nodes[server.leader()]
    set_all(leader, DUE)
    server.wait_equal()
    writer, term = SteadyWriter(leader.port), leader.status()["term"]
    writer.start()
    time.sleep(SECONDS)
    begin = time.monotonic()
    quiet = writer.longest_gap(begin - SECONDS + 0.5, begin)
    set_all(leader, DUE, SOON_MS)

    def count():
        return leader.query({"op": "count"}, "?consistency=stale").json()["result"]["count"]
    wait_for(lambda: count() < DUE, "the first have ended")
    begin = time.monotonic()
    wait_for(lambda: count() < 10, "all have ended", 120)
    end = time.monotonic()
    writer.stopping.set()
    writer.join()
    print(f"{DUE} keys ended within {end - begin:.2f} s; longest wait of a client that writes: {writer.longest_gap(begin, end) * 1000:.0f} ms, "
          f"before that {quiet * 1000:.0f} ms; failed writes: {writer.failures}; the leader stayed: {leader.status()['term'] == term}", flush=True)


def main():
    for part in (measure_mass_expiry, measure_throughput):
        server = Raftd().start()
        try:
            part(server)
        finally:
            server.stop()


if __name__ == "__main__":
    main()
