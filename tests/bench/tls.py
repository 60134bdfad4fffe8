"""Benchmarks gRPC with TLS and shared connections. raftd and etcd get the same options, certificates and calls."""

import os
import statistics
import subprocess
from pathlib import Path

from bench import free_ports, wait_for
from cells import Cell
from gateway import FIGURES, ROUNDS, SECONDS
from servers import Processes, etcd_program, etcd_version, get, load, metric

KEYS = int(os.environ.get("BENCH_KEYS") or 100000)
SHARED = ["--connections", 16, "--streams", 8]
CERTS = Path(__file__).resolve().parents[2] / "server" / "certs.sh"


def make_cells(keys):
    return [Cell("Put, 16 connections of 8 streams", *SHARED, "--keys", keys),
            Cell("Range, 16 connections of 8 streams", *SHARED, "--keys", keys, reads=100),
            Cell("new connection and one Range, 16 clients", "--connections", 16, "--reconnect", "--keys", keys, reads=100)]


class Secure(Processes):
    """A cluster that requires certificates from clients and peers. Only the port for metrics has no TLS."""

    def __init__(self, count=3):
        super().__init__(count)
        folder = Path(self.directory)
        subprocess.run([CERTS, folder, str(count + 1)], check=True, stdout=subprocess.DEVNULL)
        client = folder / "client.pem"
        client.write_text("".join((folder / f"node{count + 1}.{part}").read_text() for part in ("pem", "key")))
        self.flags = ["--grpc", "--tls", str(client)]
        self.metrics = free_ports(count)
        peers = [f"https://127.0.0.1:{port}" for port in free_ports(count)]
        members = ",".join(f"n{i}={url}" for i, url in enumerate(peers))
        for i, peer in enumerate(peers):
            url = f"https://127.0.0.1:{self.clients[i]}"
            command = [*self.program(), f"--name=n{i}", f"--data-dir={folder}/data{i}", f"--initial-cluster={members}",
                       f"--listen-client-urls={url}", f"--advertise-client-urls={url}", f"--listen-peer-urls={peer}",
                       f"--initial-advertise-peer-urls={peer}", f"--listen-metrics-urls=http://127.0.0.1:{self.metrics[i]}"]
            for prefix in ("--", "--peer-"):
                command += [f"{prefix}cert-file={folder}/node{i + 1}.pem", f"{prefix}key-file={folder}/node{i + 1}.key",
                            f"{prefix}trusted-ca-file={folder}/ca.pem", f"{prefix}client-cert-auth"]
            self.commands.append(command)

    def is_ready(self, number):
        return b"true" in get(self.metrics[number], "/health")

    def leader(self):
        return wait_for(lambda: [i for i, port in enumerate(self.metrics) if metric(port, "etcd_server_is_leader")], "a leader")[0]

    def fill(self, keys):
        result = load(self, [self.leader()], "--connections", 16, "--streams", 32, "--sequential", "--operations", keys, seconds=3600)
        assert result["operations"] == keys, result


class SecureRaftd(Secure):
    name = "raftd"

    def program(self):
        return [os.environ["RAFTD"], "etcd"]


class SecureEtcd(Secure):
    """With TLS and HTTP on the same port, etcd serves gRPC through Go's HTTP server."""
    name = "etcd, one port"

    def program(self):
        return [etcd_program()]


class SplitEtcd(Secure):
    """With a separate port for HTTP, etcd uses gRPC's own server, which is faster."""
    name = "etcd, two ports"

    def program(self):
        return [etcd_program(), f"--listen-client-http-urls=https://127.0.0.1:{free_ports(1)[0]}"]


def show(results, kinds, cells):
    """Prints the medians of the rounds, the sum of their failures, and raftd's figure divided by each other one."""
    print("| | " + " | ".join([*(kind.name for kind in kinds), *(f"raftd / {kind.name}" for kind in kinds[1:])]) + " |")
    for cell in cells:
        for figure, name in {**FIGURES, "load_cpu_us": "CPU time of the load generator, µs"}.items():
            combine = sum if figure == "failed" else statistics.median
            values = [combine(result[figure] or 0 for result in results[cell, kind]) for kind in kinds]
            ratios = [f"{values[0] / value:.2f}" if value else "" for value in values[1:]]
            print(f"| {cell.name}: {name} | " + " | ".join([*(f"{value:,.1f}" for value in values), *ratios]) + " |")


def main():
    kinds = [SecureRaftd, SplitEtcd, SecureEtcd] if etcd_version() else [SecureRaftd]
    cells, results = make_cells(KEYS), {}
    for _ in range(ROUNDS):
        for kind in kinds:
            server = kind()
            try:
                server.start().fill(KEYS)
                for cell in cells:
                    results.setdefault((cell, kind), []).append(cell.measure(server, SECONDS))
            finally:
                server.stop()
    show(results, kinds, cells)


if __name__ == "__main__":
    main()
