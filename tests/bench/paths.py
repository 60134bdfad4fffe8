"""Compares /v1/kv with /v1/propose and /v1/query, on one cluster and in turn, for both state machines.
Prints the median of the rounds' ratios of CPU time, which a busy host changes little."""

import os
import statistics

from servers import Raftd, load

SECONDS = float(os.environ.get("BENCH_SECONDS") or 1)
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 9)
VALUE_BYTES = int(os.environ.get("BENCH_VALUE_BYTES") or 100)
KEYS = 1000
BASELINES = {"hashmap": [], "etcd": ["--wrapped"]}


def measure_cpu_us(server: Raftd, options: list[str], reads: int, seconds: float) -> float:
    """Returns the CPU time of all nodes for each request."""
    result = load(server, [server.leader()], *options, "--connections", 64, "--keys", KEYS, "--reads", reads,
                  "--value", VALUE_BYTES, seconds=seconds)
    assert result["failed"] + result["refused"] == 0, result
    return float(result["server_cpu_us_per_operation"])


def compare(machine: str, rounds: int, seconds: float) -> dict[str, list[tuple[float, float]]]:
    """Returns the CPU times of /v1/kv and of the baseline in each round, for PUT and for GET."""
    server = Raftd(flags=["--machine", machine]).start()
    try:
        load(server, [server.leader()], "--paths", "--connections", 64, "--sequential", "--operations", KEYS,
             "--value", VALUE_BYTES, seconds=60)
        return {method: [(measure_cpu_us(server, ["--paths"], reads, seconds), measure_cpu_us(server, BASELINES[machine], reads, seconds))
                         for _ in range(rounds)] for method, reads in (("PUT", 0), ("GET", 100))}
    finally:
        server.stop()


def main() -> None:
    for machine in BASELINES:
        for method, pairs in compare(machine, ROUNDS, SECONDS).items():
            own, baseline = (statistics.median(times) for times in zip(*pairs))
            ratio = statistics.median(left / right for left, right in pairs)
            print(f"{machine}, {method} /v1/kv: {own:.1f} µs of CPU against {baseline:.1f} µs, ratio {ratio:.2f}", flush=True)


if __name__ == "__main__":
    main()
