"""Measures the cost of a thousand query watches (on the leader, one key each), and how soon they receive a change (on a follower, all on one
prefix, beside 5,000 other writes a second)."""

import json
import os
import selectors
import socket
import statistics
import threading
import time
import urllib.parse

from bench import Client, spread, wait_for
from servers import Raftd, load

FOLLOWERS, WRITES = int(os.environ.get("BENCH_FOLLOWERS", "1000")), 5000
ROUNDS, SECONDS = int(os.environ.get("BENCH_ROUNDS", "3")), float(os.environ.get("BENCH_SECONDS", "5"))
BATCH = 100


class Watchers:
    """Opens one watch for each query on a node, and reads each as soon as it has data."""

    def __init__(self, node, queries):
        self.selector = selectors.DefaultSelector()
        self.received = 0
        for query in queries:
            connection = socket.create_connection(("127.0.0.1", node.port))
            target = "/v1/query/watch?" + urllib.parse.urlencode({"q": json.dumps(query)})
            connection.sendall(f"GET {target} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode())
            self.selector.register(connection, selectors.EVENT_READ)
        self.wait_for_text(b'"result":', len(queries), 60)

    def wait_for_text(self, text, count, seconds):
        """Waits until `count` watches have received `text`. Returns the time at which each did."""
        times, end = {}, time.monotonic() + seconds
        while len(times) < count:
            assert time.monotonic() < end, f"{count - len(times)} of {count} did not hear {text!r}"
            for key, _ in self.selector.select(1):
                chunk = key.fileobj.recv(1 << 16)
                assert chunk, "a stream ended"
                if text in chunk:
                    times.setdefault(key.fd, time.monotonic())
        return list(times.values())

    def close(self):
        for key in list(self.selector.get_map().values()):
            key.fileobj.close()
        self.selector.close()


class Writer(threading.Thread):
    """Sends WRITES writes a second to other keys, in batches."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.client, self.stopping, self.written = Client(node.port, 60), threading.Event(), 0

    def run(self):
        begin = time.monotonic()
        body = "".join(json.dumps({"op": "put", "key": f"other{number}", "value": number}) + "\n" for number in range(BATCH))
        while not self.stopping.is_set():
            self.client.ask("POST", "/v1/propose", body, {"Content-Type": "application/x-ndjson"})
            self.written += BATCH
            time.sleep(max(0.0, begin + self.written / WRITES - time.monotonic()))
        self.client.close()


def measure_delays(server):
    leader = server.cluster.nodes[server.leader()]
    watchers = Watchers(server.cluster.followers()[0], [{"op": "list", "prefix": "followed"}] * FOLLOWERS)
    writer, client, found = Writer(leader), Client(leader.port), []
    writer.start()
    begin, before = time.monotonic(), writer.written
    for number in range(int(SECONDS * 5)):
        sent = time.monotonic()
        client.ask("POST", "/v1/propose", json.dumps({"op": "put", "key": "followed", "value": f"change {number}."}))
        found += [at - sent for at in watchers.wait_for_text(f"change {number}.".encode(), FOLLOWERS, 60)]
        time.sleep(0.1)
    rate = (writer.written - before) / (time.monotonic() - begin)
    writer.stopping.set()
    writer.join()
    client.close()
    watchers.close()
    cuts = statistics.quantiles(found, n=100)
    print(f"{FOLLOWERS} followers of one prefix beside {rate:.0f} writes a second hear of a change within {cuts[49] * 1000:.0f} ms (median), "
          f"{cuts[98] * 1000:.0f} ms (99 %)")


def measure_costs(server):
    """Alternates the two cases, so that changes in the speed of the host affect both alike. CPU time is meaningful even on a busy host."""
    leader, alone, followed = server.cluster.nodes[server.leader()], [], []
    for turn in range(2 * ROUNDS):
        queries = [{"op": "get", "key": f"quiet{number}"} for number in range(FOLLOWERS if turn % 2 else 0)]
        watchers = Watchers(leader, queries)
        (followed if queries else alone).append(load(server, [server.leader()], "--connections", 64, seconds=SECONDS))
        watchers.close()
        wait_for(lambda: b"\nraftd_query_watches 0\n" in leader.ask("GET", "/metrics").body, "nobody follows any more")
    for name, found in (("without followers", alone), (f"with {FOLLOWERS} of keys that do not change", followed)):
        print(f"writes {name}: {spread([result['per_second'] for result in found], 'a second', 0)}; "
              f"CPU of all nodes: {spread([result['server_cpu_us_per_operation'] for result in found], 'us a write', 0)}")
    for name, key in (("writes a second", "per_second"), ("CPU of a write", "server_cpu_us_per_operation")):
        print(f"{name}, with followers by without: {spread([one[key] / other[key] for one, other in zip(followed, alone)], 'times', 2)}")


def main():
    for part in (measure_costs, measure_delays):
        server = Raftd(flags=["--max-connections", str(2 * FOLLOWERS)]).start()
        try:
            part(server)
        finally:
            server.stop()


if __name__ == "__main__":
    main()
