"""Compares the time of a sync without changes with that of an export of the same keys, in alternating rounds. Fails if it misses
the goal."""

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from releases import format_ratio
from servers import Raftd

FILES = 5000
FILES_PER_FOLDER = 50
ROUNDS = int(os.environ.get("BENCH_ROUNDS") or 41)
WARM_UP_ROUNDS = 3
MAX_RATIO = 2


def write_files(folder: Path, count: int) -> None:
    """Every fifth file is JSON."""
    for number in range(count):
        path = folder / f"service-{number // FILES_PER_FOLDER}" / f"setting-{number}"
        path.parent.mkdir(exist_ok=True)
        if number % 5 == 0:
            path.with_suffix(".json").write_text(json.dumps({"host": f"db{number}.example.com", "port": 5432}, indent=2) + "\n")
        else:
            path.write_text(f"https://service-{number}.example.com/\n")


def measure(files: int, rounds: int) -> tuple[list[float], list[float]]:
    """Returns the seconds of each round, for export and for sync."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        write_files(folder, files)
        server = Raftd(1)
        stack.callback(server.stop)
        server.start()
        raftctl = [str(Path(os.environ["RAFTD"]).with_name("raftctl")), "--endpoints", f"http://127.0.0.1:{server.cluster.nodes[0].port}"]
        subprocess.run([*raftctl, "import", "--prefix", "app/", folder], check=True, capture_output=True)
        exports: list[float] = []
        syncs: list[float] = []
        runs = [(["export", "app/"], files, exports), (["sync", "app/", str(folder), "--prune"], 0, syncs)]
        for _ in range(WARM_UP_ROUNDS + rounds):
            for arguments, lines, seconds in runs:
                begun = time.monotonic()
                output = subprocess.run([*raftctl, *arguments], check=True, capture_output=True).stdout
                seconds.append(time.monotonic() - begun)
                assert output.count(b"\n") == lines, arguments
            runs.reverse()
        return exports[WARM_UP_ROUNDS:], syncs[WARM_UP_ROUNDS:]


def main() -> int:
    exports, syncs = measure(FILES, ROUNDS)
    milliseconds = " | ".join(f"{statistics.median(seconds) * 1000:.0f}" for seconds in (exports, syncs))
    print(f"| files | export, ms | sync, ms | ratio (goal: {MAX_RATIO}) |\n| --- | --- | --- | --- |")
    print(f"| {FILES:,} | {milliseconds} | {format_ratio(syncs, exports)} |")
    return int(statistics.median(sync / export for sync, export in zip(syncs, exports)) > MAX_RATIO)


if __name__ == "__main__":
    sys.exit(main())
