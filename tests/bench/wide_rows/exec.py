"""raftctl exec of a program that ends at once, beside printing the same keys and then running that program."""

import subprocess
from collections.abc import Iterator
from functools import partial

from key_node import start_node
from wide_rows import Row, alternate, timed

FEW, MANY = 10, 5000


def measure_keys(keys: int, rounds: int) -> Iterator[Row]:
    with start_node() as node:
        node.write((f"env/SETTING_{number}", "v" * 100) for number in range(keys))

        def get_and_run() -> None:
            node.raftctl("get", "--prefix", "env/")
            subprocess.run(["true"], check=True)
        plain, watching = (partial(node.raftctl, "exec", "--prefix", "env/", *flags, "--", "true") for flags in ([], ["--watch"]))
        *costs, baseline = alternate(rounds, *(timed(action, repeat=5) for action in (plain, watching, get_and_run)))
        for command, cost in zip(("exec", "exec --watch"), costs):
            yield Row(f"raftctl {command} with {keys:,} keys", "raftctl get --prefix, then the program", None, cost, baseline)


def measure(rounds: int) -> Iterator[Row]:
    for keys in FEW, MANY:
        yield from measure_keys(keys, rounds)
