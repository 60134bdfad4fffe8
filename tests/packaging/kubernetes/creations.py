"""Measures how fast 32 clients create ConfigMaps through one kube-apiserver, on raftd and on etcd in turn: KUBERNETES=FOLDER creations.py [ROUNDS]"""

import os
import statistics
import sys
import tempfile
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "..", "..", "bench"), os.path.join(HERE, "..", "..", "cluster")]
# pylint: disable=wrong-import-position
from apiserver import CONFIGMAPS, ApiServer, config_map, wait_ready  # noqa: E402
from servers import Etcd, Raftd  # noqa: E402

CLIENTS = 32
SECONDS = 10


def create(server, label, end, latencies):
    connection, number = server.connect(60), 0
    while time.monotonic() < end:
        number += 1
        begun = time.monotonic()
        status, response = server.request("POST", CONFIGMAPS, config_map(f"{label}-{number}", "x" * 500), connection=connection)
        assert status == 201, response
        latencies.append(time.monotonic() - begun)
    connection.close()


def cpu_seconds(pids):
    """Returns the CPU time of these processes together."""
    ticks = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as stat:
            ticks += sum(int(field) for field in stat.read().rpartition(")")[2].split()[11:13])
    return ticks / os.sysconf("SC_CLK_TCK")


def measure(store):
    """Returns creations a second, the median latency in ms, and the ms of CPU per creation in the store's nodes and in the API server."""
    store.start()
    with tempfile.TemporaryDirectory(prefix="raftd-kubernetes-") as directory:
        server = ApiServer(os.environ["KUBERNETES"], directory, store.ports()).start()
        try:
            wait_ready([server])
            create(server, "warm", time.monotonic() + 2, [])
            latencies = []
            before = cpu_seconds(store.pids()), cpu_seconds([server.process.pid])
            threads = [threading.Thread(target=create, args=(server, f"c{i}", time.monotonic() + SECONDS, latencies)) for i in range(CLIENTS)]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
            after = cpu_seconds(store.pids()), cpu_seconds([server.process.pid])
            count = len(latencies)
            return count / SECONDS, statistics.median(latencies) * 1000, *[(late - early) * 1000 / count for early, late in zip(before, after)]
        finally:
            server.stop()
            store.stop()


def main():
    print("store   created/s  median ms  CPU ms of the store  of the API server")
    for _ in range(int(sys.argv[1]) if len(sys.argv) > 1 else 3):
        for store in (Raftd(flags=["--machine", "etcd"]), Etcd()):
            print("{:7} {:9.0f} {:10.1f} {:20.2f} {:18.2f}".format(store.name, *measure(store)), flush=True)


if __name__ == "__main__":
    main()
